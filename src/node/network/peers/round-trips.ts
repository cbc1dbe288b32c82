/**
 * Measures the round trips to the other nodes, by which timeouts and leases grow. Nodes that are near count
 * as 0, so on a fast network all times are the configured ones.
 *
 * An estimate is the least of the last three samples: distance delays every answer, a stall or a queue only
 * some. A sample above the estimate is checked at once, so a slower network shows within three round trips.
 * Event loops that stay busy delay every answer too, so a node becomes far only if their lag is not the cause.
 *
 * Timeouts adapt as follows, where *R* is the round trip to the farthest member:
 *
 * - Elections still start after `raft.electionTimeoutMin`. The wait for votes grows by *R*.
 * - Leases last about 1.2 *R* + 140 ms, and that of the system group 2.5 *R* + 240 ms, if that is longer than
 *   usual. While any node's event loop has lagged by 100 ms or more for three seconds, the leases of `primary`,
 *   `chain` and `active` grow by about five times that lag, up to 5 s. Their failovers take that much longer.
 * - `limits.requestTimeout` grows by 6 *R*. A timeout that a caller gives stays as it is.
 * - In a transaction over several shards, shards wait 12 *R* longer for the coordinator, and requests wait 18 *R*
 *   longer for a held key.
 * - `quorum` and `paxos` wait for at least *R*: the first before retries, hedged reads and hints, and the second
 *   when it backs off.
 * - `membership.directTimeout` and `membership.period` grow together, until the first is 1.5 *R*.
 */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock } from "../../../core/world.ts";

/** `sent` is on the clock of the node that pings. `lag` is that of the answering node's event loop. */
export type EchoMessage =
  | { readonly type: "ping"; readonly sent: Millis }
  | { readonly type: "pong"; readonly sent: Millis; readonly lag: Millis };

export interface RoundTripsHost {
  readonly clock: Pick<Clock, "now">;
  /** False: nothing is probed, and every node counts as near. */
  readonly isEnabled: boolean;
  /** The longest recent delay of this node's event loop. */
  loopLag(): Millis;
  send(to: NodeId, message: EchoMessage): void;
  /** `to` or `farthest` would answer differently now. */
  onChange(): void;
}

/** The configured times have room for round trips below this. */
export const FAR_MS = 25;
/** Times grow no further: a connection that takes longer to answer is closed. */
const MAX_ROUND_TRIP_MS = 2000;
const SAMPLES = 3;
/** A message waits for the turn of the event loop that is running, and its answer for the end of the next. */
const TURNS_OF_ANSWER = 2;
/** Times follow in steps, and down only by this factor, so that jitter does not change them. */
const STEP_MS = 10;
const CLEARLY_LESS = 0.8;

/** A little less than the interval of `tick`. */
const PROBE_FAR_MS = 900;
const PROBE_NEAR_MS = 60_000;
const MAX_PROBES_AT_ONCE = 4;

interface Peer {
  readonly samples: Millis[];
  sampledAt: Millis;
  probedAt: Millis;
  heardAt: Millis;
  /** The lag of its event loop at its last pong; infinite before the first. */
  lag: Millis;
  /** What times allow for. */
  allowance: Millis;
}

export class PeerRoundTrips {
  readonly #host: RoundTripsHost;
  readonly #peers = new Map<NodeId, Peer>();
  #farthest: Millis = 0;

  constructor(host: RoundTripsHost) {
    this.#host = host;
  }

  /** The round trip to allow for, to any node. One that is down keeps its last. */
  get farthest(): Millis {
    return this.#farthest;
  }

