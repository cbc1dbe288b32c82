/** Reports a transfer's progress on standard error, since standard output may carry the data. */
import type { Amount } from "../../../core/amount.ts";
import { plural } from "../../../core/text/plural.ts";
import type { CliContext, Output } from "../../shared/context.ts";
import { Progress } from "../../shared/progress/progress.ts";
import { type WaitingLine, waitingLine } from "../../shared/progress/waiting.ts";
import { printable } from "../../shared/text/printable.ts";
import { createStyle } from "../../shared/text/style.ts";
import { quoted } from "./items.ts";
import { NameSet } from "./name-set.ts";

const NAMES_PER_REASON = 20;

export type Counter = (keys: number) => void;

export class TransferReport {
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  readonly verbose: boolean;
  readonly #output: Output;
  readonly #line: WaitingLine;
  readonly #bar: Progress;

  constructor({ stderr, env }: CliContext, signal: AbortSignal, verbose: boolean) {
    this.#bar = new Progress({ stderr, env });
    this.signal = signal;
    this.verbose = verbose;
    this.#output = stderr;
    this.#line = waitingLine(stderr, createStyle(false), undefined, "");
  }

  /** Reports work of unknown length. Every long loop calls this or `advance`, where Ctrl-C takes effect. */
  progress(text: string): void {
    this.signal.throwIfAborted();
    this.#bar.stop();
    this.#line.update(printable(text));
  }

  /** Returns what counts the keys of a pass. `total` is 0 if unknown. */
  counter(doing: string, total: number): Counter {
    let done = 0;
    this.#bar.stop();
    return (keys) => this.advance(doing, { done: (done += keys), total, unit: "key" });
  }

  advance(doing: string, amount: Amount): void {
    this.signal.throwIfAborted();
    this.#line.clear();
    this.#bar.update(doing, amount);
  }

  say(text: string): void {
    this.#line.clear();
    this.#bar.erase();
    this.#output.write(`${printable(text)}\n`);
  }

  clear(): void {
    this.#bar.stop();
    this.#line.clear();
  }
}

/** Keys of which the user has to know. Each is named once, as it is found. */
export class Findings {
  readonly keys = new NameSet();
  readonly #report: TransferReport;
  readonly #title: string;
  readonly #counts = new Map<string, number>();

  constructor(report: TransferReport, title: string) {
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
