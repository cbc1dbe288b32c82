/** Where the items of a stream come from: a generator that only reads, or one whose changes commit as it goes. */
import { textOf } from "../../../api/objects/messages.ts";
import type { InContext } from "../../../client/process/contexts.ts";
import { KvorumError } from "../../../core/errors.ts";
import { GeneratorRun, type Step } from "../../classes/generator-run.ts";
import { dataGetters } from "../../state/patches/adoption.ts";
import type { StreamingActivation, StreamingObject } from "./streaming-object.ts";
import { checkExists } from "../owner/existence.ts";
import type { Run } from "../owner/run.ts";
import { type CallTask, stepTask } from "../owner/tasks.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import type { TableDraft } from "../tables/draft.ts";
import { Generators, type Writer } from "./generators.ts";
import { ReadTurns } from "./read-turns.ts";
import type { Source } from "./stream.ts";
import { interrupted } from "./wire.ts";

const HAS_LEFT = "its object has left the server";

/** Notes which fields of its caller a generator reads, so that a gateway can end it when one of those changes. */
class CallerReads {
  /** Has "id" as soon as the generator gets its caller, since it may then depend on which fields there are. */
  readonly fields: string[] = [];

  /** Uses getters, because `structuredClone` refuses a proxy. */
  watch(run: Run): void {
    if (run.caller === undefined) return;
    for (const name of Object.keys(run.caller)) this.#noteReads(run.caller, name, name);
    this.#noteReads(run, "caller", "id");
  }

  #noteReads(holder: object, key: string, field: string): void {
    let value: unknown = Reflect.get(holder, key);
    const get = (): unknown => {
      if (!this.fields.includes(field)) this.fields.push(field);
      return value;
    };
    dataGetters.add(get);
    const set = (next: unknown): void => void (value = next);
    Object.defineProperty(holder, key, { get, set });
  }
}

export function readingSource({ state }: LoadedState, { request, args }: CallTask, run: Run): Source {
  const callerReads = new CallerReads();
  callerReads.watch(run);
  const generator = new GeneratorRun(state.graph, {
    definition: run.definition,
    method: request.method,
    args: textOf(args!),
    context: run,
    beforeWrite: null,
  });
  const unpin = run.tableDraft?.pinStream();
  return {
    position: 0,
    callerReads,
    step: (cancels) => generator.step(cancels),
    committed: () => Promise.resolve(null),
    cancel: (reason) => run.abortSignal(reason),
    end() {
      run.hasEnded = run.isAborted = true;
      unpin?.();
      generator.end();
    },
  };
}

export interface WritingCall {
  /** Unique among the object's runs. */
  readonly id: string;
  readonly method: string;
  readonly args: string;
  readonly caller?: string | undefined;
  readonly onBehalfOf?: string | undefined;
  readonly attempt?: number;
}

export class WritingSource implements Source, Writer {
  readonly delaysMethods: boolean = true;
  position = 0;
  readonly callerReads = new CallerReads();
  protected readonly object: StreamingObject;
  readonly #call: WritingCall;
  readonly #fail: (error: unknown) => void;
  /** Null before the first step, so that the stream outlasts a reload until then. */
  protected started: {
    readonly activation: StreamingActivation;
    readonly run: Run;
    readonly generator: GeneratorRun;
  } | null = null;
  #committed = Promise.resolve(true);
  #why = "a commit failed";
  /** Also turns a step that has been queued into a cancelling one. */
  protected isCancelled = false;
  protected hasEffects = false;
  protected hasEnded = false;
  protected inSpan: InContext | undefined;

  constructor(object: StreamingObject, call: WritingCall, fail: (error: unknown) => void) {
    this.object = object;
    this.#call = call;
    this.#fail = fail;
  }

