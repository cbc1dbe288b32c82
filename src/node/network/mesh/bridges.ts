/**
 * Finds ways around broken links. A bridge is a neighbour that passes frames on to a peer with which this node
 * has no connection, over a link or a bridge of its own. A way counts only once a probe has travelled it in both
 * directions, so a dead peer never seems to be up:
 *
 *   seeker ──ask──────▶ bridge ──▶ peer
 *          ◀─answer───         ◀──        the seeker takes the first neighbour that brings an answer
 *          ──confirm──▶        ──▶        so does the peer, before the seeker's first frame arrives
 *
 * A bridge that loses a peer says so at once, so that failover is as fast as with a direct connection. While all
 * links work, nothing is sent and no timer runs.
 */
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { type Clock, PEER_VERSION, type TimerHandle } from "../../../core/world.ts";
import { MAX_RELAYS, type Packet, type Probe } from "./packet.ts";

export interface BridgesHost {
  readonly clock: Clock;
  self(): NodeId;
  isPeer(node: NodeId): boolean;
  /** The instance id of that node's data directory, if it is known. */
  instanceOf(node: NodeId): string | undefined;
  /** Whether the node is connected. */
  isNeighbour(node: NodeId): boolean;
  neighbours(): readonly NodeId[];
  /** The peers to which this node should be connected, and is not. */
  missing(): readonly NodeId[];
  post(neighbour: NodeId, packet: Packet): void;
  /** The peer has got a bridge, or lost it. */
  onChange(peer: NodeId): void;
}

interface Bridge {
  readonly via: NodeId;
  /** The peer protocol version that both ends know. */
  readonly version: number;
  readonly startedAt: Millis;
  unansweredRounds: number;
}

/** A connection that was merely reset is back sooner. */
const FIRST_ROUND_MS = 50;
const ROUND_MS = 1000;
/** Matters only if a bridge's notice is lost. Probes may wait behind a snapshot. */
const MAX_UNANSWERED_ROUNDS = 5;
/** The neighbours take turns, so that a dead node costs a large cluster little. */
const NEIGHBOURS_PER_ROUND = 4;

export class Bridges {
  readonly #host: BridgesHost;
  readonly #bridges = new Map<NodeId, Bridge>();
  /** For each peer: the neighbours that may be using this node as their bridge to it. */
  readonly #dependents = new Map<NodeId, Set<NodeId>>();
  readonly #startedAt: Millis;
  #timer: TimerHandle | null = null;
  #isSeekingSoon = false;
  #rounds = 0;
  #closed = false;

  constructor(host: BridgesHost) {
    this.#host = host;
    this.#startedAt = Math.max(0, Math.floor(host.clock.wall()));
  }

  get size(): number {
    return this.#bridges.size;
  }

  to(peer: NodeId): Pick<Bridge, "via" | "version"> | undefined {
    return this.#bridges.get(peer);
  }

