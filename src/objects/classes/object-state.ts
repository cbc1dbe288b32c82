/** The state of one object: it runs calls, takes them back, and is stored as a snapshot and patches. */
import { inSameContext } from "../../client/process/contexts.ts";
import { isThenable, synchronous } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { type Applied, failure } from "../state/calls/applied.ts";
import { BuiltInsWatch } from "../state/calls/built-ins.ts";
import { type CallContext, timelessContext } from "../state/calls/call-context.ts";
import { contained, logFailure } from "../state/calls/floating.ts";
import { readOnlyError } from "../state/calls/outside-writes.ts";
import { type Scope, scopes, within, withinAsync } from "../state/calls/scope.ts";
import { attach, construct, type Fields, graphOf, letGoInitial } from "../state/construct.ts";
import { guarded } from "../state/determinism/guard.ts";
import { refusal } from "../state/errors.ts";
import { type Changed, Graph } from "../state/graph.ts";
import { load, unreadable } from "../state/loading.ts";
import { migrate } from "../state/migration.ts";
import { Change } from "../state/parts/part.ts";
import type { Pin } from "../state/parts/pin.ts";
import { snapshotText } from "../state/patches/format.ts";
import { PinnedProxies } from "../state/proxies/pinned-proxies.ts";
import { atOnce, inSlices, type Work } from "../state/slices.ts";
import { stepsFor } from "../state/steps.ts";
import type { Definition } from "./definition.ts";
import { encodeResult } from "./encoding.ts";
import type { StateOf } from "./types.ts";

export type { Applied };

/** Lets the event loop run. Work on a small state never calls it. */
type Pause = () => PromiseLike<unknown>;

export class ObjectState<T extends object = object> {
  /** The version of the class that wrote the state. Calls need that of the definition: see `migrated`. */
  readonly version: number;
  readonly #definition: Definition<T>;
  readonly #name: string;
  readonly #graph: Graph;
  /** The initial values of the fields that the stored state lacked. */
  #newFields: Fields | null = null;
  #abort: ((reason: unknown) => void) | null = null;

  private constructor(definition: Definition<T>, name: string, graph: Graph, version: number) {
    this.version = version;
    this.#definition = definition;
    this.#name = name;
    this.#graph = graph;
  }

  /** Runs the constructor. Throws its error, or a refusal of its fields. */
  static create<T extends object>(definition: Definition<T>, name: string): ObjectState<T> {
    const initial = construct(definition, timelessContext(name));
    const graph = graphOf(definition, initial);
    letGoInitial(graph, initial);
    if (definition.isReplicated)
      scopes().witness?.()?.onEffect(definition, name, graph.digest, `new ${definition.name}()`);
    return new ObjectState(definition, name, graph, definition.version);
  }

  /** Runs none of the class's code. The fields get their initial values when it is restored. */
  static empty<T extends object>(definition: Definition<T>, name: string): ObjectState<T> {
    return new ObjectState(definition, name, new Graph(definition, []), definition.version);
  }

  /**
   * Restores a snapshot and the patches of all later calls, as they were stored. Throws `outdated` if a newer
   * version of the class wrote them, and `invalid-value` if they are damaged or a patch is missing.
   */
  static restore<T extends object>(
    definition: Definition<T>,
    name: string,
    snapshot: string,
    patches: Iterable<string> = [],
  ): ObjectState<T> {
    const { graph, version } = atOnce(load(definition, name, snapshot, patches));
    return new ObjectState(definition, name, graph, version).#constructed();
  }

  static async restoreInSlices<T extends object>(
    definition: Definition<T>,
    name: string,
    snapshot: string,
    patches: Iterable<string>,
    pause: Pause,
  ): Promise<ObjectState<T>> {
    const { graph, version } = await inSlices(load(definition, name, snapshot, patches), pause);
    return new ObjectState(definition, name, graph, version).#constructed();
  }

