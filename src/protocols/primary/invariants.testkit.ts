/**
 * What must hold between replicas, checked after every step. It keeps its own picture of every log from the records
 * alone, independently of `recover` and of the machines.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Ack, Committed, LogIndex } from "../../core/replication/machine.ts";
import type { View } from "../../core/replication/views.ts";
import type { ShippingRecord } from "../log-shipping/messages.ts";
import { LogMatching, Mirror } from "../log-shipping/mirror.testkit.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { entryLine, fail } from "../ordered/host.testkit.ts";
import type { TestHost } from "./host.testkit.ts";
import type { PrimaryEffect, PrimaryMessage, PrimaryVocabulary } from "./messages.ts";

interface Seen {
  readonly memory: Mirror;
  readonly disk: Mirror;
  term: number;
  commit: LogIndex;
  leads: boolean;
  /** Learners that were reported in this term. */
  readonly reported: Set<NodeId>;
}

/** What a client was told is done. */
export interface Acknowledged {
  readonly index: LogIndex;
  readonly term: number;
  readonly line: string;
  readonly ack: Ack;
  /** The term in which it was acknowledged. */
  readonly ackedInTerm: number;
}

export class Invariants {
  /** In the order in which clients were told. */
  readonly acknowledged: Acknowledged[] = [];
  /** Those of them that must never be lost, by index. */
  readonly safe = new Map<LogIndex, Acknowledged>();
  committed = 0;
  #lastSafe: LogIndex = 0;
  readonly #views: ReadonlyMap<number, View>;
  /** What an entry asks for, by its command. */
  readonly #ackOf: (line: string) => Ack;
  /** What was acknowledged for so many is in the log of every later primary: V4 is kept for it. */
  readonly outlasts: (ack: Ack) => boolean;
  readonly #matching = new LogMatching();
  readonly #seen = new Map<NodeId, Seen>();

  constructor(
    views: ReadonlyMap<number, View>,
    ackOf: (line: string) => Ack,
    outlasts: (ack: Ack) => boolean = (ack) => ack !== "primary",
  ) {
    this.#views = views;
    this.#ackOf = ackOf;
    this.outlasts = outlasts;
  }

  added(host: TestHost): void {
    const [memory, disk] = [new Mirror(), new Mirror()];
    this.#seen.set(host.id, { memory, disk, term: 0, commit: 0, leads: false, reported: new Set() });
  }

  durable(host: TestHost, records: readonly ShippingRecord[]): void {
    this.#matching.durable(this.#of(host).disk, records);
  }

  crashed(host: TestHost): void {
    const seen = this.#of(host);
    seen.memory.restarted(seen.disk, host.durableStateLength);
    seen.term = seen.disk.term;
    seen.commit = 0;
    seen.leads = false;
  }

  stepped(host: TestHost, effects: readonly PrimaryEffect[]): void {
    const seen = this.#of(host);
    const { role, term, commitIndex } = host.primary!;
    const wasLeading = seen.leads && seen.term === term;
    if (term < seen.term) fail(`${host.id} goes back from term ${seen.term} to ${term}`);
    for (const effect of effects) {
      if (effect.type === "send" && effect.message.term < seen.term)
        fail(`${host.id} speaks in term ${effect.message.term}, and had left it for ${seen.term}`);
      if (effect.type !== "persist") continue;
      for (const record of effect.records) {
        const last = seen.memory.terms.length;
        seen.memory.apply(record);
        if (wasLeading && record.type === "entries" && record.start !== last + 1)
          fail(`primary ${host.id} rewrites ${record.start}`);
      }
    }
    seen.term = term;
    seen.leads = role === "leader";
    if (!wasLeading) {
      // It has learnt that from others.
      seen.commit = commitIndex;
      if (!seen.leads) return;
      seen.reported.clear();
      this.#checkComplete(host, seen);
    }
    if (commitIndex > seen.commit && !this.#views.get(epochOf(term))!.established)
      fail(`${host.id} commits before the view is established`);
    for (let index = seen.commit + 1; index <= commitIndex; index++) this.#checkCommitted(host, seen, index);
    this.committed = Math.max(this.committed, commitIndex);
    seen.commit = commitIndex;
  }

  /** A new primary has everything that must not be lost. */
  #checkComplete(host: TestHost, seen: Seen): void {
    const view = this.#views.get(epochOf(seen.term));
    if (view?.members[0] !== host.id) fail(`${host.id} leads in a view that is not its own`);
    for (const { index, term, line, ack, ackedInTerm } of this.safe.values()) {
      // In a view that is long over a replica may still become primary. It will never commit anything.
      if (ackedInTerm < seen.term && seen.memory.termAt(index) !== term)
        fail(`${line} is lost: ${ack} had it, and primary ${host.id} lacks ${index}`);
    }
  }