  /** Call when the peers or the links have changed. */
  seekSoon(): void {
    if (this.#isSeekingSoon || this.#closed) return;
    this.#isSeekingSoon = true;
    this.#seekAfter(FIRST_ROUND_MS);
  }

  onLinkUp(peer: NodeId): void {
    this.#bridges.delete(peer);
    this.seekSoon();
  }

  onLinkDown(neighbour: NodeId): void {
    this.#tellDependents(neighbour);
    for (const [peer, { via }] of this.#bridges) if (via === neighbour) this.#drop(peer);
    this.seekSoon();
  }

  onUnreachable(neighbour: NodeId, peer: NodeId): void {
    if (this.#bridges.get(peer)?.via === neighbour) this.#drop(peer);
  }

  onProbe(neighbour: NodeId, probe: Probe): void {
    const { from, to, step } = probe;
    if (!this.#host.isPeer(from) || !this.#host.isNeighbour(neighbour)) return;
    if (to !== this.#host.self()) this.#passOn(neighbour, probe);
    else if (this.#admits(probe)) {
      if (step !== "confirm") this.#send(neighbour, from, step === "ask" ? "answer" : "confirm");
      if (step !== "ask") this.#adopt(neighbour, probe);
    }
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#bridges.clear();
  }

  /**
   * Stands in for the handshake, since the bridge may know less: refuses another data directory, and a second
   * process of a peer that is within reach. If the first one proves to be gone, this node seeks the peer itself.
   */
  #admits({ from, instance, startedAt }: Probe): boolean {
    if (instance !== "" && instance !== (this.#host.instanceOf(from) ?? instance)) return false;
    return !this.#host.isNeighbour(from) && startedAt === (this.#bridges.get(from)?.startedAt ?? startedAt);
  }

  #nextHop(peer: NodeId): NodeId | undefined {
    return this.#host.isNeighbour(peer) ? peer : this.#bridges.get(peer)?.via;
  }

  #passOn(neighbour: NodeId, probe: Probe): void {
    const { from, to, relays } = probe;
    const [next, back] = [this.#nextHop(to), this.#nextHop(from)];
    if (next === undefined || back === undefined || relays >= MAX_RELAYS) return;
    // Split horizon: two nodes must not take each other as their bridge.
    if (next === neighbour || next === back) return;
    this.#dependents.set(from, (this.#dependents.get(from) ?? new Set<NodeId>()).add(next));
    this.#host.post(next, { ...probe, relays: relays + 1 });
  }

  #adopt(via: NodeId, { from: peer, version, startedAt }: Probe): void {
    const known = this.#bridges.get(peer);
    if (known?.via === via) known.unansweredRounds = 0;
    if (known !== undefined || !this.#host.missing().includes(peer)) return;
    this.#bridges.set(peer, {
      via,
      version: Math.min(version, PEER_VERSION),
      startedAt,
      unansweredRounds: 0,
    });
    this.#host.onChange(peer);
    // The nodes behind that peer may be within reach too.
    this.seekSoon();
  }

  #drop(peer: NodeId): void {
    this.#bridges.delete(peer);
    this.#tellDependents(peer);
    this.#host.onChange(peer);
    this.seekSoon();
  }

  #tellDependents(peer: NodeId): void {
    for (const node of this.#dependents.get(peer) ?? [])
      if (this.#host.isNeighbour(node)) this.#host.post(node, { type: "unreachable", peer });
    this.#dependents.delete(peer);
  }

  #send(neighbour: NodeId, to: NodeId, step: Probe["step"]): void {
    const from = this.#host.self();
    this.#host.post(neighbour, {
      type: "probe",
      step,
      relays: 0,
      from,
      to,
      version: PEER_VERSION,
      instance: this.#host.instanceOf(from) ?? "",
      startedAt: this.#startedAt,
    });
  }

  #seekAfter(delay: Millis): void {
    this.#timer?.cancel();
    this.#timer = this.#host.clock.setTimer(delay, () => this.#seek());
  }

  #seek(): void {
    const isRegular = !this.#isSeekingSoon;
    this.#isSeekingSoon = false;
    const missing = this.#host.missing();
    const neighbours = this.#host.neighbours();
    if (missing.length > 0 && neighbours.length > 0) this.#seekAfter(ROUND_MS);
    for (const [peer, bridge] of this.#bridges) {
      if (isRegular) bridge.unansweredRounds++;
      if (!missing.includes(peer) || bridge.unansweredRounds > MAX_UNANSWERED_ROUNDS) this.#drop(peer);
    }
    const first = this.#rounds++ * NEIGHBOURS_PER_ROUND;
    const asked = neighbours.filter((_, at) => (first + at) % neighbours.length < NEIGHBOURS_PER_ROUND);
    for (const peer of missing) {
      const bridge = this.#bridges.get(peer);
      for (const neighbour of bridge === undefined ? asked : [bridge.via]) this.#send(neighbour, peer, "ask");
    }
  }
}
