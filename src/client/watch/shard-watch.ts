/**
 * Watches one shard through one node, and on failure resumes at another from the last delivered revision.
 *
 * ```
 *             a node is chosen             it begins
 *   pausing ──────────────────▶ asking ─────────────▶ following
 *      ▲                          │                       │
 *      └────── the node ended it, for a transient reason ─┘        compacted, forbidden, … : failed
 * ```
 *
 * With `requireLeader` it also fails when a node is cut off from the shard and no other takes over in time.
 */
import type { WatchEvent, WatchHandle, WatchOptions } from "../../api/watch.ts";
import { pauseAfter, RECONNECT } from "../../core/algorithms/backoff.ts";
import { reasonOfWatchEnd } from "../../core/reasons.ts";
import { type ErrorCode, isWorthRetrying, KvorumError } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { CROSSING_RETRY_MS, deliverableUpTo } from "../../core/replication/crossings.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { ClientDriver } from "../driver.ts";
import type { LiveStatus } from "./status.ts";

export interface ShardWatchListener {
  /** Called once, when the watch begins after `position`, even if that is the requested one. */
  onStart(): void;
  /** Delivers events in order, each once. Afterwards `position` includes them. */
  onEvents(events: readonly WatchEvent[]): void;
  /** `status` has changed. */
  onStatus?(): void;
  /** How far another shard's events have been delivered. Keeps the changes of a moving key in order. */
  readonly positionOf?: (group: GroupId) => number;
  /** The final callback. With `compacted`, `resumeFrom` is where retained events begin. */
  onFailed(error: KvorumError, resumeFrom: number | null): void;
}

interface Watched {
  readonly group: GroupId;
  /** What its owner knew of the keyspace when it chose the shards to watch. */
  readonly following: Pick<WatchOptions, "crossings" | "shards">;
  /** Watches at the leader rather than at any replica. */
  readonly atLeader?: boolean;
  /** Fails where all reachable nodes stay cut off from the shard. Default: it waits for them. */
  readonly requireLeader?: boolean;
}

/** Replicas are tried first, so this many nodes include one on the majority's side. */
const ENOUGH_NODES = 5;
/** With `requireLeader`, how long other nodes are tried after one has reported that it is cut off. */
const CUT_OFF_TIMEOUT_MS = 5000;

export class ShardWatch {
  readonly #driver: ClientDriver;
  readonly #shard: Watched;
  readonly #prefix: Uint8Array;
  readonly #listener: ShardWatchListener;
  #position: number | null;
  #status: LiveStatus = "connecting";
  #started = false;
  #paused = false;
  #handle: WatchHandle | null = null;
  #timer: TimerHandle | null = null;
  #failures = 0;
  /** The nodes that have failed since one last served. */
  readonly #avoid = new Set<NodeId>();
  /** When the first of those nodes reported that it is cut off. */
  #cutOffAt: Millis | null = null;
  /** Incremented per attempt, so that messages of earlier attempts are ignored. */
  #attempt = 0;

  /** `from`: null to start at the current revision. */
  constructor(
    driver: ClientDriver,
    shard: Watched,
    prefix: Uint8Array,
    from: number | null,
    listener: ShardWatchListener,
  ) {
    this.#driver = driver;
    this.#shard = shard;
    this.#prefix = prefix;
    this.#position = from;
    this.#listener = listener;
  }

  /** The revision up to which all events were delivered; null before the start. */
  get position(): number | null {
    return this.#position;
  }

  /** Never `closed`: its owner knows that. */
  get status(): LiveStatus {
    return this.#status;
  }

