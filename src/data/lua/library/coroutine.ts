/** Lua's `coroutine` library. A coroutine is a stack of routines (`runtime/routines.ts`). */
import { calling } from "../runtime/callbacks.ts";
import { all, extend } from "../runtime/calls.ts";
import { ACROSS_BOUNDARY, CallStack, StackPause, Yield } from "../runtime/routines.ts";
import {
  allocate,
  charge,
  checkStack,
  type Frame,
  keeping,
  LuaLimit,
  perRun,
  position,
  ROOT,
  vm,
} from "../runtime/state.ts";
import { type LuaFunction, type Routine, type Value, LuaError } from "../runtime/table.ts";
import { failOnType, isThread, type Thread, toText, typeOf } from "../runtime/values.ts";
import { type Arguments, badArgument, type Library } from "./arguments.ts";
import { caught } from "./base.ts";

const COROUTINE_BYTES = 1024;
/** For a census, which weighs each of these like a function. */
const OWN_PARTS = Array.from({ length: 8 }, () => ({}));
const SWITCH_STEPS = 40;
/** The JavaScript stack that lies between a coroutine and the one that resumed it. */
const RESUME_WORDS = 240;

const running = perRun((): { coroutine: Coroutine | undefined } => ({ coroutine: undefined }));

class Coroutine {
  /** What the script holds. */
  readonly thread: Thread = Object.assign(() => failOnType("call", this.thread, "first"), {
    coroutine: this,
  });
  status: "suspended" | "running" | "normal" | "dead" = "suspended";
  readonly #body: Value;
  #stack: CallStack | undefined;
  #frame: Frame = ROOT;
  /** The size of its stack that has been charged as memory. */
  #paidWords = 0;

  constructor(body: Value) {
    this.#body = body;
    keeping(this.thread, () => [this.#body, this.#stack?.roots, OWN_PARTS]);
  }

  /** Returns what it yields or returns, or its error. */
  *resume(args: Arguments): Generator<StackPause, readonly Value[] | LuaError> {
    if (this.status !== "suspended") return new LuaError(`cannot resume ${this.status} coroutine`);
    charge(SWITCH_STEPS + args.length);
    const { frame, stackWords } = vm;
    const current = running();
    const resumer = current.coroutine;
    // Its frames count their words from zero, so it gets the part of the stack that is still free.
    vm.stackWords -= checkStack(RESUME_WORDS + this.#frame.words) - this.#frame.words;
    vm.frame = this.#frame;
    if (resumer !== undefined) resumer.status = "normal";
    current.coroutine = this;
    this.status = "running";
    try {
      if (this.#stack === undefined) this.#stack = new CallStack(calling(this.#body, args));
      else this.#stack.next = args;
      for (;;) {
        const step = this.#stack.advance();
        if (step instanceof Yield) return this.#suspend(step);
        if (!(step instanceof StackPause)) return all(step);
        yield step;
      }
    } catch (error) {
      return caught(error, ROOT);
    } finally {
      if (this.status === "running") this.status = "dead";
      if (resumer !== undefined) resumer.status = "running";
      current.coroutine = resumer;
      vm.frame = frame;
      vm.stackWords = stackWords;
    }
  }

  #suspend({ values }: Yield): readonly Value[] {
    this.status = "suspended";
    this.#frame = vm.frame;
    allocate(8 * Math.max(0, vm.frame.words - this.#paidWords));
    this.#paidWords = Math.max(this.#paidWords, vm.frame.words);
    return values;
  }
}

function create([body]: Arguments): Coroutine {
  if (typeOf(body) !== "function") badArgument(0, "Lua function expected");
  if (!vm.isResumable) throw new LuaLimit("piece", "coroutines need a resumable run");
  allocate(COROUTINE_BYTES);
  return new Coroutine(body);
}

function coroutineOf([thread]: Arguments): Coroutine {
  return isThread(thread) ? (thread.coroutine as Coroutine) : badArgument(0, "coroutine expected");
}

function* resume(coroutine: Coroutine, args: Arguments): Routine {
  const outcome = yield* coroutine.resume(args);
  return outcome instanceof LuaError ? [false, outcome.value] : extend([true], outcome);
}

function* resumeWrapped(coroutine: Coroutine, args: Arguments): Routine {
  const outcome = yield* coroutine.resume(args);
  if (!(outcome instanceof LuaError)) return outcome;
  const text = toText(outcome.value);
  throw new LuaError(text === undefined ? outcome.value : position(1) + text);
}

function* suspend(values: Arguments): Routine {
  return yield new Yield(values);
}

export const COROUTINE: Library = {
  create: (...args) => create(args).thread,
  resume: (...args) => keeping(resume(coroutineOf(args), args.slice(1)), () => args),
  running: () => running().coroutine?.thread,
  status: (...args) => coroutineOf(args).status,
  wrap(...args): LuaFunction {
    const coroutine = create(args);
    const read = (): Value[] => [coroutine.thread];
    return keeping((...values: Value[]) => keeping(resumeWrapped(coroutine, values), read), read);
  },
  yield(...values) {
    if (running().coroutine === undefined) throw new LuaError(ACROSS_BOUNDARY);
    return suspend(values);
  },
};
