/**
 * State of the current run: budget and stack. Only one run, or one piece of a resumable run, takes
 * place at a time.
 */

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
export const STRING_BYTES = 32;
export const SLOT_BYTES = 24;
/** Shorter results of `..` are charged at once. */
const DEFERRED_LENGTH = 256;
/** A node of V8, and an entry of `uncopied`. */
const DEFERRED_BYTES = 80;

export const ROOT: Frame = { parent: undefined, words: 0, sites: [], at: 0 };

export interface RunSettings {
  readonly steps: number;
  /** All allocations of the run count, including garbage. */
  readonly memoryBytes: number;
  /** A limit on what it holds at one time. Only a resumable run finds out what it has let go of (`census.ts`). */
  readonly heldBytes?: number | undefined;
  readonly seed?: number;
  /** A long result of `..` is charged when it is first read, and so not at all if it is only appended to. */
  readonly defersCopies?: boolean;
  /** `cjson` and `cmsgpack` write string keys in Redis' order, instead of the order of insertion. */
  readonly encodesInHashOrder?: boolean;
}

/** Tells a census what the JavaScript variables of a call, a closure or a library's object refer to. */
export class Keeper {
  readonly read: () => readonly unknown[];
  /** Of the last census that came here. */
  mark = 0;

  constructor(read: () => readonly unknown[]) {
    this.read = read;
  }
}

export interface Keeping {
  keeper?: Keeper;
}

export const keeper = (read: Keeper["read"]): Keeper => new Keeper(read);

export function keeping<T extends object>(owner: T, read: Keeper["read"]): T {
  (owner as Keeping).keeper = new Keeper(read);
  return owner;
}

/** The first act of a call in the resumable form. */
export const keepLocals = (read: Keeper["read"]): Keeper => (vm.routine!.keeper = new Keeper(read));

export interface State {
  options: RunSettings | undefined;
  /** A table, which only compiled code reads. */
  globals: object | undefined;
  isResumable: boolean;
  /** What the current piece may still take. */
  steps: number;
  /** The rest of the run's steps. */
  laterSteps: number;
  /** The piece should end once `steps` is below this. */
  pauseAt: number;
  /** What it may still allocate. */
  bytes: number;
  /** With fewer `bytes` than this, it may hold more than `heldBytes`. */
  floor: number;
  /** What it holds for good, where no census looks. */
  pinnedBytes: number;
  /** The routine that was resumed last. */
  routine: Keeping | undefined;
  /** By length: how many results of `..` have not been charged yet. */
  uncopied: Map<number, number> | undefined;
  /** The stack that the current coroutine may use. */
  stackWords: number;
  /** Set before each call and each slow path, and so not restored on return. */
  frame: Frame;
  scratch: Map<unknown, unknown> | undefined;
}

export const vm: State = {
  options: undefined,
  globals: undefined,
  isResumable: false,
  steps: 0,
  laterSteps: 0,
  pauseAt: 0,
  bytes: 0,
  floor: 0,
  pinnedBytes: 0,
  routine: undefined,
  uncopied: undefined,
  stackWords: STACK_WORDS,
  frame: ROOT,
  scratch: undefined,
};

/** State of a library that each run gets afresh, on first use. */
export function perRun<T>(create: () => T): () => T {
  return () => {
    const scratch = (vm.scratch ??= new Map());
    if (!scratch.has(create)) scratch.set(create, create());
    return scratch.get(create) as T;
  };
}

export class LuaLimit extends Error {
  readonly limit: "steps" | "piece" | "memory" | "held" | "depth";

  constructor(limit: LuaLimit["limit"], message: string) {
    super(message);
    this.name = "LuaLimit";
    this.limit = limit;
  }
}

/** Outside a run nothing is counted. */
function exhausted(limit: "steps" | "memory"): void {
  if (vm.options === undefined) return;
  if (limit === "steps" && vm.laterSteps > 0)
    throw new LuaLimit("piece", "the script took too many steps without a pause");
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
  else if ((vm.bytes -= bytes | 0) < vm.floor) holdsTooMuch();
  charge(bytes >> 4);
}

export function holdsTooMuch(): never {
  throw new LuaLimit("held", `the script held more than ${vm.options!.heldBytes} bytes`);
}

/** Counts bytes only towards `heldBytes`, until the next census. Negative: they were let go of. */
export function hold(bytes: number): void {
  if (vm.options?.heldBytes !== undefined && vm.bytes < (vm.floor += bytes)) holdsTooMuch();
}

/** A copy that is made only for the census' sake is no allocation of the script. It brings the next census as near as one. */
export function holdCopy(bytes: number): void {
  hold(bytes);
  charge(bytes >> 8);
  if (vm.pauseAt > 0) vm.pauseAt += bytes >> 4;
}

/** Allocates what a census would not find. */
export function pin(bytes: number): void {
  allocate(bytes);
  vm.pinnedBytes += bytes;
}

/**
 * Charges for the result of `..`. V8 makes it a node that points to both parts, and copies the bytes only
 * when they are read.
 */
export function allocateJoined(length: number): void {
  if (length < DEFERRED_LENGTH || vm.options?.defersCopies !== true) return allocate(STRING_BYTES + length);
  if (length > vm.options.memoryBytes) exhausted("memory");
  allocate(DEFERRED_BYTES);
  const uncopied = (vm.uncopied ??= new Map<number, number>());
  uncopied.set(length, (uncopied.get(length) ?? 0) + 1);
}

/**
 * Must precede reading the bytes of a script's string, unless the reader allocates its length anyway. Strings
 * have no identity, so it charges for all results of `..` with that length.
 */
export function payForReading({ length }: string): void {
  if (length < DEFERRED_LENGTH || vm.uncopied === undefined) return;
  const count = vm.uncopied.get(length) ?? 0;
  if (vm.uncopied.delete(length)) allocate(count * length);
}

export const allocatedBytes = (): number => vm.options!.memoryBytes - vm.bytes;

export function stepsLeft(): number {
  return vm.steps + vm.laterSteps;
}

/** The stack in use with so many more words, which must fit. */
export function checkStack(words: number): number {
  const total = vm.frame.words + words;
  if (total > vm.stackWords)
    throw new LuaLimit("depth", "stack overflow: the script's calls or data nest too deeply");
  return total;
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
