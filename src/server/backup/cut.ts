/** Snapshots of ordered shards at one moment (src/backup/SPEC.md), and of the replicas of shards that merge. */
import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../../backup/attempts.ts";
import { Interruption } from "../../backup/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { RecordReader } from "../../core/records.ts";
import { contextOfMeta } from "../../data/merging/meta.ts";
import { decodeShardState, ShardState } from "../../data/shard-state.ts";
import type { ShardInfo } from "../../node/api.ts";
import { joined, type Span } from "../../placement/spans.ts";
import type { Holder } from "./holder.ts";
import type { ReplicaItems } from "./leaderless-chunks.ts";
import { ask, titleOf } from "./shards.ts";
import type { Chunks, Content } from "./snapshot-chunks.ts";

/** Well below the time after which a request fails. */
const PAUSE_LIMITS_MS = [500, 1000, 2000] as const;
const CATCH_UP_MS = 300;
const POLL_MS = 2;

/** A meta lists the records of open transactions, whose content is of no interest here. */
const BLANK_RECORDS: RecordReader = { get: () => new Uint8Array(16), firstByte: () => 0 };

type Position = readonly [commandNumber: number, prepared: number];

interface Snapshot {
  readonly at: NodeId;
  readonly meta: Uint8Array;
  read(content: Content): Chunks;
}

export interface OrderedSnapshot extends Snapshot {
  readonly shard: ShardInfo;
  readonly state: ShardState;
}

export interface Moment {
  readonly snapshots: readonly OrderedSnapshot[];
  readonly time: number;
  readonly pauseMilliseconds: number;
}

/** The keys that count at a shard; null: all. A slice that is released and not yet adopted has no owner, and is complete at its target. */
export function spansOf({ ownership }: ShardState, keyspace: readonly ShardState[]): readonly Span[] | null {
  if (ownership?.phase !== "receiving") return ownership?.owned ?? null;
  const isReleased = keyspace.some(
    (other) => other.ownership?.step === ownership.step && other.ownership.phase === "released",
  );
  return isReleased ? joined(ownership.owned ?? [], ownership.slice) : ownership.owned;
}

export class Cutter {
  readonly #holder: Holder;
  readonly #cut: string;
  readonly #self: NodeId | null;
  #serial = 0;

  constructor(holder: Holder, cut: string, self: NodeId | null) {
    this.#holder = holder;
    this.#cut = cut;
    this.#self = self;
  }

  async ordered(shards: readonly ShardInfo[], attempt: number): Promise<Moment> {
    const positions = () =>
      inParallel(shards, Infinity, (shard) => ask<Position>(this.#holder.node, shard, ".position"));
    const takeAll = (wanted: readonly Position[], earlier: readonly Snapshot[]) =>
      inParallel([...shards.entries()], Infinity, ([i, shard]) =>
        this.#takeFrom(shard, wanted[i]![0], earlier[i]?.at ?? this.#self),
      );
    // Before anybody has to wait: this wakes the shards, finds replicas that keep up, and flushes their overlays.
    let snapshots = await takeAll(await positions(), []);
    if (shards.length <= 1) return { snapshots, time: Date.now(), pauseMilliseconds: 0 };

    const limit = PAUSE_LIMITS_MS[Math.min(attempt, PAUSE_LIMITS_MS.length) - 1]!;
    const start = performance.now();
    this.#holder.tellAll({ type: "pause", cut: this.#cut, groups: shards.map(({ group }) => group), limit });
    try {
      let before = await positions();
      for (;;) {
        const time = Date.now();
        const after = await positions();
        let restless = after.findIndex(
          ([number, prepared], i) => number !== before[i]![0] || prepared + before[i]![1] > 0,
        );
        if (restless < 0) {
          snapshots = await takeAll(after, snapshots);
          restless = snapshots.findIndex(({ state }, i) => state.version !== after[i]![0]);
        }
        const paused = Math.round(performance.now() - start);
        if (restless < 0) return { snapshots, time, pauseMilliseconds: Math.min(paused, limit) };
        if (paused > limit)
          throw new Interruption(`${titleOf(shards[restless]!)} did not come to rest within ${limit} ms`);
        before = after;
        await sleep(POLL_MS);
      }
    } finally {
      this.#holder.tellAll({ type: "resume", cut: this.#cut });
    }
  }

  /** Of each of these nodes, since any of them may be alone with a write. */
  merging(shard: ShardInfo, nodes: readonly NodeId[]): Promise<ReplicaItems[]> {
    return inParallel(nodes, Infinity, async (at) => {
      const snapshot = await this.#take(shard, at);
      return { items: snapshot.read({ type: "items" }), knows: contextOfMeta(snapshot.meta) };
    });
  }

  /** From any replica that has reached the command number. */
  async #takeFrom(
    shard: ShardInfo,
    commandNumber: number,
    preferred: NodeId | null,
  ): Promise<OrderedSnapshot> {
    const leader = this.#holder.node.leaderOf(shard.group) ?? [];
    let problem = "its replicas are behind";
    for (const at of new Set(
      shard.replicas.filter((id) => id === preferred).concat(leader, shard.replicas),
    )) {
      try {
        for (const end = performance.now() + CATCH_UP_MS; performance.now() < end; await sleep(POLL_MS)) {
          const snapshot = await this.#take(shard, at);
          const state =
            snapshot.meta.length === 0 ? new ShardState() : decodeShardState(snapshot.meta, BLANK_RECORDS);
          if (state.version >= commandNumber) return { ...snapshot, shard, state };
        }
      } catch (error) {
        if (!(error instanceof Interruption)) throw error;
        problem = error.message;
      }
    }
    throw new Interruption(`${titleOf(shard)}: ${problem}`);
  }

  async #take({ group }: ShardInfo, at: NodeId): Promise<Snapshot> {
    const holder = this.#holder;
    const peer = at === this.#self ? null : at;
    const name = { cut: this.#cut, group, serial: ++this.#serial };
    return {
      at,
      meta: await holder.call(peer, { type: "take", ...name }),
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
