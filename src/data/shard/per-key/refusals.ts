/** Operations that keyspaces with per-key consensus reject, and why. */
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { optionName } from "../../engine/arguments/arguments.ts";
import type { CommandCall, CommandSpec } from "../../engine/contract.ts";
import { callsOf, type Operation } from "../../engine/log/batch.ts";

const GROUPS: ReadonlySet<string | undefined> = new Set(["string", "bitmap", "hyperloglog"]);

/** Commands that work on keys of any type. */
const GENERIC: ReadonlySet<string> = new Set(
  `del unlink exists touch type object dump copy rename renamenx .version .entry .header .restore .restore-clear
  expire pexpire expireat pexpireat ttl pttl expiretime pexpiretime persist .postpone`.split(/\s+/),
);

const OF_SHARD: ReadonlySet<string> = new Set([
  ".scan",
  ".dbsize",
  ".randomkey",
  ".session-open",
  ".session-close",
]);

/** The first byte of a string's DUMP. */
const DUMPED_STRING = 0;

const refusal = (what: string, why: string): Failure =>
  new Failure(`ERR ${what} in a paxos keyspace: ${why}`, "contradiction");

export const SEVERAL_KEYS = refusal(
  "a command or transaction cannot name several keys",
  "each key is agreed on by itself; send one for each key, or use a raft keyspace",
);

const NO_SHARD_ORDER = refusal(
  "there are no scripts, watches or transactions over a whole shard",
  "its keys have no common order; use a raft keyspace",
);

const noCollections = ({ name }: CommandSpec): Failure =>
  refusal(
    `${name.replace(/^\./, "").toUpperCase()} is not possible`,
    "every change sends the key's whole value, so it holds only strings and counters; use a raft keyspace",
  );

/** Whether the call neither creates nor needs a collection. */
export const isForStrings = ({ spec, args }: CommandCall): boolean =>
  spec.name === "restore"
    ? args[2]![0] === DUMPED_STRING
    : GROUPS.has(spec.doc?.[0]) || GENERIC.has(spec.name);

function refusalOfCall({ spec, args }: CommandCall): Failure | null {
  const { name } = spec;
  if (spec.task !== undefined || spec.script !== undefined || spec.keys(args).length === 0)
    return NO_SHARD_ORDER;
  if (name === "object" && optionName(args[0]!) === "idletime")
    return refusal("OBJECT IDLETIME is not possible", "the time of a write is not kept");
  return isForStrings({ spec, args }) ? null : noCollections(spec);
}

/** The one key of an operation; null: it is a command for the whole shard. */
export function soleKeyOf(operation: Operation): string | Failure | null {
  if (operation.kind === "command" && OF_SHARD.has(operation.spec.name)) return null;
  const keys = operation.kind === "command" ? [] : operation.watched.map(({ key }) => key);
  for (const call of callsOf(operation)) {
    const refused = refusalOfCall(call);
    if (refused !== null) return refused;
    for (const at of call.spec.keys(call.args)) keys.push(call.args[at]!);
  }
  if (keys.length === 0) return NO_SHARD_ORDER;
  const first = binaryString(keys[0]!);
  return keys.every((key, at) => at === 0 || binaryString(key) === first) ? first : SEVERAL_KEYS;
}
