/**
 * Runs an async generator method on a state. It does not hold the state while it awaits: its first write opens
 * a call, which whoever drives the run commits before any other begins.
 */
import type { InContext } from "../../client/process/contexts.ts";
import { BuiltInsWatch } from "../state/calls/built-ins.ts";
import type { CallContext } from "../state/calls/call-context.ts";
import { type Scope, within, withinAsync } from "../state/calls/scope.ts";
import type { Committed, Graph } from "../state/graph.ts";
import { Originals } from "../state/originals/originals.ts";
import { Mirrors } from "../state/parts/mirrors.ts";
import type { Part } from "../state/parts/part.ts";
import type { Pin } from "../state/parts/pin.ts";
import { PinnedProxies } from "../state/proxies/pinned-proxies.ts";
import type { Definition } from "./definition.ts";
import { encodeResult } from "./encoding.ts";

export interface GeneratorCall {
  readonly definition: Definition;
  readonly method: string;
  readonly args: string;
  readonly context: CallContext;
  /** Calls `begin`, unless the write is to be refused. Null for a read-only method, which sees one state. */
  readonly beforeWrite: (() => void) | null;
}

/** An encoded item, or the encoded result. */
export interface Step {
  readonly isLast: boolean;
  readonly text: string;
}

export class GeneratorRun {
  readonly #graph: Graph;
  readonly #call: GeneratorCall;
  readonly #scope: Scope;
  readonly #pin: Pin | null;
  readonly #proxies: PinnedProxies | null;
  readonly #originals = new Originals();
  readonly #mirrors: Mirrors;
  #generator: AsyncGenerator<unknown, unknown> | null = null;

  constructor(graph: Graph, call: GeneratorCall) {
    const { context, beforeWrite } = call;
    this.#graph = graph;
    this.#call = call;
    this.#mirrors = new Mirrors(call.definition, call.method);
    this.#pin = beforeWrite === null ? graph.pin() : null;
    this.#proxies = this.#pin && new PinnedProxies(this.#pin);
    const onAdopted = (original: object, copy: Part): void => this.#originals.add(original, copy);
    const copyOf = (original: unknown): unknown => this.#originals.copyOf(original);
    this.#scope =
      beforeWrite === null
        ? { method: call.method, context, ended: false, state: graph, isReadOnly: true }
        : {
            method: call.method,
            context,
            ended: false,
            state: graph,
            generator: { beforeWrite, onAdopted, copyOf, mirrors: this.#mirrors },
          };
  }

  get scope(): Scope {
    return this.#scope;
  }

  get isStepping(): boolean {
    return this.#graph.stepping?.has(this.#scope) === true;
  }

  /** Runs up to the next `yield`. With `cancels`, it runs as if the last `yield` were a `return`. */
  step(cancels: boolean, inSpan?: InContext): Promise<Step> {
    const { definition, method, args } = this.#call;
    if (this.#pin === null) (this.#graph.stepping ??= new Set()).add(this.#scope);
    const builtIns = (this.#scope.builtIns ??= new BuiltInsWatch(definition, args));
    const advance = async (): Promise<Step> => {
      if (this.#generator === null) {
        const { proxy } = this.#graph.root;
        const decoded = await definition.argumentsOf(method, args);
        const instance = (this.#proxies?.proxyOf(proxy) ?? proxy) as object;
        this.#generator = definition.functionOf(method).apply(instance, decoded) as AsyncGenerator;
      }
      const { done = false, value } = await builtIns.around(() =>
        this.#graph.watching(this.#scope, () =>
          cancels ? this.#generator!.return(undefined) : this.#generator!.next(),
        ),
      );
      this.#scope.failure = builtIns.restore() ?? this.#scope.failure;
      this.#graph.stepping?.delete(this.#scope);
      this.#proxies?.checkUnchanged();
      if (this.#pin !== null) this.#scope.failure ??= this.#graph.auditReader(this.#scope);
      if (this.#scope.failure !== undefined) throw this.#scope.failure;
      return { isLast: done, text: encodeResult(value, definition.maxResultBytes, definition.classes) };
    };
    return withinAsync(this.#scope, advance, inSpan);
  }

  /** Whether it has written to a mirror without opening a call. That is to be committed before another call begins. */
  get hasUntrappedWrites(): boolean {
    this.#mirrors.forgetRemoved();
    return this.#mirrors.written().length > 0;
  }

  begin(): void {
    this.#graph.begin(this.#scope);
  }

  /** Runs other code of the class as part of its open call. */
  include(body: (instance: object) => void): void {
    withinAsync(this.#scope, () => this.#graph.watching(this.#scope, () => body(this.#graph.root.proxy)));
  }

  /** Throws if the changes since `begin` cannot be stored, and has then taken them back. */
  commit(): Committed {
    try {
      return within(this.#scope, () => {
        this.#graph.isCatchingUp = true;
        this.#originals.carryOver();
        return this.#graph.commit();
      });
    } catch (error) {
      this.#graph.rollBack();
      throw error;
    }
  }

  /** Refuses its further writes, and has an unfinished generator run its `finally` blocks. */
  end(): void {
    const scope = this.#scope;
    if (scope.ended) return;
    scope.ended = scope.hasFailed = true;
    this.#graph.stepping?.delete(scope);
    if (this.#graph.scope === scope) this.#graph.rollBack();
    scope.builtIns?.restore();
    if (this.#pin !== null) this.#graph.release(this.#pin);
    // Its caller has been told why it ended. An error now is most likely one of those refused writes.
    const ended = withinAsync(scope, async () => this.#generator?.return(undefined)).catch(() => undefined);
    const onEnded = this.#graph.audit?.onAborted(this.#mirrors.reached);
    if (onEnded !== undefined) void ended.finally(onEnded);
    this.#graph.letGoOriginals(this.#originals.copies, scope);
  }
}
