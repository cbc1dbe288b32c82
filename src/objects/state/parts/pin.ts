/** A state as it was at one moment, for readers that take their time. Parts are copied before they change. */
import { undo } from "./changes.ts";
import { Change, type Part } from "./part.ts";

export class Pin {
  /** How many have yet to release it. */
  users = 0;
  /** The transient fields that later calls have emptied. Its readers would fill them from a state that is gone. */
  emptied: Set<unknown> | null;
  /** That of the graph, when it had this state. */
  readonly version: number;
  readonly #copies = new Map<Part, Part>();

  /** `open`: the changes of the running call, which the pin leaves out. */
  constructor(open: readonly Change[], emptied: Pin["emptied"], version: number) {
    this.version = version;
    this.emptied = emptied && new Set(emptied);
    // Undone on copies, since the running method may be iterating over the parts themselves.
    const changes = open.map((change) => {
      const { part, ranks } = change;
      if (!this.#copies.has(part)) {
        this.keep(part);
        this.partAt(part).ranks = part.ranks && new Map(part.ranks);
      }
      const copy = new Change(change.type, this.partAt(part), change.added, change.at, change.count);
      copy.dropped = change.dropped;
      copy.ranks = ranks instanceof Map ? new Map(ranks) : ranks;
      return copy;
    });
    undo(changes);
  }

  /** Whether later calls have changed the state, and emptied this transient field. */
  isOutdated(field: unknown): boolean {
    return this.#copies.size > 0 && this.emptied?.has(field) === true;
  }

  /** After its last reader. Proxies that they have left in transient fields then show the present state. */
  drop(): void {
    this.#copies.clear();
  }

  /** Called before the part changes. Returns `shared`, or else any copy that it made, for the next pin. */
  keep(part: Part, shared?: Part): Part | undefined {
    if (this.#copies.has(part)) return shared;
    const copy = shared ?? part.copy();
    this.#copies.set(part, copy);
    return copy;
  }

  /** The part with the contents that it had. */
  partAt(part: Part): Part {
    return this.#copies.get(part) ?? part;
  }
}
