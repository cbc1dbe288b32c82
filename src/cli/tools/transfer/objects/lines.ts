/** The lines of objects and of their rows (docs/operating/import-export.md). */
import { z } from "zod";
import { isOutcome } from "../../../../api/objects/effects.ts";
import { roundedNumberIn } from "../../../../client/schema/exact-json.ts";
import { CodecError } from "../../../../core/bytes.ts";
import type { Outcome } from "../../../../objects/replicated/errors.ts";
import { isZonedTime } from "../../../../core/text/times.ts";
import { isObject } from "../json-values.ts";

const count = z.int().nonnegative();
const version = z.int().positive();
const name = z.string().min(1);
const id = z.string().regex(/^[^:]+$/);
const args = z.array(z.unknown()).default([]);
const error = z.looseObject({ name: z.string(), message: z.string() });
const many = <T extends z.ZodType>(item: T) => z.array(item).default([]);

/** Other programs number their objects, and write null for what they lack. */
const address = { keyspace: name.nullish(), object: z.union([name, z.int().transform(String)]) };

const row = z.strictObject({
  ...address,
  table: name,
  key: z.string('it must be text; to keep numbers in order, pad them, as "000000000007"').nullish(),
  value: z.unknown().refine((value) => value !== undefined, "it is missing"),
  version: version.nullish(),
});

/**
 * What the backlog of a trigger keeps outside the tables, as it is stored: removed rows, and the old texts of changed
 * ones.
 */
const backlogged = z.strictObject({ ...address, backlogged: version, key: z.string(), text: z.string() });

const unsettled = z.strictObject({
  ...address,
  type: z.enum(["served", "replicated"]),
  unsettled: z.literal(true),
});

export const COPY_ADVICE =
  "copy a cluster that is in use with `kvorum backup` and `kvorum restore --keyspace NAME --replace`";

export const UNSETTLED =
  `the object ran messages during the export, which an import could repeat or lose; ${COPY_ADVICE}, ` +
  'or accept the risk by removing the lines with "unsettled"';

const common = {
  ...address,
  version: version.optional(),
  /** Of the fields as they were exported (`digests.ts`). */
  digest: z.string().optional(),
  fields: z.custom<object>(isObject, "it must be a JSON object").default({}),
  deletedFields: many(z.string()),
  /** Those that are owed a leave. */
  visits: many(z.strictObject({ id: name, visitor: z.unknown(), stamp: count, digest: count.default(0) })),
};

const timer = z.strictObject({
  name,
  method: name,
  args,
  at: z.union([z.string(), z.number()]),
  schedule: z
    .union([
      z.strictObject({ every: z.number().positive(), from: z.number() }),
      z.strictObject({ cron: name, timeZone: name.exactOptional() }),
    ])
    .optional(),
  id: id.optional(),
  failures: count.default(0),
  firstAt: z.number().optional(),
  refused: count.optional(),
  ending: z.looseObject({ ended: z.looseObject({ id, method: name, outcome: name }) }).optional(),
});

const table = z.strictObject({
  name,
  /** Shows that no line was lost. */
  rows: count.optional(),
  /** Of the rows as they were exported. */
  digest: z.string().optional(),
  by: many(name),
  next: version.default(1),
  migratesTo: version.optional(),
  /** The trigger that has got its rows. Without it, they pass that of the class. */
  onChange: name.optional(),
  /** By which a backlog names it. */
  id: version.optional(),
});

const cursor = { from: z.string(), next: count.optional() };

const backlog = z.looseObject({
  ...cursor,
  kind: z.enum(["added", "changed", "removed"]),
  table: name,
  method: name,
  rows: version,
  isDropped: z.literal(true).exactOptional(),
  marks: version.optional(),
  unseen: z.strictObject(cursor).optional(),
  state: version.exactOptional(),
  problem: z.string().optional(),
});

const receiver = { keyspace: name, object: name };

