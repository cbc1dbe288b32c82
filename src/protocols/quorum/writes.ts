/**
 * The writes that this node coordinates, from when they are applied locally until every holder, or a fallback
 * for it, has them.
 *
 * ```
 *   holder: (deferred ──▶) sent ──▶ stored                    counts
 *                            ├────▶ silent, cut off ──▶ hint to a fallback ──▶ stored, counts for itself
 *                            └────▶ refused: anti-entropy brings it
 * ```
 */
import { PendingMap } from "../../core/algorithms/pending-map.ts";
import { invariant } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { isCounted, isQuorum } from "../../core/replication/quorum-sets.ts";
import type { Host } from "../merging/replica.ts";
import type { CallId, QuorumMessage, QuorumTimer } from "./messages.ts";
import type { QuorumOptions } from "./options.ts";
import type { QuorumPeers } from "./peers.ts";
import type { RoundTrips } from "./round-trips.ts";

/** A conservative estimate of a write's size beyond its delta. */
const WRITE_OVERHEAD_BYTES = 256;

/** A busy holder may take seconds to merge a long delta, so its timeout grows with each step of its size. */
const ALLOWANCE_STEP_BYTES = 8 << 10;
const ALLOWANCE_STEP_MS = 1000;
const MAX_ALLOWANCE_MS = 8000;

const mergeAllowance = ({ delta }: Write): Millis =>
  Math.min(MAX_ALLOWANCE_MS, Math.floor(delta.length / ALLOWANCE_STEP_BYTES) * ALLOWANCE_STEP_MS);

interface Copy {
  /** The holder, or its fallback. */
  to: NodeId;
  sentAt: Millis;
  readonly firstSentAt: Millis;
}

interface Write {
  readonly id: CallId;
  /** Null once it is answered. */
  request: RequestId | null;
  /** Null: the shard's own. */
  readonly w: number | null;
  /** The latest epoch in which one of `stored` took it. */
  epoch: number;
  readonly delta: Uint8Array;
  /** Shared by all holders, so that it is encoded once. */
  readonly message: QuorumMessage;
  readonly since: Millis;
  /** The deferred holders, which get the write later in a batch. */
  deferred: readonly NodeId[];
  /** The replicas that have it, this one included. Each counts once, however often it answers. */
  readonly stored: Set<NodeId>;
  /** The fallbacks already used. A second hint for this write goes to a different node. */
  readonly used: Set<NodeId>;
  /** The last `store` and the last `hint` sent for each holder. */
  readonly store: Map<NodeId, Copy>;
  readonly hint: Map<NodeId, Copy>;
  readonly refused: Set<NodeId>;
}

export class PendingWrites {
  readonly #host: Host<QuorumMessage, QuorumTimer>;
  readonly #options: QuorumOptions;
  readonly #roundTrips: RoundTrips;
  readonly #peers: QuorumPeers;
  readonly #writes = new PendingMap<CallId, Write>();
  /** The writes held back from a deferred holder, in order. */
  #held: Write[] = [];
  #lastAt: Millis = Number.NEGATIVE_INFINITY;
  /** How long the last batch of held-back writes had waited. */
  #lag: Millis = 0;
  #isArmed = { deferred: false, "late-writes": false };
  /** Until then the holders may be merging a long delta. */
  #busyUntil: Millis = Number.NEGATIVE_INFINITY;
  #bytes = 0;
  #counts = { hints: 0, timeouts: 0, sentAgain: 0, hedged: 0 };

  constructor(
    host: Host<QuorumMessage, QuorumTimer>,
    options: QuorumOptions,
    peers: QuorumPeers,
    roundTrips: RoundTrips,
  ) {
    this.#host = host;
    this.#options = options;
    this.#roundTrips = roundTrips;
    this.#peers = peers;
  }

  get size(): number {
    return this.#writes.size;
  }

  get timeouts(): number {
    return this.#counts.timeouts;
  }

  get isFull(): boolean {
    return this.#bytes >= this.#options.maxPendingBytes;
  }

  /** Whether enough replicas could take a write now, this one included. A fallback counts as one. */
  canReach(w: number | null): boolean {
    const host = this.#host;
    const standIns = this.#standIns(new Set()).length + Number(this.#options.sloppy && !host.isHolder);
    return isQuorum(host.quorums, "w", w, (node) => host.isReachable(node), standIns);
  }

