/** Answers a call of a computed method with a kept result, or runs the method and notes what it reads (SPEC.md). */
import { inSameContext } from "../../../client/process/contexts.ts";
import { asyncHooks, type AsyncStorage } from "../../../client/process/modules.ts";
import { andThen, type ComputedCall, type Encoded } from "../../classes/computed.ts";
import { encodeValue } from "../../classes/encoding.ts";
import { currentScope, type Scope, withinAsync } from "../../state/calls/scope.ts";
import { reportNotKept } from "../../state/calls/warnings.ts";
import { PRESENT_DATE, unwatched, watchingSources } from "../../state/determinism/watch.ts";
import type { Graph } from "../../state/graph.ts";
import { Slots } from "../../state/parts/slots.ts";
import { PinnedProxies } from "../../state/proxies/pinned-proxies.ts";
import { isTable } from "../../state/values/table-field.ts";
import type { TableDraft } from "../tables/draft.ts";
import type { Computation } from "../tables/open-table.ts";
import { TableReads } from "../tables/reads.ts";
import { ComputedResults, type ReadSet, type Result } from "./results.ts";

/** How long a reader waits for another's run of the same call, which may never end. */
const MAX_SHARED_WAIT_MS = 1_000;

/** Days begin at a full minute in every time zone (SPEC.md, CM8). */
const minuteOf = (ms: number): number => Math.floor(ms / 60_000);

/** The run that calls a computed method. */
interface CallingRun {
  readonly tableDraft: TableDraft | null;
  readonly host: { weigh(): void };
}

interface ComputedScope extends Scope {
  readonly computation?: Computation;
}

/** Set within a computed method that runs in its caller's very scope, to see the caller's changes. */
let inCaller: AsyncStorage<Computation & { readonly scope: Scope }> | undefined;

/** The innermost run of a computed method that the running code belongs to. */
export function currentComputation(): Computation | undefined {
  const [scope, borrower] = [currentScope() as ComputedScope | undefined, inCaller?.getStore()];
  return borrower?.scope === scope ? borrower : scope?.computation;
}

/** Null if the method has to run like any other. */
export function compute(run: CallingRun, call: ComputedCall): Encoded | null {
  const found = lookUp(run, call);
  if (found !== null || run.tableDraft === null) return found;
  const scope: ComputedScope = currentScope()!;
  const { classes } = run.tableDraft.tables.backend.definition;
  const computation = { scope, reads: scope.computation?.reads ?? null, readSoFar: { rows: 0, bytes: 0 } };
  inCaller ??= new (asyncHooks()!.AsyncLocalStorage)<typeof computation>();
  const returned = inCaller.run(computation, () => call.body.apply(call.instance, call.args));
  return andThen(returned, (value) => encodeValue(value, classes));
}

const isScalar = (value: unknown): boolean => Object(value) !== value && typeof value !== "symbol";

/** Null if the caller may see anything but a state of calls that have ended, or the arguments make no key. */
function lookUp(run: CallingRun, call: ComputedCall): Encoded | null {
  const scope = currentScope()!;
  const graph = scope.state as Graph;
  const draft = run.tableDraft;
  if (scope.ended || scope.generator !== undefined || draft?.isReadOnlyStream || draft?.isInTrigger)
    return null;
  if (!call.args.every(isScalar)) {
    reportNotKept(graph.layout, call.name, "an object as an argument");
    return null;
  }
  const proxies = PinnedProxies.of(call.instance, graph.root);
  const seesEndedCalls =
    scope.isReadOnly === true
      ? proxies !== null && proxies.pin.users > 0
      : call.instance === graph.root.proxy &&
        graph.scope === scope &&
        !graph.hasChanges &&
        !draft?.hasChanges;
  return seesEndedCalls ? unwatched(() => new Lookup(run, call, scope, proxies).result()) : null;
}

class Lookup {
  readonly #run: CallingRun;
  readonly #call: ComputedCall;
  readonly #scope: ComputedScope;
  /** The caller's. Null for a method that may write. */
  readonly #proxies: PinnedProxies | null;
  readonly #graph: Graph;
  readonly #results: ComputedResults;
  readonly #key: string;
  readonly #version: number;
  readonly #revision: number;
  #startMs = 0;
  #isKeepable = true;
  /** The result of an earlier minute, from the same fields and rows. */
  #expired: Result | null = null;

  constructor(run: CallingRun, call: ComputedCall, scope: Scope, proxies: PinnedProxies | null) {
    this.#run = run;
    this.#call = call;
    this.#scope = scope;
    this.#proxies = proxies;
    this.#graph = scope.state as Graph;
    this.#results = ComputedResults.of(this.#graph) ?? new ComputedResults(this.#graph);
    this.#key = call.name + encodeValue(call.args);
    this.#version = (proxies?.pin ?? this.#graph).version;
    this.#revision = run.tableDraft?.revision.stored.revision ?? 0;
  }

