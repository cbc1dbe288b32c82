/**
 * The calls of one connection. The objects deduplicate them, so the gateway remembers nothing of a call once
 * it has answered it (SPEC.md, "Calls").
 */
import { notify, readable } from "../../client/user-code.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { type AccessCall, type CallOutcome, DETACHED, RefusedCopy } from "../classes/access.ts";
import { decodeValue, encodeArguments } from "../classes/encoding.ts";
import { retrying } from "../classes/owned-set.ts";
import { signatureOfCall, withRelease } from "../classes/releases/signature.ts";
import { errorOf } from "../state/errors.ts";
import { type Visitor, VisitorIdentity } from "../views/identity.ts";
import type { Creation, Exposed } from "./exposed.ts";
import {
  forbidden,
  hasCode,
  hiddenFailure,
  markedIfStored,
  outdated,
  Refusal,
  shownFailure,
} from "./failures.ts";
import { describeObject, objectKey, viewKey } from "./object-name.ts";
import { parseValue } from "./parse.ts";
import { Permit } from "./permit.ts";
import { type Call, type GatewayMessage, STREAM_WINDOW } from "../protocol/messages.ts";
import type { Session } from "./session.ts";

/** An object refuses stamps up to the newest that it has forgotten, so one from the future would block it. */
const MAX_STAMP_LEAD_MS = 250;
/** A call that is further ahead waits, since it may have the time of a gateway that has asked another node. */
const MAX_STAMP_WAIT_MS = 10_000;
/** A result that has waited so long for its view asks whether the object was deleted, which resets positions. */
const VIEW_CHECK_MS = 1_000;
/** How long a view waits for the first item of a predicted stream. */
const MAX_ITEM_WAIT_MS = 1_000;
const MAX_VIEW_WAIT_MS = 30_000;
/** So often, a call that waits for a gateway of a later version looks for one. */
const GATEWAY_CHECK_MS = 1_000;

interface OpenCall {
  readonly request: Call;
  /** The key of its object. */
  readonly key: string;
  /** The key of the view that has its prediction. */
  readonly view: string;
  readonly deadline: Millis;
  readonly stream: Stream | null;
  /** Whether it waits behind another request for its object. */
  isQueued: boolean;
  /** The visitor as the method knows them. Null while it is queued. */
  caller: VisitorIdentity | null;
  /** Whether the page adds a prediction of its effect to each view. */
  isPredicted: boolean;
  creation: Creation;
  /** Set when a call that later reads wait for is handed to its keyspace. Settles once it has an outcome. */
  writing?: Promise<void>;
  /** Why this gateway's schema refuses the arguments, if it has left the decision to a later build. */
  invalid?: unknown;
  answer: { readonly message: GatewayMessage; position: number; readonly at: Millis } | null;
}

interface Stream {
  readonly controller: AbortController;
  /** Its items and its outcome pass through this. */
  readonly permit: Permit;
  /** The items that the page has room for. */
  credit: number;
  /** Set while the stream waits for the page. */
  resume: (() => void) | null;
  lastItemAt: Millis;
  /** The fields of its caller that the method has read so far. Undefined: it may have read any. */
  callerFields: readonly string[] | undefined;
}

/** A stream commits as it goes, so its prediction has to end with the first view that may show its effect. */
interface PredictedStream {
  readonly view: string;
  readonly startedAt: Millis;
  /** The position of the changes before its first item, once that has come. */
  position: number;
}

/** The page's subscriptions, whose views its results have to wait for. */
interface PageViews {
  subscriptionOf(view: string): PageView | undefined;
  /** All views of an object. */
  subscriptionsOf(key: string): readonly PageView[];
  onRefused(key: string): void;
}

interface PageView {
  shows(position: number): boolean;
  latestPosition(): Promise<number | null>;
  onChange(): void;
  onAnswer(hasSucceeded: boolean): void;
  restart(problem: string): void;
}

