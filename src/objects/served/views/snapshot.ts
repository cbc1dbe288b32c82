/** One state of an object, on which views run for as long as they take, and what each of them has read. */
import { inTime, isThenable } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Definition } from "../../classes/definition.ts";
import type { MadeCall } from "../../classes/maker.ts";
import { BuiltInsWatch } from "../../state/calls/built-ins.ts";
import { type Scope, withinAsync } from "../../state/calls/scope.ts";
import { isClock, unwatched, watchingSources } from "../../state/determinism/watch.ts";
import { type ErrorRecord, recordOf, refusal } from "../../state/errors.ts";
import { withFrames } from "../../state/calls/frames.ts";
import type { Graph } from "../../state/graph.ts";
import type { Pin } from "../../state/parts/pin.ts";
import { Slots } from "../../state/parts/slots.ts";
import { PinnedProxies } from "../../state/proxies/pinned-proxies.ts";
import { isTable } from "../../state/values/table-field.ts";
import type { Visitor } from "../../views/identity.ts";
import type { Second, Ticker } from "../../views/ticker.ts";
import type { Tree } from "../../views/tree.ts";
import { refuseTime } from "../../views/views.ts";
import type { OwnedObject } from "../owner/owned-object.ts";
import { Run } from "../owner/run.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import type { TableReads } from "../tables/reads.ts";
import type { Revision } from "../tables/revisions.ts";
import type { ListEnd } from "../network/view-wire.ts";

/** The other views of its object wait meanwhile. After that, it runs again when the index is built. */
const MAX_INDEX_WAIT_MS = 100;
/** For anything but a table. The other views wait meanwhile, and so does the end of a right. */
const MAX_OTHER_WAIT_MS = 1_000;

/** What calls have changed in the fields since the last snapshot. Null if the object was erased. */
export type Changes = Slots | null;

/** What a visitor gets. The error null: the class's `allow` refuses. `waits`: for an index. */
export type Outcome =
  | { readonly tree: Tree; readonly end?: ListEnd }
  | { readonly error: ErrorRecord | null; readonly waits?: true };

/** One run of a view. */
export class Computation {
  outcome!: Outcome;
  readonly slots = new Slots();
  rows: TableReads | undefined;
  /** It may depend on what no commit shows: it has read a transient field, or failed unexpectedly. */
  isVolatile = false;
  /** Set if it has read a clock. */
  second: Second | undefined;

  isTouchedBy(changes: Changes): boolean {
    if (this.isVolatile || this.second?.hasPassed === true) return true;
    return changes === null || this.slots.overlaps(changes) || this.rows?.isStale() === true;
  }
}

function refuse(what: string): never {
  const problem = `A view cannot use ${what}, since it is computed again only when its object changes.`;
  throw new KvorumError("bad-request", problem);
}

class ViewRun extends Run {
  override isReadOnly = true;
  override repeats = "any" as const;

  override get now(): number {
    return refuseTime();
  }

  override get random(): () => number {
    return refuseTime;
  }

  override get timers(): never {
    return refuse("timers");
  }

  override get sockets(): never {
    return refuse("sockets");
  }

  override get db(): never {
    return refuse("other objects or keyspaces");
  }

  override get background(): never {
    return refuse("the list of background work");
  }

  override get refused(): never {
    return refuse("the list of refused messages");
  }

  override async identify(): Promise<MadeCall> {
    return refuse("other objects");
  }
}

export class Snapshot {
  /** A view has met a table that can no longer be read as it was, and has to run on a later snapshot. */
  isIncomplete = false;
  readonly #object: OwnedObject;
  readonly #graph: Graph;
  readonly #pin: Pin;
  readonly #ticker: Ticker;
  readonly #computations = new Set<Computation>();
  readonly #revision: Revision | undefined;

  /** A snapshot of the calls that have ended. Must be closed. */
  constructor(object: OwnedObject, loaded: LoadedState, ticker: Ticker) {
    this.#ticker = ticker;
    this.#object = object;
    this.#graph = loaded.state.graph;
    this.#pin = this.#graph.pin();
    this.#revision = object.tables?.revisions.latest;
  }

  isAfter(computation: Computation | null): boolean {
    return computation !== null && !this.#computations.has(computation);
  }