  result(): Encoded {
    const kept = this.#find();
    if (kept !== null) return kept;
    const draft = this.#run.tableDraft;
    if (!draft?.pinned) return this.#compute();
    // The views of many visitors ask at the same moment.
    const { running } = this.#results;
    const id = this.#id;
    if (running.has(id)) return this.#after(running.get(id)!, draft);
    const result = this.#compute();
    const forget = (): boolean => running.delete(id);
    if (typeof result !== "string") running.set(id, result.then(forget, forget));
    return result;
  }

  /** The same for all runs that should give the same result. */
  get #id(): string {
    return `${this.#version} ${this.#revision} ${this.#key}`;
  }

  #find(): Encoded | null {
    this.#results.checkRows(this.#run.tableDraft?.tables.revisions.latest);
    const kept = this.#results.find(this.#key, this.#version, this.#revision);
    this.#expired = kept?.minute === minuteOf(Date.now()) ? null : kept;
    if (kept === null || this.#expired !== null) return null;
    this.#addToCaller(kept);
    return kept.isAsync ? Promise.resolve(kept.text) : kept.text;
  }

  async #after(other: Promise<unknown>, draft: TableDraft): Promise<string> {
    draft.readsUnderWay++;
    await new Promise<void>((resolve) => {
      const timer = draft.tables.backend.caller.driver.clock.setTimer(MAX_SHARED_WAIT_MS, resolve);
      void other.then(() => resolve(timer.cancel()));
    });
    draft.readsUnderWay--;
    return this.#find() ?? this.#compute();
  }

  #addToCaller({ slots, rows }: ReadSet): void {
    this.#proxies?.reads?.include(slots);
    if (rows !== null) (this.#scope.computation?.reads ?? this.#run.tableDraft!.pinned?.reads)?.include(rows);
  }

  readonly #onUntracked = (what: string): void => {
    this.#isKeepable = false;
    if (what !== PRESENT_DATE || this.#results.meetsPresentAgain(this.#id, this.#startMs))
      reportNotKept(this.#graph.layout, this.#call.name, what);
    this.#scope.onUntracked?.(what);
  };

  #compute(): Encoded {
    const [graph, { name, body, args }, { tableDraft, host }] = [this.#graph, this.#call, this.#run];
    const reads: ReadSet = { slots: new Slots(), rows: tableDraft && new TableReads(tableDraft.revision) };
    this.#startMs = Date.now();
    const [pin, minute] = [this.#proxies?.pin ?? graph.pin(), minuteOf(this.#startMs)];
    const unsteady = this.#results.unsteadyMethods;
    const onTransient = (name: unknown): void => {
      this.#proxies?.onTransient?.(name);
      if (!isTable(graph.transient!.get(name))) this.#onUntracked(`the unstored field "${String(name)}"`);
    };
    const proxies = new PinnedProxies(pin, onTransient, reads.slots);
    const computation: Computation = { reads: reads.rows, readSoFar: { rows: 0, bytes: 0 } };
    // It inherits, so that it ends with the caller's scope.
    const own = { isReadOnly: true, computation, onUntracked: this.#onUntracked };
    const scope: ComputedScope = Object.assign(Object.create(this.#scope) as Scope, own);
    const keep = (text: string, isAsync: boolean): string => {
      proxies.checkUnchanged();
      const hasRead = reads.rows?.hasFailed !== true && !scope.ended && pin.users > 0;
      if (hasRead && this.#isKeepable && text !== (this.#expired?.text ?? text)) unsteady.add(name);
      if (unsteady.has(name)) this.#onUntracked("something besides fields, rows and its arguments");
      if (hasRead && this.#isKeepable) {
        this.#results.keep(this.#key, { ...reads, text, isAsync, minute }, pin, this.#revision);
        host.weigh();
      }
      return text;
    };
    const start = (): Encoded => {
      const instance = proxies.proxyOf(graph.root.proxy) as object;
      // A date that is only returned is first read when it is encoded.
      const encoded = watchingSources(this.#onUntracked, () =>
        andThen(body.apply(instance, args), (value) => encodeValue(value, graph.classes)),
      );
      return andThen(encoded, (text: string) => keep(text, typeof encoded !== "string"));
    };
    // Also after an error, which the caller may catch.
    const end = (): void => {
      this.#addToCaller(reads);
      this.#scope.failure ??= scope.failure;
      if (this.#proxies === null) graph.release(pin);
    };
    let result: Encoded = "";
    try {
      result = withinAsync(scope, start, inSameContext);
      return typeof result === "string" ? result : result.finally(end);
    } finally {
      if (typeof result === "string") end();
    }
  }
}
