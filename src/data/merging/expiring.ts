/**
 * Times to live. An expiry is part of a register's write, so the winning write determines it.
 * Sets and hashes cannot expire, because that is undefined for an element added concurrently.
 */
import { isMonotonic } from "../../core/replication/replications.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { NO_KEY, parseConditions, permits, ttlReply } from "../commands/expiring.ts";
import { postponed } from "../commands/postponing.ts";
import { rewriteExpiry } from "./old-data/commands.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import { expireMoment, EXPIRY_UNITS, type ExpiryUnit } from "../engine/arguments/expiry-time.ts";
import type { Args } from "../engine/contract.ts";
import type { MergingCommand, MergingWriter } from "./access.ts";
import { STRING } from "./address.ts";
import { type Cell, cells, COUNTER_EXPIRY, expiryOf, latest, outlivedDots, shown } from "./cells.ts";
import { NEVER_EXPIRES } from "./registers.ts";

const NO_COLLECTIONS = new Failure(
  "ERR only strings expire in a merging keyspace; DEL the key when its time has come, or use a raft keyspace",
  "contradiction",
);

/** The write keeps its dot and stamp, so a concurrent DEL or SET replaces it whatever its new expiry. */
function setExpiry(writer: MergingWriter, key: string, cell: Cell, expiry: number): void {
  if (!writer.keepsTombstones) return rewriteExpiry(writer, key, cell, expiry);
  const write = shown(cell);
  const { stamp, value, changedAt = 0 } = write ?? COUNTER_EXPIRY;
  const changed = {
    stamp,
    value,
    expiry,
    changedAt: Math.max(writer.now, changedAt + 1, latest(cell, "began")),
  };
  // Without its counter, the expiry would look like that of a deleted one.
  const counter = { writes: [], counts: cell.counts };
  if (stamp.wall === 0) writer.editCell(key, STRING, "", { store: counter, replaced: cells.dots(counter) });
  if (write !== undefined) return writer.amendShown(key, cell, changed);
  writer.changeCell(key, STRING, "", ({ writes }, dot) => ({
    store: { writes: [{ dot, value: changed }], counts: [] },
    // The expired writes may be all that tells of the end of these subtotals.
    replaced: [...writes.map((expired) => expired.dot), ...outlivedDots(cell)],
  }));
}

function expire(writer: MergingWriter, args: Args, name: string, unit: ExpiryUnit): Reply {
  const conditions = parseConditions(args);
  if (conditions instanceof Failure) return conditions;
  const moment = expireMoment(args[1]!, unit, writer.now, name);
  if (moment instanceof Failure) return moment;
  if (isMonotonic(writer.conflicts)) return NEVER_EXPIRES;
  const key = keyArg(args, 0);
  const cell = writer.cell(key, STRING);
  if (cell === undefined) return writer.hasElements(key) ? NO_COLLECTIONS : 0;
  if (!permits(conditions, moment, expiryOf(cell))) return 0;
  if (moment <= writer.now) writer.remove(key, STRING);
  else setExpiry(writer, key, cell, moment);
  return 1;
}

function expireCommand(name: string, unit: ExpiryUnit): MergingCommand {
  return { access: "write", run: (writer, args) => expire(writer, args, name, unit) };
}

function persist(writer: MergingWriter, args: Args): Reply {
  const key = keyArg(args, 0);
  const cell = writer.cell(key, STRING);
  if (cell === undefined || expiryOf(cell) === 0) return 0;
  setExpiry(writer, key, cell, 0);
  return 1;
}

/** No caller has asked for this write, so any concurrent change of the expiry wins. */
function postpone(writer: MergingWriter, args: Args): Reply {
  const key = keyArg(args, 0);
  const cell = writer.cell(key, STRING);
  const write = cell && shown(cell);
  if (cell === undefined || write === undefined) return 0;
  const expiry = postponed(args, write.expiry);
  if (expiry === null) return 0;
  writer.amendShown(key, cell, { ...write, expiry });
  return 1;
}

function ttlCommand(unit: ExpiryUnit): MergingCommand {
  return {
    access: "read",
    run(reader, args) {
      const key = keyArg(args, 0);
      const cell = reader.cell(key, STRING);
      if (cell === undefined && !reader.hasElements(key)) return NO_KEY;
      return ttlReply(unit, cell === undefined ? 0 : expiryOf(cell), reader.now);
    },
  };
}

export const expiringCommands: Readonly<Record<string, MergingCommand>> = {
  expire: expireCommand("expire", EXPIRY_UNITS.ex),
  pexpire: expireCommand("pexpire", EXPIRY_UNITS.px),
  expireat: expireCommand("expireat", EXPIRY_UNITS.exat),
  pexpireat: expireCommand("pexpireat", EXPIRY_UNITS.pxat),
  persist: { access: "write", run: persist },
  ".postpone": { access: "write", run: postpone },
  ttl: ttlCommand(EXPIRY_UNITS.ex),
  pttl: ttlCommand(EXPIRY_UNITS.px),
  expiretime: ttlCommand(EXPIRY_UNITS.exat),
  pexpiretime: ttlCommand(EXPIRY_UNITS.pxat),
};