  /** A replica that is in a later epoch may have been fetched from already, and needs that epoch's quorum (C3). */
  #hasQuorum({ w, stored, epoch }: Write): boolean {
    const { quorums, holders } = this.#host;
    let standIns = 0;
    if (this.#options.sloppy) {
      for (const node of stored) if (!holders.includes(node)) standIns++;
    } else if (epoch > quorums.epoch) return false;
    return isQuorum(quorums, "w", w, (node) => stored.has(node), standIns);
  }

  /** Nobody is deferred while the holders change, since they do not all count alike. */
  #deferredFor(w: number | null): readonly NodeId[] {
    const { holders, quorums } = this.#host;
    if (quorums.next !== null || holders.length > quorums.present.members.length) return [];
    return this.#peers.deferred((w ?? quorums.present.w) - Number(this.#countsItself));
  }

  get #countsItself(): boolean {
    return this.#host.isHolder || this.#options.sloppy;
  }

  /** The write is durable here and part of the state. */
  begin(id: CallId, request: RequestId, w: number | null, delta: Uint8Array): void {
    const { now, id: self, holders } = this.#host;
    if (this.#held.length === 0) this.#peers.rank();
    // Infrequent writes are not deferred: there would be nothing to batch.
    const isAlone = now - this.#lastAt >= this.#options.deferralDelay;
    this.#lastAt = now;
    const write: Write = {
      id,
      request,
      w,
      epoch: this.#host.epoch,
      delta,
      message: { type: "store", id, delta },
      since: now,
      deferred: isAlone ? [] : this.#deferredFor(w),
      stored: new Set([self]),
      used: new Set(),
      store: new Map(),
      hint: new Map(),
      refused: new Set(),
    };
    if (delta.length >= ALLOWANCE_STEP_BYTES) this.#busyUntil = now + this.#options.writeTimeout;
    this.#writes.set(id, write);
    this.#bytes += delta.length + WRITE_OVERHEAD_BYTES;
    for (const holder of holders)
      if (holder !== self && !write.deferred.includes(holder)) this.#look(write, holder);
    this.#settle(write);
    if (write.deferred.length === 0) return;
    this.#held.push(write);
    this.#arm("deferred", this.#options.deferralDelay);
    if (write.request !== null) this.#arm("late-writes", this.#peers.lateAfter("store", write.store.keys()));
  }

  /** Sends all held-back writes. */
  sendHeld(): void {
    const held = this.#held;
    if (held.length === 0) return;
    this.#held = [];
    this.#lag = this.#host.now - held[0]!.since;
    for (const write of held) {
      const { deferred } = write;
      write.deferred = [];
      for (const holder of deferred) this.#look(write, holder, write.since);
    }
  }

  onTimer(timer: "deferred" | "late-writes"): void {
    this.#isArmed[timer] = false;
    if (timer === "deferred") this.sendHeld();
    else this.#hedge();
  }

  /** These peers are comparing data, so send them the held-back writes before they find them missing. */
  onCompares(peers: readonly NodeId[]): void {
    for (const peer of peers) this.#peers.compares(peer);
    if (this.#held.some(({ deferred }) => deferred.some((peer) => peers.includes(peer)))) this.sendHeld();
  }

  /**
   * Sends held-back writes early if an answer is late. All other writes have already gone to every holder.
   */
  #hedge(): void {
    const waiting = this.#held.find(({ request }) => request !== null);
    if (waiting === undefined) return;
    const { since, stored, store } = waiting;
    const left = since + this.#peers.lateAfter("store", store.keys()) - this.#host.now;
    if (left > 0) {
      this.#arm("late-writes", left);
      return;
    }
    this.#counts.hedged++;
    for (const holder of store.keys()) if (!stored.has(holder)) this.#peers.late("store", holder);
    this.sendHeld();
  }

  #arm(timer: "deferred" | "late-writes", delay: Millis): void {
    if (this.#isArmed[timer]) return;
    this.#isArmed[timer] = true;
    this.#host.setTimer(timer, delay, delay);
  }

  onStored(from: NodeId, id: CallId, epoch: number): void {
    const write = this.#writes.get(id);
    if (write === undefined || !(write.store.has(from) || write.used.has(from))) return;
    const sent = write.store.get(from);
    if (sent !== undefined && !write.stored.has(from)) {
      this.#roundTrips.onStored(from, this.#host.now - sent.firstSentAt);
      this.#peers.answered("store", from, sent.sentAt);
    }
    write.stored.add(from);
    write.epoch = Math.max(write.epoch, epoch);
    this.#settle(write);
  }

  onRefused(from: NodeId, id: CallId): void {
    const write = this.#writes.get(id);
    if (write === undefined || write.stored.has(from)) return;
    if (write.store.has(from)) write.refused.add(from);
    // A deferred holder must take the write instead.
    if (write.deferred.length > 0) this.sendHeld();
    for (const [holder, copy] of write.hint)
      if (copy.to === from) {
        write.hint.delete(holder);
        this.#look(write, holder);
      }
    this.#settle(write);
  }

  /** Sends again what was not answered, finds fallbacks, and gives up what has taken too long. */
  sweep(): void {
    const { now, holders, id: self } = this.#host;
    for (const write of this.#writes.values()) {
      if (write.deferred.length > 0) continue;
      if (
        now - write.since >=
        this.#options.writeTimeout + mergeAllowance(write) + 2 * this.#host.roundTrip
      ) {
        this.#forget(write);
        continue;
      }
      for (const holder of holders) if (holder !== self) this.#look(write, holder);
      this.#settle(write);
    }
  }

  status(): { readonly [key: string]: number } {
    return { pending: this.#writes.size, bytes: this.#bytes, lag: this.#lag, ...this.#counts };
  }

  check(): void {
    let bytes = 0;
    for (const write of this.#writes.values()) {
      bytes += write.delta.length + WRITE_OVERHEAD_BYTES;
      invariant(
        write.request === null || !this.#hasQuorum(write),
        `write ${write.id} has its quorum and is not answered`,
      );
      const helpers = [...write.hint.values()].map(({ to }) => to);
      invariant(new Set(helpers).size === helpers.length, `write ${write.id}: one fallback for two holders`);
    }
    invariant(bytes === this.#bytes, `pending writes weigh ${bytes}, not ${this.#bytes}`);
    invariant(this.#held.length === 0 || this.#isArmed.deferred, "what is held back is never sent");
  }

  /** Whether the holder has stored or refused the write, or a fallback keeps it for the holder. */
  #isCovered(write: Write, holder: NodeId): boolean {
    if (write.stored.has(holder) || write.refused.has(holder)) return true;
    const hint = write.hint.get(holder);
    return hint !== undefined && write.stored.has(hint.to);
  }

  /**
   * Sends or resends the write to a holder, and a hint to a fallback if it is overdue. `since`: when the
   * write could first have been sent.
   */
  #look(write: Write, holder: NodeId, since = this.#host.now): void {
    if (this.#isCovered(write, holder)) return;
    const { now, roundTrip } = this.#host;
    const { sloppy } = this.#options;
    const { id, delta } = write;
    const isReachable = this.#host.isReachable(holder);
    const before = write.store.get(holder);
    if (isReachable && this.#isDue(before)) {
      write.store.set(holder, { to: holder, sentAt: now, firstSentAt: before?.firstSentAt ?? since });
      this.#peers.asked("store", holder);
      this.#host.send(holder, write.message);
    }
    if (!sloppy || (isReachable && now - write.since < this.#hintAfter + roundTrip)) return;
    // A holder that does not count yet needs no stand-in.
    if (!isCounted(this.#host.quorums, holder)) return;
    const hint = write.hint.get(holder);
    if (hint !== undefined && !this.#isDue(hint)) return;
    const to =
      hint !== undefined && this.#host.isReachable(hint.to) ? hint.to : this.#standIns(write.used)[0];
    if (to === undefined) return;
    if (hint === undefined) this.#counts.hints++;
    write.used.add(to);
    write.hint.set(holder, { to, sentAt: now, firstSentAt: hint?.firstSentAt ?? now });
    this.#host.send(to, { type: "hint", id, for: holder, delta });
  }

  /** Holders that are only busy get more time: a stand-in's handoff would add to their work. */
  get #hintAfter(): Millis {
    const { hintAfter, writeTimeout } = this.#options;
    return this.#host.now < this.#busyUntil ? Math.max(hintAfter, writeTimeout / 2) : hintAfter;
  }

  #isDue(copy: Copy | undefined): boolean {
    if (copy === undefined) return true;
    if (this.#host.now - copy.sentAt < this.#options.hintAfter + this.#host.roundTrip) return false;
    this.#counts.sentAgain++;
    return true;
  }

  #standIns(used: ReadonlySet<NodeId>): readonly NodeId[] {
    if (!this.#options.sloppy) return [];
    const { id, fallbacks } = this.#host;
    return fallbacks.filter((peer) => peer !== id && !used.has(peer) && this.#host.isReachable(peer));
  }

  #settle(write: Write): void {
    if (write.request !== null && this.#hasQuorum(write)) {
      this.#host.reply(write.request, { ok: true });
      write.request = null;
    }
    const { holders, id } = this.#host;
    const isDone = holders.every((holder) => holder === id || this.#isCovered(write, holder));
    if (isDone && write.request === null) this.#forget(write);
  }

  /** Drops the write. Anti-entropy brings it to the holders that it has not reached. */
  #forget(write: Write): void {
    this.#writes.delete(write.id);
    this.#bytes -= write.delta.length + WRITE_OVERHEAD_BYTES;
    for (const holder of write.store.keys()) if (!write.stored.has(holder)) this.#peers.lost("store", holder);
    if (write.request === null) return;
    this.#counts.timeouts++;
    this.#host.reply(write.request, { ok: false, error: "timeout" });
  }
}
