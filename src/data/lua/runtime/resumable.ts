/** A run in pieces. Other runs may take place between two of its pieces. */
import { census } from "./census.ts";
import { CallStack, StackPause, Yield } from "./routines.ts";
import { close, open, type RunOptions } from "./run.ts";
import { hold, type State, vm } from "./state.ts";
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

/** A census is due when the run has used this share of the room that the last one left, since some prices are low. */
const CENSUS_SHARE = 1 / 4;
/** Near the limit, it comes no more often than this many bytes. */
const MIN_CENSUS_BYTES = 4 * 2 ** 20;
/** An entry of `uncopied`. */
const UNCOPIED_BYTES = 64;

export class ResumableRun {
  readonly #options: RunOptions;
  readonly #pieces: Pieces;
  readonly #stack: CallStack;
  #saved: State | undefined;
  /** What it held at the last census. */
  #counted = 0;
  #hostBytes = 0;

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

  /**
   * Runs one piece, and returns whether `main` has returned. A run that has thrown is over. `hostBytes`: what the host
   * holds for it by now, which counts towards `heldBytes`.
   */
  resume(hostBytes = 0): boolean {
    open(this.#options);
    try {
      Object.assign(vm, this.#saved);
      const left = vm.steps + vm.laterSteps;
      vm.isResumable = true;
      this.#forgetGarbage();
      hold(hostBytes - this.#hostBytes);
      this.#hostBytes = hostBytes;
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

  #forgetGarbage(): void {
    if (this.#options.heldBytes === undefined) return;
    const limit = this.#options.heldBytes - this.#hostBytes;
    const estimate = limit - (vm.bytes - vm.floor);
    if (estimate - this.#counted < Math.max(MIN_CENSUS_BYTES, CENSUS_SHARE * (limit - this.#counted))) return;
    const unseen = vm.pinnedBytes + UNCOPIED_BYTES * (vm.uncopied?.size ?? 0);
    this.#counted = unseen + census([vm.globals, this.#stack.roots], estimate - unseen);
    hold(this.#counted - estimate);
  }
}
