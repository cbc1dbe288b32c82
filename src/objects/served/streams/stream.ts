/** One stream at its server: runs its source a little ahead of the reader, and answers the reader's pulls. */
import type { Request } from "../../../api/objects/messages.ts";
import { CLOSE, type Pull } from "../../../api/objects/streams.ts";
import { readable } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { CallOutcome } from "../../classes/access.ts";
import { refusalOf } from "../../classes/allow.ts";
import type { Step } from "../../classes/generator-run.ts";
import type { ObjectState } from "../../classes/object-state.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import { errorFor, returned } from "../network/answers.ts";
import type { CallTask, Measurement, ObjectHost } from "../owner/tasks.ts";
import type { Telemetry } from "../owner/telemetry.ts";
import { type Batch, interrupted } from "./wire.ts";

/** The source pauses while this much is not acknowledged. */
const WINDOW_ITEMS = 32;
const WINDOW_LENGTH = 256 * 1024;
/** A pull that has waited this long gets an empty answer, so that the reader knows that the server lives. */
const MAX_PULL_WAIT_MS = 3_000;

/** How long a stream waits for the reader that is to replace one that has detached. */
const RESUME_WAIT_MS = 15_000;
/** Acknowledged items that are kept for that reader, since a gateway's page may not have got them. */
const KEPT_ITEMS = 96;
const KEPT_LENGTH = 1024 * 1024;

export interface Source {
  /** The object's count of calls that contains its changes. */
  readonly position: number;
  readonly callerReads: { readonly fields: readonly string[] };
  /** As `GeneratorRun.step`. After `end`, it may never settle. */
  step(cancels: boolean): Promise<Step>;
  /** Resolves to null once all that its steps have seen and done is committed, or else to why it is not. */
  committed(): Promise<Error | null>;
  /** Aborts `servedContext().signal`. */
  cancel(reason: unknown): void;
  end(): void;
}

export type StreamHost = ObjectHost & { readonly telemetry: Telemetry };
export type SourceOf = (fail: (error: unknown) => void) => Source;

export class OpenStream {
  readonly task: CallTask;
  readonly #host: StreamHost;
  readonly #source: Source;
  readonly #measurement: Measurement;
  readonly #onGone: () => void;
  /** Not acknowledged. The first has the index `#first`, and those below `#committed` may leave. */
  readonly #items: string[] = [];
  /** The fields of the caller that the class's `allow` has read. */
  readonly #fieldsOfAllow = new Set<string>();
  #first = 0;
  /** The last acknowledged ones, if its reader may be replaced. */
  readonly #kept: string[] = [];
  #keptLength = 0;
  #committed = 0;
  #length = 0;
  /** Publishes the steps in their order, each after its commit. */
  #publishing: Promise<void> = Promise.resolve();
  #end: CallOutcome | null = null;
  #phase: "paused" | "stepping" | "over" = "paused";
  #isClosed = false;
  /** The sender of the first pull, or of the one with the highest epoch. */
  #reader: string | null = null;
  #epoch = 0;
  #wasResumed = false;
  #detachedAt: Millis | null = null;
  #pull: { readonly number: number; readonly since: Millis } | null = null;
  #progressAt: Millis;

