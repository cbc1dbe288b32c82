/**
 * Keeps a caller or a server connected to the relay of one node (src/node/network/call-relay/SPEC.md), with heartbeats
 * that also bring the cluster's time.
 *
 * ```
 *           check              welcome
 *   idle ─────────▶ opening ───────────▶ open
 *    ▲                 │                   │
 *    └─────────────────┴───────────────────┘ ended; the node is silent, cut off or slow
 * ```
 */
import { serversKeyOf } from "../../../api/objects/served.ts";
import type { ChannelLink } from "../../../api/transport.ts";
import {
  decodeRelayNotice,
  encodeRelayMessage,
  type RelayNotice,
  type RelayRequest,
  type Timeouts,
  userOf,
} from "../../../api/wire/relay-messages.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { type Backoff, pauseAfter } from "../../../core/algorithms/backoff.ts";
import { type ErrorCode, KvorumError, mayPass } from "../../../core/errors.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { uniqueId } from "../unique-id.ts";
import { probeRelay } from "./relay-probe.ts";

export const HEARTBEAT_MS = 250;
/** How long a node may be silent, besides some round trips. */
const NODE_TIMEOUT_MS = 700;
const MAX_NODE_TIMEOUT_MS = 10_000;
const BACKOFF: Backoff = { base: 10, cap: 500 };
const REFUSED_MS = 1_000;
const PROBE_MS = 1_000;
/** A smaller step of the wall clock does not count as a suspension. */
const MIN_SUSPENSION_MS = 1_000;

/** What makes a link that of a server. */
export interface Heartbeats {
  timeouts(roundTrip: Millis): Timeouts;
  /** A node has answered the heartbeat that was sent at this time. */
  onConfirmed(sentAt: Millis): void;
}

interface LinkListener {
  onOpen(): void;
  onNotice(notice: Exclude<RelayNotice, { readonly type: "welcome" | "end" }>): void;
  onError(error: KvorumError): void;
}

export class RelayLink {
  /** The cluster's time minus the driver's; null before the first heartbeat. */
  offset: Millis | null = null;
  readonly #driver: ClientDriver;
  readonly #keyspace: string;
  readonly #name: string;
  readonly #heartbeats: Heartbeats | null;
  readonly #listener: LinkListener;
  /** The nodes that have failed since one last served. */
  readonly #avoid = new Set<NodeId>();
  #phase: "idle" | "opening" | "open" = "idle";
  #node: NodeId | null = null;
  #link: ChannelLink | null = null;
  #generation = 0;
  /** The slow node that the link has left, and will return to. */
  #left: NodeId | null = null;
  /** The nodes that were probed in vain since the link opened. */
  readonly #probed = new Set<NodeId>();
  #probedAt: Millis = -Infinity;
  #cancelProbe: (() => void) | null = null;
  #address: string | null = null;
  #retry: TimerHandle | null = null;
  #failures = 0;
  /** The longest of the recent ones. */
  #roundTrip: Millis = 0;
  #sentAt: Millis = -Infinity;
  /** `#wallOffset` when the last heartbeat was sent, and when the last answered one was. */
  #sentWallOffset: Millis = 0;
  #answeredWallOffset: Millis = Infinity;
  #nextAnswer: Promise<void> | null = null;
  #onNextAnswer: (() => void) | null = null;
  #checkedAt: Millis = -Infinity;
  /** For how long the node has owed an answer and sent nothing; null if it owes none. */
  #silence: Millis | null = null;

  constructor(
    driver: ClientDriver,
    keyspace: string,
    name: string,
    heartbeats: Heartbeats | null,
    listener: LinkListener,
  ) {
    this.#driver = driver;
    this.#keyspace = keyspace;
    this.#name = name;
    this.#heartbeats = heartbeats;
    this.#listener = listener;
  }

  get isOpen(): boolean {
    return this.#phase === "open";
  }

  /** As which servers know this caller; null before the first heartbeat. */
  get address(): string | null {
    return this.#address;
  }

