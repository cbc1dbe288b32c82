/**
 * Calls that can be suspended. In a resumable run a Lua function is a generator, and calling it gives a
 * *routine*. A routine calls another by yielding it, and is resumed with the results. The calls are kept in a
 * list instead of on JavaScript's stack, so suspending them costs the same at any depth.
 */
import { makeTailCall, PENDING, tailCallParent } from "./calls.ts";
import { type Frame, type Keeping, vm } from "./state.ts";
import { LuaTable, type Results, type Routine, type Value, LuaError } from "./table.ts";

export const ACROSS_BOUNDARY = "attempt to yield across metamethod/C-call boundary";

/** Yielded by a routine to suspend all calls of its stack. */
export class StackPause {
  /** Called instead where the calls cannot be suspended, as in a metamethod. */
  readonly otherwise: () => void;

  constructor(otherwise: () => void) {
    this.otherwise = otherwise;
  }
}

/** The interruption of `coroutine.yield`. It suspends a coroutine; all others suspend the whole run. */
export class Yield extends StackPause {
  readonly values: readonly Value[];

  constructor(values: readonly Value[]) {
    super(() => {
      throw new LuaError(ACROSS_BOUNDARY);
    });
    this.values = values;
  }
}

const END_OF_PIECE = new StackPause(() => undefined);

export function isRoutine(results: unknown): results is Routine {
  return (
    typeof results === "object" &&
    results !== null &&
    !Array.isArray(results) &&
    !(results instanceof LuaTable)
  );
}

/** Whether a routine must yield what a call returned. Yielding is always right, but slower. */
export function waits(results?: unknown): boolean {
  return vm.steps < vm.pauseAt || isRoutine(results);
}

export class CallStack {
  readonly #routines: Routine[] = [];
  /** For each depth: the frame that a chain of tail calls returns to. */
  readonly #tailParents: (Frame | undefined)[] = [];
  /** What the innermost routine is resumed with, or a routine to start. */
  next: Results;

  constructor(first: Results) {
    this.next = first;
  }

  /** What a census starts from. */
  get roots(): readonly unknown[] {
    return [...this.#routines, this.next];
  }

  /** Runs until the outermost call returns, or an interruption. `error` is thrown where it was suspended. */
  advance(error?: LuaError): Results | StackPause {
    const routines = this.#routines;
    let value: Results | StackPause = this.next;
    this.next = undefined;
    for (let thrown = error; ;) {
      try {
        if (thrown === undefined && value === PENDING) {
          value = makeTailCall((this.#tailParents[routines.length] ??= tailCallParent()));
        } else {
          if (thrown === undefined && isRoutine(value)) routines.push(value);
          else this.#tailParents[routines.length] = undefined;
          const routine = routines[routines.length - 1];
          if (routine === undefined) return value;
          const step: IteratorResult<unknown, Results> = this.#resume(routine, value as Results, thrown);
          value = step.value as Results | StackPause;
          thrown = undefined;
        }
      } catch (caught) {
        if (!(caught instanceof LuaError) || routines.length === 0) throw caught;
        thrown = caught;
        continue;
      }
      if (value instanceof StackPause) return value;
      // A pending tail call is global state, so it is made before other runs get their turn.
      if (vm.steps < vm.pauseAt && value !== PENDING) {
        this.next = value;
        return END_OF_PIECE;
      }
    }
  }

  /** Removes the routine from the stack if it returns or throws. */
  #resume(routine: Routine, value: Results, error: LuaError | undefined): IteratorResult<unknown, Results> {
    this.#routines.pop();
    vm.routine = routine as Keeping;
    const step = error === undefined ? routine.next(value) : routine.throw(error);
    if (step.done !== true) this.#routines.push(routine);
    return step;
  }

  /** Like `advance`, but stops only for interruptions that `suspends` accepts. */
  advanceUntil(suspends: (interruption: StackPause) => boolean): Results | StackPause {
    let step = this.advance();
    while (step instanceof StackPause && !suspends(step)) step = this.advance(refusalOf(step));
    return step;
  }
}

function refusalOf(interruption: StackPause): LuaError | undefined {
  try {
    interruption.otherwise();
    return undefined;
  } catch (error) {
    if (error instanceof LuaError) return error;
    throw error;
  }
}

/** Finishes a call for a caller that cannot be suspended. */
export function complete(results: Results): Results {
  if (!vm.isResumable) return results;
  const { pauseAt } = vm;
  vm.pauseAt = 0;
  try {
    return new CallStack(results).advanceUntil(() => false) as Results;
  } finally {
    vm.pauseAt = pauseAt;
  }
}

/**
 * A library function that calls Lua functions, or takes long. It yields only if `waits` says so, which it
 * never does in a direct run.
 */
export function suspendable(body: (args: Value[]) => Routine): (...args: Value[]) => Results {
  return (...args) => (vm.isResumable ? body(args) : (body(args).next().value as Results));
}
