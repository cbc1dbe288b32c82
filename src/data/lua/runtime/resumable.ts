/** A run in pieces. Other runs may take place between two of its pieces. */
import { CallStack, StackPause, Yield } from "./routines.ts";
import { close, open, type RunOptions } from "./run.ts";
import { type State, vm } from "./state.ts";
import type { Results, Routine } from "./table.ts";

export interface Pieces {
  /** A piece ends at the first loop or call after so many steps. */
  readonly steps: number;
  /** A piece that takes more steps exceeds the limit `piece`. */
  readonly maxSteps: number;
}

/**
 * For a host function to return: ends the piece, and gives the results of `then` in the next one. Where the
 * run cannot be suspended, `otherwise` is called first instead.
 */
export function* suspend(otherwise: () => void, then: () => Results): Routine {
  yield new StackPause(otherwise);
  return then();
}

export class ResumableRun {
  readonly #options: RunOptions;
  readonly #pieces: Pieces;
  readonly #stack: CallStack;
  #saved: State | undefined;

  /** Every Lua function that `main` calls must have been compiled as resumable. */
  constructor(options: RunOptions, pieces: Pieces, main: Routine) {
    this.#options = options;
    this.#pieces = pieces;
    this.#stack = new CallStack(main);
  }

  /** Up to the end of the last piece. */
  get allocatedBytes(): number {
    return this.#saved === undefined ? 0 : this.#options.memoryBytes - this.#saved.bytes;
  }

  /** Runs one piece, and returns whether `main` has returned. A run that has thrown is over. */
  resume(): boolean {
    open(this.#options);
    try {
      Object.assign(vm, this.#saved);
      const left = vm.steps + vm.laterSteps;
      vm.isResumable = true;
      vm.steps = Math.min(left, this.#pieces.maxSteps);
      vm.laterSteps = left - vm.steps;
      vm.pauseAt = vm.steps - this.#pieces.steps;
      const step = this.#stack.advanceUntil((interruption) => !(interruption instanceof Yield));
      this.#saved = { ...vm };
      return !(step instanceof StackPause);
    } finally {
      close();
    }
  }
}
