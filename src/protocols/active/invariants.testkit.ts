/**
 * What must hold between replicas, by the numbers of SPEC.md. It goes by records and by what was proposed, not by the
 * state of the machines.
 */
import { invariant } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Committed, Effect, LogIndex } from "../../core/replication/machine.ts";
import type { View } from "../../core/replication/views.ts";
import type { ShippingRecord } from "../log-shipping/messages.ts";
import { Mirror } from "../log-shipping/mirror.testkit.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { entryLine, text } from "../ordered/host.testkit.ts";
import type { TestHost } from "./host.testkit.ts";
import type { ActiveMessage, ActiveVocabulary } from "./messages.ts";

/** An entry that somebody has executed, and may have answered for. */
export interface Executed {
  readonly index: LogIndex;
  readonly term: number;
  readonly line: string;
  /** The members that executed it in its own term. */
  readonly by: Set<NodeId>;
}

export class Invariants {
  readonly executed = new Map<string, Executed>();
  /** Lines that were proposed to wait for a majority. */
  readonly uniform = new Set<string>();
  readonly #views: ReadonlyMap<number, View>;
  readonly #disks = new Map<NodeId, Mirror>();
  /** By index and term: the line, and who has ever had it durably. */
  readonly #entries = new Map<string, { readonly line: string; readonly disks: Set<NodeId> }>();
  /** As `node/term`, with the term on its disk. */
  readonly #crashes = new Set<string>();

  constructor(views: ReadonlyMap<number, View>) {
    this.#views = views;
  }

  added(host: TestHost): void {
    this.#disks.set(host.id, new Mirror());
  }

  crashed(host: TestHost): void {
    this.#crashes.add(`${host.id}/${this.#disks.get(host.id)!.term}`);
    new Mirror().restarted(this.#disks.get(host.id)!, host.durableStateLength);
  }

  durable(host: TestHost, records: readonly ShippingRecord[]): void {
    for (const record of records) {
      this.#disks.get(host.id)!.apply(record);
      if (record.type !== "entries") continue;
      record.entries.forEach((entry, at) => {
        const key = `${record.start + at}/${entry.term}`;
        const line = entry.kind === "command" ? text(entry.command) : "-";
        const known = this.#entries.get(key) ?? { line, disks: new Set() };
        invariant(known.line === line, `I1: ${key} is ${known.line}, and ${line} at ${host.id}`);
        this.#entries.set(key, known);
        known.disks.add(host.id);
      });
    }
  }

  /** Whoever begins to serve as the first member has all that must not be lost. */
  stepped(host: TestHost, effects: readonly Effect<ActiveVocabulary>[]): void {
    const { isReady, term } = host.machine!;
    if (!isReady || !effects.some(({ type }) => type === "leader")) return;
    const disk = this.#disks.get(host.id)!;
    for (const done of this.executed.values()) {
      if (done.term < term && disk.termAt(done.index) !== done.term) this.checkMayBeLost(done);
    }
  }

  /**
   * Only a first answer, and only if all who gave it were dropped by the next view that was established, and one who
   * remains has crashed.
   */
  checkMayBeLost({ line, term, by }: Executed): void {
    invariant(!this.uniform.has(line), `I4: ${line} was uniform, and is lost`);
    const next = [...this.#views.values()].find(
      ({ epoch, established }) => established && epoch > epochOf(term),
    );
    invariant(
      next !== undefined && !next.members.some((id) => by.has(id)),
      `I5: ${line} is lost, and not with those who answered`,
    );
    invariant(
      next.members.some((id) => this.#crashes.has(`${id}/${term}`)),
      `I5: ${line} is lost without a crash`,
    );
  }

  sent(host: TestHost, m: ActiveMessage): void {
    const disk = this.#disks.get(host.id)!;
    invariant(m.term <= disk.term, `I7: ${host.id} speaks in a term that is not durable`);
    if (m.type === "have" && m.term === disk.term)
      invariant(m.match <= disk.terms.length, `I7: ${host.id} vouches for ${m.match}, which is not durable`);
  }

  applied(host: TestHost, entry: Committed<ActiveVocabulary>): void {
    const { index } = entry;
    const line = entryLine(entry);
    const term = this.#disks.get(host.id)!.termAt(index) ?? 0;
    const known = this.#entries.get(`${index}/${term}`);
    invariant(known?.line === line, `I3: ${host.id} executes ${index} before it is durable`);
    if (entry.kind !== "command") return;
    const done = this.executed.get(line) ?? { index, term, line, by: new Set() };
    invariant(done.index === index && done.term === term, `I2: ${line} is executed twice`);
    this.executed.set(line, done);
    const { members } = this.#views.get(epochOf(term))!;
    if (host.machine!.term !== term || !members.includes(host.id)) return;
    done.by.add(host.id);
    const copies = members.filter((id) => known.disks.has(id)).length;
    invariant(
      !this.uniform.has(line) || copies * 2 > members.length,
      `I3: ${line} is executed with ${copies} copies`,
    );
  }
}
