/** The state of one object: it runs calls, takes them back, and is stored as a snapshot and patches. */
import { KvorumError } from "../../core/errors.ts";
import { type CallContext, timelessContext } from "./context.ts";
import type { Definition } from "./definition.ts";
import { encodeResult } from "./encoding.ts";
import { type ErrorRecord, recordOf, refusal } from "./errors.ts";
import { emptyGraph, fieldsOf, graphOf, initialFields, runOutsideCalls } from "./state/construct.ts";
import { digestOf, FORMAT, type Patch, Reader, type Snapshot, snapshotText } from "./state/format.ts";
import type { Graph } from "./state/graph.ts";
import { guarded } from "./state/guard.ts";
import { type Scope, within, withinAsync } from "./state/scope.ts";
import { unstorable } from "./state/storable.ts";
import { dataOf } from "./state/walks.ts";
import type { StateOf } from "./types.ts";

/** How a call ended. One that failed has changed nothing. */
export type Applied =
  | {
      readonly ok: true;
      /** A copy of the result, for `decodeValue`. */
      readonly result: string;
      /** What changed, for `ObjectState.restore`; null if nothing did. */
      readonly patch: string | null;
      /** Takes the call back. Later calls must have been taken back before. */
      readonly undo: () => void;
    }
  | { readonly ok: false; readonly error: ErrorRecord; /** For `errorOf`. */ readonly thrown: unknown };

export class ObjectState<T extends object = object> {
  /** The version of the class that wrote the state. Calls need that of the definition: see `migrated`. */
  readonly version: number;
  readonly #definition: Definition<T>;
  readonly #name: string;
  readonly #graph: Graph;
  readonly #fields: readonly string[];
  #abort: ((reason: unknown) => void) | null = null;

  private constructor(
    definition: Definition<T>,
    name: string,
    graph: Graph,
    { version, fields }: Pick<Snapshot, "version" | "fields">,
  ) {
    this.version = version;
    this.#definition = definition;
    this.#name = name;
    this.#graph = graph;
    this.#fields = fields;
  }

  /** Runs the constructor. Throws its error, or a refusal of its fields. */
  static create<T extends object>(definition: Definition<T>, name: string): ObjectState<T> {
    const initial = initialFields(definition, timelessContext(name));
    const fields = [...initial.keys()];
    const graph = graphOf(definition, initial, fields);
    return new ObjectState(definition, name, graph, { version: definition.version, fields });
  }

  /**
   * Restores a snapshot and the patches of all later calls, in the version that wrote them. Throws `outdated`
   * if that is newer than the definition, `contradiction` if the class got a field without a new version, and
   * `invalid-value` if they are damaged or a patch is missing.
   */
  static restore<T extends object>(
    definition: Definition<T>,
    name: string,
    snapshot: string,
    patches: Iterable<string> = [],
  ): ObjectState<T> {
    let state: ObjectState<T>;
    try {
      const stored = JSON.parse(snapshot) as Snapshot;
      checkHeader(definition, name, stored);
      const graph = emptyGraph(definition, stored.fields);
      replay(graph, stored, patches);
      state = new ObjectState(definition, name, graph, stored);
    } catch (error) {
      if (error instanceof KvorumError) throw error;
      throw unstorable(`The stored state of "${name}" cannot be read: ${recordOf(error).message}`, []);
    }
    return state.#checked();
  }

  /** The live state, which refuses writes outside calls. */
  get view(): StateOf<T> {
    return this.#graph.root.face as StateOf<T>;
  }

  /** An upper bound of the snapshot's bytes, equal on all copies. */
  get size(): number {
    return this.#graph.size;
  }

  /** 16 hexadecimal digits that sum up the initial state and every change since. Snapshots keep it. */
  get digest(): string {
    return this.#graph.digest;
  }

