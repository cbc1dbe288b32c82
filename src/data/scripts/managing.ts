/** Shard commands behind SCRIPT and FUNCTION, including those that copy sources between shards. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RecordReader } from "../../core/records.ts";
import { Failure, OK, type Reply, SetReply, Status } from "../../core/reply.ts";
import { refuseNewFlags } from "./old-data/rules.ts";
import { keyArg, optionName } from "../engine/arguments/arguments.ts";
import { compileGlob, refuseGlobs } from "../engine/arguments/glob.ts";
import type { Args, CommandContext, CommandSpec } from "../engine/contract.ts";
import { type CommandFacts, noKeys, readCommand, writeCommand } from "../engine/define.ts";
import { quotedAtEnd } from "../engine/failures.ts";
import { mapOf } from "../engine/replies.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { mapped } from "../engine/work.ts";
import { dumpOf } from "./dump.ts";
import { allLibraries, keepOnly, librarySource, libraryWith, loadLibraries } from "./libraries.ts";
import { refuseLongSource, scripts } from "./programs.ts";
import { sha1 } from "./sha1.ts";
import { forgetSources, hasSource, sourceOf, storeSource } from "./sources.ts";

const facts = (
  id: number,
  name: string,
  arity: number,
): CommandFacts & Pick<CommandSpec, "arity" | "keys"> => ({
  id,
  name,
  arity,
  keys: noKeys,
  ignoresHolds: true,
});

const isUpgraded = (context: CommandContext): boolean => (context as ShardContext).meter.inForce;

const shaOf = (arg: Uint8Array): string =>
  arg.length === 40 ? binaryString(arg).replace(/[A-F]/g, (digit) => digit.toLowerCase()) : "";

export const managingCommands: readonly CommandSpec[] = [
  writeCommand({
    ...facts(527, ".script-load", 2),
    cost: { work: "page", written: "arguments", reply: "small" },
    validate: ([source]) => refuseLongSource(source!),
    *run(records, [source], context) {
      const sha = sha1(source!);
      const program = scripts.get(sha, () => source!);
      yield;
      if (program instanceof Failure) return program;
      const refusal = isUpgraded(context) ? null : refuseNewFlags(program);
      if (refusal !== null) return refusal;
      storeSource(records, sha, source!);
      return binaryBytes(sha);
    },
  }),
  /** Stores the source of a script or library that another shard has accepted. */
  writeCommand({
    ...facts(528, ".script-copy", 2),
    cost: { work: "page", written: "arguments", reply: "small" },
    housekeeping: true,
    run: (records, [source]) => Number(storeSource(records, sha1(source!), source!)),
  }),
  readCommand({
    ...facts(529, ".script-source", 2),
    cost: { work: "constant", written: "nothing", reply: "value" },
    run: (records, [sha]) => sourceOf(records, shaOf(sha!)) ?? librarySource(records, shaOf(sha!)) ?? null,
  }),
  readCommand({
    ...facts(530, ".script-exists", -2),
    cost: { work: "arguments", written: "nothing", reply: "small" },
    run: (records, args) => mapped(args, (sha) => Number(hasSource(records, shaOf(sha)))),
  }),
  writeCommand({
    ...facts(531, ".script-flush", 1),
    cost: { work: "page", written: "arguments", reply: "small" },
    frees: true,
    run: forgetSources,
  }),
  /** `.function-load policy [source ...]` */
  writeCommand({
    ...facts(532, ".function-load", -2),
    cost: { work: "page", written: "arguments", reply: "small" },
    lasting: true,
    run: (records, [policy, ...sources], context) =>
      loadLibraries(records, optionName(policy!), sources, isUpgraded(context)),
  }),
  writeCommand({
    ...facts(533, ".function-delete", 2),
    cost: { work: "page", written: "arguments", reply: "small" },
    lasting: true,
    frees: true,
    run(records, args) {
      const all = allLibraries(records);
      const unwanted = keyArg(args, 0);
      const others = all.filter(({ name }) => name !== unwanted);
      if (others.length === all.length) return new Failure("ERR Library not found");
      keepOnly(records, others);
      return OK;
    },
  }),
  readCommand({
    ...facts(534, ".function-find", 2),
    cost: { work: "page", written: "nothing", reply: "small" },
    run: (records, args) => libraryWith(records, keyArg(args, 0)) ?? null,
  }),
  readCommand({
    ...facts(535, ".function-list", -1),
    cost: { work: "page", written: "nothing", reply: "values" },
    validate: refuseGlobs,
    run: list,
  }),
  readCommand({
    ...facts(536, ".function-stats", 1),
    cost: { work: "page", written: "nothing", reply: "small" },
    run(records) {
      const all = allLibraries(records);
      const counts = {
        libraries_count: all.length,
        functions_count: all.flatMap(({ functions }) => functions).length,
      };
      return mapOf({ running_script: null, engines: mapOf({ LUA: mapOf(counts) }) });
    },
  }),
  readCommand({
    ...facts(537, ".function-dump", 1),
    cost: { work: "page", written: "nothing", reply: "values" },
    run: (records) => dumpOf(allLibraries(records).map(({ sha }) => librarySource(records, sha)!)),
  }),
];

function list(records: RecordReader, args: Args): Reply {
  const refusal = refuseGlobs(args);
  if (refusal !== null) return refusal;
  let withCode = false;
  let pattern: string | undefined;
  for (let at = 0; at < args.length; at++) {
    const option = optionName(args[at]!);
    if (option === "withcode" && !withCode) withCode = true;
    else if (option !== "libraryname" || pattern !== undefined)
      return new Failure(`ERR Unknown argument ${quotedAtEnd(keyArg(args, at))}`);
    else if (++at === args.length) return new Failure("ERR library name argument was not given");
    else pattern = keyArg(args, at).toLowerCase();
  }
  const matches = compileGlob(pattern ?? "*");
  return allLibraries(records)
    .filter(({ name }) => matches(name.toLowerCase()))
    .map(({ name, sha, functions }) =>
      mapOf({
        library_name: name,
        engine: "LUA",
        functions: functions.map((each) =>
          mapOf({ ...each, flags: new SetReply(each.flags.map((flag) => new Status(flag))) }),
        ),
        ...(withCode && { library_code: librarySource(records, sha)! }),
      }),
    );
}
