/**
 * Takes a cut: snapshots of all ordered shards at one moment (src/server/backup/SPEC.md), and of the replicas
 * of merging shards.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ShardInfo } from "../../../api/keyspaces.ts";
import { ByteReader } from "../../../core/bytes.ts";
import type { NodeId } from "../../../core/ids.ts";
import { joined, type Span } from "../../../core/placement/spans.ts";
import { Failure } from "../../../core/reply.ts";
import type { ShardState } from "../../../data/engine/state/shard-state.ts";
import { readGroups } from "../../../data/engine/log/transaction-steps.ts";
import type { Position } from "../../../data/shard/backup/commands.ts";
import type { Partners } from "../../../node/cluster/backup/access.ts";
import { inParallel } from "../attempts.ts";
import type { ShardCursor } from "../endpoint.ts";
import { Interruption } from "../errors.ts";
import { type Holder, type Order, type Wanted, stateOf } from "./holder.ts";
import { replyOf, succeeded, titleOf } from "./shards.ts";
import type { Chunks, Content } from "./snapshot-chunks.ts";

/** Well below the time after which a request fails. */
const PAUSE_LIMITS_MS = [500, 1000, 2000] as const;
const CATCH_UP_MS = 300;
const POLL_MS = 2;

/** A snapshot, or a journal mark that stands for the state at that point. */
export interface Snapshot {
  readonly shard: ShardInfo;
  readonly at: NodeId;
  readonly meta: Uint8Array;
  readonly read: (content: Wanted) => Chunks;
}

export interface OrderedSnapshot extends Snapshot {
  readonly state: ShardState;
}

/** A mark in the journal of a feed. */
export interface IndexedMark extends Snapshot {
  readonly index: number;
  /** Null if the replicas merge. */
  readonly partners: Partners | null;
}

export interface Moment<Taken = OrderedSnapshot> {
  readonly snapshots: readonly Taken[];
  readonly time: number;
  readonly pauseMilliseconds: number;
}

/** A leader is missing, a replica is behind, or writes went on. Journals are unharmed. */
export class NoConsistentCut extends Interruption {
  /** Those that were in the way. */
  readonly keyspaces: readonly string[];
  pauseMilliseconds = 0;

  constructor(message: string, shards: readonly ShardInfo[] = []) {
    super(message);
    this.keyspaces = shards.map(({ keyspace }) => keyspace);
  }
}

/** Where numbers begin that must differ from those of any other coordinator or attempt. */
export const randomBase = (): number => Math.floor(Math.random() * 2 ** 48);

/** Journals have a name of their own, as they outlive the snapshots. */
export const feedOf = (cut: string): string => `${cut}-feed`;

/** Repeats `take` until the replica has reached the command number. */
export async function caughtUp<Taken extends Snapshot>(
  commandNumber: number,
  take: () => Promise<Taken>,
): Promise<Taken & OrderedSnapshot> {
  for (const end = performance.now() + CATCH_UP_MS; ; await sleep(POLL_MS)) {
    const snapshot = await take();
    const state = stateOf(snapshot.meta);
    if (state.version >= commandNumber) return { ...snapshot, state };
    if (performance.now() > end) throw new NoConsistentCut("a replica is behind");
  }
}

/**
 * The key spans that a shard contributes; null means all keys. A slice that is released but not yet adopted
 * has no owner, and is complete at its target.
 */
export function spansOf({ ownership }: ShardState, keyspace: readonly ShardState[]): readonly Span[] | null {
  if (ownership?.phase !== "receiving") return ownership?.owned ?? null;
  const isReleased = keyspace.some(
    (other) => other.ownership?.step === ownership.step && other.ownership.phase === "released",
  );
  return isReleased ? joined(ownership.owned ?? [], ownership.slice) : ownership.owned;
}

/** What a shard contributes to a backup, given the states of all shards of its keyspace. */
export const keysOf = (
  state: ShardState,
  keyspace: readonly ShardState[],
): Extract<Content, { type: "keys" }> => ({
  type: "keys",
  space: state.keySpace,
  spans: spansOf(state, keyspace),
  bySlot: state.ownership?.bySlot === true,
});

export class Cutter {
  readonly #holder: Holder;
  readonly #cut: string;
  readonly #self: NodeId | null;
  readonly #follows: boolean;
  #serial = randomBase();

  constructor(holder: Holder, cut: string, self: NodeId | null, follows = false) {
    this.#follows = follows;
    this.#holder = holder;
    this.#cut = cut;
    this.#self = self;
  }

  ordered(shards: readonly ShardInfo[], attempt: number): Promise<Moment> {
    return this.moment(shards, attempt, (i, number, earlier) =>
      this.#fromAny(shards[i]!, this.#candidates(shards[i]!, earlier?.at ?? this.#self), async (at) => {
        // Before the snapshot, so that no change falls between the two.
        if (this.#follows) await this.#call({ type: "follow" }, shards[i]!, at);
        return caughtUp(number, () => this.#call({ type: "take" }, shards[i]!, at));
      }),
    );
  }

  /**
   * Snapshots each of these nodes, since any of them may hold the only copy of a write. Only the first is
   * followed.
   */
  async merging(shard: ShardInfo, nodes: readonly NodeId[]): Promise<Snapshot[]> {
    if (this.#follows) await this.#call({ type: "follow" }, shard, nodes[0]!);
    return inParallel(nodes, Infinity, (at) => this.#call({ type: "take" }, shard, at));
  }

  /**
   * Opens the journal of a copy at one of the nodes, takes its snapshot there, and returns that node.
   * `commandNumber`: what the replica must have reached; null if the replicas merge.
   */
  copy(
    shard: ShardInfo,
    copy: number,
    commandNumber: number | null,
    nodes = this.#candidates(shard, this.#self),
  ): Promise<NodeId> {
    return this.#fromAny(shard, nodes, async (at) => {
      const follow = (): Promise<Snapshot> => this.#call({ type: "follow" }, shard, at, copy);
      await (commandNumber === null ? follow() : caughtUp(commandNumber, follow));
      await this.#call({ type: "copy", merges: commandNumber === null }, shard, at, copy);
      return at;
    });
  }

