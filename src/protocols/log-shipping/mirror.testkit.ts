import type { LogIndex } from "../../core/replication/machine.ts";
import { fail, text } from "../ordered/host.testkit.ts";
import type { Run } from "./history.ts";
import type { ShippingRecord } from "./messages.ts";

/** A log as the records tell it, independently of `recover`: the term of each entry, from the first one on. */
export class Mirror {
  term = 0;
  terms: number[] = [];
  #announced: { readonly index: LogIndex; readonly runs: readonly Run[] } | null = null;

  apply(record: ShippingRecord): void {
    if (record.type === "term") this.term = record.term;
    else if (record.type === "installing") this.#announced = record;
    else if (record.type !== "incarnation") {
      this.#announced = null;
      if (record.type === "entries") {
        this.terms.length = record.start - 1;
        this.terms.push(...record.entries.map((entry) => entry.term));
      } else this.#start(record.index, record.runs, record.needsSnapshot);
    }
  }

  #start(index: LogIndex, runs: readonly Run[], needsSnapshot: boolean): void {
    const keeps = !needsSnapshot && this.termAt(index) === (runs.at(-1)?.term ?? 0);
    const rest = keeps ? this.terms.slice(index) : [];
    this.terms = runs.flatMap(({ term, last }, at) =>
      Array.from({ length: last - (runs[at - 1]?.last ?? 0) }, () => term),
    );
    this.terms.push(...rest);
  }

  /** A process reads its log again; `applied` is the index of its state. */
  restarted(disk: Mirror, applied: LogIndex): void {
    const announced = disk.#announced;
    if (announced !== null && applied >= announced.index) {
      disk.terms = [];
      disk.#start(announced.index, announced.runs, true);
      disk.#announced = null;
    }
    this.term = disk.term;
    this.terms = [...disk.terms];
    this.#announced = null;
  }

  termAt(index: LogIndex): number | undefined {
    return index === 0 ? 0 : this.terms[index - 1];
  }
}

/** Log matching: index and term determine an entry and, by induction, everything before it. */
export class LogMatching {
  readonly #entries = new Map<string, { readonly line: string; readonly before: number | undefined }>();

  /** Applies records that became durable. Others do not count: nobody else has heard of their term. */
  durable(disk: Mirror, records: readonly ShippingRecord[]): void {
    for (const record of records) {
      disk.apply(record);
      if (record.type !== "entries") continue;
      record.entries.forEach((entry, at) => {
        const key = `${record.start + at}/${entry.term}`;
        const line = entry.kind === "command" ? text(entry.command) : "-";
        const before = disk.termAt(record.start + at - 1);
        const known = this.#entries.get(key);
        if (known === undefined) this.#entries.set(key, { line, before });
        else if (known.line !== line || known.before !== before)
          fail(`log matching: ${key} is ${line} after ${before}, and ${known.line} after ${known.before}`);
      });
    }
  }

  lineAt(index: LogIndex, term: number | undefined): string | undefined {
    return this.#entries.get(`${index}/${term}`)?.line;
  }
}
