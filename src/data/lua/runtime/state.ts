/**
 * State of the current run: budget, stack and errors. Runs are synchronous, so there is only one at a time.
 */
import type { LuaTable, Value } from "./table.ts";

/** How an error message names a value, as in "local 'x'". */
export interface Origin {
  readonly kind: "local" | "upvalue" | "global" | "field" | "method";
  readonly name: string;
}

/** A place in the source that can fail or call. */
export interface Site {
  readonly chunk: string;
  readonly line: number;
  readonly first: Origin | undefined;
  readonly second: Origin | undefined;
  readonly isTailCall: boolean;
  /** For `LuaTable.getField`. */
  lastFound: number;
}

export interface Frame {
  readonly parent: Frame | undefined;
  /** An upper estimate of the JavaScript stack in use up to here, in words. */
  readonly words: number;
  /** Empty for a library function. */
  readonly sites: readonly Site[];
  at: number;
}

/**
 * Less than half of Node's stack; the rest is for the host, and for V8 to compile a function on its first
 * call.
 */
export const STACK_WORDS = 56_000;
/** Lua's own bound on the results of a library function. */
export const MAX_RESULTS = 8000;
/** Well below the longest string and the largest Map of V8, so that its own bounds are never reached. */
const MAX_MEMORY_BYTES = 384 * 2 ** 20;
const MAX_STEPS = 2 ** 30 - 1;
export const STRING_BYTES = 32;
export const SLOT_BYTES = 24;

export const ROOT: Frame = { parent: undefined, words: 0, sites: [], at: 0 };

export interface RunOptions {
  readonly globals: LuaTable;
  readonly steps: number;
  /** All allocations of the run count, including garbage. */
  readonly memoryBytes: number;
  readonly seed?: number;
}

interface State {
  options: RunOptions | undefined;
  globals: LuaTable | undefined;
  steps: number;
  bytes: number;
  /** Set before each call and each slow path, and so not restored on return. */
  frame: Frame;
  scratch: Map<unknown, unknown> | undefined;
}

export const vm: State = {
  options: undefined,
  globals: undefined,
  steps: 0,
  bytes: 0,
  frame: ROOT,
  scratch: undefined,
};

export function run<T>(options: RunOptions, body: () => T): T {
  if (vm.options !== undefined) throw new Error("runs of Lua do not nest");
  if (!(options.steps <= MAX_STEPS && options.memoryBytes <= MAX_MEMORY_BYTES)) {
    throw new RangeError(`a run of Lua has at most ${MAX_STEPS} steps and ${MAX_MEMORY_BYTES} bytes`);
  }
  vm.options = options;
  vm.globals = options.globals;
  vm.steps = options.steps | 0;
  vm.bytes = options.memoryBytes | 0;
  try {
    return body();
  } finally {
    vm.options = vm.globals = vm.scratch = undefined;
    vm.frame = ROOT;
  }
}

export function useGlobals(globals: LuaTable): void {
  vm.globals = globals;
}

/** State of a library that each run gets afresh, on first use. */
export function perRun<T>(create: () => T): () => T {
  return () => {
    const scratch = (vm.scratch ??= new Map());
    if (!scratch.has(create)) scratch.set(create, create());
    return scratch.get(create) as T;
  };
}

export class LuaLimit extends Error {
  readonly limit: "steps" | "memory" | "depth";

  constructor(limit: LuaLimit["limit"], message: string) {
    super(message);
    this.name = "LuaLimit";
    this.limit = limit;
  }
}

/** Outside a run nothing is counted. */
function exhausted(limit: "steps" | "memory"): void {
  if (vm.options === undefined) return;
  const { steps, memoryBytes } = vm.options;
  const what =
    limit === "steps" ? `took more than ${steps} steps` : `allocated more than ${memoryBytes} bytes`;
  throw new LuaLimit(limit, `the script ${what}`);
}

export function charge(steps: number): void {
  if (steps > vm.steps) exhausted("steps");
  else vm.steps -= steps | 0;
}

export function allocate(bytes: number): void {
  if (bytes > vm.bytes) exhausted("memory");
  else vm.bytes -= bytes | 0;
  charge(bytes >> 4);
}

export function stepsLeft(): number {
  return vm.steps;
}

/** The stack in use with so many more words, which must fit. */
export function checkStack(words: number): number {
  const total = vm.frame.words + words;
  if (total > STACK_WORDS)
    throw new LuaLimit("depth", "stack overflow: the script's calls or data nest too deeply");
  return total;
}

export class LuaError {
  readonly value: Value;
  readonly chunk: string | undefined;
  readonly line: number | undefined;

  constructor(value: Value) {
    let frame = vm.frame;
    while (frame.sites.length === 0 && frame.parent !== undefined) frame = frame.parent;
    const site = frame.sites[frame.at];
    this.value = value;
    this.chunk = site?.chunk;
    this.line = site?.line;
  }
}

export function currentSite(): Site | undefined {
  return vm.frame.sites[vm.frame.at];
}

/** "chunk:line: " of the caller (level 1), of its caller, and so on. */
export function position(level: number): string {
  let frame: Frame | undefined = vm.frame;
  for (let i = 1; i < level && frame !== undefined; i++) {
    charge(1);
    frame = frame.parent;
  }
  const site = frame?.sites[frame.at];
  return site === undefined || (level > 1 && site.isTailCall) ? "" : `${site.chunk}:${site.line}: `;
}

export function fail(message: string): never {
  throw new LuaError(position(1) + message);
}