  /** The round trip to allow for, to the farthest of these nodes. */
  to(nodes: readonly NodeId[]): Millis {
    if (this.#farthest === 0) return 0;
    return nodes.reduce((most, node) => Math.max(most, this.#peers.get(node)?.allowance ?? 0), 0);
  }

  /** The estimate, however small; null until the node has answered. */
  measured(node: NodeId): Millis | null {
    const samples = this.#peers.get(node)?.samples ?? [];
    return samples.length === 0 ? null : Math.min(...samples);
  }

  /** When a frame of the node last arrived. Kept only while some node is far. */
  heardAt(node: NodeId): Millis {
    return this.#peers.get(node)?.heardAt ?? -Infinity;
  }

  onFrames(from: NodeId): void {
    if (this.#farthest > 0) this.#of(from).heardAt = this.#host.clock.now();
  }

  onMessage(from: NodeId, message: EchoMessage): void {
    const { sent } = message;
    if (message.type === "ping") {
      this.#host.send(from, { type: "pong", sent, lag: Math.round(this.#host.loopLag()) });
      return;
    }
    this.#of(from).lag = message.lag;
    this.onAnswer(from, sent);
  }

  /** The node has answered, without delay, a message that was sent at `sent`. */
  onAnswer(from: NodeId, sent: Millis): void {
    const now = this.#host.clock.now();
    const peer = this.#of(from);
    // Messages that were under way together may have waited for the same stall.
    if (!(sent >= peer.sampledAt && sent <= now)) return;
    const sample = now - sent;
    peer.sampledAt = now;
    if (peer.samples.push(sample) > SAMPLES) peer.samples.shift();
    if (!this.#host.isEnabled) return;
    const estimate = Math.min(...peer.samples);
    const isInDoubt = peer.samples.length < SAMPLES || estimate < CLEARLY_LESS * sample;
    if (sample >= FAR_MS && isInDoubt) this.#probe(from);
    const waited = TURNS_OF_ANSWER * Math.max(peer.lag, this.#host.loopLag());
    if (peer.allowance === 0 && estimate - waited < FAR_MS) return;
    const allowance =
      estimate < FAR_MS ? 0 : Math.min(MAX_ROUND_TRIP_MS, Math.ceil(estimate / STEP_MS) * STEP_MS);
    if (allowance <= peer.allowance && allowance >= CLEARLY_LESS * peer.allowance) return;
    peer.allowance = allowance;
    this.#review();
  }

  /**
   * To be called about once a second. `reachable`: those of `members` that can answer a ping. `sampled`: those
   * whose answers to other messages are passed to `onAnswer`, which suffices while they are near.
   */
  tick(members: readonly NodeId[], reachable: readonly NodeId[], sampled: readonly NodeId[]): void {
    const before = this.#peers.size;
    const known = new Set(members);
    for (const node of this.#peers.keys()) if (!known.has(node)) this.#peers.delete(node);
    if (this.#peers.size < before) this.#review();
    if (!this.#host.isEnabled) return;
    const now = this.#host.clock.now();
    const isDue = (node: NodeId): boolean => {
      const { allowance, samples, probedAt } = this.#of(node);
      const mayBeFar = allowance > 0 || (this.measured(node) ?? 0) >= FAR_MS;
      if (!mayBeFar && sampled.includes(node)) return false;
      return now - probedAt >= (mayBeFar || samples.length === 0 ? PROBE_FAR_MS : PROBE_NEAR_MS);
    };
    const due = reachable.filter(isDue).sort((a, b) => this.#of(a).probedAt - this.#of(b).probedAt || a - b);
    for (const node of due.slice(0, MAX_PROBES_AT_ONCE)) this.#probe(node);
  }

  #probe(node: NodeId): void {
    const sent = this.#host.clock.now();
    this.#of(node).probedAt = sent;
    this.#host.send(node, { type: "ping", sent });
  }

  #review(): void {
    this.#farthest = Math.max(0, ...[...this.#peers.values()].map(({ allowance }) => allowance));
    this.#host.onChange();
  }

  #of(node: NodeId): Peer {
    return getOrInsert(this.#peers, node, () => ({
      samples: [],
      sampledAt: -Infinity,
      probedAt: -Infinity,
      heardAt: -Infinity,
      lag: Infinity,
      allowance: 0,
    }));
  }
}