  constructor(host: StreamHost, task: CallTask, sourceOf: SourceOf, onGone: () => void) {
    this.task = task;
    this.#host = host;
    this.#onGone = onGone;
    this.#progressAt = this.#now;
    this.#source = sourceOf((error) => this.fail(error));
    this.#measurement = host.telemetry.begin(
      task,
      task.request.object,
      task.request.method,
      (begun) => begun,
    );
  }

  get hasReader(): boolean {
    return this.#reader !== null && this.isUnderWay;
  }

  /** False once it is kept only to repeat its end. */
  get isUnderWay(): boolean {
    return this.#detachedAt === null || this.#phase !== "over";
  }

  get isResumable(): boolean {
    return this.#epoch > 0 && !this.#isClosed;
  }

  /** Closes it if its reader has gone, and it is kept only to repeat its end. */
  closeIfEnded(): void {
    if (!this.isUnderWay) this.#close();
  }

  get #now(): Millis {
    return this.#host.caller.driver.clock.now();
  }

  /** False unless the sender is its reader, and asks for items that it has or will have. */
  pull(sender: string, { number, user }: Request, { from, epoch, detaches }: Pull): boolean {
    if (user !== this.task.request.user) return false;
    if (this.#reader === null || (this.#epoch > 0 && epoch > this.#epoch)) this.#attach(sender, epoch, from);
    if (sender !== this.#reader || epoch !== this.#epoch) return false;
    // The end may not have reached the page yet.
    if (from === CLOSE && epoch > 0 && (detaches || this.#end !== null)) this.#detachedAt ??= this.#now;
    else if (from === CLOSE) this.#close();
    if (this.#isClosed || !Number.isInteger(from) || from < this.#first || from > this.#committed)
      return false;
    for (; this.#first < from; this.#first++) this.#acknowledge(this.#items.shift()!);
    if (number > (this.#pull?.number ?? 0)) this.#pull = { number, since: this.#now };
    this.#answerIfReady();
    void this.#produce();
    return true;
  }

  #attach(sender: string, epoch: number, from: number): void {
    this.#wasResumed = this.#reader !== null;
    this.#reader = sender;
    this.#epoch = epoch;
    this.#pull = this.#detachedAt = null;
    this.#progressAt = this.#phase === "stepping" ? this.#progressAt : this.#now;
    if (from === CLOSE) return;
    for (; this.#first > from && this.#kept.length > 0; this.#first--) {
      const item = this.#kept.pop()!;
      this.#items.unshift(item);
      this.#keptLength -= item.length;
      this.#length += item.length;
    }
  }

  #acknowledge(item: string): void {
    this.#length -= item.length;
    if (this.#epoch === 0) return;
    this.#kept.push(item);
    this.#keptLength += item.length;
    while (this.#kept.length > KEPT_ITEMS || this.#keptLength > KEPT_LENGTH)
      this.#keptLength -= this.#kept.shift()!.length;
  }

  tick(timeout: Millis): void {
    if (this.#now - (this.#detachedAt ?? Infinity) >= RESUME_WAIT_MS) this.#close();
    if (this.#pull !== null && this.#now - this.#pull.since >= MAX_PULL_WAIT_MS) this.#answer();
    // A step delays the methods that await, which is not worth long once its reader has gone.
    if (this.#now - this.#progressAt < (this.#isClosed ? this.#host.methodTimeout : timeout)) return;
    if (this.#phase !== "stepping") return this.#close();
    this.fail(
      interrupted(this.task.request.method, `it yielded nothing within streamTimeout (${timeout} ms)`),
    );
  }

  recheck(state: ObjectState): void {
    if (this.#phase === "over") return;
    const refused = refusalOf(this.#host.definition, state, this.task.request, this.#fieldsOfAllow);
    if (refused === null) return;
    this.#finish({ ok: false, error: errorFor(this.task, refused, this.#host) });
    this.#source.cancel(refused.thrown);
  }

  /** Ends it after the items that it has yielded. */
  fail(thrown: unknown): void {
    if (this.#phase === "over") return;
    // With its reader gone, an error other than the cancellation itself would go unseen.
    const error = recordOf(thrown);
    if (this.#isClosed && !(thrown instanceof KvorumError) && error.name !== "AbortError")
      this.#host.report(thrown, this.task.request.object, this.task.request.method);
    this.#finish({ ok: false, error: errorFor(this.task, { ok: false, error, thrown }, this.#host) });
    this.#source.cancel(thrown);
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#progressAt = this.#now;
    if (this.#phase === "over") return this.#onGone();
    this.#source.cancel(refusal(new KvorumError("aborted", "The caller no longer reads the stream.")));
    void this.#produce();
  }

  async #produce(): Promise<void> {
    const hasRoom = (): boolean => this.#items.length < WINDOW_ITEMS && this.#length < WINDOW_LENGTH;
    while (this.#phase === "paused" && (this.#isClosed || hasRoom())) {
      const cancels = this.#isClosed;
      this.#phase = "stepping";
      this.#progressAt = this.#now;
      try {
        const { isLast, text } = await this.#source.step(cancels);
        if (this.#phase !== "stepping") return;
        if (isLast || cancels)
          return this.#finish({ ok: true, result: text, position: this.#source.position });
        this.#phase = "paused";
        this.#progressAt = this.#now;
        this.#items.push(text);
        this.#length += text.length;
        this.#publish(() => this.#committed++);
      } catch (thrown) {
        this.fail(readable(thrown));
      }
    }
  }

  #finish(end: CallOutcome): void {
    this.#phase = "over";
    this.#progressAt = this.#now;
    this.#source.end();
    this.#publish(() => (this.#end = end));
    void this.#publishing.then(() =>
      this.#host.telemetry.end(this.#measurement, this.#end?.ok === false ? this.#end.error : null),
    );
    if (this.#isClosed) this.#onGone();
  }

  /** Releases an item or the end once all that the generator has seen and done is committed. */
  #publish(release: () => void): void {
    const committed = this.#source.committed();
    this.#publishing = this.#publishing.then(async () => {
      const failure = await committed;
      if (this.#end !== null) return undefined;
      if (failure === null) release();
      else this.#end = { ok: false, error: recordOf(failure) };
      // The items of one turn of the event loop share an answer.
      return this.#host.caller.driver.defer(() => this.#answerIfReady());
    });
  }

  #answerIfReady(): void {
    if (this.#pull !== null && (this.#committed > this.#first || this.#end !== null)) this.#answer();
  }

  #answer(): void {
    const batch: Batch = {
      items: this.#items.slice(0, this.#committed - this.#first),
      end: this.#end,
      callerFields: [...this.#source.callerReads.fields, ...this.#fieldsOfAllow],
      caller: this.#wasResumed ? this.task.request.caller : undefined,
    };
    this.#host.answer(this.#reader!, this.#pull!.number, returned(JSON.stringify(batch)));
    this.#pull = null;
  }
}