  /** Only once it has started. */
  get #generators(): Generators {
    return this.started!.activation.generators!;
  }

  step(cancels: boolean): Promise<Step> {
    return new Promise((resolve) => {
      const start = (): void => {
        this.object.queue.settle(task, null);
        if (!this.hasEnded) resolve(this.#step(cancels || this.isCancelled));
      };
      const task = stepTask(this.object.host, start, () => this.interrupt(HAS_LEFT));
      this.object.add(task);
    });
  }

  async committed(): Promise<Error | null> {
    if (await this.#committed) return null;
    const failure = this.started?.run.tableDraft?.tables.triggers.failure;
    return interrupted(this.#call.method, failure ? `a commit failed (${failure.message})` : this.#why);
  }

  cancel(reason: unknown): void {
    this.started?.run.abortSignal(reason);
  }

  interrupt(why: string): void {
    this.#why = why;
    this.#fail(interrupted(this.#call.method, why));
  }

  end(): void {
    this.hasEnded = true;
    if (this.started === null) return;
    const generators = this.#generators;
    const { run, generator } = this.started;
    run.hasEnded = run.isAborted = true;
    generators.all.delete(this);
    run.tableDraft?.objects.leave();
    if (generators.writer === this) generators.writer = null;
    this.object.guard(() => generator.end());
    this.#leaveStep();
  }

  async #step(cancels: boolean): Promise<Step> {
    const { activation, run, generator } = (this.started ??= this.#start(this.object.activation!));
    this.#generators.stepping.add(this);
    run.renew(this.object.host.time());
    try {
      const step = await generator.step(cancels, this.inSpan);
      if (step.isLast) {
        run.hasEnded = true;
        this.hasEffects ||= run.erases;
      }
      return step;
    } finally {
      const callEnded = this.callEnded();
      if (callEnded !== null) await callEnded;
      // Also without a write: it may have changed a byte array, or an object that the state has copied.
      if (this.begin()) this.commit();
      if (!this.hasEnded)
        this.#committed = activation.isClosed ? Promise.resolve(false) : this.object.committed();
      this.#leaveStep();
    }
  }

  #start(activation: StreamingActivation) {
    const { id, method, args, attempt = 0 } = this.#call;
    // Its object may have been erased since the stream was opened.
    checkExists(this.object.host, activation.loaded, this.object.name, method);
    const generators = (activation.generators ??= new Generators(this.object.host));
    const run = activation.scheduleRunner.beginGenerator(id);
    run.attempt = attempt;
    if (attempt === 0) run.repeats = "none";
    run.setCaller(this.#call);
    this.callerReads.watch(run);
    if (run.tableDraft !== null) this.openTables(run.tableDraft, generators);
    run.beforeEffect = () => {
      if (!this.admitsEffect())
        throw new KvorumError(
          "bad-request",
          "A generator that is paused at a yield cannot act while another method awaits.",
        );
      this.hasEffects = true;
    };
    const beforeWrite = (): void => void this.begin();
    generators.all.add(this);
    return {
      activation,
      run,
      generator: new GeneratorRun(activation.loaded.state.graph, {
        definition: run.definition,
        method,
        args,
        context: run,
        beforeWrite,
      }),
    };
  }

  protected openTables(draft: TableDraft, generators: Generators): void {
    const turns = new ReadTurns(this.object, generators.reads, {
      onPause: () => {
        // Waiting for an index is part of a read, and no pause of the generator's own.
        if (draft.readsUnderWay === 0) draft.objects.onPause();
        generators.commitOpen();
      },
      onRefused: () => this.interrupt(HAS_LEFT),
    });
    draft.objects.join(() => this.started!.generator.isStepping);
    draft.stepping = {
      inTurn: (read) => turns.run(read),
      interrupt: (why) => {
        this.interrupt(why);
        return new Promise((resolve) => this.object.host.caller.driver.defer(resolve));
      },
      commitOpen: (isThorough) => {
        if (isThorough) generators.commitOpen();
        else generators.writer?.commit();
        if (this.hasEnded) throw interrupted(this.#call.method, "it has ended");
      },
    };
  }

  /** Resolves when the call has ended that it has shared during its step. Null if it shares none. */
  protected callEnded(): Promise<void> | null {
    return null;
  }

  protected admitsEffect(): boolean {
    return this.begin();
  }

  /** Called before it opens a call. */
  protected onBegin(): void {}

  /** Opens a call for what it does up to its next `await`. Returns whether one is open. */
  protected begin(): boolean {
    const generators = this.#generators;
    if (generators.writer === this) return true;
    if (this.hasEnded || this.object.runner.running !== null) return false;
    generators.commitOpen(this);
    this.onBegin();
    generators.writer = this;
    this.started!.generator.begin();
    queueMicrotask(() => this.object.guard(() => generators.writer?.commit()));
    return true;
  }

  commitUntrapped(): void {
    const { run, generator } = this.started!;
    if (this.object.runner.running !== null || this.started!.activation.loaded.state.graph.isOpen) return;
    if (!generator.hasUntrappedWrites && run.tableDraft?.objects.hasChanges !== true) return;
    generator.begin();
    this.commit();
  }

  commit(): void {
    const { activation, run, generator } = this.started!;
    // A trigger that calls another object waits for commits, and must not end its own.
    if (run.tableDraft?.isInTrigger === true) return;
    this.#generators.writer = null;
    // So that its own erasure does not interrupt it.
    if (run.hasEnded) this.#generators.all.delete(this);
    try {
      if (run.tableDraft?.catchUp() === true) {
        this.hasEffects = true;
        // Another generator may have changed the row, and then its other changes belong into the same commit.
        this.object.commitQueue.hold(this.object.host.caller.driver);
      }
      if (activation.tables?.hasTriggers === true && this.hasEffects) {
        this.#generators.writer = this;
        generator.include((instance) => run.tableDraft!.triggers.run(instance));
        this.#generators.writer = null;
      }
      const { patch, undo } = generator.commit();
      if (patch === null && !this.hasEffects && run.effects.length === 0) return;
      const outcome = this.object.runner.finish(stepTask(this.object.host), run, activation, {
        ok: true,
        result: "",
        patch,
        undo,
      });
      if (!outcome.ok) throw outcome.thrown;
    } catch (error) {
      if (this.#generators.writer === this) this.#generators.writer = null;
      return this.#fail(error);
    }
    this.hasEffects = false;
    // The call that ends a shared step commits it, and the step then commits once more.
    if (run.hasEnded) run.erases = false;
    this.position = activation.loaded.calls;
    run.renew(this.object.host.time());
  }

  #leaveStep(): void {
    if (this.#generators.stepping.delete(this)) queueMicrotask(() => this.object.resume());
  }
}
