/** Input schemas, used both to validate requests and to describe them in the OpenAPI document. */
import { z } from "zod";
import { orNull } from "../../../core/caught.ts";
import { ACKS } from "../../../core/replication/replications.ts";
import { durationAmbiguity, parseSimpleDuration } from "../../../core/text/quantities.ts";

/** A number in JSON has no unit either, and most languages would mean seconds by it. */
function notDuration({ input }: { readonly input?: unknown }): string {
  const why =
    typeof input === "string" || typeof input === "number" ? durationAmbiguity(String(input)) : null;
  return why ?? "expected a duration such as 1500ms, 30s, 5m, 2h or 7d";
}

const durationText = z
  .string({ error: notDuration })
  .refine((given) => parseSimpleDuration(given) !== null, { error: notDuration });

export const duration = durationText
  .transform((given) => parseSimpleDuration(given)!)
  .refine((milliseconds) => milliseconds > 0, "expected a duration above 0");

/** A duration in JSON that may be 0. */
export const span = z
  .union([z.literal(0), durationText], { error: notDuration })
  .transform((given) => parseSimpleDuration(String(given))!);

/**
 * For the two limits that the command line and the console of 1.4.0 send as bare milliseconds. A number of so many
 * digits is refused everywhere else.
 */
export const asSentBy14 = <Given>(given: Given, digits: number): Given | string =>
  typeof given === "string" && given.length >= digits && /^\d+$/.test(given) ? `${given}ms` : given;

export const TIME_EXPECTED =
  "expected milliseconds (not seconds) since 1970, or a time with its zone, such as 2030-01-31T08:00:00Z";

/** Longer waits would outlive the connection's own timeout. */
const MAX_TIMEOUT_MS = 25_000;

export const timeout = duration
  .refine((milliseconds) => milliseconds <= MAX_TIMEOUT_MS, `expected at most ${MAX_TIMEOUT_MS} ms`)
  .meta({ description: "How long the request may take; also as the header Kvorum-Timeout. At most 25s." });

/** The timeout of a long poll. */
export const wait = timeout.meta({
  description: "How long to wait for it. At most 25s; default: not at all.",
});

/** A string that can be stored as UTF-8. */
export const text = z
  .string()
  .refine((given) => !/\p{Surrogate}/u.test(given), "UTF-8 cannot encode a lone surrogate");

/** Bytes in responses, encoded as `bytes` takes them. */
export const bytesOut = z.union([z.string(), z.strictObject({ base64: z.string() })]);

export type JsonBytes = z.infer<typeof bytesOut>;

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function jsonOf(value: Uint8Array): JsonBytes {
  return orNull(TypeError, () => utf8.decode(value)) ?? { base64: Buffer.from(value).toString("base64") };
}

const INTEGER_EXPECTED =
  'expected a whole number, or its digits as text beyond 2^53, such as "9007199254740993"';

/** A counter is a signed 64-bit integer. A JSON number beyond 2^53 may have been rounded in transit. */
export const integer = z
  .union([z.int(INTEGER_EXPECTED), z.string().regex(/^-?\d{1,19}$/, INTEGER_EXPECTED)], INTEGER_EXPECTED)
  .transform(String)
  .meta({ description: "A signed 64-bit integer; as text beyond 2^53." });

export const integerOut = z.union([z.int(), z.string()]).meta({
  description: "A number, or its digits as text beyond 2^53.",
});

export function integerOf(value: number | bigint): number | string {
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
}

const keyEncoding = z.enum(["utf8", "base64url"]).default("utf8").meta({
  description:
    "How keys, members and fields are encoded in the path; base64url for those that are not UTF-8.",
});

const consistency = z.enum(["linearizable", "sequential", "stale"]).meta({
  description:
    "What a read sees: the latest value (default), at least what this node has answered before, " +
    "or any past state. Leave it out in keyspaces that merge.",
});

const maxStaleness = duration.meta({
  description:
    "With `consistency=stale`: the read sees everything acknowledged this long before it, such as 500ms or 5s.",
});

const ack = z.enum(ACKS).meta({
  description:
    "In `primary` keyspaces: who has this write on disk before it is answered. Default: what the keyspace says.",
});

/** Query parameters of every request. */
export const COMMON = { timeout: timeout.optional(), keyEncoding };
/** Query parameters of every read. */
export const READING = {
  ...COMMON,
  consistency: consistency.optional(),
  maxStaleness: maxStaleness.optional(),
};
/** Query parameters of every write. */
export const WRITING = { ...COMMON, ack: ack.optional() };
/** Query parameters of paginated routes. */
export const PAGING = {
  limit: z
    .string()
    .regex(/^\d{1,4}$/, "expected a whole number from 1 to 1000")
    .transform(Number)
    .refine((limit) => limit >= 1 && limit <= 1000, "expected a whole number from 1 to 1000")
    .default(100)
    .meta({ description: "The most elements of one page, 1 to 1000. Default 100." }),
  cursor: z.string().optional().meta({ description: "From the previous page; valid at every node." }),
};
export const cursorOut = z.string().nullable().meta({ description: "For the next page; null at the end." });

/** Rejects an oversized list before validating its elements. */
export const bounded = <List extends z.ZodArray>(most: number, list: List) =>
  z.preprocess((given, context) => {
    if (Array.isArray(given) && given.length > most)
      context.addIssue(`expected at most ${most}, not ${given.length}`);
    return given;
  }, list.max(most));

/** A number in a query. */
export const decimal = z
  .string()
  .trim()
  .regex(/^[+-]?(?:\d{1,20}(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d{1,2})?$/, "expected a number such as 1.5")
  .transform(Number);

/** A shape with an integer under each name. */
export const counts = <Name extends string>(names: readonly Name[]) =>
  Object.fromEntries(names.map((name) => [name, z.int()])) as Record<Name, z.ZodInt>;