const served = z.strictObject({
  ...common,
  type: z.literal("served").default("served"),
  /** Only its messages and its backlog are left. */
  erased: z.literal(true).optional(),
  /** Where its triggers have run and its channels were opened. */
  source: name.optional(),
  tables: many(table),
  backlog: many(backlog),
  timers: many(timer),
  work: many(z.looseObject({ id, method: name, args, startedAt: z.number(), attempts: count })),
  messages: many(
    z.looseObject({
      ...receiver,
      id: count,
      method: name,
      args,
      sentAt: z.number(),
      error: error.optional(),
    }),
  ),
  channels: many(
    z.looseObject({ ...receiver, origin: name, stamp: z.number(), next: count, isClosed: z.boolean() }),
  ),
  senders: many(z.strictObject({ origin: name, last: count, errors: z.array(z.tuple([count, error])) })),
  /** Those that are owed an `onClose`. */
  sockets: many(z.strictObject({ id: name, url: z.string(), headers: z.record(z.string(), z.unknown()) })),
});

const numbers = z.tuple([z.number(), z.number(), z.number(), z.number()]);
const reply = z.tuple([count, z.tuple([z.number(), z.custom<Outcome | null>(isOutcome)])]);

const replicated = z.strictObject({
  ...common,
  type: z.literal("replicated"),
  /** Which messages and joins have run, as a snapshot has it. */
  receipts: many(
    z.tuple([z.enum(["message", "visit"]), z.number(), z.array(z.tuple([name, numbers, z.array(reply)]))]),
  ),
});

export type RowLine = z.output<typeof row>;
export type ServedLine = z.output<typeof served>;
export type ReplicatedLine = z.output<typeof replicated>;
export type ObjectLine = ServedLine | ReplicatedLine;
export type BackloggedLine = z.output<typeof backlogged>;
export type Line = ObjectLine | RowLine | BackloggedLine;

export type UnsettledLine = z.output<typeof unsettled>;

export function isOfObject(line: string): boolean {
  const json: unknown = line.includes('"object"') && JSON.parse(line);
  return isObject(json) && "object" in json;
}

/** Matches nothing within a string, whose quotes are escaped. */
const DATE_TAG = /\{\s*"\$date"\s*:\s*"([^"]*)"\s*\}/g;

/** A day alone begins at midnight UTC. An export may have years of six digits. */
export const isExactDate = (text: string): boolean =>
  new Date(text).toJSON() === text || isZonedTime(text) || isZonedTime(`${text}T00:00Z`);

/** The name of the last member that begins before this position. */
const memberAt = (line: string, at: number): string =>
  [...line.slice(0, at).matchAll(/"([^"$]*)"\s*:/g)].at(-1)?.[1] ?? "a value";

/** Null for the line of a key. */
export function parseLine(line: string): Line | UnsettledLine | null {
  if (!line.includes('"object"')) return null;
  const json: unknown = JSON.parse(line);
  if (!isObject(json) || !("object" in json)) return null;
  const rounded = roundedNumberIn(line);
  if (rounded !== undefined)
    throw new CodecError(
      `${memberAt(line, line.indexOf(rounded))}: the number ${rounded} would be rounded; ` +
        `write it as text, or as {"$bigint": "…"}`,
    );
  for (const { 1: text, index } of line.matchAll(DATE_TAG))
    if (!isExactDate(text!))
      throw new CodecError(
        `${memberAt(line, index)}: a $date is malformed; write a time with its zone, as "2031-01-31T12:00:00Z"`,
      );
  const ofObject = "unsettled" in json ? unsettled : json["type"] === "replicated" ? replicated : served;
  const schema = "table" in json ? row : "backlogged" in json ? backlogged : ofObject;
  const { data, error: failure } = schema.safeParse(json);
  if (data !== undefined) return data;
  const { path, message } = failure.issues[0]!;
  throw new CodecError(path.length === 0 ? message : `${path.join(".")}: ${message}`);
}

/** JSON that is written as it is. Parsing it would take time, and writing it again would lose -0. */
export class Verbatim {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export function jsonText(value: unknown): string {
  if (value instanceof Verbatim) return value.text;
  if (Array.isArray(value)) return `[${value.map(jsonText).join()}]`;
  if (!isObject(value)) return JSON.stringify(value);
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  return `{${members.map(([key, member]) => `${JSON.stringify(key)}:${jsonText(member)}`).join()}}`;
}