  /**
   * Takes a state of an earlier version as it is, which is right if no step lies between. It shares this one's
   * graph.
   */
  asCurrentVersion(): ObjectState<T> {
    const definition = this.#definition;
    if (this.version === definition.version) return this;
    return new ObjectState(definition, this.#name, this.#graph, definition.version).#constructed();
  }

  /** The live state, which refuses writes outside calls. */
  get view(): StateOf<T> {
    return this.#graph.root.proxy as StateOf<T>;
  }

  /** An upper bound of the snapshot's bytes, equal on all copies. */
  get size(): number {
    return this.#graph.size;
  }

  /** 16 hexadecimal digits that sum up the initial state and every change since. Snapshots keep it. */
  get digest(): string {
    return this.#graph.digest;
  }

  /** The fields that the class has gained since the state was stored by the same version. */
  get missingFields(): readonly string[] {
    const { fields, root } = this.#graph;
    return [...(this.#newFields?.keys() ?? [])].filter((name) => !fields.includes(name) && !root.has(name));
  }

  /** Whether `migrated` has nothing to do. */
  get isCurrent(): boolean {
    return this.version === this.#definition.version && this.missingFields.length === 0;
  }

  /** Gives the missing fields their initial values, as a call would. Null if there are none. */
  addFields(): Changed | null {
    const [graph, names] = [this.#graph, this.missingFields];
    if (names.length === 0) return null;
    try {
      for (const name of names)
        graph.record(new Change("put", graph.root, [name, this.#newFields!.get(name)]));
      return graph.commit(names) as Changed;
    } catch (error) {
      graph.rollBack();
      throw error;
    }
  }

  /** Removes what was stored in fields that are now transient, such as a secret. If so, it needs a new snapshot. */
  dropTransientFields(): boolean {
    const graph = this.#graph;
    const names = this.#definition.transient.filter((name) => graph.root.has(name));
    if (names.length === 0) return false;
    for (const name of names) graph.record(new Change("remove", graph.root, [], name));
    graph.commit();
    // After a rollback, the earlier class gives them their initial values again.
    graph.fields = graph.fields.filter((name) => !names.includes(name));
    return true;
  }

  /** Follows another state by its next patch. Throws `invalid-value` for any other, and is then unchanged. */
  applyPatch(patch: string): Changed {
    try {
      return this.#graph.applyPatch(patch);
    } catch (error) {
      throw unreadable(this.#name, error);
    }
  }

  /** Returns a state that `isCurrent`, which needs a new snapshot. Throws if a step does, or is missing. */
  migrated(): ObjectState<T> {
    return atOnce(this.#migration(new Map()));
  }

  /** For `tables`, see `migrate`. */
  migratedInSlices(pause: Pause, tables: Fields = new Map()): Promise<ObjectState<T>> {
    return inSlices(this.#migration(tables), pause);
  }

  *#migration(tables: Fields): Work<ObjectState<T>> {
    const definition = this.#definition;
    this.addFields();
    if (this.version === definition.version) return this;
    const subject = `The object ${JSON.stringify(this.#name)}`;
    const steps = stepsFor(subject, definition.migrations, this.version, definition.version);
    const { graph } = yield* migrate(definition, this.#name, this.#graph, steps, tables);
    return new ObjectState(definition, this.#name, graph, definition.version);
  }

  /**
   * Runs a synchronous method. `args` is from `encodeCall` or `encodeArguments`. The guard "compare" is for a
   * caller's trial. `true` refuses any use of a clock. Never throws.
   */
  apply(
    method: string,
    args: string,
    context: CallContext,
    guard: boolean | "compare" = this.#definition.guard,
  ): Applied {
    const definition = this.#definition;
    if (guard === "compare")
      return definition.comparison.judge(method, context, (again) =>
        this.#apply(method, args, again, true, true),
      );
    const before = this.digest;
    const applied = this.#apply(method, args, context, guard);
    scopes()
      .witness?.()
      ?.onEffect(
        definition,
        [before, guard, method, args, textOfContext(context)].join(" "),
        this.digest,
        `${definition.name}.${method}() of "${this.#name}"`,
      );
    return applied;
  }

  #apply(method: string, args: string, context: CallContext, guard: boolean, isTrial = false): Applied {
    const scope = this.#begin(method, context, isTrial);
    if (scope instanceof Error) return failure(scope);
    const definition = this.#definition;
    const run = (): unknown => {
      const body = definition.functionOf(method);
      const decoded = synchronous(definition.argumentsOf(method, args), () =>
        badRequest(`The schema of ${method} is asynchronous, but a replicated call cannot await.`),
      );
      return synchronous(body.apply(this.#graph.root.proxy, decoded), () =>
        badRequest(`${method} returned a promise, but a replicated method cannot await.`),
      );
    };
    try {
      const result = new BuiltInsWatch(definition, args).around(() =>
        contained("a replicated method", logFailure, () => within(scope, guard ? () => guarded(run) : run)),
      );
      const applied = this.#commit(scope, result);
      if (!applied.ok || applied.patch === null || !definition.isReadOnly(method)) return applied;
      applied.undo();
      return failure(readOnlyError());
    } catch (thrown) {
      return this.#rollBack(scope, thrown);
    }
  }

  /**
   * Runs a method or a hook that may await, one at a time. An array of arguments is passed as it is, for
   * hooks. Check the methods of callers with `definition.checkMethod`. Tells the outcome as the call ends.
   * `settle` runs as the last part of the call, and again after each promise that it returns. Without `args`, only it
   * runs.
   */
  run(
    method: string,
    args: string | readonly unknown[] | null,
    context: CallContext,
    done: (outcome: Applied) => void,
    settle?: (instance: object) => Promise<void> | null,
  ): void {
    const scope = this.#begin(method, context);
    if (scope instanceof Error) return done(failure(scope));
    const graph = this.#graph;
    // After an abort, the method may still end in either way.
    const fail = (thrown: unknown): void => {
      scope.builtIns?.restore();
      if (!scope.ended) return done(this.#rollBack(scope, thrown));
      scope.onLateEnd?.();
      if (this.#graph.aborted === scope) this.#graph.aborted = null;
    };
    const succeed = (result: unknown): void => {
      if (scope.ended) return fail(undefined);
      let outcome: Applied;
      try {
        const settling =
          settle &&
          withinAsync(scope, () => graph.watching(scope, () => settle(graph.root.proxy)), inSameContext);
        if (settling) return wait(settling.then(() => result));
        outcome = this.#commit(scope, result);
      } catch (thrown) {
        return fail(thrown);
      }
      done(outcome);
    };
    const wait = (result: PromiseLike<unknown>): void => {
      scope.abort = (reason) => this.abort(reason);
      void Promise.resolve(result).then(succeed, fail).catch(scope.context.onBroken?.bind(context));
    };
    this.#abort = fail;
    let result: unknown;
    try {
      if (args !== null) result = this.#start(scope, this.#graph.root.proxy, method, args);
      if (isThenable(result)) return wait(result);
    } catch (thrown) {
      return fail(thrown);
    }
    succeed(result);
  }

  /** For `GeneratorRun`, which pages need not load. */
  get graph(): Graph {
    return this.#graph;
  }

  /** Runs a function, such as a view, on the state of the calls that have ended. Its writes throw. */
  read<R>(reader: (instance: T) => R, context: CallContext = timelessContext(this.#name)): R {
    const graph = this.#graph;
    const scope: Scope = { context, ended: false, state: graph, isReadOnly: true };
    const pin = graph.isOpen ? graph.pin() : null;
    try {
      return within(scope, () =>
        reader((pin === null ? graph.root.proxy : new PinnedProxies(pin).proxyOf(graph.root.proxy)) as T),
      );
    } finally {
      scope.ended = true;
      if (pin !== null) graph.release(pin);
    }
  }

  /**
   * Runs a read-only method beside any others. Across its awaits, it sees the state of the calls that had ended
   * when it began. If it awaits, `bounded` limits the wait. Never rejects.
   */
  async readAsync(
    method: string,
    args: string | readonly unknown[],
    context: CallContext,
    bounded = (result: PromiseLike<unknown>): unknown => result,
  ): Promise<Applied> {
    const graph = this.#graph;
    const scope: Scope = { method, context, ended: false, state: graph, isReadOnly: true };
    const pin = graph.pin();
    try {
      const proxies = new PinnedProxies(pin);
      let value = this.#start(scope, proxies.proxyOf(graph.root.proxy) as object, method, args);
      if (isThenable(value)) value = await bounded(value);
      proxies.checkUnchanged();
      scope.failure = graph.auditReader(scope) ?? scope.failure;
      return { ok: true, result: this.#resultOf(scope, value), patch: null, undo: () => undefined };
    } catch (thrown) {
      return failure(scope.builtIns?.restore() ?? thrown);
    } finally {
      scope.ended = true;
      graph.release(pin);
    }
  }

  /** Fails the running method with `reason`. Its changes are taken back, and its later ones refused. */
  abort(reason: Error): void {
    this.#graph.onAborted();
    this.#abort?.(reason instanceof KvorumError ? refusal(reason) : reason);
  }

  /** The state of the calls that have ended, as JSON text. */
  snapshot(): string {
    const pin = this.#graph.isOpen ? this.#graph.pin() : null;
    const text = atOnce(this.#snapshot(pin));
    if (pin !== null) this.#graph.release(pin);
    return text;
  }

  /** What `snapshot` would return now. Calls may go on meanwhile. */
  snapshotInSlices(pause: Pause): Promise<string> {
    const pin = this.#graph.pin();
    return inSlices(this.#snapshot(pin), pause).finally(() => this.#graph.release(pin));
  }

  #snapshot(pin: Pin | null): Work<string> {
    const { root, fields, nextId, digest } = this.#graph;
    return snapshotText({ version: this.version, fields, nextId, digest }, root, pin);
  }

  /** Runs the constructor for a restored state, for its transient and its new fields. */
  #constructed(): this {
    const definition = this.#definition;
    if (this.version !== definition.version || !definition.canConstruct) return this;
    const initial = construct(definition, timelessContext(this.#name));
    const added = [...initial.fields].filter(([name]) => !this.#graph.fields.includes(name));
    if (added.length > 0) this.#newFields = new Map(added);
    attach(this.#graph, initial);
    letGoInitial(this.#graph, initial);
    return this;
  }

  #start(scope: Scope, instance: object, method: string, args: string | readonly unknown[]): unknown {
    const builtIns = new BuiltInsWatch(this.#definition, args);
    const start = (): unknown => {
      const body = this.#definition.functionOf(method);
      const run = (decoded: readonly unknown[]): unknown =>
        scope.ended ? undefined : body.apply(instance, decoded as unknown[]);
      const decoded = typeof args === "string" ? this.#definition.argumentsOf(method, args) : args;
      return decoded instanceof Promise ? decoded.then(run) : run(decoded);
    };
    // The server has cleaned the context before its hook `trace` put a span there.
    const result = builtIns.around(() =>
      withinAsync(scope, () => this.#graph.watching(scope, start), inSameContext),
    );
    if (isThenable(result)) scope.builtIns = builtIns;
    return result;
  }

  #resultOf(scope: Scope, value: unknown): string {
    const failed = scope.builtIns?.restore() ?? scope.failure;
    if (failed !== undefined) throw failed;
    const { maxResultBytes, classes } = this.#definition;
    const encode = (): string => encodeResult(value, maxResultBytes, classes);
    return typeof value === "object" ? contained("a getter of a result", logFailure, encode) : encode();
  }

  #begin(method: string, context: CallContext, isTrial = false): Scope | Error {
    if (this.#graph.isOpen) return badRequest(`"${this.#name}" is in a call. Use this.method() inside one.`);
    if (this.version !== this.#definition.version) return badRequest(`"${this.#name}" is not migrated yet.`);
    const scope: Scope = { method, context, ended: false, state: this.#graph, isTrial };
    this.#graph.begin(scope);
    return scope;
  }

  #commit(scope: Scope, value: unknown): Applied {
    const result = this.#resultOf(scope, value);
    const { patch, undo } = this.#graph.commit();
    this.#end(scope);
    return { ok: true, result, patch, undo };
  }

  #rollBack(scope: Scope, thrown: unknown): Applied {
    scope.hasFailed = true;
    this.#graph.rollBack();
    this.#end(scope);
    return failure(thrown);
  }

  #end(scope: Scope): void {
    scope.ended = true;
    this.#abort = null;
  }
}

const textOfContext = ({ name, now, onBehalfOf, seed }: CallContext & { readonly seed?: unknown }): string =>
  JSON.stringify([name, now, onBehalfOf, seed]);

const badRequest = (problem: string): KvorumError => refusal(new KvorumError("bad-request", problem));