  /** It is durable where it has to be, and so is everything at each learner that was reported. */
  #checkCommitted(host: TestHost, seen: Seen, index: LogIndex): void {
    const term = seen.memory.termAt(index)!;
    const line = this.#matching.lineAt(index, term)!;
    // What others proposed before this term is committed with its first entry.
    this.#checkDurable(host, index, this.#ackOf(term === seen.term ? line : "-"));
    for (const learner of seen.reported) {
      if (!this.#had(learner, index, seen))
        fail(`${index} is committed, and not at ${learner}, which has caught up`);
    }
  }

  /** It has the entry durably, or had it in this view, which is over for it. */
  #had(id: NodeId, index: LogIndex, { memory, term }: Seen): boolean {
    const { disk } = this.#seen.get(id)!;
    return disk.termAt(index) === memory.termAt(index) || epochOf(disk.term) > epochOf(term);
  }

  #checkDurable(host: TestHost, index: LogIndex, ack: Ack): void {
    const seen = this.#of(host);
    const { members } = this.#views.get(epochOf(seen.term))!;
    const has = (id: NodeId): boolean => this.#had(id, index, seen);
    const { length } = members;
    const needed = ack === "all" ? length : ack === "majority" ? Math.floor(length / 2) + 1 : 1;
    const count = members.filter(has).length;
    if (count < needed || !has(host.id))
      fail(`${index} is committed for ${ack}, and durable at ${count} of ${length}`);
  }

  caughtUp(host: TestHost, learner: NodeId): void {
    const seen = this.#of(host);
    const { term, terms } = this.#seen.get(learner)!.disk;
    // Said in a view that is over: nobody listens.
    if (epochOf(term) > epochOf(seen.term)) return;
    if (terms.length < seen.commit) fail(`${learner} has caught up with ${terms.length} of ${seen.commit}`);
    seen.reported.add(learner);
  }

  /** Every member has durably what must not be lost. */
  synchronised(epoch: number): void {
    for (const id of this.#views.get(epoch)!.members) {
      const { disk } = this.#seen.get(id)!;
      for (const { index, term, ackedInTerm, line } of this.safe.values()) {
        if (epochOf(ackedInTerm) < epoch && disk.termAt(index) !== term)
          fail(`view ${epoch} is synchronised, and ${id} lacks ${line}`);
      }
    }
  }

  /** A message's term, and the entries that it acknowledges, are durable at its sender. */
  sent(host: TestHost, m: PrimaryMessage): void {
    const { disk } = this.#of(host);
    if (disk.term < m.term) fail(`${host.id} speaks in term ${m.term}, durable is ${disk.term}`);
    const vouched = m.type === "have" ? m.match : m.type === "tell" ? m.lastIndex : 0;
    // What is said in an earlier term was true when it was put down; it only waited for the disk.
    if (disk.term === m.term && vouched > disk.terms.length)
      fail(`${host.id} vouches for ${vouched}, and has ${disk.terms.length}`);
  }

  applied(host: TestHost, entry: Committed<PrimaryVocabulary>): void {
    const { memory, disk, term: ackedInTerm } = this.#of(host);
    const term = memory.termAt(entry.index);
    if (disk.termAt(entry.index) !== term) fail(`${host.id} applies ${entry.index} before it is durable`);
    const safe = this.safe.get(entry.index);
    // A replica that has not heard of a later view may apply what it lost there, and answers nobody.
    if (safe !== undefined && safe.ackedInTerm <= ackedInTerm && safe.line !== entryLine(entry))
      fail(`${host.id} applies ${entryLine(entry)} at ${entry.index}, where ${safe.line} was acknowledged`);
  }

  /** A client is told that the entry is done. */
  acknowledge(host: TestHost, index: LogIndex, line: string): void {
    const ack = this.#ackOf(line);
    // A former primary may learn from the next one that it is done.
    if (host.primary!.role === "leader") this.#checkDurable(host, index, ack);
    const { memory, term: ackedInTerm } = this.#of(host);
    const done = { index, term: memory.termAt(index)!, line, ack, ackedInTerm };
    this.acknowledged.push(done);
    if (!this.outlasts(ack)) return;
    const other = this.safe.get(index);
    if (other !== undefined && other.line !== line)
      fail(`${line} and ${other.line} are acknowledged at ${index}`);
    this.safe.set(index, done);
    this.#lastSafe = Math.max(this.#lastSafe, index);
  }

  /** A read at this host that was asked now must show so much. */
  floor(host: TestHost): LogIndex {
    const { memory } = this.#of(host);
    const last = this.acknowledged.findLast(({ index, term }) => memory.termAt(index) === term);
    return Math.max(this.#lastSafe, last?.index ?? 0);
  }

  #of(host: TestHost): Seen {
    return this.#seen.get(host.id)!;
  }
}