  get onlyCalls(): boolean {
    return userOf(this.#address ?? "") !== null;
  }

  /**
   * Null unless the machine may have been suspended since a node last answered. The monotonic clock stands still
   * meanwhile, so `offset` is behind, and the last heartbeat is older than it seems. Resolves at the next answer.
   */
  pendingTime(): Promise<void> | null {
    if (this.#wallOffset - this.#answeredWallOffset < MIN_SUSPENSION_MS) return null;
    if (this.isOpen && this.#silence === null) this.#sendHello();
    return (this.#nextAnswer ??= new Promise((resolve) => (this.#onNextAnswer = resolve)));
  }

  get #wallOffset(): Millis {
    const clock = this.#driver.realClock;
    return clock.wall === undefined ? 0 : clock.wall() - clock.now();
  }

  /** Opens the link, and keeps it open. Called at least every `HEARTBEAT_MS` for as long as it is needed. */
  check(): void {
    const now = this.#driver.realClock.now();
    // A pause of this process says nothing about the node.
    const passed = Math.min(HEARTBEAT_MS, now - this.#checkedAt);
    this.#checkedAt = now;
    if (this.#phase !== "idle") this.#followVerdict(this.#node!, now);
    if (this.#phase === "idle") {
      if (this.#retry === null) this.#open();
    } else if (this.#silence === null) {
      if (now - this.#sentAt > HEARTBEAT_MS / 2) this.#sendHello();
    } else if (
      (this.#silence += passed) > Math.min(MAX_NODE_TIMEOUT_MS, NODE_TIMEOUT_MS + 4 * this.#roundTrip)
    ) {
      // All nodes may be that far away.
      this.#roundTrip = Math.max(this.#roundTrip, this.#silence / 4);
      this.#lose("unreachable", "");
    }
  }

  /** Drops the request while there is no link. */
  send(request: RelayRequest): void {
    this.#link?.send(encodeRelayMessage(request));
  }

  close(): void {
    this.#generation++;
    this.#phase = "idle";
    this.#link?.close();
    this.#link = null;
    this.#retry?.cancel();
    this.#cancelProbe?.();
    this.#probed.clear();
  }

  /** Leaves a node that gives way, or returns to one that no longer does. */
  #followVerdict(node: NodeId, now: Millis): void {
    const { topology, nodes, transport } = this.#driver;
    const verdict = topology?.fasterNodes;
    const faster = verdict?.[node];
    const left = this.#left;
    const wanted = faster ?? (left !== null && verdict?.[left] === undefined ? [left] : null);
    if (wanted === null || now - this.#probedAt < PROBE_MS) return;
    // One try is enough for a return, since the present node serves well.
    if (faster === undefined) this.#left = null;
    const next = this.#choose(
      nodes.filter((each) => each !== node && wanted.includes(each)),
      this.#probed,
    );
    if (next === undefined) return;
    this.#probed.add(next);
    this.#probedAt = now;
    this.#cancelProbe?.();
    this.#cancelProbe = probeRelay(transport, next, this.#keyspace, uniqueId(this.#driver), () => {
      if (faster !== undefined) this.#left ??= node;
      this.close();
      this.#open(next);
    });
  }

  #open(node = this.#choose(this.#driver.nodes, this.#avoid)): void {
    const { transport } = this.#driver;
    if (transport.relay === undefined)
      return this.#lose("bad-request", "This client's transport lacks relay(), which served objects need.");
    if (node === undefined) return this.#lose("unreachable", "");
    const generation = this.#generation;
    this.#avoid.add(node);
    this.#node = node;
    this.#phase = "opening";
    this.#silence = 0;
    transport.relay(node, {
      onOpen: (link) => {
        if (generation !== this.#generation) return link.close();
        this.#link = link;
        this.#sendHello();
      },
      onNotice: (bytes) => this.#onNotice(node, decodeRelayNotice(bytes)),
      onEnd: (code, detail) => {
        if (generation !== this.#generation) return;
        this.#link = null;
        this.#lose(code, detail);
      },
    });
  }

  /** Callers and servers prefer the same node, so that most packets pass only one. */
  #choose(nodes: readonly NodeId[], avoid: Set<NodeId>): NodeId | undefined {
    const driver = this.#driver;
    if (nodes.every((node) => avoid.has(node))) avoid.clear();
    const usable = nodes.filter((node) => !avoid.has(node));
    const near = driver.nearestOf(usable);
    const choices = near.length > 0 ? near : usable;
    const group = driver.groupOfKey(serversKeyOf(this.#keyspace));
    const leader = group === null ? null : driver.leaderOf(group);
    return leader !== null && choices.includes(leader) ? leader : choices[(group ?? 0) % choices.length];
  }

  #sendHello(): void {
    const timeouts = this.#heartbeats?.timeouts(this.#roundTrip) ?? null;
    this.#sentAt = this.#driver.realClock.now();
    this.#sentWallOffset = this.#wallOffset;
    this.#silence = 0;
    this.send({
      type: "hello",
      keyspace: this.#keyspace,
      name: this.#name,
      generation: this.#generation,
      timeouts,
    });
  }

  #onNotice(node: NodeId, notice: RelayNotice): void {
    if (this.#silence !== null) this.#silence = 0;
    if (notice.type === "end") this.#lose(notice.code, notice.detail);
    else if (notice.type === "welcome") this.#onWelcome(node, notice);
    else this.#listener.onNotice(notice);
  }

  #onWelcome(
    node: NodeId,
    { address, time, isCutOff }: Extract<RelayNotice, { readonly type: "welcome" }>,
  ): void {
    const now = this.#driver.realClock.now();
    const took = now - this.#sentAt;
    this.#silence = null;
    this.#answeredWallOffset = this.#sentWallOffset;
    this.#onNextAnswer?.();
    this.#nextAnswer = this.#onNextAnswer = null;
    this.#roundTrip = Math.max(Math.min(took, 2 * this.#roundTrip + HEARTBEAT_MS), 0.8 * this.#roundTrip);
    // The node read its clock between the hello and now, so a slow answer does not set the time back.
    this.offset = Math.min(Math.max(this.offset ?? -Infinity, time - now), time - this.#sentAt + 1);
    if (!isCutOff) {
      this.#failures = 0;
      this.#avoid.clear();
      this.#avoid.add(node);
    } else if (this.#driver.nodes.some((other) => !this.#avoid.has(other)))
      return this.#lose("unreachable", "");
    // No node is better at present. Look again now and then.
    else if (++this.#failures % 8 === 0) this.#avoid.clear();
    // Servers would not recognize the copies of open calls under another address.
    if (address !== (this.#address ?? address))
      this.#listener.onError(
        new KvorumError("forbidden", `The user's role in "${this.#keyspace}" has changed.`),
      );
    this.#address = address;
    const wasOpen = this.isOpen;
    this.#phase = "open";
    this.#heartbeats?.onConfirmed(this.#sentAt);
    // The process may be about to block again, before its next check.
    if (this.#heartbeats !== null && took > HEARTBEAT_MS) this.#sendHello();
    if (!wasOpen) this.#listener.onOpen();
  }

  #lose(code: ErrorCode, detail: string): void {
    const { realClock: clock, random, transport } = this.#driver;
    const passes = mayPass(code) || code === "throttled";
    this.close();
    transport.refresh();
    this.#retry = clock.setTimer(
      passes ? pauseAfter(++this.#failures, BACKOFF, random.next()) : REFUSED_MS,
      () => {
        this.#retry = null;
        if (clock.now() - this.#checkedAt <= 2 * HEARTBEAT_MS) this.#open();
      },
    );
    if (passes) return;
    // The listener fails the open calls, so later ones may have another address.
    this.#address = null;
    this.#listener.onError(new KvorumError(code, detail));
  }
}
