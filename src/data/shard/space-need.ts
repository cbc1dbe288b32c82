/**
 * What an operation needs of a full disk. Reads and deletions are always accepted there. Any other write may hand work
 * to a program whose next write fails, and trials delay deletions. So those take the setting `storage.drainWhenFull`,
 * and have bounds (node/replicas/storage/allowance.ts). The node that admits a write decides this before the log, so no
 * replica's result depends on it.
 */
import { binaryBytes } from "../../core/bytes.ts";
import type { RecordReader } from "../../core/records.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { OperationContext } from "../commands/operation-context.ts";
import type { CommandCall, CommandSpec } from "../engine/contract.ts";
import { mayGrow } from "../engine/limits/bound.ts";
import { decodeShardState } from "../engine/state/shard-state.ts";
import { TrialRecords } from "../engine/transactions/trial-records.ts";
import type { Task } from "../engine/work.ts";
import { SPACE as SOURCES } from "../scripts/sources.ts";
import { commandOf } from "./eviction/refusal.ts";
import { numbered, onTrial, perform } from "./transactions/perform.ts";

/** In ascending order. `trial`: only running it shows how much it adds. */
const NEEDS = ["nothing", "little", "trial", "room"] as const;

export type SpaceNeed = (typeof NEEDS)[number];

const names = (text: string): ReadonlySet<string> => new Set(text.split(" "));
/** Workers take their jobs with these. */
const MOVES = names("lmove rpoplpush blmove brpoplpush");
/** Scripts, and commands that write only with some options. */
const TRIED = names(".script .script-load .script-copy sort georadius georadiusbymember bitfield xgroup");
/** A size limit lets these pass, but they bring data from elsewhere. */
const COPIES = names(".restore .restore-hidden .move .swap-shards");

function needOfCommand(spec: CommandSpec): SpaceNeed {
  if (spec.access === "read" || spec.frees) return "nothing";
  if (TRIED.has(spec.name)) return "trial";
  if (MOVES.has(spec.name)) return "little";
  return mayGrow(spec) || spec.housekeeping || COPIES.has(spec.name) ? "room" : "little";
}

export function spaceNeedOf(calls: readonly CommandCall[], drains: boolean): SpaceNeed {
  let most = 0;
  for (const call of calls) most = Math.max(most, NEEDS.indexOf(needOfCommand(commandOf(call))));
  return most > 0 && !drains ? "room" : NEEDS[most]!;
}

/**
 * `added`: bytes, less those that it frees. `account`: the command that entitles it to add any (allowance.ts).
 * `onlyFrees`: all its commands read or free space.
 */
export type Trial = readonly [added: number, account: Uint8Array | null, onlyFrees: boolean];

const RECORD_BYTES = 32;
/** Of a deleted collection, only this much is read and counts as freed. */
const SAMPLE = { from: "", limit: 256, bytes: 256 * 1024 };
/** Longer arguments count as added even if they replace as much, as the log and the store free that only later. */
const FREE_ARGUMENT_BYTES = 2048;
/** In the arguments of `.script`. */
const FIRST_KEY = 6;
const SOURCE_ACCOUNT = ".script-load";

const sizeOf = (id: string, value: Uint8Array | undefined): number =>
  value === undefined ? 0 : RECORD_BYTES + id.length + value.length;

/** Runs the calls on a copy of the shard, and changes nothing. `meta`: the shard's encoded state. */
export function* tryOut(
  stored: RecordReader,
  meta: Uint8Array,
  calls: readonly CommandCall[],
  time: number,
): Task<Trial> {
  const records = new TrialRecords(stored);
  const shard = decodeShardState(meta, records);
  shard.advance(time, PEER_VERSION);
  let first: CommandSpec | undefined;
  let onlyFrees = calls.every(
    ({ spec }) => spec.name.startsWith(".script") || needOfCommand(spec) === "nothing",
  );
  shard.onScriptCommand = (spec) => {
    if (spec.access === "write") first ??= spec;
    onlyFrees &&= needOfCommand(spec) === "nothing";
  };
  const context = new OperationContext(shard, () => undefined);
  context.beginRead(time);
  context.meter.begin(true);
  const { maxValueBytes, clusterVersion } = context;
  const site = {
    records,
    context,
    conditions: { time: shard.logTime, seed: 0, maxValueBytes, clusterVersion },
  };
  yield* onTrial(perform(site, numbered(site, calls), { keeps: true, stops: false }), records);

  const [inData, inSources] = yield* growthOf(records, stored);
  const passed = calls.flatMap(({ spec, args }) => (spec.name === ".script" ? args.slice(FIRST_KEY) : []));
  const excess = Math.max(0, passed.reduce((sum, { length }) => sum + length, 0) - FREE_ARGUMENT_BYTES);
  const added = (onlyFrees ? Math.min(0, inData) : inData) + excess;
  // As at a size limit, a script whose first write adds nothing may go on to add.
  const opener = first && ["nothing", "little"].includes(needOfCommand(first)) ? first : null;
  // New sources have an account of their own, which no single script can use up.
  const account = inSources > 0 && (opener !== null || added <= 0) ? SOURCE_ACCOUNT : opener?.name;
  return [added + inSources, account === undefined ? null : binaryBytes(account), onlyFrees];
}

/** By how many bytes the changes grow the data, and the sources of scripts. */
function* growthOf(changes: TrialRecords, stored: RecordReader): Task<readonly [number, number]> {
  const grown: [number, number] = [0, 0];
  const dropped: string[] = [];
  const count = (space: string, id: string, value?: Uint8Array): void => {
    grown[space === SOURCES ? 1 : 0] += sizeOf(id, value) - sizeOf(id, stored.get(space, id));
  };
  yield* changes.writeTo({ put: count, delete: count, drop: (space) => void dropped.push(space) });
  for (const space of dropped) {
    if (grown[0] < -SAMPLE.bytes) break;
    const [range] = (yield { type: "load", requests: [{ space, ...SAMPLE }] })!;
    for (const { id, value } of range!.entries) grown[0] -= sizeOf(id, value);
  }
  return grown;
}
