/**
 * EVAL and its variants, and `.script`, which a node proposes in their place (`node/requests/scripts.ts`).
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { NOT_DONE } from "../../core/errors.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { OperationContext } from "../commands/operation-context.ts";
import { refuseNewFlags } from "./old-data/rules.ts";
import { failureOrNull } from "../engine/arguments/arguments.ts";
import { keepingLast } from "../engine/arguments/last-result.ts";
import { parseInteger } from "../engine/arguments/numbers.ts";
import { because } from "../engine/cannot-merge.ts";
import type { Args, CommandCall, CommandSpec, FindCommand, ScriptNaming } from "../engine/contract.ts";
import { readCommand, writeCommand } from "../engine/define.ts";
import { NOT_AN_INTEGER, SYNTAX_ERROR } from "../engine/failures.ts";
import { idOf, lowerCaseOf } from "../engine/records/record-ids.ts";
import type { OpenKeys } from "../engine/keys/open-keys.ts";
import { NOT_HERE } from "../engine/state/ownership.ts";
import type { Messages } from "../engine/state/publications.ts";
import { decodeScope, type Scope } from "../engine/state/scope.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { isWork, PAUSE, type Task } from "../engine/work.ts";
import { LuaLimit } from "../lua/index.ts";
import { type CommandNames, commandNames, Dispatcher } from "./dispatcher.ts";
import { Execution, type Invocation, NO_FUNCTION } from "./execution.ts";
import { librarySource, libraryWith } from "./libraries.ts";
import { limitFailure, ScriptLimit } from "./limits.ts";
import { managingCommands } from "./managing.ts";
import { refuseWithoutFacts } from "./outside.ts";
import { libraries, refuseLongSource, scripts } from "./programs.ts";
import { sha1 } from "./sha1.ts";
import { runShort } from "./short-run.ts";
import { hasSource, SHA_LENGTH, sourceOf, storeSource } from "./sources.ts";
import { Workspace } from "./workspace.ts";

/** The reply of `.script` once it has found the code. */
export type Outcome = readonly [
  reply: Reply,
  isNewSource: boolean,
  /** Their number in the shard. Before `SINCE.sequencedChannels` the messages themselves, for the caller to send. */
  messages: number | Messages,
  logged: Execution["logged"],
  ...changedKeys: [] | [Args],
];

export const NO_SCRIPT = new Failure("NOSCRIPT No matching script. Please use EVAL.");
const NOT_PLACED = new Failure("ERR a script cannot be part of this request");

export const lacksCode = (reply: Reply): boolean =>
  reply instanceof Failure && (reply.message === NO_SCRIPT.message || reply.message === NO_FUNCTION.message);

const MAX_LISTED_CHANGES = 1000;

const shaOfSource = keepingLast(sha1);

const FORMS = [
  ["eval", "script", "2.6.0", "Runs a Lua script as one atomic step"],
  ["evalsha", "sha1", "2.6.0", "Runs a script that was sent before"],
  ["fcall", "function", "7.0.0", "Calls a function of a loaded library"],
  ["eval_ro", "script", "7.0.0", "Like EVAL, but may not write"],
  ["evalsha_ro", "sha1", "7.0.0", "Like EVALSHA, but may not write"],
  ["fcall_ro", "function", "7.0.0", "Like FCALL, but may not write"],
] as const;

function keyCount(naming: ScriptNaming, args: Args): number | Failure {
  if (naming === "sha1" && args[0]!.length !== SHA_LENGTH) return NO_SCRIPT;
  return (naming === "script" ? refuseLongSource(args[0]!) : null) ?? declaredKeys(naming, args);
}

function declaredKeys(naming: ScriptNaming, args: Args): number | Failure {
  const count = parseInteger(args[1]!);
  if (count === undefined)
    return naming === "function" ? new Failure("ERR Bad number of keys provided") : NOT_AN_INTEGER;
  if (count > args.length - 2) return new Failure("ERR Number of keys can't be greater than number of args");
  return count < 0 ? new Failure("ERR Number of keys can't be negative") : Number(count);
}

