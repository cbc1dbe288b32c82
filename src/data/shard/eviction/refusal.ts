/** Decides which operations a full shard refuses. */
import { binaryString } from "../../../core/bytes.ts";
import type { CommandCall, CommandSpec } from "../../engine/contract.ts";
import { mayGrow } from "../../engine/limits/bound.ts";
import type { ShardState } from "../../engine/state/shard-state.ts";
import { commitFrees } from "../../types/hash/commit.ts";
import { findCommand } from "../command-table.ts";

/** One shard's part of a command over several shards is judged by what it does here. */
export const commandOf = ({ spec, args }: CommandCall): CommandSpec =>
  spec.name === ".part" ? (findCommand(binaryString(args[2]!)) ?? spec) : spec;

const grows = (call: CommandCall): boolean => mayGrow(commandOf(call));

const PLACING: ReadonlySet<string> = new Set([
  "directory.join",
  "directory.lookup",
  "directory.move",
  ".acquire",
]);

/** An object needs a server to be read or emptied. Its entry in the directory goes once it is idle. */
const placesObject = ({ spec, args }: CommandCall): boolean =>
  PLACING.has(spec.name) && /^(?:[^:]*:)?servers$/.test(binaryString(args[0]!));

const isExempt = (call: CommandCall, knowsObjects: boolean): boolean =>
  call.spec.name === ".hcommit" ? commitFrees(call.args) : knowsObjects && placesObject(call);

const MAKING_ROOM: ReadonlySet<string> = new Set([".making-room", ".xadd-after", "hset"]);

const writesReplicated = ({ spec, args }: CommandCall): boolean =>
  MAKING_ROOM.has(spec.name) && /^(?:[^:]*:)?replicated\/\{/.test(binaryString(args[0]!));

/** A served object with a timer needs its hint to be loaded, and the timer may be what empties it. */
const writesHint = ({ spec, args }: CommandCall): boolean =>
  (spec.name === ".making-room" || spec.name === "zadd") &&
  /^(?:[^:]*:)?alarms$/.test(binaryString(args[0]!));

/** A served object's hash, or the reply under an idempotency key. Its server bounds what these add. */
const writesServed = ({ spec, args }: CommandCall): boolean =>
  (spec.name === ".making-room" || spec.name === "hset" || spec.name === "set") &&
  /^(?:[^:]*:)?served\/\{/.test(binaryString(args[0]!));

/** Only a copy or a server can tell that a call does not grow its object, since only it has the class. */
const makesRoom = (calls: readonly CommandCall[]): boolean =>
  calls[0]?.spec.name === ".making-room" &&
  calls.filter(grows).every((call) => writesReplicated(call) || writesServed(call) || writesHint(call));

export const refusesGrowth = ({ bound, knowsObjects }: ShardState, calls: readonly CommandCall[]): boolean =>
  bound !== null &&
  bound.refusesGrowth &&
  !makesRoom(calls) &&
  calls.some((call) => grows(call) && !isExempt(call, knowsObjects));
