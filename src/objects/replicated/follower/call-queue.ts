/** A copy's calls from when they are made until their outcome is known. */
import { DETAIL_EXPANSION } from "../../../api/objects/entry-details.ts";
import { type CallTag, MAX_CALLS_PER_ENTRY } from "../../../api/objects/effects.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { sharedTrace } from "../../classes/telemetry/traceparent.ts";
import type { CallContext } from "../../state/calls/call-context.ts";
import type { Answer, Run } from "../replica/run.ts";

export interface PendingCall {
  readonly method: string;
  readonly args: string;
  readonly tag: CallTag | null;
  /** Creates the context of its prediction; null if it shows only once it has its place. */
  readonly predicted: (() => CallContext) | null;
  readonly traceparent: string | undefined;
  deadline: Millis;
  resolve(answer: Answer): void;
  reject(error: unknown): void;
}

/** The calls of one entry. */
export interface Batch {
  readonly sequence: number;
  readonly calls: readonly PendingCall[];
  readonly traceparent: string | undefined;
  /** The runs whose effects this copy has sent, and the ids of their entries. A trial has none, and fits any. */
  readonly runs: { readonly run: Run; readonly id: string | null }[];
  /** The number of its appends that may have reached the log. */
  attempts: number;
  /** Set once the entry is settled. */
  answers: readonly Answer[] | null;
}

const MAX_WAITING_CALLS = 65_536;
const MAX_WAITING_LENGTH = 64 * 1024 * 1024;
/** Keeps most entries small enough for watch events, which push them to the other copies. */
const MAX_BATCH_LENGTH = 28 * 1024;

const lengthOf = ({ method, args, tag }: PendingCall): number =>
  method.length +
  args.length +
  6 +
  (tag ? DETAIL_EXPANSION * (tag[0][1].length + (tag[1]?.length ?? 0) + (tag[3]?.length ?? 0) + 40) : 0);

/** After a restore, a batch may get a second entry with the same base, but another time and other random numbers. */
export const statedRun = ({ runs }: Batch, id: string | null, base: string): Run | undefined =>
  runs.find((each) => each.run.base === base && (each.id === null || each.id === id))?.run;

export class CallQueue {
  /** At most one batch is on its way, which keeps the calls in order. */
  sent: Batch | null = null;
  waiting: PendingCall[] = [];
  /** The number of open calls with a prediction. */
  predictions = 0;
  #waitingLength = 0;
  #sequence = 0;

  /** Throws `overloaded`. */
  add(call: PendingCall): void {
    if (this.waiting.length >= MAX_WAITING_CALLS || this.#waitingLength >= MAX_WAITING_LENGTH)
      throw new KvorumError("overloaded", `${this.waiting.length} calls of this copy wait to be sent.`);
    this.waiting.push(call);
    this.#waitingLength += lengthOf(call);
    if (call.predicted !== null) this.predictions++;
  }

  /** Takes the oldest waiting calls: at least one, and more while they fit an entry of `maxBytes`. */
  take(maxBytes: number): Batch {
    // A character takes up to six bytes in JSON.
    let room = Math.min(MAX_BATCH_LENGTH, maxBytes / 8) - lengthOf(this.waiting[0]!);
    let count = 1;
    const most = Math.min(MAX_CALLS_PER_ENTRY, this.waiting.length);
    while (count < most && (room -= lengthOf(this.waiting[count]!)) >= 0) count++;
    const calls = this.waiting.splice(0, count);
    for (const call of calls) this.#waitingLength -= lengthOf(call);
    const traceparent = calls.map((call) => call.traceparent).reduce(sharedTrace);
    return (this.sent = {
      sequence: ++this.#sequence,
      calls,
      traceparent,
      runs: [],
      attempts: 0,
      answers: null,
    });
  }

  /**
   * Returns the run whose effects to send: the first for its entry and base. Any that was sent may count, and
   * the callers must get the outcomes of that one, even if the class is not deterministic.
   */
  stated(sequence: number, id: string | null, run: Run): Run {
    if (this.sent?.sequence !== sequence) return run;
    const first = statedRun(this.sent, id, run.base);
    if (first === undefined) this.sent.runs.push({ run, id });
    return first ?? run;
  }

  /** Ends the sent calls with their answers, or, if there are none, with the error. */
  finish(error?: unknown): void {
    const { calls = [], answers = null } = this.sent ?? {};
    this.sent = null;
    calls.forEach((call, at) => {
      if (call.predicted !== null) this.predictions--;
      if (answers === null) call.reject(error);
      else call.resolve(answers[at]!);
    });
  }

  /** Puts the sent calls, which are not in the log, before the waiting ones. */
  takeBack(): void {
    const { calls } = this.sent!;
    this.sent = null;
    this.waiting.unshift(...calls);
    for (const call of calls) this.#waitingLength += lengthOf(call);
  }

  /** Rejects the waiting calls whose deadline is at most `time`. */
  rejectWaiting(time: Millis, error: () => unknown): void {
    if (this.waiting.every(({ deadline }) => deadline > time)) return;
    const [late, reason] = [this.waiting.filter(({ deadline }) => deadline <= time), error()];
    this.waiting = this.waiting.filter(({ deadline }) => deadline > time);
    for (const call of late) {
      this.#waitingLength -= lengthOf(call);
      if (call.predicted !== null) this.predictions--;
      call.reject(reason);
    }
  }
}