  start(from = this.#position): void {
    this.#position = from;
    const node = this.#choose();
    if (node === null) {
      this.#again();
      return;
    }
    const attempt = ++this.#attempt;
    const isCurrent = (): boolean => attempt === this.#attempt;
    this.#handle = this.#driver.transport.watch(
      node,
      this.#shard.group,
      { prefix: this.#prefix, ...(from === null ? {} : { from }), ...this.#shard.following },
      {
        onStart: (revision) => {
          if (isCurrent()) this.#onStart(revision);
        },
        onEvents: (events, upTo) => {
          if (isCurrent()) this.#onEvents(events, upTo);
        },
        onEnd: (error, detail, resumeFrom) => {
          if (isCurrent()) this.#onEnd(node, error, detail, resumeFrom);
        },
      },
    );
    if (this.#paused) this.#handle.pause();
  }

  /** Events in flight may still be delivered. */
  pause(): void {
    if (this.#paused) return;
    this.#paused = true;
    this.#handle?.pause();
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#handle?.resume();
  }

  /** The listener is not called any more. */
  close(): void {
    this.#attempt++;
    this.#timer?.cancel();
    this.#handle?.close();
    this.#handle = null;
  }

  /** Prefers a replica that has not just failed, since it can serve the watch without forwarding. */
  #choose(): NodeId | null {
    const leader = this.#shard.atLeader === true ? this.#driver.leaderOf(this.#shard.group) : null;
    if (leader !== null && !this.#avoid.has(leader)) return leader;
    const { topology, random, nodes } = this.#driver;
    const current = topology?.keyspaces
      .flatMap(({ shardList }) => shardList)
      .find(({ group }) => group === this.#shard.group);
    const others = (nodes: readonly NodeId[]): NodeId[] => nodes.filter((node) => !this.#avoid.has(node));
    const { replicas = [], readers = [] } = current ?? {};
    const usable = (copies: readonly NodeId[]): NodeId[] =>
      others(copies.filter((node) => nodes.includes(node)));
    // A shard with read replicas spans regions, so the nearest copy is worth more than an even load.
    const near = readers.length > 0 ? this.#driver.nearestOf(usable([...replicas, ...readers])) : [];
    const choices = [near, usable(replicas), others(nodes), nodes].find(({ length }) => length > 0);
    return choices?.[Math.floor(random.next() * choices.length)] ?? null;
  }

  #onStart(revision: number): void {
    this.#failures = 0;
    this.#avoid.clear();
    this.#cutOffAt = null;
    this.#position ??= revision;
    const isFirst = !this.#started;
    this.#started = true;
    if (isFirst) this.#listener.onStart();
    this.#become("live");
  }

  #become(status: LiveStatus): void {
    if (status === this.#status) return;
    this.#status = status;
    this.#listener.onStatus?.();
  }

  #onEvents(events: readonly WatchEvent[], upTo: number): void {
    this.#failures = 0;
    const from = this.#position!;
    const end = deliverableUpTo(events, upTo, this.#listener.positionOf ?? (() => Infinity));
    const fresh = events.filter(({ revision }) => revision > from && revision <= end);
    this.#position = Math.max(from, end);
    if (end < upTo) {
      this.close();
      this.#timer = this.#driver.clock.setTimer(CROSSING_RETRY_MS, () => this.start());
    }
    if (fresh.length > 0) this.#listener.onEvents(fresh);
  }

  #onEnd(node: NodeId, code: ErrorCode, detail: string, resumeFrom: number | null): void {
    this.#handle = null;
    const reason = reasonOfWatchEnd(code, detail);
    const isFinal = reason === "cut-off" ? this.#hasTriedEnough() : !isWorthRetrying(code);
    if (reason === "resharded") this.#driver.transport.refresh();
    if (isFinal) {
      this.#attempt++;
      this.#listener.onFailed(new KvorumError(code, detail === "" ? undefined : detail), resumeFrom);
      return;
    }
    // Once all have failed another round begins, at another node than this one.
    if (this.#driver.nodes.every((each) => each === node || this.#avoid.has(each))) this.#avoid.clear();
    this.#avoid.add(node);
    this.#driver.transport.refresh();
    this.#again();
  }

  /** A node has just said that it is cut off. */
  #hasTriedEnough(): boolean {
    if (this.#shard.requireLeader !== true) return false;
    const { clock, nodes } = this.#driver;
    this.#cutOffAt ??= clock.now();
    const isLate = clock.now() - this.#cutOffAt >= CUT_OFF_TIMEOUT_MS;
    return isLate && this.#failures + 1 >= Math.min(nodes.length, ENOUGH_NODES);
  }

  #again(): void {
    this.#failures++;
    const { clock, random } = this.#driver;
    this.#timer = clock.setTimer(pauseAfter(this.#failures, RECONNECT, random.next()), () => this.start());
    this.#become("offline");
  }
}
