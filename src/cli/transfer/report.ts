/** What a transfer tells while it runs, on standard error: standard output may carry the data. */
import type { CliContext, Output } from "../context.ts";
import { printable } from "../text/printable.ts";
import { createStyle } from "../text/style.ts";
import { plural } from "../text/units.ts";
import { type WaitingLine, waitingLine } from "../text/waiting.ts";
import { quoted } from "./items.ts";
import { NameSet } from "./name-set.ts";

const NAMES_PER_REASON = 20;

export type Counter = (keys: number) => void;

export class Report {
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  readonly verbose: boolean;
  readonly #output: Output;
  readonly #line: WaitingLine;

  constructor({ stderr }: CliContext, signal: AbortSignal, verbose: boolean) {
    this.signal = signal;
    this.verbose = verbose;
    this.#output = stderr;
    this.#line = waitingLine(stderr, createStyle(false), undefined, "");
  }

  /** Every long loop comes by here, so this is also where Ctrl-C takes effect. */
  progress(text: string): void {
    this.signal.throwIfAborted();
    this.#line.update(printable(text));
  }

  /** Returns what counts the keys of a pass. `total` is 0 if unknown. */
  counter(doing: string, total: number): Counter {
    const start = performance.now();
    let done = 0;
    return (keys) => {
      done += keys;
      const share =
        total > 0 && total >= done ? ` of ${total} keys, ${Math.floor((100 * done) / total)}%` : " keys";
      this.progress(
        `${doing}: ${done}${share}, ${Math.round((1_000 * done) / (performance.now() - start))}/s`,
      );
    };
  }

  say(text: string): void {
    this.clear();
    this.#output.write(`${printable(text)}\n`);
  }

  clear(): void {
    this.#line.clear();
  }
}

/** Keys of which the user has to know. Each is named once, as it is found. */
export class Findings {
  readonly keys = new NameSet();
  readonly #report: Report;
  readonly #title: string;
  readonly #counts = new Map<string, number>();

  constructor(report: Report, title: string) {
    this.#report = report;
    this.#title = title;
  }

  add(key: string, why: string): void {
    if (!this.keys.add(key)) return;
    const count = (this.#counts.get(why) ?? 0) + 1;
    this.#counts.set(why, count);
    if (count <= NAMES_PER_REASON || this.#report.verbose)
      this.#report.say(`${this.#title} ${quoted(key)}: ${why}`);
    else if (count === NAMES_PER_REASON + 1)
      this.#report.say(`${this.#title} more (--verbose names all): ${why}`);
  }

  get summary(): string {
    const reasons = [...this.#counts].map(([why, count]) => `${why}: ${count}`);
    return `${plural(this.keys.size, "key")} (${reasons.join("; ")})`;
  }
}
