/**
 * Leaderless quorums (DeCandia et al., "Dynamo", SOSP 2007): any replica coordinates; a write is acknowledged
 * once W replicas have it, a read asks R. ../merging/SPEC.md has the rules, the invariants and the tests that
 * hold them.
 *
 * ```
 *   propose ──▶ durable ──▶ applied ──▶ store ──▶ others: durable ──▶ applied ──▶ stored ──▶ (W of them) reply
 *                                         └─ no answer ─▶ hint ──▶ a fallback, which hands it over later
 *   read ──▶ examine ──▶ examined (R with this one): the same ──▶ ready
 *                                 └ different ──▶ merged here: durable ──▶ applied ──▶ ready, and repair for those
 * ```
 */
import { invariant, unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import type { MergingCounts, OperationTimes, Summary } from "../../core/replication/merging.ts";
import { type InputOf, ReplicaMachine } from "../merging/machine.ts";
import type { SharedMessage, SharedTimer } from "../merging/messages.ts";
import type { MergingRecovered } from "../merging/records.ts";
import { CatchUp } from "./catch-up.ts";
import type { CallId, QuorumMessage as OwnMessage, QuorumTimer as OwnTimer } from "./messages.ts";
import { checkQuorumOptions } from "./options.ts";
import type { QuorumOptions } from "./options.ts";
import { QuorumPeers } from "./peers.ts";
import { PendingReads } from "./reads.ts";
import { RoundTrips } from "./round-trips.ts";
import { PendingWrites } from "./writes.ts";

export type QuorumMessage = OwnMessage | SharedMessage;
export type QuorumTimer = OwnTimer | SharedTimer;

/** How often the request timer fires per retransmission interval. */
const LOOKS = 4;
/** The number of call ids of a process before they wrap around. */
const CALLS = 2 ** 26;

/**
 * One replica: of a holder, or of a node that stands in for holders. An acknowledged write is durable at W
 * replicas. With R + W > N and without sloppy quorums, a read sees every write that was acknowledged before
 * it began, also while the holders change.
 */
export class Quorum extends ReplicaMachine<OwnMessage, OwnTimer> {
  readonly #options: QuorumOptions;
  readonly #roundTrips = new RoundTrips();
  readonly #writes: PendingWrites;
  readonly #reads: PendingReads;
  readonly #catchUp: CatchUp;
  /** The base of this process's call ids, so that answers to an earlier process are not mistaken for ours. */
  readonly #calls: number;
  #lastCall = 0;
  /** Writes of others that wait to be applied here. */
  readonly #storing = new Set<string>();
  #examining = 0;
  /** The bytes of hints that this process has stored. */
  #hintBytes = 0;
  #hintsRefused = 0;
  #withoutQuorum = 0;
  #isArmed = false;

  constructor(options: QuorumOptions, recovered: MergingRecovered, summary: Summary) {
    checkQuorumOptions(options);
    super(options, recovered, summary);
    this.#options = options;
    const r = this.replica;
    this.#calls = Math.floor(r.chance() * CALLS) * CALLS;
    this.#hintBytes = r.logBytes;
    const peers = new QuorumPeers(r, options.deferralDelay);
    this.#writes = new PendingWrites(r, options, peers, this.#roundTrips);
    this.#reads = new PendingReads(r, options, peers, this.#roundTrips);
    this.#catchUp = new CatchUp(r, (peer, done) => this.exchangeWith(peer, done));
  }

  override get caughtUpIn(): number | null {
    return this.#catchUp.doneIn;
  }

  override get counts(): MergingCounts {
    return {
      ...super.counts,
      hintBytes: this.#heldBytes,
      hintsRefused: this.#hintsRefused,
      readRepairs: this.#reads.repairs,
      writesWithoutQuorum: this.#withoutQuorum + this.#writes.timeouts,
    };
  }

  get times(): OperationTimes {
    return this.#roundTrips.times;
  }

  protected get isBusy(): boolean {
    return this.#writes.size + this.#reads.size > 0;
  }

  get #heldBytes(): number {
    return this.replica.isHolder ? 0 : this.#hintBytes;
  }

  status(): PlainData {
    return this.statusWith("quorum", {
      writes: this.#writes.status(),
      reads: this.#reads.status(),
      hintBytes: this.#heldBytes,
    });
  }

  check(): void {
    this.replica.check();
    this.#writes.check();
    this.#reads.check();
    invariant(this.#isArmed || !this.isBusy || this.isRetired, "nobody looks after the requests under way");
  }

  protected onTimer(timer: OwnTimer): void {
    if (timer === "requests") {
      this.#isArmed = false;
      this.#sweep();
    } else if (timer === "late-reads") this.#reads.onLateTimer();
    else if (timer === "catch-up") this.#catchUp.onTimer();
    else this.#writes.onTimer(timer);
  }

  protected override onCompare(peer: NodeId): void {
    this.#writes.onCompares([peer]);
  }

  protected onPeersChanged(): void {
    this.#catchUp.onMembers();
    this.#writes.sendHeld();
    this.#sweep();
  }

  #sweep(): void {
    this.#writes.sweep();
    this.#reads.sweep();
  }

  /** Arms the timer that sweeps the open requests. */
  protected override settle(): void {
    if (this.#isArmed || this.isRetired || !this.isBusy) return;
    this.#isArmed = true;
    const every = this.#options.hintAfter / LOOKS;
    this.replica.setTimer("requests", every, every);
  }

  #nextCall(): CallId {
    this.#lastCall = (this.#lastCall + 1) % CALLS;
    return this.#calls + this.#lastCall;
  }

  // ---- as coordinator

  protected read({ id, r, reading, digest }: InputOf<"read">): void {
    this.#reads.begin(this.#nextCall(), id, r, reading, digest);
  }

  protected propose({ id, command, w }: InputOf<"propose">): void {
    const r = this.replica;
    const isFull = r.isFull || this.#writes.isFull || (!r.isHolder && this.#isFullOfHints);
    if (isFull || !this.#writes.canReach(w)) {
      if (!isFull) this.#withoutQuorum++;
      r.reply(id, { ok: false, error: isFull ? "overloaded" : "no-quorum" });
      return;
    }
    if (!r.isHolder) this.#hintBytes += command.length;
    const since = r.now;
    r.append({ type: "command", command, request: id }, (delta) => {
      this.#roundTrips.onDurable(r.now - since);
      // A write that changes nothing needs no replication.
      if (delta === null) return r.reply(id, { ok: true });
      const encoded = delta instanceof Uint8Array ? delta : r.summary.joined([delta]);
      this.#writes.begin(this.#nextCall(), id, w, encoded);
    });
  }

  // ---- for other coordinators

  protected onMessage(from: NodeId, message: OwnMessage): void {
    const r = this.replica;
    switch (message.type) {
      case "store":
        this.#store(from, message.id, message.delta);
        return;
      case "hint":
        if (!r.isHolder && this.#isFullOfHints) {
          this.#hintsRefused++;
          r.send(from, { type: "refused", id: message.id });
        } else this.#store(from, message.id, message.delta);
        return;
      case "stored":
        this.#writes.onStored(from, message.id, message.epoch ?? 0);
        return;
      case "refused":
        this.#writes.onRefused(from, message.id);
        this.#reads.onRefused(from, message.id);
        return;
      case "examine":
        this.#onExamine(from, message);
        return;
      case "examined":
        this.#reads.onExamined(from, message.id, message.delta, message.epoch ?? 0);
        return;
      case "repair":
        // A read found a stale replica, perhaps because writes are held back here.
        this.#writes.onCompares(r.holders);
        if (!r.isFull) r.append({ type: "merge", delta: message.delta }, () => {});
        return;
      case "ask-epoch":
        r.send(from, { type: "epoch", epoch: r.durableEpoch });
        return;
      case "epoch":
        this.#catchUp.onEpoch(from, message.epoch);
        return;
      default:
        unreachable(message);
    }
  }

  #store(from: NodeId, id: CallId, delta: Uint8Array): void {
    const r = this.replica;
    // Ignore a retransmission while the first copy is being persisted; if need be, the sender retries.
    const call = `${from}:${id}`;
    if (this.#storing.has(call) || r.isFull) return;
    this.#storing.add(call);
    if (!r.isHolder) this.#hintBytes += delta.length;
    r.append({ type: "merge", delta }, (_, taken) => {
      this.#storing.delete(call);
      const { epoch } = r;
      if (!taken) r.send(from, { type: "refused", id });
      else r.send(from, epoch === 0 ? { type: "stored", id } : { type: "stored", id, epoch });
    });
  }

  get #isFullOfHints(): boolean {
    return this.#hintBytes >= this.#options.maxHintBytes;
  }

  /** A replica that is not ready, or has not replayed its log, cannot answer reads. */
  #onExamine(from: NodeId, message: OwnMessage & { readonly type: "examine" }): void {
    if (!this.isReady || this.#examining >= this.#options.maxPendingReads) return;
    const { id, reading, digest } = message;
    this.#examining++;
    this.replica.query({ type: "reading", reading, digest }, (answer) => {
      this.#examining--;
      if (answer.type !== "reading") return;
      if (answer.delta !== null) this.#writes.onCompares([from]);
      const fits = (answer.delta?.length ?? 0) <= this.#options.maxAnswerBytes;
      const { delta } = answer;
      const { epoch } = this.replica;
      if (!fits) this.replica.send(from, { type: "refused", id });
      else if (epoch === 0) this.replica.send(from, { type: "examined", id, delta });
      else this.replica.send(from, { type: "examined", id, delta, epoch });
    });
  }
}
