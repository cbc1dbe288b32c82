/**
 * Nodes tell each other directly which keys a restore has closed. A node that was cut off could otherwise get
 * restored keys through its shards before its catalog says that they are closed.
 */
import type { NodeId } from "../../core/ids.ts";
import { RoutingTable } from "../catalog/routing-table.ts";
import type { Catalog, ClosedKeys } from "../catalog/state.ts";
import type { Inquiries } from "../network/peers/inquiries.ts";
import type { NodeState } from "../running/node-state.ts";

const TOPIC = "closed-keys";

interface Notice {
  /** The version of the catalog that has this list. */
  readonly version: number;
  readonly restoring: readonly ClosedKeys[];
}

const NONE: Notice = { version: 0, restoring: [] };

export class ClosedKeyNotices {
  readonly #state: NodeState;
  readonly #inquiries: Inquiries;
  #newest = NONE;

  constructor(state: NodeState, inquiries: Inquiries) {
    this.#state = state;
    this.#inquiries = inquiries;
    inquiries.serve<Notice>(TOPIC, (notice) => {
      if (this.#learn(notice)) state.table = new RoutingTable(state.table.catalog, notice.restoring);
    });
  }

  /** Takes note of this node's next catalog, and returns the newest list that is known. */
  follow({ version, restoring = NONE.restoring }: Catalog): readonly ClosedKeys[] {
    this.#learn({ version, restoring });
    return this.#newest.restoring;
  }

  /** Call before any replica sends to the peer. */
  onPeerUp(peer: NodeId): void {
    if (this.#newest.restoring.length > 0) this.#tell(peer);
  }

  /** The node's next catalog may be that of another cluster. */
  forget(): void {
    this.#newest = NONE;
  }

  /** Returns whether the list has changed, and then passes it on. */
  #learn(notice: Notice): boolean {
    const known = this.#newest;
    if (notice.version <= known.version) return false;
    this.#newest = notice;
    if (JSON.stringify(notice.restoring) === JSON.stringify(known.restoring)) return false;
    const { table, running } = this.#state;
    for (const { id } of table.catalog.nodes) if (running?.context.transport.isUp(id)) this.#tell(id);
    return true;
  }

  /** A notice is lost only with its connection, and the next one begins with another. */
  #tell(peer: NodeId): void {
    this.#inquiries.ask(peer, TOPIC, this.#newest, () => undefined);
  }
}
