/** Times to live: EXPIRE and its family. A time that has passed already removes the key. */
import { Failure } from "../../core/reply.ts";
import { wouldLoseMessages } from "./old-data/kept-objects.ts";
import { failureOrNull, keyArg, optionName } from "../engine/arguments/arguments.ts";
import { expireMoment, EXPIRY_UNITS, type ExpiryUnit } from "../engine/arguments/expiry-time.ts";
import type { BinaryArgs, CommandSpec } from "../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../engine/define.ts";
import { quotedAtEnd } from "../engine/failures.ts";
import { expireAt, headerType, withExpiry } from "../engine/records/header.ts";
import { expiryInEffect, findKey, findKeyToWrite, removeKey, storeKey } from "../engine/keys/keys.ts";
import { idOf } from "../engine/records/record-ids.ts";
import { dataTypeOf } from "../types/table.ts";

const NX_WITH_OTHERS = new Failure("ERR NX and XX, GT or LT options at the same time are not compatible");
const GT_WITH_LT = new Failure("ERR GT and LT options at the same time are not compatible");

type Condition = "nx" | "xx" | "gt" | "lt";

export function parseConditions(args: BinaryArgs): ReadonlySet<Condition> | Failure {
  const conditions = new Set<Condition>();
  for (const arg of args.slice(2)) {
    const name = optionName(arg);
    if (name !== "nx" && name !== "xx" && name !== "gt" && name !== "lt") {
      return new Failure(`ERR Unsupported option ${quotedAtEnd(idOf(arg))}`);
    }
    conditions.add(name);
  }
  if (conditions.has("nx") && conditions.size > 1) return NX_WITH_OTHERS;
  if (conditions.has("gt") && conditions.has("lt")) return GT_WITH_LT;
  return conditions;
}

/** A key without an expiry counts as one that expires never. */
export function permits(conditions: ReadonlySet<Condition>, moment: number, current: number): boolean {
  for (const condition of conditions) {
    if (condition === "nx" && current !== 0) return false;
    if (condition === "xx" && current === 0) return false;
    if (condition === "gt" && (current === 0 || moment <= current)) return false;
    if (condition === "lt" && current !== 0 && moment >= current) return false;
  }
  return true;
}

function expireCommand(unit: ExpiryUnit, facts: CommandFacts): CommandSpec {
  const { name } = facts;
  return writeCommand({
    ...facts,
    cost: { work: "constant", written: "value", reply: "small" },
    arity: -3,
    takesStrings: true,
    keyFlags: ["RW update"],
    event: "g expire",
    frees: true,
    validate: (args) =>
      failureOrNull(parseConditions(args)) ?? failureOrNull(expireMoment(args[1]!, unit, 0, name)),
    run(records, args, context) {
      const conditions = parseConditions(args);
      if (conditions instanceof Failure) return conditions;
      const moment = expireMoment(args[1]!, unit, context.time, name);
      if (moment instanceof Failure) return moment;
      const key = keyArg(args, 0);
      const header = findKeyToWrite(records, context, key);
      const refusal = header && dataTypeOf(headerType(header)).whyNoExpiry;
      if (refusal) return refusal;
      if (header !== undefined && wouldLoseMessages(records, context, key, header, moment)) return 0;
      const current = header === undefined ? 0 : expiryInEffect(records, context, key, header);
      if (!permits(conditions, moment, current)) return 0;
      context.shard.offered.noteExpiry(key, Math.max(moment, 1));
      if (header === undefined) return 0;
      if (moment <= context.time) removeKey(records, context, key, header);
      else storeKey(records, context, key, header, withExpiry(header, context.version, moment), unit);
      return 1;
    },
  });
}

/** The reply of TTL and its family for a missing key. */
export const NO_KEY = -2;

/** Their reply for a key that expires at `moment`; -1 if that is 0. Seconds are rounded to the nearest. */
export function ttlReply({ seconds, absolute }: ExpiryUnit, moment: number, now: number): number {
  if (moment === 0) return -1;
  const milliseconds = absolute ? moment : Math.max(moment - now, 0);
  return seconds ? Math.floor((milliseconds + 500) / 1000) : milliseconds;
}

function ttlCommand(unit: ExpiryUnit, facts: CommandFacts): CommandSpec {
  return readCommand({
    ...facts,
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    arity: 2,
    takesStrings: true,
    run(records, args, context) {
      const key = keyArg(args, 0);
      const header = findKey(records, context, key);
      if (header === undefined) return NO_KEY;
      return ttlReply(unit, expiryInEffect(records, context, key, header), context.clock);
    },
  });
}

export const expiringCommands: readonly CommandSpec[] = [
  expireCommand(EXPIRY_UNITS.ex, {
    id: 85,
    name: "expire",
    syntax: "key seconds [NX|XX|GT|LT]",
    doc: ["generic", "1.0.0", "Lets a key expire in so many seconds"],
  }),
  expireCommand(EXPIRY_UNITS.px, {
    id: 86,
    name: "pexpire",
    syntax: "key ms [NX|XX|GT|LT]",
    doc: ["generic", "2.6.0", "Lets a key expire in so many milliseconds"],
  }),
  expireCommand(EXPIRY_UNITS.exat, {
    id: 87,
    name: "expireat",
    syntax: "key unix-seconds [NX|XX|GT|LT]",
    doc: ["generic", "1.2.0", "Lets a key expire at a time, in seconds since 1970"],
  }),
  expireCommand(EXPIRY_UNITS.pxat, {
    id: 88,
    name: "pexpireat",
    syntax: "key unix-ms [NX|XX|GT|LT]",
    doc: ["generic", "2.6.0", "Lets a key expire at a time, in milliseconds since 1970"],
  }),
  writeCommand({
    id: 93,
    name: "persist",
    cost: { work: "constant", written: "value", reply: "small" },
    syntax: "key",
    doc: ["generic", "2.2.0", "Keeps a key from expiring"],
    arity: 2,
    keyFlags: ["RW update"],
    event: "g persist",
    run(records, args, context) {
      const key = keyArg(args, 0);
      const header = findKeyToWrite(records, context, key);
      context.shard.offered.noteExpiry(key, 0);
      if (header === undefined || expireAt(header) === 0) return 0;
      storeKey(records, context, key, header, withExpiry(header, context.version, 0));
      return 1;
    },
  }),
  ttlCommand(EXPIRY_UNITS.ex, {
    id: 89,
    name: "ttl",
    doc: ["generic", "1.0.0", "Tells the seconds that a key has left"],
  }),
  ttlCommand(EXPIRY_UNITS.px, {
    id: 90,
    name: "pttl",
    doc: ["generic", "2.6.0", "Tells the milliseconds that a key has left"],
  }),
  ttlCommand(EXPIRY_UNITS.exat, {
    id: 91,
    name: "expiretime",
    doc: ["generic", "7.0.0", "Tells when a key expires, in seconds since 1970"],
  }),
  ttlCommand(EXPIRY_UNITS.pxat, {
    id: 92,
    name: "pexpiretime",
    doc: ["generic", "7.0.0", "Tells when a key expires, in milliseconds since 1970"],
  }),
];