const forms = FORMS.map(([name, script, since, summary], i): CommandSpec => {
  const validate = (args: Args): Failure | null => failureOrNull(keyCount(script, args));
  return (name.endsWith("_ro") ? readCommand : writeCommand)({
    id: 520 + i,
    name,
    cost: { work: "script", written: name.endsWith("_ro") ? "nothing" : "collection", reply: "values" },
    script,
    syntax: `${script} numkeys [key [key ...]] [arg [arg ...]]`,
    doc: ["scripting", since, summary],
    arity: -3,
    keys(args) {
      const count = declaredKeys(script, args);
      const positions: number[] = [];
      if (typeof count === "number") for (let at = 0; at < count; at++) positions.push(2 + at);
      return positions;
    },
    cannotMerge: because("a script reads and writes in one step, which needs one order for all commands"),
    forClients: false,
    validate,
    run: (_records: unknown, args: Args) => validate(args) ?? NOT_PLACED,
  });
});

export const scriptCommands = (find: FindCommand): readonly CommandSpec[] => commandsFor(commandNames(find));

const commandsFor = (names: CommandNames): readonly CommandSpec[] => [
  ...forms,
  /**
   * `.script key scope library command argument ...`: the key selects the shard. `library` is the SHA-1 of a
   * function's library, if the shard holds only a copy of it.
   */
  writeCommand({
    id: 526,
    name: ".script",
    cost: { work: "script", written: "collection", reply: "values" },
    arity: -7,
    run: () => NOT_PLACED,
    task: (records, args, context, open) =>
      runScript(records, args, context as ShardContext, names, open as OpenKeys | undefined),
  }),
  ...managingCommands,
];

function* runScript(
  records: RecordWriter,
  all: Args,
  context: ShardContext,
  names: CommandNames,
  open: OpenKeys | undefined,
): Task<Outcome | Failure> {
  // The host looks at its clock between pauses, and serves others once a turn has been long.
  yield PAUSE;
  const form = names(idOf(all[3]!)).spec;
  const args = all.slice(4);
  const given = decodeScope(all[1]!, all[0]!);
  const { prefixes, ownership } = context.shard;
  const known = prefixes === null ? given : { handedOver: prefixes, ...given };
  const scope = ownership?.bySlot === true ? { slots: ownership, ...known } : known;
  if (form?.undeclaredKeys !== undefined) {
    open?.close();
    const reply = yield* runInScope(records, { spec: form, args }, context, scope);
    return reply === NOT_HERE ? NOT_HERE : [reply, false, [], []];
  }
  if (form?.script === undefined) return SYNTAX_ERROR;
  const count = keyCount(form.script, args);
  if (count instanceof Failure) return count;
  const name = form.script === "script" ? shaOfSource(args[0]!) : lowerCaseOf(args[0]!);
  const program =
    form.script === "script"
      ? scripts.get(name, () => args[0]!)
      : form.script === "sha1"
        ? stored(records, scripts, name, open?.sources)
        : libraryFor(records, idOf(args[0]!), all[2]!);
  if (program instanceof Failure) return program;
  const refusal =
    (context.meter.inForce ? null : refuseNewFlags(program)) ??
    (scope.isRepeatable === true ? refuseWithoutFacts(program.needs, scope.facts) : null);
  if (refusal !== null) return refusal;
  const isNew =
    form.script === "script" && scope.isTransient !== true && storeSource(records, name, args[0]!);
  const invocation = {
    program,
    name,
    readOnly: form.access === "read",
    keys: args.slice(2, 2 + count),
    args: args.slice(2 + count),
  };
  const { time, maxValueBytes, clusterVersion } = context;
  const conditions = { time, maxValueBytes, clusterVersion, seed: Math.floor(context.random() * 2 ** 31) };
  // A new source counts among the script's writes, and leaves less room than a short run may take.
  const short = isNew ? undefined : open && runShort({ invocation, conditions, scope, names }, context, open);
  if (short !== undefined) return [short.reply, isNew, published(short.messages, context), short.logged];
  open?.close();
  // Compiling, or the short run, may have taken long.
  yield PAUSE;

  const workspace = new Workspace(records, context, conditions, scope);
  const dispatcher = new Dispatcher(workspace, scope, names);
  const execution = new Execution(invocation, dispatcher);
  try {
    const reply = yield* execution.result();
    if (dispatcher.lacksKeys) {
      workspace.discard();
      return NOT_HERE;
    }
    const changed = scope.listsChanges === true ? context.shard.history.heldBackKeys() : null;
    yield* workspace.commit();
    const outcome = [
      withWritesAdmitted(reply, workspace, context),
      isNew,
      published(dispatcher.messages, context),
      execution.logged,
    ] as const;
    return changed === null || changed.size > MAX_LISTED_CHANGES
      ? outcome
      : [...outcome, [...changed].map(binaryBytes)];
  } catch (error) {
    if (!(error instanceof LuaLimit || error instanceof ScriptLimit)) throw error;
    workspace.discard();
    if (dispatcher.lacksKeys) return NOT_HERE;
    return [limitFailure(error.limit, workspace.limits), isNew, [], execution.logged];
  } finally {
    // Count the script towards the total cost of an enclosing transaction.
    context.meter.charge(workspace.accesses);
  }
}

