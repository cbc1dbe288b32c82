/**
 * Shows the progress of long work on standard error, so that JSON and data on standard output stay clean.
 *
 *     copying carts  ████████░░░░░░░░░░░░  41%  41,200 of 100,000 keys  12 s left
 *
 * On a terminal the line is redrawn in place, and removed at the end. Elsewhere it is printed every five
 * seconds, without the bar. Short work stays silent.
 */
import type { Amount } from "../../../core/amount.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatBytes, formatDuration } from "../../../core/text/quantities.ts";
import type { CliContext, Output } from "../context.ts";
import { printable } from "../text/printable.ts";
import { cut, width } from "../text/width.ts";
import { elapsedText, QUIET_MS, RedrawnLine } from "./redrawn-line.ts";

const TICK_MS = 200;
const PLAIN_EVERY_MS = 5_000;
/** The rate is that of this much of the recent past, so that the estimate follows a change of pace. */
const RATE_WINDOW_MS = 20_000;
const MIN_RATE_SPAN_MS = 1_000;
const MAX_BAR_WIDTH = 24;
const MIN_BAR_WIDTH = 8;

interface Sample {
  readonly at: number;
  readonly done: number;
}

export class Progress {
  readonly #output: Output;
  readonly #redraws: boolean;
  readonly #line: RedrawnLine;
  #task = "";
  #amount: Amount | undefined;
  #samples: Sample[] = [];
  #timer: NodeJS.Timeout | undefined;
  #startedAt = 0;
  #printedAt = 0;

  constructor({ stderr, env }: Pick<CliContext, "stderr" | "env">) {
    this.#output = stderr;
    this.#line = new RedrawnLine(stderr);
    this.#redraws = stderr.isTTY && env["TERM"] !== "dumb";
  }

  /** Cheap enough for every batch. The line goes on by itself between calls, until `stop`. */
  update(task: string, amount?: Amount): void {
    if (this.#timer === undefined) {
      this.#startedAt = this.#printedAt = performance.now();
      this.#timer = setInterval(() => this.#draw(), TICK_MS).unref();
    }
    const before = this.#amount;
    // Another pass, or another attempt: the pace so far says nothing about it.
    if (amount === undefined || before?.unit !== amount.unit || amount.done < before.done)
      this.#samples = amount === undefined ? [] : [{ at: performance.now(), done: amount.done }];
    this.#task = task;
    this.#amount = amount;
  }

  /** Makes room for other output; the line comes back below it. */
  erase(): void {
    this.#line.erase();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = this.#amount = undefined;
    this.erase();
  }

  #draw(): void {
    const now = performance.now();
    if (this.#amount !== undefined) this.#samples.push({ at: now, done: this.#amount.done });
    // Work that advances rarely keeps its last advance, or it would have no rate.
    const isOld = ({ at, done }: Sample): boolean => now - at > RATE_WINDOW_MS && done !== this.#amount?.done;
    while (this.#samples.length > 1 && isOld(this.#samples[1]!)) this.#samples.shift();
    if (now - this.#printedAt < (this.#redraws ? QUIET_MS : PLAIN_EVERY_MS)) return;

    const task = printable(this.#task).replaceAll("\n", " ");
    const { share, facts } = this.#figures(now);
    if (!this.#redraws) {
      this.#printedAt = now;
      this.#output.write(`${task}: ${facts.join(", ")}\n`);
      return;
    }
    this.#line.draw(fitted(task, share, facts, this.#output.columns - 1));
  }

  #figures(now: number): { readonly share: number | null; readonly facts: readonly string[] } {
    const elapsed = `${elapsedText(now - this.#startedAt)} so far`;
    if (this.#amount === undefined) return { share: null, facts: [elapsed] };
    const { done, total = 0, unit } = this.#amount;
    const first = this.#samples[0]!;
    const perMs = now - first.at < MIN_RATE_SPAN_MS ? 0 : (done - first.done) / (now - first.at);
    if (total === 0 || done > total) {
      const rate = perMs >= 0.001 ? [`${figure(Math.round(perMs * 1_000), unit)}/s`] : [];
      return { share: null, facts: [counted(done, unit), ...rate, elapsed] };
    }
    const time = perMs > 0 && done < total ? `${timeLeft((total - done) / perMs)} left` : elapsed;
    const percent = `${Math.floor((100 * done) / total)}%`;
    return {
      share: done / total,
      facts: [percent, `${figure(done, unit)} of ${counted(total, unit)}`, time],
    };
  }
}

/** Shows what `work` reports, and removes the line when it ends. */
export async function withProgress<T>(
  context: CliContext,
  work: (progress: Progress) => Promise<T>,
): Promise<T> {
  const progress = new Progress(context);
  try {
    return await work(progress);
  } finally {
    progress.stop();
  }
}

const figure = (count: number, unit: string): string =>
  unit === "byte" ? formatBytes(count) : count.toLocaleString("en-US");
const counted = (count: number, unit: string): string =>
  unit === "byte" ? formatBytes(count) : plural(count, unit).replace(/^\d+/, figure(count, unit));

/** An estimate has no tenths of a second. */
const timeLeft = (ms: number): string => formatDuration(Math.ceil(ms / 1_000) * 1_000);

/** A line that wraps could not be redrawn. The bar shrinks first, then the task is cut. */
function fitted(task: string, share: number | null, facts: readonly string[], columns: number): string {
  const figures = facts.join("  ");
  const room = columns - figures.length - 2;
  const barWidth = Math.max(Math.min(room - width(task) - 2, MAX_BAR_WIDTH), MIN_BAR_WIDTH);
  const hasBar = share !== null && room >= 2 * MIN_BAR_WIDTH + 2;
  const filled = Math.floor((share ?? 0) * barWidth);
  const bar = hasBar ? `${"█".repeat(filled)}${"░".repeat(barWidth - filled)}  ` : "";
  return cut(`${cut(task, Math.max(room - bar.length, MIN_BAR_WIDTH))}  ${bar}${figures}`, columns);
}
