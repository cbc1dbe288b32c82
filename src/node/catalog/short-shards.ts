/** The shards that take no writes by this node's catalog, as too few of their replicas are in sync. */
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock } from "../../core/world.ts";
import type { CatalogGroup } from "./state.ts";
import { isShort } from "./views.ts";

/** Writes wait this long: by then a replica that lacks little has joined, or an overloaded one is back. */
const GRACE_MS = 3000;

export interface Shortage {
  readonly detail: string;
  /** Writes are refused; until then they wait. */
  readonly isLasting: boolean;
}

export class ShortShards {
  readonly #clock: Clock;
  #shards: ReadonlyMap<GroupId, { readonly since: Millis; readonly detail: string }> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `groups`: those with views. */
  follow(groups: readonly CatalogGroup[]): void {
    const now = this.#clock.now();
    this.#shards = new Map(
      groups
        .filter(({ view }) => isShort(view!))
        .map((group) => [
          group.id,
          { since: this.#shards.get(group.id)?.since ?? now, detail: detailOf(group) },
        ]),
    );
  }

  of(group: GroupId): Shortage | null {
    const short = this.#shards.get(group);
    if (short === undefined) return null;
    return { detail: short.detail, isLasting: this.#clock.now() - short.since >= GRACE_MS };
  }
}

function detailOf({ keyspace, shard, view }: CatalogGroup): string {
  const { basis, enough, halted, minimum, replicas } = view!;
  const lacksLatest = halted !== undefined && halted.filter((node) => basis.includes(node)).length < enough;
  const why = lacksLatest
    ? "the replicas that have its latest writes are not available"
    : `it needs ${minimum} of its ${replicas} replicas in sync (minInSync), and has fewer`;
  return `${keyspace}/${shard} takes no writes: ${why}. See kvorum doctor.`;
}