function published(messages: Messages, { shard, meter, clusterVersion }: ShardContext): Outcome[2] {
  if (messages.length === 0 || clusterVersion < SINCE.sequencedChannels) return messages;
  meter.published = messages;
  return shard.publish(messages);
}

/** The error of a refused command says that it was not done, which is not true of a script that has written before. */
function withWritesAdmitted(
  reply: Reply,
  { bufferedBytes }: Workspace,
  { clusterVersion }: ShardContext,
): Reply {
  if (!(reply instanceof Failure) || bufferedBytes === 0 || clusterVersion < SINCE.refusedDamage)
    return reply;
  return new Failure(reply.message.replace(NOT_DONE, "The script's earlier writes remain."), reply.code);
}

/** A single command has its own bounds, so those of scripts do not apply. */
function* runInScope(
  records: RecordWriter,
  { spec, args }: CommandCall,
  outer: ShardContext,
  scope: Scope,
): Task<Reply> {
  const context = new OperationContext(outer.shard, (at) => outer.noteExpiry(at));
  const { time, maxValueBytes, clusterVersion } = outer;
  context.beginUnder({ time, seed: 0, maxValueBytes, clusterVersion }, outer.version);
  context.scope = scope;
  const { meter } = context;
  meter.begin(outer.meter.inForce);
  const requests = meter.ranges(spec, records, args, context);
  if (requests.length > 0) context.loaded = (yield { type: "load", requests })!;
  context.shard.history.command = spec.id;
  const result = meter.run(spec, records, args, context);
  if (!isWork(result)) return result;
  for (;;) {
    const { done, value } = result.next();
    if (done === true) return value;
    yield PAUSE;
  }
}

type Found = Invocation["program"] | Failure;

/** The records decide whether it is known, not the cache. */
function stored(
  records: RecordWriter,
  programs: typeof scripts | typeof libraries,
  sha: string,
  found?: Set<string>,
): Found {
  if (found?.has(sha) !== true) {
    if (!hasSource(records, sha)) return NO_SCRIPT;
    found?.add(sha);
  }
  return programs.get(sha, () => sourceOf(records, sha)!);
}

function libraryFor(records: RecordWriter, name: string, copy: Uint8Array): Found {
  if (copy.length > 0) return stored(records, libraries, binaryString(copy));
  const library = libraryWith(records, name);
  if (library === undefined) return NO_FUNCTION;
  const sha = binaryString(library);
  return libraries.get(sha, () => librarySource(records, sha)!);
}