const notAdmitted = (): KvorumError =>
  new KvorumError("overloaded", "The call's time passed before it was admitted.");

const describeCall = (request: Call): string => `The call ${request.method}() of ${describeObject(request)}`;

export class IncomingCalls {
  readonly #session: Session;
  readonly #views: PageViews;
  /** By sequence number, until the answer is sent. */
  readonly #open = new Map<number, OpenCall>();
  /** By sequence number, from the start of the stream until its prediction has ended. */
  readonly #predicted = new Map<number, PredictedStream>();
  /** The page repeats its calls elsewhere, where they must not find that a later one has run. */
  #isSentAway = false;

  constructor(session: Session, views: PageViews) {
    this.#views = views;
    this.#session = session;
  }

  get size(): number {
    return this.#open.size;
  }

  get isStreaming(): boolean {
    return [...this.#open.values()].some(({ stream }) => stream !== null);
  }

  /** Whether a streamed reply has had an item since that time. */
  hasStreamedSince(time: Millis): boolean {
    return [...this.#open.values()].some(({ stream }) => stream !== null && stream.lastItemAt > time);
  }

  /** Whether a view at this position has to wait, since it may lack the effect that the page predicts for a stream. */
  holdsView(view: string, position: number): boolean {
    for (const stream of this.#predicted.values())
      if (stream.view === view && position < stream.position)
        if (this.#session.core.clock.now() - stream.startedAt < MAX_ITEM_WAIT_MS) return true;
    return false;
  }

  /** A change of the view is in the next frame. */
  onView(view: string): void {
    for (const [sequence, stream] of this.#predicted) {
      if (stream.view !== view) continue;
      this.#predicted.delete(sequence);
      this.#session.link.send({ type: "shown", sequence });
    }
  }

  /** The page's view has the effects of its calls up to `last`, whose answers may still be on their way. */
  endPredictions(view: string, last: number): void {
    for (const [sequence, call] of this.#open) {
      if (!call.isPredicted || call.view !== view || sequence > last) continue;
      call.isPredicted = false;
      this.#session.link.send({ type: "shown", sequence });
    }
  }

  /** Whether the object may show the effect of a call whose outcome the page has missed. */
  isRepeating(key: string): boolean {
    return [...this.#open.values()].some(
      (call) => call.key === key && call.request.repeated === true && call.answer === null,
    );
  }

  add(request: Call, isThrottled: boolean): void {
    const session = this.#session;
    const { core } = session;
    const { limits, callTimeout } = core.settings;
    // The first copy's answer serves both.
    if (this.#open.has(request.sequence)) return;
    try {
      session.checkRate("requests", isThrottled);
      if (this.#open.size >= limits.openCalls && !this.#hasSpareRoom(objectKey(request)))
        throw new Refusal("throttled", `This page has reached limits.openCalls (${limits.openCalls}).`);
      if (core.lacks(request.keyspace)) return session.link.guard(() => this.#refuseKeyspace(request));
      const exposed = core.exposed(request.keyspace);
      exposed.checkName(request.name);
      if (
        request.acknowledged > (request.original ?? request.sequence) ||
        request.stamp > core.clusterClock.now() + MAX_STAMP_WAIT_MS
      )
        throw new Refusal("bad-request", "The call's stamp or acknowledgement lies in the future.");
      const isStream = exposed.definition.isStream(request.method);
      const call: OpenCall = {
        request,
        key: objectKey(request),
        view: viewKey(request),
        deadline: core.clock.now() + callTimeout,
        stream: isStream
          ? {
              controller: new AbortController(),
              permit: new Permit(
                session,
                exposed,
                { name: request.name, method: request.method },
                { onChange: () => session.link.wake(), onRefused: (error) => this.#stop(call, error) },
              ),
              credit: STREAM_WINDOW,
              resume: null,
              lastItemAt: -Infinity,
              callerFields: [],
            }
          : null,
        isQueued: true,
        caller: null,
        isPredicted: request.predicted === true && !isStream,
        creation: null,
        answer: null,
      };
      session.checkQueue(call.key);
      this.#open.set(request.sequence, call);
      session.inOrder(call.key, () => this.#admit(exposed, call));
    } catch (error) {
      session.link.send(this.#failed(request, error, this.#mayBeRepeated(request)));
    }
  }

  /** Ends the waits that have lasted too long. */
  onTick(): void {
    const session = this.#session;
    for (const { view } of this.#predicted.values()) this.#views.subscriptionOf(view)?.onChange();
    for (const call of this.#open.values())
      if (call.answer !== null) session.link.guard(() => this.#checkView(call.key, call.answer!));
      else if (call.isQueued && call.deadline <= session.core.clock.now())
        this.#settle(call, this.#failed(call.request, notAdmitted(), call.request.repeated === true));
      // A stream that yields nothing still runs as its visitor.
      else if (call.caller !== null) call.stream?.permit.covers(session.core.clock.now());
  }

  more(sequence: number, count: number): void {
    const stream = this.#open.get(sequence)?.stream;
    if (!stream) return;
    stream.credit += count;
    stream.resume?.();
  }

  cancel(sequence: number, reason?: typeof DETACHED): void {
    const call = this.#open.get(sequence);
    if (call === undefined) return;
    this.#open.delete(sequence);
    if (this.#predicted.delete(sequence)) this.#views.subscriptionOf(call.view)?.onChange();
    call.stream?.permit.clear();
    call.stream?.controller.abort(reason);
    call.stream?.resume?.();
  }

  /** Sends the answers whose views have gone out, in the order of their calls. */
  flush(): void {
    if (this.#open.size === 0) return;
    const session = this.#session;
    const waiting = new Set<string>();
    for (const [sequence, { key, answer, stream, request }] of this.#open) {
      stream?.resume?.();
      if (answer === null || waiting.has(key)) continue;
      if (this.#behind(key, answer.position) !== undefined) waiting.add(key);
      else {
        this.#open.delete(sequence);
        notify(
          () => session.link.send(answer.message),
          (error) => session.link.send(this.#failed(request, error, true)),
        );
      }
    }
  }

  /** Other calls go on: a page may call, and be closed at once. The streams of one that may return wait for it. */
  cancelStreams(mayReturn: boolean): void {
    for (const sequence of this.#open.keys()) this.cancel(sequence, mayReturn ? DETACHED : undefined);
  }

  /** So that the calls of a slow object do not hold up those of the others. */
  #hasSpareRoom(key: string): boolean {
    if (this.#open.size >= 2 * this.#session.core.settings.limits.openCalls) return false;
    return [...this.#open.values()].every((call) => call.key !== key);
  }

  /** A view of the object that does not show this position yet. */
  #behind(key: string, position: number): PageView | undefined {
    return this.#views.subscriptionsOf(key).filter((each) => !each.shows(position))[0];
  }

  /** A result never overtakes its view. If that does not come, the page is first told that it has no current one. */
  async #checkView(key: string, answer: NonNullable<OpenCall["answer"]>): Promise<void> {
    const session = this.#session;
    const subscription = this.#behind(key, answer.position);
    const waited = session.core.clock.now() - answer.at;
    if (waited < VIEW_CHECK_MS || session.link.isCongested || subscription === undefined) return;
    if (waited > MAX_VIEW_WAIT_MS)
      return subscription.restart(`No view has shown the effect of a call within ${MAX_VIEW_WAIT_MS} ms.`);
    answer.position = Math.min(answer.position, (await subscription.latestPosition()) ?? Infinity);
    session.link.wake();
  }

  /** Ends the streams that the visitor could not begin now, of one object or of all. */
  recheckStreams(key?: string): void {
    for (const call of this.#open.values())
      if (
        call.stream !== null &&
        call.caller !== null &&
        call.answer === null &&
        (key ?? call.key) === call.key
      ) {
        call.stream.permit.renew();
        notify(
          () => this.#checkCaller(call),
          (error) => this.#stop(call, error),
        );
      }
  }

  #stop(call: OpenCall, error: unknown): void {
    if (call.answer !== null) return;
    call.stream!.controller.abort();
    call.stream!.resume?.();
    this.#settle(call, this.#failed(call.request, error, true));
  }

  /** A running method cannot be given another caller, and may choose its items by the old one. Throws a `Refusal`. */
  #checkCaller({ caller, stream }: OpenCall): void {
    const field = caller!.changedField(this.#session.identity, stream!.callerFields);
    if (field !== undefined)
      throw new Refusal("aborted", `The visitor's "${field}" has changed during the streamed reply.`);
  }

  /** Resolves once the call is handed to its keyspace, or refused. */
  async #admit(exposed: Exposed, call: OpenCall): Promise<void> {
    const isRead = exposed.definition.isReadOnly(call.request.method);
    if (isRead) await this.#writesEnded(call.key);
    if (call.answer !== null || this.#isSentAway) return;
    call.isQueued = false;
    const session = this.#session;
    const { core } = session;
    const { name, method, sequence, acknowledged, stamp } = call.request;
    try {
      const lead = stamp - core.clusterClock.now();
      if (lead > MAX_STAMP_LEAD_MS) await core.driver.sleep(lead);
      if (!exposed.exposes(method)) await exposed.releases.refuseMethod(method, core.clusterClock.now());
      const caller = (call.caller = session.identity).encoded;
      if (call.stream !== null) await call.stream.permit.check();
      else if ((await session.askAllow(exposed, name, method)) !== true) throw forbidden();
      if (call.request.release !== undefined)
        await exposed.releases.checkKeptCall(call.request.release, core.settings.release);
      const given = call.request.args.map((wire) => parseValue(wire, core.settings.limits.depth));
      const written = call.request.callback === true ? 0 : given.length;
      const { args, signature } = await this.#encode(exposed, call, given, written);
      call.creation = await this.#checkCreation(exposed, call);
      if (session.link.isRevoked() || call.stream?.controller.signal.aborted === true) return;
      const timeout = call.deadline - core.clock.now();
      if (timeout <= 0) throw notAdmitted();
      const { session: secret, original = sequence } = call.request;
      const origin = secret === undefined ? session.origin : session.originOf(secret);
      const id = { origin, sequence: original, acknowledged, stamp };
      const allow = exposed.allowMethod;
      const made = {
        name,
        method,
        args,
        caller,
        allow,
        signature,
        id,
        isRepeated: call.request.repeated,
        idempotencyKey: session.idempotencyKey,
        timeout,
      };
      exposed.countCall(session.identity.visitor.id, made);
      const running = this.#run(exposed, call, made);
      if (!isRead && call.stream === null) call.writing = running;
      session.link.guard(() => running);
    } catch (thrown) {
      call.creation?.();
      const error = this.#orOutdated(readable(thrown), stamp);
      if (call.answer === null)
        this.#settle(call, this.#failed(call.request, error, this.#mayBeRepeated(call.request)));
      if (shownFailure(error)?.code === "forbidden") this.#views.onRefused(call.key);
    }
  }

  /** An object runs a read at once, so the page's earlier calls have to be waited for here (SPEC.md, GC7). */
  #writesEnded(key: string): Promise<unknown> {
    return Promise.allSettled(
      [...this.#open.values()].flatMap((call) => (call.key === key && call.writing) || []),
    );
  }

  /** The page may be of a later build with a wider schema. While one is served, the object's owner decides. */
  async #encode(
    exposed: Exposed,
    call: OpenCall,
    given: readonly unknown[],
    written: number,
  ): Promise<{ args: string; signature: string | undefined }> {
    const { core, link } = this.#session;
    const [{ definition, releases }, { method }] = [exposed, call.request];
    const signature = signatureOfCall(definition.signatures.get(method), written);
    const encode = () => exposed.encodeArguments(method, given, signature, core.clusterClock.now());
    try {
      return { args: await link.inTime("the schema", encode, call.deadline - core.clock.now()), signature };
    } catch (error) {
      if (link.isLocal || !hasCode(error, "invalid-value")) throw error;
      const build = await releases.laterBuild(core.clusterClock.now());
      if (build === undefined) throw error;
      call.invalid = error;
      const args = encodeArguments(given, definition.maxArgumentBytes);
      return { args, signature: withRelease(signature!, definition.release.id, build) };
    }
  }

  async #refuseKeyspace(request: Call): Promise<void> {
    const { core, link } = this.#session;
    await core
      .refuseKeyspace(request.keyspace)
      .catch((error: unknown) =>
        link.send(
          this.#failed(request, this.#orOutdated(error, request.stamp), this.#mayBeRepeated(request)),
        ),
      );
  }

  /** During a deploy, another gateway takes a call that is `incompatible` here. `outdated` sends the page on. */
  #orOutdated(error: unknown, stamp: number): unknown {
    const { clusterClock, settings } = this.#session.core;
    const isIncompatible = error instanceof KvorumError && error.code === "incompatible";
    if (!isIncompatible || this.#session.link.isLocal || clusterClock.now() - stamp >= settings.callTimeout)
      return error;
    this.#isSentAway = true;
    return new KvorumError("outdated", error.message);
  }

  /** The look-up outlasts a failover, as the call itself would. */
  #checkCreation(exposed: Exposed, { request, deadline }: OpenCall): Promise<Creation> {
    const { core } = this.#session;
    const passes = (error: unknown): boolean => isTransient(error) && core.clock.now() < deadline;
    return retrying(core.driver, () => this.#session.checkCreation(exposed, request.name), passes);
  }

  async #run(exposed: Exposed, call: OpenCall, made: AccessCall): Promise<void> {
    const { request, stream } = call;
    // A stream may have committed changes before it fails.
    let mayHaveRun = this.#mayBeRepeated(request) || stream !== null;
    try {
      const outcome = await (stream === null ? exposed.access.call(made) : this.#pump(exposed, call, made));
      if (outcome === null) return;
      if (!exposed.definition.isReplicated) this.#session.core.busyObjects.onAnswered(call.key);
      call.creation?.();
      mayHaveRun = outcome.ok || stream !== null || outcome.error.isIndefinite === true;
      if (!outcome.ok) throw errorOf(outcome.error);
      const value = exposed.wireOf(outcome.result);
      this.#finish(call, { type: "result", sequence: request.sequence, value }, outcome.position);
    } catch (error) {
      if (stream?.controller.signal.aborted === true) return;
      stream?.controller.abort();
      const failsEverywhere =
        !exposed.definition.isReplicated ||
        (hasCode(error, "outdated") && (await this.#findsNoGateway(exposed, call, error)));
      this.#finish(call, this.#failed(request, this.#forPage(call, error, failsEverywhere), mayHaveRun));
    }
  }

  /**
   * For a replicated object of a later version. Its gateway may be yet to start, so the call waits until its deadline.
   * The page stays connected meanwhile, and keeps its other objects.
   */
  async #findsNoGateway(exposed: Exposed, { request, deadline }: OpenCall, error: unknown): Promise<boolean> {
    const { core, link } = this.#session;
    while (await core.failsEverywhere(exposed, request.name, error)) {
      const left = deadline - core.clock.now();
      const isAwaited = this.#open.has(request.sequence) && !link.isEnded;
      if (left <= 0 || !isAwaited || link.isLocal) return true;
      await core.driver.sleep(Math.min(left, GATEWAY_CHECK_MS));
    }
    return false;
  }

  /** Turns what is refused because of a deploy into a `Refusal`, if any other gateway would hear the same. */
  #forPage({ request, invalid }: OpenCall, thrown: unknown, failsEverywhere: boolean): unknown {
    if (invalid !== undefined && hasCode(thrown, "invalid-value", "incompatible")) return invalid;
    const error = thrown instanceof RefusedCopy ? thrown.refusal : thrown;
    if (!failsEverywhere || !hasCode(error, "outdated")) return thrown;
    this.#session.core.reportRequest(describeCall(request), request.keyspace, error);
    return outdated();
  }

  /** Resolves to null if the stream was cancelled. */
  async #pump(exposed: Exposed, call: OpenCall, made: AccessCall): Promise<CallOutcome | null> {
    const session = this.#session;
    const { view, request } = call;
    const stream = call.stream!;
    const { signal } = stream.controller;
    const predicted = { view, startedAt: session.core.clock.now(), position: Infinity };
    if (request.predicted === true && !request.received) this.#predicted.set(request.sequence, predicted);
    const awaitsView = (): boolean =>
      this.#predicted.has(request.sequence) &&
      session.core.clock.now() - predicted.startedAt < MAX_VIEW_WAIT_MS &&
      this.#views.subscriptionOf(view)?.shows(predicted.position) === false;
    const resume = { from: request.received ?? 0, epoch: Math.ceil(session.core.clusterClock.now()) };
    const items = exposed.access.stream!({ ...made, signal, resume }, (fields, caller) => {
      stream.callerFields = fields;
      if (caller !== undefined && caller !== call.caller!.encoded)
        call.caller = new VisitorIdentity(decodeValue(caller) as Visitor);
    });
    while (!signal.aborted) {
      const next = await items.next();
      this.#checkCaller(call);
      if (next.done === true) return next.value;
      if (this.#predicted.has(request.sequence)) {
        predicted.position = (await this.#views.subscriptionOf(view)?.latestPosition()) ?? -1;
        this.#views.subscriptionOf(view)?.onChange();
      }
      while (
        !signal.aborted &&
        (stream.credit <= 0 || session.link.isCongested || stream.permit.isFull || awaitsView())
      )
        await new Promise<void>((resolve) => (stream.resume = resolve));
      stream.resume = null;
      stream.credit--;
      stream.lastItemAt = session.core.clock.now();
      if (signal.aborted) break;
      const item: GatewayMessage = {
        type: "item",
        sequence: request.sequence,
        value: exposed.wireOf(next.value),
      };
      const text = JSON.stringify(item);
      const send = (): void => {
        this.#predicted.delete(request.sequence);
        session.link.send(text);
      };
      stream.permit.pass(send, text.length);
    }
    return null;
  }

  /** The outcome of a stream is as new as its last item, and comes after that. */
  #finish(call: OpenCall, message: GatewayMessage, position?: number): void {
    if (call.stream === null) this.#settle(call, message, position);
    else if (call.answer === null && this.#open.get(call.request.sequence) === call)
      call.stream.permit.pass(() => this.#settle(call, message, position));
  }

  #settle(call: OpenCall, message: GatewayMessage, position = -1): void {
    const session = this.#session;
    call.stream?.permit.clear();
    call.answer = { message, position, at: session.core.clock.now() };
    this.#predicted.delete(call.request.sequence);
    for (const view of this.#views.subscriptionsOf(call.key)) view.onAnswer(message.type === "result");
    session.link.wake();
  }

  /** Only the object knows whether such a call has run, so no other refusal of it is definite. */
  #mayBeRepeated({ repeated }: Call): boolean {
    return repeated === true || this.#session.idempotencyKey !== undefined;
  }

  #failed(request: Call, thrown: unknown, mayHaveRun: boolean): GatewayMessage {
    const what = describeCall(request);
    const isBusy =
      thrown instanceof KvorumError &&
      thrown.code === "timeout" &&
      this.#session.core.busyObjects.onLate(what, request);
    const error = markedIfStored(
      isBusy ? hiddenFailure(thrown) : this.#session.failureOf(what, request.keyspace, thrown),
      thrown,
    );
    return {
      type: "failed",
      sequence: request.sequence,
      error: mayHaveRun ? { ...error, definite: false } : error,
    };
  }
}
