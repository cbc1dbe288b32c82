/** A simulated operator, who makes one request at a time and repeats it until its outcome is known. */
import type { AdminRequest } from "../../api/admin.ts";
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import { type Catalog, EMPTY_CATALOG } from "../../node/catalog/state.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";

const RETRY_MS = 200;
/** The node that was asked may have died. */
const GIVE_UP_MS = 4000;
/** The refusals that a repetition would get as well. */
const REFUSALS: ReadonlySet<string> = new Set(["contradiction", "bad-request", "unknown-keyspace"]);

/** The catalogs of the running nodes. */
export const catalogsOf = ({ hosts }: SimulatedCluster): readonly Catalog[] =>
  hosts.flatMap(({ node }) => node?.running?.context.table().catalog ?? []);

interface Task {
  readonly request: AdminRequest;
  readonly done: (ok: boolean) => void;
}

export class Operator {
  readonly #cluster: SimulatedCluster;
  readonly #tasks: Task[] = [];
  #newest = EMPTY_CATALOG;
  #turn = 0;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  get isIdle(): boolean {
    return this.#tasks.length === 0;
  }

  /** The newest one that any node was seen with. It is empty if no node has been running at any look so far. */
  get catalog(): Catalog {
    for (const catalog of catalogsOf(this.#cluster))
      if (catalog.version >= this.#newest.version) this.#newest = catalog;
    return this.#newest;
  }

  ask(request: AdminRequest, done: Task["done"] = () => undefined): void {
    if (this.#tasks.push({ request, done }) === 1) this.#attempt();
  }

  #attempt(): void {
    const { hosts, scheduler } = this.#cluster;
    const task = this.#tasks[0];
    if (task === undefined) return;
    const ready = hosts.filter(({ node, clock }) => node?.ready === true && !clock!.paused);
    const host = ready[this.#turn++ % ready.length];
    const finish = firstCallOf((ok: boolean | null): void => {
      scheduler.after(ok === null ? RETRY_MS : 0, () => {
        if (ok !== null) {
          task.done(ok);
          this.#tasks.shift();
        }
        this.#attempt();
      });
    });
    if (host === undefined) return finish(null);
    scheduler.after(GIVE_UP_MS, () => finish(null));
    host.node!.admin(task.request, (result) =>
      finish(result.ok || (REFUSALS.has(result.code) ? false : null)),
    );
  }
}