  /** Runs a view, and then `copy` on its result, whose getters are reads too. Never rejects. */
  async compute(
    method: string,
    visitor: Visitor,
    view: (instance: object, definition: Definition) => unknown,
    copy: (result: unknown) => Tree,
  ): Promise<Computation> {
    const { definition } = this.#object.host;
    const computation = new Computation();
    this.#computations.add(computation);
    const run = new ViewRun(this.#object, { id: "", stamp: null }, 0, null);
    run.caller = visitor;
    // A getter, since the visitors who share a result may differ in their ids.
    Object.defineProperty(run, "onBehalfOf", { get: () => visitor.id });
    let hasReadClock = false;
    // A computed method has a watch of its own, and passes on what that notices.
    const onUntracked = (what: string): void => void (hasReadClock ||= isClock(what));
    const scope: Scope = {
      context: run,
      ended: false,
      state: this.#graph,
      isReadOnly: true,
      pin: this.#pin,
      onUntracked,
    };
    // No closure: a cache may keep the proxies, and must not keep this revision, which leads to all later ones.
    const transients = new Set<unknown>();
    const proxies = new PinnedProxies(this.#pin, transients.add.bind(transients), computation.slots);
    const { tableDraft: tables } = run;
    tables?.pin(this.#revision);
    let waiting: Outcome | undefined;
    if (tables !== null)
      tables.onIndexWait = (error, waited) => {
        if (waited < MAX_INDEX_WAIT_MS) return;
        waiting = { error: recordOf(error), waits: true };
        throw error;
      };
    try {
      if (!definition.has(method))
        throw new KvorumError("incompatible", `No server that is up has the method ${method}().`);
      const body = async (): Promise<Tree> => {
        const instance = proxies.proxyOf(this.#graph.root.proxy) as object;
        const begun = new BuiltInsWatch().around(() =>
          this.#graph.watching(scope, () => view(instance, definition)),
        );
        const copied = copy(
          await (isThenable(begun) ? unwatched(() => this.#inTime(method, run, begun)) : begun),
        );
        proxies.checkUnchanged();
        scope.failure ??= this.#graph.auditReader(scope);
        return copied;
      };
      const tree = await withinAsync(scope, () => watchingSources(onUntracked, body));
      // The view may have caught it.
      if (scope.failure !== undefined) throw scope.failure;
      computation.outcome = { tree };
    } catch (thrown) {
      const error = recordOf(thrown instanceof KvorumError ? refusal(thrown) : thrown);
      computation.outcome = { error: withFrames(error, thrown) };
      computation.isVolatile ||= error.name !== "PublicError";
    }
    computation.isVolatile ||= [...transients].some((field) => !isTable(this.#graph.transient!.get(field)));
    // Also if the view has caught the error.
    if (waiting !== undefined) [computation.outcome, computation.isVolatile] = [waiting, false];
    scope.ended = run.hasEnded = true;
    if (hasReadClock) computation.second = this.#ticker.next();
    computation.rows = tables?.unpin();
    if (tables?.isSuperseded === true) computation.isVolatile = this.isIncomplete = true;
    return computation;
  }

  async #inTime(method: string, { tableDraft }: Run, result: PromiseLike<unknown>): Promise<unknown> {
    const { methodTimeout, caller } = this.#object.host;
    const { clock } = caller.driver;
    let timer: TimerHandle | undefined;
    const stalled = new Promise<never>((_, reject) => {
      const check = (): void => {
        const problem = `${method}() still awaits something other than a table after ${MAX_OTHER_WAIT_MS} ms. Let a method store what the view needs.`;
        if (tableDraft?.readsUnderWay) timer = clock.setTimer(MAX_OTHER_WAIT_MS, check);
        else reject(new KvorumError("bad-request", problem));
      };
      timer = clock.setTimer(MAX_OTHER_WAIT_MS, check);
    });
    const late = (): Error =>
      new KvorumError("aborted", `${method}() did not end within methodTimeout (${methodTimeout} ms).`);
    try {
      return await inTime(clock, methodTimeout, Promise.race([result, stalled]), late);
    } finally {
      timer?.cancel();
    }
  }

  close(): void {
    this.#graph.release(this.#pin);
  }
}
