/** The shop's processes, which come back when they are killed. */
import { join } from "node:path";
import { freePorts } from "../web/ports.ts";
import { Supervised } from "../web/process.ts";
import { HOST } from "../web/site.ts";

export type Role = "node" | "relay" | "worker";

/** Long enough to see on the page. */
const DOWN_MS = 1500;
const NODES = ["n1", "n2", "n3"];

interface Member {
  readonly role: Role;
  readonly child: Supervised;
}

export class Cluster {
  readonly #members = new Map<string, Member>();

  /** Answers the URL for clients. */
  async startNodes(directory: string): Promise<string> {
    const ports = await freePorts(2 * NODES.length);
    const nodes = NODES.map((name, i) => ({ name, peerPort: ports[2 * i]!, respPort: ports[2 * i + 1]! }));
    const initial = nodes.map(({ name, peerPort }) => `${name}=${HOST}:${peerPort}`);
    for (const node of nodes)
      this.start("node", { ...node, initial, dataDir: join(directory, node.name) }, `node ${node.name}`);
    return `kvorum://${nodes.map(({ respPort }) => `${HOST}:${respPort}`).join(",")}`;
  }

  start(role: Role, assignment: object, name: string = role): void {
    const child = new Supervised(new URL(`${role}.js`, import.meta.url), assignment, DOWN_MS);
    this.#members.set(name, { role, child });
  }

  /** `pid` is null for one that is down. */
  get processes(): { readonly name: string; readonly pid: number | null }[] {
    return [...this.#members].map(([name, { child }]) => ({ name, pid: child.pid }));
  }

  async kill(role: Role): Promise<void> {
    await Promise.all(this.#of(role).map(({ child }) => child.kill()));
  }

  /** For good. */
  async stop(role: Role): Promise<void> {
    await Promise.all(this.#of(role).map(({ child }) => child.stop()));
  }

  #of(role: Role): Member[] {
    return [...this.#members.values()].filter((member) => member.role === role);
  }
}
