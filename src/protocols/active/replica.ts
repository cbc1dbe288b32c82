/**
 * The state of one replica. The protocol rules are in the neighbouring files; `active.ts` is the entry point.
 */
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { Committed, LogIndex } from "../../core/replication/machine.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import type { Run } from "../log-shipping/history.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { Inflight } from "../ordered/inflight.ts";
import { StepEffects } from "../ordered/outbox.ts";
import { PrimaryBackupReplica } from "../primary/replica.ts";
import type { ActiveVocabulary } from "./messages.ts";
import type { Multicast } from "./multicast.ts";
import { OpenRequests } from "./open-requests.ts";
import type { ActiveOptions } from "./options.ts";

/**
 * A member's state for the current term. The `n`th write in the term's order has *place* `n`, and is the
 * `n`th entry after the term's first.
 */
export class TermState {
  /** Null until the term's view is known, and at replicas that do not take part. */
  multicast: Multicast | null = null;
  /** The place of the last write that was delivered. */
  delivered = 0;
  /** Delivered writes that are not in the log yet. */
  readonly backlog: LogEntry[] = [];
  backlogBytes = 0;
  /** In the log, and not on our disk yet. */
  readonly unsynced = new Inflight();
  barriers = 0;
  /** The place of the last barrier. */
  lastBarrier = 0;
  /** The number of our own last request that has a place. */
  lastOwn = 0;
  /** The other members' last and durable indexes, and our own as last announced. */
  readonly logged = new Map<NodeId, LogIndex>();
  readonly durable = new Map<NodeId, LogIndex>();
  announced: { readonly match: LogIndex; readonly last: LogIndex } = { match: 0, last: 0 };
  /** The last entry that needs the disks of a majority. */
  lastUniform: LogIndex = 0;
  /**
   * Reads whose mark is on its way through the order, and those that wait for the writes before their mark.
   */
  marking: readonly RequestId[] = [];
  readonly marked: { readonly place: number; readonly ids: readonly RequestId[] }[] = [];
  askedToRejoin = false;
}

/**
 * Whether the entry needs the disks of a majority. A term's first entry does, which covers all earlier terms.
 */
export const isUniform = (entry: LogEntry): boolean => entry.kind !== "command" || entry.ticket!.uniform;

/**
 * An active replica. Only the view's first member has a `primaryState`: it begins terms and catches up lagging
 * members.
 */
export class ActiveReplica extends PrimaryBackupReplica<StepEffects<ActiveVocabulary>> {
  declare readonly options: ActiveOptions;
  /** An earlier process may have taken part in the multicasts of terms up to this one. */
  readonly forgottenTerm: number;
  readonly requests = new OpenRequests();
  present = new TermState();

  constructor(options: ActiveOptions, recovered: ShippingRecovered) {
    super({ ...options, ack: "majority" }, recovered, new StepEffects());
    this.forgottenTerm = recovered.term;
  }

  get isMember(): boolean {
    return this.view?.epoch === this.epoch && this.view.members.includes(this.id);
  }

  /** The index of the term's first entry; null: we do not have it yet. */
  get start(): LogIndex | null {
    return this.log.lastTerm === this.term ? (this.history.runs.at(-2)?.last ?? 0) + 1 : null;
  }

  /**
   * Whether this member can take requests: it is in the multicast, knows the outcome of its requests of
   * earlier terms, and its log keeps up with the order.
   */
  get isFrontEnd(): boolean {
    const { start, present } = this;
    if (start === null || present.multicast === null) return false;
    return this.appliedIndex >= start && this.log.lastIndex >= start + present.delivered;
  }

  override get ready(): boolean {
    return this.primaryState !== null && this.appliedIndex >= this.primaryState.start;
  }

  override enterTerm(term: number): void {
    super.enterTerm(term);
    // Reads start over: their places in the old term's order miss what has been acknowledged since.
    const { marking, marked } = this.present;
    for (const id of [...marked.flatMap(({ ids }) => ids), ...marking]) this.questions.add(id);
    this.present = new TermState();
  }

  override append(entries: readonly LogEntry[]): void {
    const before = this.log.bytes;
    super.append(entries);
    this.present.unsynced.add(this.log.lastIndex, this.log.bytes - before);
    if (entries.some(isUniform)) this.present.lastUniform = this.log.lastIndex;
  }

  override installSnapshot(index: LogIndex, runs: readonly Run[]): void {
    super.installSnapshot(index, runs);
    for (const id of this.requests.takeAfter(0)) this.reply(id, { ok: false, error: "unknown" });
  }

  /**
   * Matches entries to requests by ticket, however the entry arrived. Terms never decrease along a log, so a
   * request that has not appeared before a later term never will.
   */
  protected override handOut(index: LogIndex, entry: LogEntry): Committed<ActiveVocabulary> {
    const { requests } = this;
    if (requests.size > 0 && entry.term > requests.term)
      for (const id of requests.takeAfter(0)) this.reply(id, { ok: false, error: "overwritten" });
    if (entry.kind !== "command") return super.handOut(index, entry, null);
    const { frontEnd, number } = entry.ticket!;
    if (frontEnd === this.id)
      return super.handOut(index, entry, entry.term === requests.term ? requests.take(number) : null);
    if (entry.term !== this.term || this.present.multicast === null) return super.handOut(index, entry, null);
    return { kind: "command", index, command: entry.command, request: null, frontEnd };
  }
}