  /** Returns a state in the definition's version, which needs a new snapshot. Throws if `migrate` does. */
  migrated(): ObjectState<T> {
    const definition = this.#definition;
    if (this.version === definition.version) return this;
    const context = timelessContext(this.#name);
    const old = dataOf(this.#graph.root);
    const returned = runOutsideCalls(definition, context, () => definition.migrate?.(old, this.version));
    const result: unknown = returned === undefined ? old : returned;
    if (isThenable(result)) throw notAwaited(result, "migrate returned a promise, but it cannot await.");
    if (Object.prototype.toString.call(result) !== "[object Object]")
      throw badRequest("migrate must return an object with the fields of the new version, or nothing.");
    const values = initialFields(definition, context);
    const fields = [...values.keys()];
    for (const [name, value] of fieldsOf(result as object)) values.set(name, value);
    const graph = graphOf(definition, values, fields);
    return new ObjectState(definition, this.#name, graph, { version: definition.version, fields });
  }

  /**
   * Runs a synchronous method. `args` is from `encodeCall` or `encodeArguments`. `guard` can decide the
   * outcome, so all copies must pass the same for a call. Never throws.
   */
  apply(method: string, args: string, context: CallContext, guard = this.#definition.guard): Applied {
    const scope = this.#begin(context);
    if (scope instanceof Error) return failure(scope);
    const definition = this.#definition;
    const run = (): unknown => {
      const body = definition.functionOf(method);
      const decoded = definition.argumentsOf(method, args);
      if (isThenable(decoded))
        throw notAwaited(
          decoded,
          `The schema of ${method} is asynchronous, but a replicated call cannot await.`,
        );
      const result = body.apply(this.#graph.root.face, decoded);
      if (!isThenable(result)) return result;
      throw notAwaited(result, `${method} returned a promise, but a replicated method cannot await.`);
    };
    try {
      return this.#commit(scope, within(scope, guard ? () => guarded(run) : run));
    } catch (thrown) {
      return this.#rollBack(scope, thrown);
    }
  }

  /**
   * Runs a method or a hook that may await, one at a time. An array of arguments is passed as it is, for
   * hooks. Check the methods of callers with `definition.checkMethod`. Never rejects.
   */
  applyAsync(method: string, args: string | readonly unknown[], context: CallContext): Promise<Applied> {
    return new Promise((resolve) => {
      const scope = this.#begin(context);
      if (scope instanceof Error) return resolve(failure(scope));
      // After an abort, the method may still end in either way.
      const fail = (thrown: unknown): void => {
        if (!scope.ended) resolve(this.#rollBack(scope, thrown));
      };
      const succeed = (result: unknown): void => {
        try {
          if (!scope.ended) resolve(this.#commit(scope, result));
        } catch (thrown) {
          fail(thrown);
        }
      };
      this.#abort = fail;
      try {
        const result = withinAsync(scope, () => {
          const body = this.#definition.functionOf(method);
          const run = (decoded: readonly unknown[]): unknown =>
            scope.ended ? undefined : body.apply(this.#graph.root.face, decoded as unknown[]);
          const decoded = typeof args === "string" ? this.#definition.argumentsOf(method, args) : args;
          return decoded instanceof Promise ? decoded.then(run) : run(decoded);
        });
        if (isThenable(result)) result.then(succeed, fail);
        else succeed(result);
      } catch (thrown) {
        fail(thrown);
      }
    });
  }

  /** Fails the running `applyAsync` with `reason`. Its changes are taken back, and its later ones refused. */
  abort(reason: Error): void {
    this.#abort?.(reason instanceof KvorumError ? refusal(reason) : reason);
  }

  /** JSON text. Not while a call runs. */
  snapshot(): string {
    const { root, nextId, digest, isOpen } = this.#graph;
    if (isOpen) throw new Error("A snapshot cannot be taken while a call runs.");
    return snapshotText(
      { format: FORMAT, version: this.version, fields: this.#fields, nextId, digest },
      root,
    );
  }

  /** Refuses a state that lacks a field on which the methods rely. */
  #checked(): this {
    const definition = this.#definition;
    if (this.version !== definition.version) return this;
    const fields = [...initialFields(definition, timelessContext(this.#name)).keys()];
    const added = fields.find((field) => !this.#fields.includes(field));
    if (added === undefined) return this;
    const problem =
      `${definition.name} has the field ${added}, but "${this.#name}" was stored without it by the same ` +
      `version. Declare the class with { version: ${this.version + 1} }.`;
    throw refusal(new KvorumError("contradiction", problem));
  }

  #begin(context: CallContext): Scope | Error {
    if (this.#graph.isOpen) return badRequest(`"${this.#name}" is in a call. Use this.method() inside one.`);
    if (this.version !== this.#definition.version) return badRequest(`"${this.#name}" is not migrated yet.`);
    const scope: Scope = { context, ended: false };
    this.#graph.begin(scope);
    return scope;
  }

  #commit(scope: Scope, value: unknown): Applied {
    const result = encodeResult(value, this.#definition.maxResultBytes);
    const { patch, undo } = this.#graph.commit();
    this.#end(scope);
    return { ok: true, result, patch, undo };
  }

  #rollBack(scope: Scope, thrown: unknown): Applied {
    this.#graph.rollBack();
    this.#end(scope);
    return failure(thrown);
  }

  #end(scope: Scope): void {
    scope.ended = true;
    this.#abort = null;
  }
}

const failure = (thrown: unknown): Applied => ({ ok: false, error: recordOf(thrown), thrown });

const badRequest = (problem: string): KvorumError => refusal(new KvorumError("bad-request", problem));

const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof value === "object" && typeof (value as PromiseLike<unknown> | null)?.then === "function";

/** The refusal is the outcome. The promise is likely to reject, since its writes are refused from now on. */
function notAwaited(promise: PromiseLike<unknown>, problem: string): KvorumError {
  promise.then(undefined, () => undefined);
  return badRequest(problem);
}

function checkHeader<T extends object>(definition: Definition<T>, name: string, header: Snapshot): void {
  const { format, version, fields, nextId, digest } = header;
  const outdated = (problem: string): KvorumError => refusal(new KvorumError("outdated", problem));
  if (format > FORMAT) throw outdated(`"${name}" was stored by a newer release of Kvorum.`);
  const isWhole = format === FORMAT && Number.isSafeInteger(version) && Number.isSafeInteger(nextId);
  if (!isWhole || typeof digest !== "string" || !/^[\da-f]{16}$/.test(digest) || !Array.isArray(fields))
    throw new Error("it is not a snapshot");
  if (version > definition.version)
    throw outdated(
      `"${name}" has version ${version} of its class, and this program has ${definition.version}.`,
    );
}

function replay(graph: Graph, snapshot: Snapshot, patches: Iterable<string>): void {
  const reader = new Reader(graph.root);
  reader.addParts(snapshot.parts);
  graph.nextId = snapshot.nextId;
  graph.digest = snapshot.digest;
  for (const patch of patches) {
    const [digestBefore, parts, changes] = JSON.parse(patch) as Patch;
    if (digestBefore !== graph.digest) throw new Error("a patch is missing, damaged or out of order");
    reader.addParts(parts);
    reader.replay(changes);
    graph.nextId += parts.length;
    graph.digest = digestOf(patch);
  }
  graph.recount();
}
