/** Tries calls before they are sent, so that their entry can carry their effects. */
import { DETAIL_EXPANSION } from "../../../api/objects/entry-details.ts";
import type { Effects } from "../../../api/objects/effects.ts";
import { encodeEntry, type Entry } from "../../../api/objects/entry.ts";
import { KvorumError } from "../../../core/errors.ts";
import { isNamed } from "../../classes/releases/release.ts";
import { ignoredIn } from "../../classes/releases/dropped-inputs.ts";
import { type CallContext, callContext } from "../../state/calls/call-context.ts";
import { currentScope } from "../../state/calls/scope.ts";
import { effectsOf, removesKey, type Run } from "../replica/run.ts";
import type { Running } from "../replica/runner.ts";
import type { RunningCopy, CopySetup } from "../replica/setup.ts";
import type { Outgoing } from "../storage/store.ts";
import type { Batch, CallQueue } from "./call-queue.ts";
import { SMALL_STATE_BYTES } from "./snapshots.ts";

/** Larger effects get an entry of their own, where they take less room. */
const MAX_INLINE_EFFECTS_BYTES = 24 * 1024;
/** After so many entries in a row that others have overtaken, trials stop until one is not, or calls pause. */
const MAX_OVERTAKEN = 2;
const PAUSE_MS = 100;

/** Notices a method that uses the time or random numbers, which only its place in the log decides. */
function watched(guess: CallContext, onGuess: () => void): CallContext {
  // The guard reads the time too, outside the method.
  const outer = currentScope();
  return new Proxy(guess, {
    get(target, name: keyof CallContext) {
      if ((name === "now" || name === "random") && currentScope() !== outer) onGuess();
      return target[name];
    },
  });
}

export class Trials<T extends object> {
  readonly #setup: CopySetup<T>;
  readonly #host: RunningCopy<T>;
  readonly #queue: CallQueue;
  /** Methods whose trial was useless or slow. */
  readonly #untried = new Set<string>();
  /** The number that the last sent call gets unless it is overtaken. */
  #lastCall = 0;
  #overtaken = 0;
  #settledAt = 0;

  constructor(setup: CopySetup<T>, host: RunningCopy<T>, queue: CallQueue) {
    this.#setup = setup;
    this.#host = host;
    this.#queue = queue;
  }

  onSettled(lastCall: number): void {
    this.#overtaken = lastCall === this.#lastCall ? 0 : this.#overtaken + 1;
    if (this.#overtaken > 0) this.#settledAt = this.#setup.driver.clock.now();
  }

  /** Throws `too-large`, or the error of a migration. */
  encode(batch: Batch): Outgoing {
    const { writer, store, driver } = this.#setup;
    const [{ maxEntryBytes }, { replica }, { traceparent }] = [store, this.#host, batch];
    const entry = this.#entryOf(batch);
    const isWorthIt = (): boolean => !batch.calls.some(({ method }) => this.#untried.has(method));
    const isContended = this.#overtaken >= MAX_OVERTAKEN && driver.clock.now() - this.#settledAt < PAUSE_MS;
    const run = !isContended && isWorthIt() && !replica.isBehind ? this.#try(entry).run : null;
    this.#lastCall = replica.lastCall + batch.calls.length;
    if (run !== null && isWorthIt() && DETAIL_EXPANSION * lengthOf(run, entry) <= MAX_INLINE_EFFECTS_BYTES) {
      const stated = this.#queue.stated(batch.sequence, null, run);
      entry.effects = effectsOf(stated, entry, writer, "all");
      const bytes = encodeEntry(entry);
      if (bytes.length <= maxEntryBytes) {
        // Tags come from outside, and are checked as every other copy checks them.
        if (entry.tags === undefined) replica.expected = { value: bytes, entry };
        return { value: bytes, traceparent };
      }
      entry.effects = undefined;
    }
    const bytes = encodeEntry(entry);
    if (bytes.length <= maxEntryBytes) return { value: bytes, traceparent };
    const problem = `The call takes ${bytes.length} bytes, and maxValueBytes allows ${maxEntryBytes}.`;
    throw new KvorumError("too-large", `${problem} Nothing was changed.`);
  }

  /** Whether the calls would create the object, or make its state larger. */
  grows(batch: Batch): boolean {
    return this.#host.replica.version === 0 || this.#try(this.#entryOf(batch)).growth > 0;
  }

  #entryOf({ sequence, calls: open }: Batch): Entry & { effects: Effects | undefined } {
    const { writer, classes } = this.#setup;
    const { version, release: own } = classes[0];
    const release = isNamed(own) ? own.id : undefined;
    const { digests, settledCalls } = this.#host.replica;
    const calls: string[] = [];
    for (const { method, args } of open) calls.push(method, args);
    const tags = open.some(({ tag }) => tag !== null) ? open.map(({ tag }) => tag) : undefined;
    const counts = open.map((call) => ignoredIn(classes[0], call, own).length);
    const ignored = counts.some((count) => count > 0) ? counts : undefined;
    const report = digests.reportOf(settledCalls);
    return {
      kind: "calls",
      version,
      writer,
      sequence,
      report,
      calls,
      effects: undefined,
      tags,
      ignored,
      release,
    };
  }

  #try(entry: Entry): { readonly run: Run; readonly growth: number } {
    const { runner, time } = this.#host.replica;
    const guard = this.#setup.classes[0].guard && "compare";
    const avoid = (at: number): void => void this.#untried.add(entry.calls[2 * at]!);
    const contextOf: Running["contextOf"] = (at, caller, onBehalfOf) =>
      watched(callContext(this.#setup.store.name, time, at, caller, onBehalfOf), () => avoid(at));
    return this.#host.bare(() => {
      this.#host.replica.runPending();
      const before = runner.state.size;
      const run = runner.run(entry, {
        time,
        addsFields: true,
        isForeign: false,
        isTrial: true,
        guard,
        contextOf,
      });
      const growth = runner.state.size - before;
      run.undo();
      if (before > SMALL_STATE_BYTES) run.steps.forEach((step, at) => removesKey(step) && avoid(at));
      return { run, growth };
    });
  }
}

function lengthOf({ start, steps }: Run, { tags }: Entry): number {
  let length = start.change?.length ?? 0;
  for (const { change, outcome } of steps)
    length += (change?.length ?? 4) + (tags === undefined ? 0 : JSON.stringify(outcome).length);
  return length;
}