  /** Marks the journal at a node. Null: it lacks changes after the cursor. */
  async markAfter(
    shard: ShardInfo,
    at: NodeId,
    { index: after, copy }: ShardCursor,
    isShared: boolean,
  ): Promise<IndexedMark | null> {
    const mark = await this.#call({ type: "continue", after, isShared }, shard, at, copy);
    if (mark.meta.length === 0) return null;
    const reader = new ByteReader(mark.meta);
    const [index, meta] = [reader.varint(), reader.bytes()];
    const partners =
      reader.remaining === 0 ? null : { groups: readGroups(reader), isComplete: reader.u8() === 1 };
    return { ...mark, index, meta, partners };
  }

  /** Finds a moment at which `take` gives all shards as they are. `warm`: what it has just given. */
  async moment<Taken extends OrderedSnapshot>(
    shards: readonly ShardInfo[],
    attempt: number,
    take: (index: number, commandNumber: number, earlier?: Taken) => Promise<Taken>,
    warm?: readonly Taken[],
  ): Promise<Moment<Taken>> {
    const positions = () =>
      inParallel(shards, Infinity, (shard) =>
        this.#positionOf(shard).catch((error: unknown) => {
          throw error instanceof Interruption ? new NoConsistentCut(error.message, [shard]) : error;
        }),
      );
    const takeAll = (wanted: readonly Position[], earlier: readonly Taken[]) =>
      inParallel([...shards.keys()], Infinity, (i) => take(i, wanted[i]![0], earlier[i]));
    // Warm up before pausing writes: this unquiesces the shards, finds up-to-date replicas and flushes their
    // overlays.
    let snapshots = warm !== undefined && shards.length > 1 ? warm : await takeAll(await positions(), []);
    if (shards.length <= 1) return { snapshots, time: this.#holder.node.wall(), pauseMilliseconds: 0 };

    const limit = PAUSE_LIMITS_MS[Math.min(attempt, PAUSE_LIMITS_MS.length) - 1]!;
    const start = performance.now();
    const paused = (): number => Math.min(Math.round(performance.now() - start), limit);
    this.#holder.tellAll({ type: "pause", cut: this.#cut, groups: shards.map(({ group }) => group), limit });
    try {
      let before = await positions();
      for (;;) {
        const time = this.#holder.node.wall();
        const after = await positions();
        let moving = shards.filter(
          (_, i) => after[i]![0] !== before[i]![0] || after[i]![1] + before[i]![1] > 0,
        );
        if (moving.length === 0) {
          snapshots = await takeAll(after, snapshots);
          moving = shards.filter((_, i) => snapshots[i]!.state.version !== after[i]![0]);
        }
        if (moving.length === 0) return { snapshots, time, pauseMilliseconds: paused() };
        if (paused() === limit)
          throw new NoConsistentCut(`${titleOf(moving[0]!)} did not come to rest within ${limit} ms`, moving);
        before = after;
        await sleep(POLL_MS);
      }
    } catch (error) {
      if (error instanceof NoConsistentCut) error.pauseMilliseconds = paused();
      throw error;
    } finally {
      this.#holder.tellAll({ type: "resume", cut: this.#cut });
    }
  }

  async commandNumberOf(shard: ShardInfo): Promise<number> {
    return (await this.#positionOf(shard))[0];
  }

  async #positionOf(shard: ShardInfo): Promise<Position> {
    const reply = await replyOf(this.#holder.node, shard, ".position", []);
    if (reply instanceof Failure && reply.code === "contradiction")
      throw new Interruption(`${shard.keyspace} has migrated to a protocol that merges`);
    return succeeded<Position>(shard, reply);
  }

  #candidates(shard: ShardInfo, preferred: NodeId | null): readonly NodeId[] {
    const leader = this.#holder.node.leaderOf(shard.group) ?? [];
    return [...new Set(shard.replicas.filter((id) => id === preferred).concat(leader, shard.replicas))];
  }

  /** Tries one node after the other. */
  async #fromAny<T>(
    shard: ShardInfo,
    nodes: readonly NodeId[],
    take: (at: NodeId) => Promise<T>,
  ): Promise<T> {
    let problem = "it has no replicas";
    for (const at of nodes) {
      try {
        return await take(at);
      } catch (error) {
        if (!(error instanceof Interruption)) throw error;
        problem = error.message;
      }
    }
    throw new Interruption(`${titleOf(shard)}: ${problem}`);
  }

  async #call(order: Order, shard: ShardInfo, at: NodeId, copy?: number): Promise<Snapshot> {
    const holder = this.#holder;
    const peer = at === this.#self ? null : at;
    const name = {
      cut: order.type === "take" ? this.#cut : feedOf(this.#cut),
      group: shard.group,
      ...(copy !== undefined && { copy }),
      serial: ++this.#serial,
    };
    return {
      shard,
      at,
      meta: await holder.call(peer, { ...order, ...name }),
      async *read(content) {
        for (let index = 0; ; index++) {
          const chunk = await holder.call(peer, { type: "read", ...name, content, index });
          if (chunk.length === 0) return;
          yield chunk;
        }
      },
    };
  }
}
