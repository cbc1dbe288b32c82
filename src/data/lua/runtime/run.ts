/** Begins and ends a run. */
import { STACK_WORDS, ROOT, vm, type RunSettings } from "./state.ts";
import type { LuaTable } from "./table.ts";

export interface RunOptions extends RunSettings {
  readonly globals: LuaTable;
}

/** Well below the longest string and the largest Map of V8, so that its own bounds are never reached. */
const MAX_MEMORY_BYTES = 384 * 2 ** 20;

const MAX_STEPS = 2 ** 30 - 1;

export function open(options: RunOptions): void {
  if (vm.options !== undefined) throw new Error("runs of Lua do not nest");
  if (!(options.steps <= MAX_STEPS && options.memoryBytes <= MAX_MEMORY_BYTES)) {
    throw new RangeError(`a run of Lua has at most ${MAX_STEPS} steps and ${MAX_MEMORY_BYTES} bytes`);
  }
  vm.options = options;
  vm.globals = options.globals;
  vm.steps = options.steps | 0;
  vm.bytes = options.memoryBytes | 0;
  vm.floor = vm.bytes - (options.heldBytes ?? vm.bytes);
}

export function close(): void {
  vm.options = vm.globals = vm.scratch = vm.uncopied = vm.routine = undefined;
  vm.isResumable = false;
  vm.laterSteps = vm.pauseAt = vm.floor = vm.pinnedBytes = 0;
  vm.stackWords = STACK_WORDS;
  vm.frame = ROOT;
}

/** A direct run, which cannot be suspended. */
export function run<T>(options: RunOptions, body: () => T): T {
  open(options);
  try {
    return body();
  } finally {
    close();
  }
}

export function useGlobals(globals: LuaTable): void {
  vm.globals = globals;
}
