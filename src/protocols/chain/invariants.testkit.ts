/**
 * What must hold between members, checked after every step. It keeps its own picture of every log from the records
 * alone, independently of `recover` and of the machines.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Committed, LogIndex } from "../../core/replication/machine.ts";
import type { View } from "../../core/replication/views.ts";
import type { ShippingRecord } from "../log-shipping/messages.ts";
import { LogMatching, Mirror } from "../log-shipping/mirror.testkit.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { entryLine, fail } from "../ordered/host.testkit.ts";
import type { TestHost } from "./host.testkit.ts";
import type { ChainEffect, ChainMessage, ChainVocabulary } from "./messages.ts";

interface Seen {
  readonly memory: Mirror;
  readonly disk: Mirror;
  commit: LogIndex;
  /** Learners that were reported in this incarnation, and the view in which. */
  reported: { readonly epoch: number; readonly ids: Set<NodeId> };
}

export class Invariants {
  /** What is committed, by index. */
  readonly lines: string[] = [];
  /** A client has seen so much, by an acknowledgement or a read: it must never be gone. */
  shown: LogIndex = 0;
  readonly #views: ReadonlyMap<number, View>;
  readonly #matching = new LogMatching();
  readonly #seen = new Map<NodeId, Seen>();

  constructor(views: ReadonlyMap<number, View>) {
    this.#views = views;
  }

  added(host: TestHost): void {
    const [memory, disk] = [new Mirror(), new Mirror()];
    this.#seen.set(host.id, { memory, disk, commit: 0, reported: { epoch: 0, ids: new Set() } });
  }

  durable(host: TestHost, records: readonly ShippingRecord[]): void {
    this.#matching.durable(this.#of(host.id).disk, records);
  }

  crashed(host: TestHost): void {
    const seen = this.#of(host.id);
    seen.memory.restarted(seen.disk, host.durableStateLength);
    seen.commit = 0;
    seen.reported = { epoch: 0, ids: new Set() };
  }

  stepped(host: TestHost, effects: readonly ChainEffect[]): void {
    const seen = this.#of(host.id);
    const { role, term, commitIndex } = host.chain!;
    if (term < seen.memory.term) fail(`${host.id} goes back from term ${seen.memory.term} to ${term}`);
    const { term: before } = seen.memory;
    for (const effect of effects) {
      if (effect.type === "send" && effect.message.term < before)
        fail(`${host.id} speaks in term ${effect.message.term}, and had left it for ${before}`);
      if (effect.type !== "persist") continue;
      for (const record of effect.records) seen.memory.apply(record);
    }
    if (role === "leader") this.#checkComplete(host.id);
    const { members, established } = this.#views.get(epochOf(term)) ?? { members: [], established: false };
    if (members.at(-1) === host.id && commitIndex > Math.max(seen.commit, this.lines.length)) {
      if (!established) fail(`${host.id} commits before the view is established`);
      this.#checkEverywhere(host.id, [...members, ...this.#reportedBy(seen, term)], commitIndex);
    }
    seen.commit = commitIndex;
  }

  /** The tail has committed so much: each of them has it durably, or had it in this view, which is over for it. */
  #checkEverywhere(tail: NodeId, members: readonly NodeId[], commit: LogIndex): void {
    const { memory } = this.#of(tail);
    for (const id of members) {
      const { disk } = this.#of(id);
      if (epochOf(disk.term) > epochOf(memory.term)) continue;
      if (disk.termAt(commit) !== memory.termAt(commit)) fail(`${commit} is committed, and not at ${id}`);
    }
  }

  #reportedBy({ reported }: Seen, term: number): readonly NodeId[] {
    return reported.epoch === epochOf(term) ? [...reported.ids] : [];
  }

  /** Whoever is the head has everything that anybody has seen. */
  #checkComplete(id: NodeId): void {
    const { memory } = this.#of(id);
    const { shown } = this;
    if (shown === 0) return;
    const line = this.#matching.lineAt(shown, memory.termAt(shown));
    // In a view that is long over somebody may still begin: it will never commit anything.
    const isOver = [...this.#views.keys()].at(-1)! > epochOf(memory.term);
    if (!isOver && line !== this.lines[shown - 1]) fail(`head ${id} lacks ${shown}`);
  }

  caughtUp(host: TestHost, learner: NodeId): void {
    const seen = this.#of(host.id);
    const epoch = epochOf(seen.memory.term);
    if (seen.reported.epoch !== epoch) seen.reported = { epoch, ids: new Set() };
    seen.reported.ids.add(learner);
    const { disk } = this.#of(learner);
    if (epochOf(disk.term) <= epoch && disk.terms.length < seen.commit)
      fail(`${learner} has caught up with ${disk.terms.length} of ${seen.commit}`);
  }

  /** Every member has durably what anybody has seen in earlier views. Said of a view that is over, it means nothing. */
  synchronised(epoch: number): void {
    const { members, established } = this.#views.get(epoch)!;
    if (established || this.#views.has(epoch + 1)) return;
    for (const id of members) {
      const { disk } = this.#of(id);
      const { shown } = this;
      const line = shown === 0 ? undefined : this.#matching.lineAt(shown, disk.termAt(shown));
      if (line !== this.lines[shown - 1]) fail(`view ${epoch} is synchronised, and ${id} lacks ${shown}`);
    }
  }

  /** A message's term, and the entries that it acknowledges, are durable at its sender. */
  sent(host: TestHost, m: ChainMessage): void {
    const { disk } = this.#of(host.id);
    if (disk.term < m.term) fail(`${host.id} speaks in term ${m.term}, durable is ${disk.term}`);
    const vouched = m.type === "have" ? m.match : m.type === "held" ? m.upTo : 0;
    if (vouched > disk.terms.length) fail(`${host.id} vouches for ${vouched}, and has ${disk.terms.length}`);
  }

  applied(host: TestHost, entry: Committed<ChainVocabulary>): void {
    const { memory, disk } = this.#of(host.id);
    const line = entryLine(entry);
    if (disk.termAt(entry.index) !== memory.termAt(entry.index))
      fail(`${host.id} applies ${entry.index} before it is durable`);
    const known = (this.lines[entry.index - 1] ??= line);
    if (known !== line) fail(`${host.id} applies ${line} at ${entry.index}, where others have ${known}`);
  }

  #of(id: NodeId): Seen {
    return this.#seen.get(id)!;
  }
}
