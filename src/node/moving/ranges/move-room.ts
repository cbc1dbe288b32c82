/** Asks whether a keyspace's keys may move now (../../catalog/planner/fit.ts), and gives up a resharding that cannot go on. */
import type { Move } from "../../../core/placement/layout.ts";
import { nextMove } from "../../../core/placement/resharding.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { arrivalsOf } from "../../catalog/planner/steps.ts";
import type { RangedKeyspace } from "../../catalog/ranges.ts";
import type { NodeContext } from "../../context.ts";
import { type BackgroundTask, change } from "./background-task.ts";

/** Longer than other copies wait: the keys that have moved free their space only after a compaction. */
const GIVE_UP_AFTER_MS = 30_000;

/** Tells one resharding from the next. */
const titleOf = (from: number | undefined, to: number): string => `${from} to ${to}`;

export class MoveRoom {
  readonly #node: NodeContext;
  #short: { readonly resharding: string; readonly since: Millis } | null = null;
  /** The resharding that undoes one that was given up. It is not given up in turn. */
  #undoing: string | null = null;

  constructor(node: NodeContext) {
    this.#node = node;
  }

  mayMove(keyspace: RangedKeyspace): boolean {
    const { shards, layout } = keyspace;
    const resharding = titleOf(layout.resharding?.from, shards);
    const resumes = layout.resharding === undefined || resharding === this.#undoing;
    const mayMove = this.#allows(keyspace, layout.move!, resumes);
    if (mayMove || resumes || this.#awaitsReplicas(keyspace)) this.#short = null;
    else if (this.#short?.resharding !== resharding)
      this.#short = { resharding, since: this.#node.clock.now() };
    return mayMove;
  }

  /** Asks for the former number of shards, if no key could move for long and the way back is open. */
  giveUp(keyspace: RangedKeyspace): BackgroundTask | null {
    const { name, shards, layout } = keyspace;
    const { clock } = this.#node;
    const from = layout.resharding?.from;
    if (from === undefined || this.#short?.resharding !== titleOf(from, shards)) return null;
    if (clock.now() - this.#short.since < GIVE_UP_AFTER_MS) return null;
    const back = nextMove(name, layout, from);
    if (back !== null && !this.#allows(keyspace, back, true)) return null;
    this.#short = null;
    this.#undoing = titleOf(shards, from);
    return change({ type: "keyspace-alter", name, limits: {}, shards: from });
  }

  #allows({ name, groups }: RangedKeyspace, { source, target }: Move, resumes: boolean): boolean {
    return this.#node.room().whyNotMove(name, groups[source]!, groups[target]!, resumes) === null;
  }

  /** Replicas that are being copied, and have room, may be just what the move lacks. */
  #awaitsReplicas({ name, groups }: RangedKeyspace): boolean {
    const { table, isUp, room } = this.#node;
    const isCopying = table().catalog.groups.some(
      (group) => group.keyspace === name && arrivalsOf(group).some(isUp),
    );
    return isCopying && room().whyNotNow(name, groups, true) === null;
  }
}
