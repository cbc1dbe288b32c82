/**
 * One execution of a script. A command can suspend, to load a range or to yield to other requests, but Lua
 * code cannot. In that case the pass through the Lua code is abandoned, the command is finished, and the next
 * pass replays the recorded replies up to that point. So each command runs once, and most scripts need one
 * pass.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import {
  call,
  charge,
  createGlobals,
  LuaError,
  LuaTable,
  run,
  stepsLeft,
  useGlobals,
  type Value,
} from "../lua/index.ts";
import type { Args } from "../engine/contract.ts";
import { type LoadStep, PAUSE, type PauseStep, type Task } from "../engine/work.ts";
import { luaString, messageOf, type Protocol, toReply } from "./conversions.ts";
import type { Dispatcher } from "./dispatcher.ts";
import { MAX_MEMORY_BYTES, MAX_REPLAYED_STEPS, MAX_STEPS, ScriptLimit } from "./limits.ts";
import type { Program } from "./programs.ts";
import { type Caller, redisTable } from "./redis-table.ts";
import { functionsOf } from "./registration.ts";

export interface Invocation {
  /** A script with its flags, or a library with its name. */
  readonly program: Program<readonly string[] | null | string>;
  /** The SHA-1 of the script, or the name of the function. */
  readonly name: string;
  /** Whether one of the `_RO` commands started it. */
  readonly readOnly: boolean;
  readonly keys: Args;
  readonly args: Args;
}

export const NO_FUNCTION = new Failure("ERR Function not found");
const MAY_WRITE = new Failure("ERR Can not execute a script with write flag using *_ro command.");

const MAX_LOG_LINES = 100;
const STEPS_PER_WORD = 4;

/** Thrown through the Lua code to suspend it. Not an `Error`, as stack traces are slow. */
class Suspension {
  readonly #task: Task<Reply>;
  readonly #first: LoadStep | PauseStep;

  constructor(task: Task<Reply>, first: LoadStep | PauseStep) {
    this.#task = task;
    this.#first = first;
  }

  *finish(): Task<Reply> {
    let step: IteratorResult<LoadStep | PauseStep, Reply> = { value: this.#first };
    while (step.done !== true) step = this.#task.next(yield step.value);
    return step.value;
  }
}

const isTask = (started: Reply | Task<Reply>): started is Task<Reply> =>
  typeof started === "object" && started !== null && "next" in started;

const running: { caller: Caller | null } = { caller: null };
const newGlobals = (): LuaTable => createGlobals({ redis: redisTable(() => running.caller!) });
const SCRIPT_GLOBALS = newGlobals();
const FUNCTION_GLOBALS = newGlobals();

export class Execution implements Caller {
  protocol: Protocol = 2;
  logged: (readonly [level: number, text: Uint8Array])[] = [];
  readonly #invocation: Invocation;
  readonly #dispatcher: Dispatcher;
  readonly #replies: Reply[] = [];
  #name: string;
  /** Calls made in this pass. */
  #calls = 0;
  #replayedSteps = 0;

  constructor(invocation: Invocation, dispatcher: Dispatcher) {
    this.#invocation = invocation;
    this.#dispatcher = dispatcher;
    this.#name = invocation.name;
  }

  /** Throws `LuaLimit` or `ScriptLimit`. */
  *result(): Task<Reply> {
    for (;;) {
      const outcome = this.#pass();
      if (!(outcome instanceof Suspension)) return outcome;
      this.#replies.push(yield* outcome.finish());
      yield PAUSE;
    }
  }

  call(words: readonly Value[]): Reply {
    chargeFor(words);
    if (this.#calls === this.#replies.length) this.#replies.push(this.#perform(words));
    return this.#replies[this.#calls++]!;
  }

  mayCall(words: readonly Value[]): boolean | Failure {
    chargeFor(words);
    return this.#dispatcher.mayCall(words);
  }

  log(level: number, text: string): void {
    if (this.logged.length < MAX_LOG_LINES) this.logged.push([level, binaryBytes(text)]);
  }

  #perform(words: readonly Value[]): Reply {
    const started = this.#dispatcher.start(words, this.protocol);
    if (!isTask(started)) return started;
    const { done, value } = started.next();
    if (done === true) return value;
    this.#replayedSteps += MAX_STEPS - stepsLeft();
    throw this.#replayedSteps > MAX_REPLAYED_STEPS
      ? new ScriptLimit("replays")
      : new Suspension(started, value);
  }

  #pass(): Reply | Suspension {
    this.protocol = 2;
    this.logged = [];
    this.#calls = 0;
    running.caller = this;
    const { seed } = this.#dispatcher.records.conditions;
    try {
      return run({ globals: SCRIPT_GLOBALS, steps: MAX_STEPS, memoryBytes: MAX_MEMORY_BYTES, seed }, () =>
        this.#enter(),
      );
    } catch (error) {
      if (error instanceof Suspension) return error;
      if (!(error instanceof LuaError)) throw error;
      return new Failure(`${messageOf(error)} script: ${this.#name}, on @${error.chunk}:${error.line}.`);
    } finally {
      running.caller = null;
    }
  }

  #enter(): Reply {
    const { program, name } = this.#invocation;
    const keys = new LuaTable(this.#invocation.keys.map(luaString));
    const args = new LuaTable(this.#invocation.args.map(luaString));
    if (typeof program.heading !== "string") {
      SCRIPT_GLOBALS.define("KEYS", keys);
      SCRIPT_GLOBALS.define("ARGV", args);
      return this.#adopt(program.heading) ?? toReply(call(program.chunk, [])[0], this.protocol);
    }
    const registered = functionsOf(program.chunk).get(name.toLowerCase());
    if (registered === undefined) return NO_FUNCTION;
    this.#name = registered.name;
    useGlobals(FUNCTION_GLOBALS);
    return (
      this.#adopt(registered.flags) ?? toReply(call(registered.callback, [keys, args])[0], this.protocol)
    );
  }

  /** A script that declares no flags is trusted by `EVAL_RO` until it tries to write. */
  #adopt(flags: readonly string[] | null): Failure | null {
    const { readOnly } = this.#invocation;
    this.#dispatcher.readOnly = flags?.includes("no-writes") ?? readOnly;
    return readOnly && !this.#dispatcher.readOnly ? MAY_WRITE : null;
  }
}

/** Also charged when the reply is replayed, so that suspending does not add to the budget. */
function chargeFor(words: readonly Value[]): void {
  let steps = STEPS_PER_WORD * words.length;
  for (const word of words) if (typeof word === "string") steps += word.length >>> 2;
  charge(steps);
}
