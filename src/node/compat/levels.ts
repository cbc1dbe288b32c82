/**
 * Raises the revisions of all shards of a keyspace to a common level, for watches that merge them
 * (`home-watch.ts`). The watches at a node share each round, so their number does not add to the writes.
 */
import type { WatchRefusal } from "../../api/watch.ts";
import type { GroupId } from "../../core/ids.ts";
import { hasGrownRanges } from "../../core/placement/layout.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { internalCallOf } from "../../data/shard/internal-call.ts";
import type { Advanced } from "../../data/shard/ranges/slots.ts";
import type { CatalogKeyspace } from "../catalog/state.ts";
import { onEach } from "../calls/on-each.ts";

export interface LevelsHost {
  readonly clock: Clock;
  keyspaceOf(group: GroupId): CatalogKeyspace | undefined;
  /** Answers null if the group is gone, and a refusal if this node's catalog may be behind. */
  confirmMissing(group: GroupId, done: (refusal: Failure | null) => void): void;
  ask(group: GroupId, call: CommandCall, done: (reply: Reply) => void): void;
}

/** A keyspace's shards after a round. No other shard has a change up to the lowest of their revisions. */
export interface Level {
  readonly keyspace: CatalogKeyspace;
  readonly shards: readonly Advanced[];
}

type Done = (level: Level | WatchRefusal) => void;

interface Round {
  revision: number;
  readonly waiting: Done[];
}

const REST_MS = 20;
/** For so many rounds a node waits for its catalog. Then the watchers had better ask another. */
const MAX_OUTDATED_ROUNDS = 100;
const OUTDATED: WatchRefusal = {
  error: "no-leader",
  detail: "This node has yet to learn where keys have moved.",
};
/** The watcher has its merged revision from elsewhere, such as a cluster that this one has replaced. */
const NEVER_RESHARDED: WatchRefusal = {
  error: "compacted",
  detail: "The revision is of another history: no keys have moved in this keyspace.",
};
const DROPPED: WatchRefusal = { error: "unknown-keyspace", detail: "" };

export class Levels {
  readonly #host: LevelsHost;
  /** By the first group of each keyspace whose round is under way or resting: the next one. */
  readonly #next = new Map<GroupId, Round>();

  constructor(host: LevelsHost) {
    this.#host = host;
  }

  /** Answers in a later turn, when all shards of the group's keyspace are at `revision` or beyond. */
  raise(group: GroupId, revision: number, done: Done): void {
    const first = this.#host.keyspaceOf(group)?.groups[0] ?? group;
    let round = this.#next.get(first);
    if (round === undefined) {
      round = { revision, waiting: [] };
      this.#next.set(first, round);
      this.#host.clock.defer(() => this.#begin(first));
    }
    round.revision = Math.max(round.revision, revision);
    round.waiting.push(done);
  }

  #begin(first: GroupId): void {
    const { revision, waiting } = this.#next.get(first)!;
    if (waiting.length === 0) {
      this.#next.delete(first);
      return;
    }
    this.#next.set(first, { revision: 0, waiting: [] });
    this.#run(first, revision, MAX_OUTDATED_ROUNDS, (level) => {
      this.#host.clock.setTimer(REST_MS, () => this.#begin(first));
      for (const done of waiting) done(level);
    });
  }

  /** A node that has just started does not know its keyspaces yet. */
  #refuseMissing(group: GroupId, done: Done): void {
    this.#host.confirmMissing(group, (refusal) => done(refusal === null ? DROPPED : OUTDATED));
  }

  #run(first: GroupId, revision: number, roundsLeft: number, done: Done): void {
    const host = this.#host;
    const groups = host.keyspaceOf(first)?.groups;
    if (groups === undefined) {
      this.#refuseMissing(first, done);
      return;
    }
    const call = internalCallOf(".slot-advance", [revision]);
    const ask = (group: GroupId, next: (reply: Reply) => void): void => host.ask(group, call, next);
    onEach(groups, ask, (replies) => {
      const keyspace = host.keyspaceOf(first);
      if (keyspace === undefined) return this.#refuseMissing(first, done);
      const failure = replies.find((reply) => reply instanceof Failure);
      // Whatever the reason, the client is to go on trying.
      if (failure !== undefined) return done({ error: "no-leader", detail: failure.message });
      const shards = replies as readonly Advanced[];
      // A shard that is beyond this node's layout may have given keys to one that the node has not heard of.
      const isKnown =
        (keyspace.layout?.bySlot === true || hasGrownRanges(keyspace)) &&
        keyspace.groups.length === groups.length &&
        shards.every(([, step]) => step <= keyspace.layout!.step);
      if (isKnown) return done({ keyspace, shards });
      const hasMoved =
        keyspace.layout?.homes !== undefined ||
        shards.some(([, step]) => step >= (keyspace.layout?.step ?? 1));
      if (roundsLeft === 0) return done(hasMoved ? OUTDATED : NEVER_RESHARDED);
      return void host.clock.setTimer(REST_MS, () => this.#run(first, revision, roundsLeft - 1, done));
    });
  }
}
