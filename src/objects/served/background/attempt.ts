/** One attempt at background work: a generator that is stepped like a stream's, but that holds up no call. */
import { captureContext } from "../../../client/process/contexts.ts";
import { readable } from "../../../client/user-code.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Overlap } from "../../state/calls/overlap.ts";
import type { Scope } from "../../state/calls/scope.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import type { StreamingActivation } from "../streams/streaming-object.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import type { Generators } from "../streams/generators.ts";
import { WritingSource } from "../streams/sources.ts";
import type { TableDraft } from "../tables/draft.ts";
import type { Work } from "../schedule/work-table.ts";

/** After an interruption, the work is still stored. */
export type AttemptEnd =
  | { readonly kind: "returned" }
  | { readonly kind: "threw"; readonly error: unknown }
  | { readonly kind: "interrupted"; readonly why: string };

interface Listener {
  /** It has reached a `yield`, or waits for an index. */
  onProgress(): void;
  /** It has not reached a `yield` in time, and is to be cancelled. */
  onStalled(): void;
  onEnded(end: AttemptEnd): void;
}

const aborted = (problem: string): KvorumError => refusal(new KvorumError("aborted", problem));

/** What the work calls may be stopping too. */
const mayComeOfDrain = (error: unknown): boolean =>
  isTransient(error) || (error instanceof KvorumError && error.code === "no-server");

export const CAUSE_PREFIX = "work ";

/** Each attempt makes calls of its own, since it may not repeat those of the last. */
export const causeOf = ({ id, attempts }: Work): string => `${CAUSE_PREFIX}${id} ${attempts}`;

export class WorkAttempt extends WritingSource {
  override readonly delaysMethods = false;
  /** While it shares the call of a method that awaits. */
  overlap: Overlap | null = null;
  readonly #activation: StreamingActivation;
  readonly #state: LoadedState["state"];
  readonly #listener: Listener;
  /** They wait for the end of that call. */
  readonly #waiting: (() => void)[] = [];
  #timer: TimerHandle | null = null;
  #steppedAt: Millis = 0;

  constructor(activation: StreamingActivation, work: Work, listener: Listener) {
    const call = { ...work, id: causeOf(work), attempt: work.attempts };
    super(activation.object, call, (error) => this.#end({ kind: "threw", error }));
    this.#activation = activation;
    this.#state = activation.loaded.state;
    this.#listener = listener;
  }

  /** Null before its first step. */
  get scope(): Scope | null {
    return this.started?.generator.scope ?? null;
  }

  get tableDraft(): TableDraft | null {
    return this.started?.run.tableDraft ?? null;
  }

  /** Whether it may have done something that commits only when the awaiting method ends. */
  get isJoined(): boolean {
    return (
      this.overlap !== null &&
      (this.overlap.users.has(this.scope!) ||
        this.hasEffects ||
        this.#waiting.length > 0 ||
        this.tableDraft?.objects.hasChanges === true)
    );
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { driver } = this.object.host.caller;
    this.inSpan = captureContext();
    // Nothing runs for a call that does not commit, and no attempt has the number of another.
    if (!(await this.object.committed())) return;
    this.#steppedAt = driver.clock.now();
    if (!this.hasEnded && !this.isCancelled) this.#watchProgress();
    try {
      while (!this.hasEnded) {
        const cancels = this.isCancelled;
        if ((await this.step(cancels)).isLast || cancels) this.#end({ kind: "returned" });
        // A generator that never awaits must not block the process.
        else await new Promise<void>((resolve) => driver.defer(resolve));
        this.#onProgress();
      }
    } catch (thrown) {
      const error = readable(thrown);
      const isCancellation = recordOf(error).name === "AbortError" || recordOf(error).code === "aborted";
      if (this.isCancelled && isCancellation) this.#end({ kind: "returned" });
      else if (this.object.host.drain.hasBegun && mayComeOfDrain(error))
        this.abandon(`its server drains (${recordOf(error).message})`);
      else this.#end({ kind: "threw", error });
    }
  }

  /** Aborts its signal, and has it return from its next `yield`. */
  stop(): void {
    if (this.isCancelled) return;
    const { caller, methodTimeout } = this.object.host;
    this.isCancelled = true;
    this.cancel(aborted("The background work was cancelled."));
    this.#timer?.cancel();
    this.#timer = caller.driver.clock.setTimer(methodTimeout, () => this.interrupt("it was cancelled"));
  }

  /** While its state lives on, it ends between two turns, so that its last changes do not commit without its end. */
  override interrupt(why: string): void {
    if (this.#activation.isClosed || this.#activation.loaded.state !== this.#state) return this.abandon(why);
    this.object.host.caller.driver.defer(() =>
      this.isJoined ? this.#waiting.push(() => this.interrupt(why)) : this.abandon(why),
    );
  }

  abandon(why: string): void {
    this.#end({ kind: "interrupted", why });
  }

  fail(error: unknown): void {
    this.#end({ kind: "threw", error });
  }

  /** Commits what it has done during the call, besides changing the state. A call that `isKept` has stored its rows. */
  onCallEnded(isKept: boolean): void {
    const { isJoined } = this;
    this.overlap = null;
    if (this.tableDraft !== null) this.tableDraft.shared = null;
    if (isKept) this.tableDraft?.reset();
    if (isJoined && this.begin()) this.commit();
    for (const resume of this.#waiting.splice(0)) resume();
  }

  protected override callEnded(): Promise<void> | null {
    return this.overlap && new Promise((resolve) => this.#waiting.push(resolve));
  }

  protected override admitsEffect(): boolean {
    return this.overlap !== null || this.begin();
  }

  protected override openTables(draft: TableDraft, generators: Generators): void {
    super.openTables(draft, generators);
    draft.onIndexWait = () => {
      if (this.hasEnded || this.isCancelled) throw aborted("The background work has ended.");
      this.#onProgress();
    };
  }

  #onProgress(): void {
    this.#steppedAt = this.object.host.caller.driver.clock.now();
    if (!this.hasEnded) this.#listener.onProgress();
  }

  protected override onBegin(): void {
    this.object.commitQueue.hold(this.object.host.caller.driver);
  }

  #watchProgress(): void {
    const { caller, streams } = this.object.host;
    // It takes no step while its object waits for room on a disk.
    const since = Math.max(this.#steppedAt, this.object.commitQueue.refusedAt);
    const left = since + streams.timeout - caller.driver.clock.now();
    if (left <= 0) this.#listener.onStalled();
    else this.#timer = caller.driver.clock.setTimer(left, () => this.#watchProgress());
  }

  #end(end: AttemptEnd): void {
    if (this.hasEnded) return;
    this.#timer?.cancel();
    this.end();
    if (end.kind !== "returned")
      this.cancel(aborted(`The background work has ended, because ${"why" in end ? end.why : "it threw"}.`));
    this.#listener.onEnded(end);
  }
}
