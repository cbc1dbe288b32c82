/** A node's end of the channel to the `kvorum dev` that started it. */
import type { KvorumNode } from "../node/api.ts";
import type { CatalogUser } from "../node/catalog/users.ts";
import { Cable } from "../transport/cable.ts";

export interface ToDevNode {
  readonly isCut: boolean;
}

/** Once the node is ready, and whenever they change: `kvorum dev` has to check logins while no node runs, too. */
export interface FromDevNode {
  readonly cluster: string | null;
  readonly users: readonly CatalogUser[];
}

const USERS_POLL_MS = 250;

export class DevLink {
  /** Where `kvorum dev` serves the console. */
  readonly port: number;
  readonly cable = new Cable();

  constructor(port: number) {
    this.port = port;
    process.on("message", ({ isCut }: ToDevNode) => this.cable.setCut(isCut));
  }

  follow(node: KvorumNode): void {
    let told: readonly CatalogUser[] | null = null;
    const tell = (): void => {
      // A node that is healing has no catalog, which does not mean that there are no users.
      if (node.users() === told || !node.status().ready) return;
      told = node.users();
      // It fails only when `kvorum dev` is gone, and that ends this process.
      process.send?.({ cluster: node.status().cluster, users: told } satisfies FromDevNode, () => undefined);
    };
    node.whenReady(() => {
      tell();
      setInterval(tell, USERS_POLL_MS).unref();
    });
  }
}
