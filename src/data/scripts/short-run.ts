/**
 * Runs a script on open keys, without counting its work exactly. If it turns out not to be short, it is taken back and
 * runs in a workspace. Both ways call the same commands and have the same result (SPEC.md).
 */
import { invariant } from "../../core/assert.ts";
import { NOT_DONE } from "../../core/errors.ts";
import type { LoadedRange } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { OperationContext } from "../commands/operation-context.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { MissingRecord } from "../engine/keys/damage.ts";
import { countRead } from "../engine/keys/key-counts.ts";
import { Meter } from "../engine/limits/meter.ts";
import type { BatchHeader } from "../engine/log/batch.ts";
import { NOT_SHORT, type OpenKeys } from "../engine/keys/open-keys.ts";
import type { Scope } from "../engine/state/scope.ts";
import type { ShardContext, ShardState } from "../engine/state/shard-state.ts";
import { isWork, running } from "../engine/work.ts";
import { LuaLimit } from "../lua/index.ts";
import { type CommandNames, Dispatcher, type Runner } from "./dispatcher.ts";
import { Execution, type Invocation } from "./execution.ts";
import { guessedRange } from "./field-names.ts";
import { LIMITS, ScriptLimit } from "./limits.ts";
import { Savepoint } from "./savepoint.ts";

interface Script {
  readonly invocation: Invocation;
  readonly conditions: BatchHeader;
  readonly scope: Scope;
  readonly names: CommandNames;
}

interface Result extends Pick<Dispatcher, "messages">, Pick<Execution, "logged"> {
  readonly reply: Reply;
  /** Of its Lua code. */
  readonly steps: number;
}

/**
 * A script that is not short skips its next calls: twice as many as the last time, and these, up to the maximum. Each short
 * run takes only one off, because a miss repeats all scripts before it.
 */
const MORE_SKIPPED_CALLS = 16;
const MAX_SKIPPED_CALLS = 1024;
const MAX_LONG_SCRIPTS = 64;
/** Lua takes about as long for these as a command for one step. */
const LUA_STEPS_PER_STEP = 128;

/** Commands ask it only whether the limits are in force. */
const UNUSED_METER = new Meter();
UNUSED_METER.begin(true);

/** Undefined: the script has had no effect. */
export function runShort(script: Script, context: ShardContext, open: OpenKeys): Result | undefined {
  const { name } = script.invocation;
  const { shard } = context;
  const { version, counts, longScripts } = shard;
  const backoff = longScripts.size === 0 ? undefined : longScripts.get(name);
  if (script.scope.listsChanges === true || (backoff !== undefined && backoff.left-- > 0)) return undefined;
  const { hits, misses, expired } = counts;
  const savepoint = new Savepoint(shard);
  const result = new ShortRun(script, shard, context.noteExpiry, open).result();
  if (result === undefined) {
    savepoint.rollBack();
    shard.version = version;
    Object.assign(counts, { hits, misses, expired });
    open.takeBack();
    const skipped = Math.min(2 * (backoff?.skipped ?? 0) + MORE_SKIPPED_CALLS, MAX_SKIPPED_CALLS);
    if (backoff === undefined && longScripts.size === MAX_LONG_SCRIPTS) longScripts.clear();
    longScripts.set(name, { left: skipped, skipped });
    return undefined;
  }
  savepoint.release();
  if (backoff !== undefined && --backoff.skipped <= 0) longScripts.delete(name);
  const { version: last, keys: lastKeys } = shard;
  open.endScript(result.steps / LUA_STEPS_PER_STEP, () => {
    const { keys, collections } = savepoint;
    // Not the copy for trial runs, whose history decides which changes they list.
    const scratch = Object.assign(shard.scratch().scratch(), { version, keys, collections });
    const again = new ShortRun(script, scratch, () => undefined, open).result();
    scratch.history.commit(last);
    invariant(
      again?.steps === result.steps && scratch.version === last && scratch.keys === lastKeys,
      "a script is repeated as it ran",
    );
  });
  return result;
}

class ShortRun implements Runner {
  readonly records: OpenKeys;
  readonly conditions: BatchHeader;
  readonly limits = LIMITS;
  readonly isShardFull = false;
  readonly bufferedBytes = 0;
  readonly heldBytes = 0;
  readonly #script: Script;
  readonly #context: OperationContext;

  constructor(script: Script, shard: ShardState, noteExpiry: (at: number) => void, open: OpenKeys) {
    this.records = open;
    this.conditions = script.conditions;
    this.#script = script;
    this.#context = new OperationContext(shard, noteExpiry, UNUSED_METER);
    this.#context.scope = script.scope;
  }

  result(): Result | undefined {
    const { invocation, scope, names } = this.#script;
    const dispatcher = new Dispatcher(this, scope, names);
    const execution = new Execution(invocation, dispatcher);
    const outer = running.account;
    running.account = this.records;
    this.records.beginScript(this.#context.shard.keySpace);
    try {
      const reply = execution.resultAtOnce();
      if (reply === undefined || dispatcher.lacksKeys) return undefined;
      // Whether such an error is true depends on what the script has written.
      if (reply instanceof Failure && reply.message.includes(NOT_DONE)) return undefined;
      return { reply, steps: execution.stepsTaken, messages: dispatcher.messages, logged: execution.logged };
    } catch (error) {
      const isLimit = error instanceof LuaLimit || error instanceof ScriptLimit;
      if (error === NOT_SHORT || isLimit || error instanceof MissingRecord) return undefined;
      throw error;
    } finally {
      running.account = outer;
    }
  }

  count(accesses: number): void {
    this.records.charge(accesses);
  }

  perform(spec: CommandSpec, args: Args): Reply {
    const { records } = this;
    const context = this.#context;
    records.charge(1);
    context.beginUnder(this.conditions, ++context.shard.version);
    if (spec.ranges !== undefined) context.loaded = this.#ranges(spec, args);
    context.shard.history.command = spec.id;
    context.misses = 0;
    let result = spec.run(records, args, context);
    if (isWork(result)) {
      const { done, value } = result.next();
      if (done !== true) throw NOT_SHORT;
      result = value;
    }
    records.endCommand();
    countRead(spec, args, context);
    return result;
  }

  #ranges(spec: CommandSpec, args: Args): readonly LoadedRange[] {
    return spec.ranges!(this.records, args, this.#context).map((request) => {
      const range = guessedRange(this.records, this.#context.shard, request, args[0]);
      if (range === null || range === undefined) throw NOT_SHORT;
      return range;
    });
  }
}
