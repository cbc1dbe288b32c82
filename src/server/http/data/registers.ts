/** Values under keys: bytes, stored and answered as they are. */
import { z } from "zod";
import type { WatchedKey } from "../../../api/operation.ts";
import * as keyCalls from "../../../api/types/key/calls.ts";
import * as stringCalls from "../../../api/types/string/calls.ts";
import { isMerging } from "../../../core/replication/replications.ts";
import type { Reply } from "../../../core/reply.ts";
import { exactDuration } from "../../../core/text/quantities.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { MAX_VALUES } from "../../options/heap.ts";
import { countValues } from "../json.ts";
import { JSON_TYPE, typeOf } from "../body.ts";
import { type HttpProblem, httpProblem, problem } from "../problems.ts";
import { accepts, names } from "./accept.ts";
import {
  ask,
  commandOf,
  malformed,
  noSuchKey,
  preconditionFailed,
  read,
  succeeded,
  transact,
  write,
} from "./calls.ts";
import { duration, READING, WRITING } from "./inputs.ts";
import { type Answer, answering, type Checked, type DataRoute, route } from "./route.ts";

// Entity tags. A key's tag is its version, which changes with every write, even across deletion, and never
// equals that of an absent key. A write with `If-Match` is a compare-and-set.

type Precondition =
  | { readonly kind: "none" }
  | { readonly kind: "exists" }
  | { readonly kind: "absent" }
  | { readonly kind: "version"; readonly version: number }
  /** A weak tag, which never matches (RFC 9110, 13.1.1). */
  | { readonly kind: "weak" }
  /** No key can ever meet it. */
  | { readonly kind: "impossible" };

const etagOf = (version: number): string => `"${version}"`;

/** The precondition of a write. Compare-and-set takes one tag, so lists of tags are rejected. */
function preconditionOf({ incoming }: Checked<unknown, unknown>): Precondition {
  const match = incoming.headers["if-match"];
  const noneMatch = incoming.headers["if-none-match"];
  if (match !== undefined && noneMatch !== undefined)
    throw malformed("If-Match", "it cannot be combined with If-None-Match");
  if (noneMatch !== undefined) {
    if (noneMatch.trim() === "*") return { kind: "absent" };
    throw malformed("If-None-Match", "a write takes only *, which means that the key must not exist");
  }
  if (match === undefined) return { kind: "none" };
  if (match.trim() === "*") return { kind: "exists" };
  const parsed = /^(W\/)?"([^"]*)"$/.exec(match.trim());
  if (parsed === null) throw malformed("If-Match", 'expected one tag such as "42", or *');
  if (parsed[1] !== undefined) return { kind: "weak" };
  // A text that is no version of an existing key.
  if (!/^\d{1,16}$/.test(parsed[2]!)) return { kind: "impossible" };
  const version = Number(parsed[2]);
  return version % 2 === 0 ? { kind: "version", version } : { kind: "impossible" };
}

/** Whether the caller of a read already has this version. */
function isKnown({ incoming }: Checked<unknown, unknown>, version: number): boolean {
  const known = incoming.headers["if-none-match"];
  if (known === undefined) return false;
  const tags = known.split(",").map((tag) => tag.trim().replace(/^W\//, ""));
  return tags.includes("*") || tags.includes(etagOf(version));
}

const BYTES = "application/octet-stream";

const flag = z.enum(["true", "false"]).default("false");

const get = route("GET /keys/{key}", {
  id: "getValue",
  group: "Values",
  summary: "Read a value",
  description:
    "Returns the bytes as they were stored. `ETag` is the key's version, `Kvorum-Ttl` the milliseconds until it " +
    "expires, `Kvorum-Expires-In` the same with its unit. With `Accept: application/json` the content type is JSON if the " +
    "value is; if it is not and nothing else is accepted, the answer is 406.",
  query: READING,
  headers: ["if-none-match"],
  answers: {
    200: { description: "The value.", schema: "bytes" },
    304: { description: "The client already has this version.", schema: null },
    404: { description: "The key does not exist.", schema: null },
    409: { description: "The key holds a set or a map.", schema: null },
  },
  async run(request) {
    const entry = await ask(read, request, keyCalls.entry());
    if (entry === null) throw noSuchKey();
    const headers: Record<string, string> = { etag: etagOf(entry.version) };
    const ttl = Number(entry.ttl);
    if (ttl >= 0) Object.assign(headers, { "kvorum-ttl": String(ttl), ...expiresIn(ttl) });
    if (entry.value === null) throw problem("wrong-type", `The key holds a ${entry.type}, not a value.`);
    if (isKnown(request, entry.version)) return { status: 304, headers };
    const type = labelOf(entry.value, request.incoming.headers.accept);
    if (type === null)
      throw httpProblem("not-acceptable", {
        message: "The value is not JSON.",
        hint: `Ask for it with Accept: ${BYTES}.`,
      });
    headers["content-type"] = type;
    return { headers, body: entry.value };
  },
});

const put = route("PUT /keys/{key}", {
  id: "putValue",
  group: "Values",
  summary: "Write a value",
  description:
    "The body is stored as it is; its content type is not kept. A body of `application/json` has to be JSON. With " +
    '`If-Match: "version"` it is a compare-and-set; `If-None-Match: *` only creates, `If-Match: *` only replaces.',
  query: {
    ...WRITING,
    ttl: duration.optional().meta({
      description: "The key expires after this time: `30s`, `5m`, `500ms`.",
    }),
    keepTtl: flag.meta({ description: "The key keeps its expiry." }),
  },
  headers: ["if-match", "if-none-match", "idempotency-key", "kvorum-fence"],
  body: "bytes",
  answers: {
    204: {
      description: "Done; `ETag` is the new version, except in keyspaces that merge.",
      schema: null,
    },
    412: { description: "The precondition does not hold; nothing was changed.", schema: null },
  },
  async run(request) {
    const { key, query, body, incoming } = request;
    const value = body ?? new Uint8Array(0);
    if (typeOf(incoming.headers) === JSON_TYPE) refuseOtherThanJson(value);
    if (query.ttl !== undefined && query.keepTtl === "true")
      throw malformed("ttl", "it cannot be combined with keepTtl");
    const precondition = preconditionOf(request);
    const conditions = { nx: precondition.kind === "absent", xx: precondition.kind === "exists" };
    const options = { px: query.ttl, keepttl: query.keepTtl === "true", ...conditions };
    const set = commandOf(key, stringCalls.set(value, options));
    if (precondition.kind === "none" && isMerging(incoming.keyspace.replication)) {
      // The version would be that of what other replicas have written meanwhile, too.
      await write(request, set);
      return { status: 204, headers: expiresIn(query.ttl) };
    }
    const replies = await conditionally(request, precondition, [set, commandOf(key, keyCalls.version())]);
    if (succeeded(replies[0]) === null) throw notMet(precondition);
    const etag = etagOf(Number(succeeded(replies[1])));
    return { status: 204, headers: { etag, ...expiresIn(query.ttl) } };
  },
});

const remove = route("DELETE /keys/{key}", {
  id: "deleteKey",
  group: "Values",
  summary: "Delete a key of any type",
  query: WRITING,
  headers: ["if-match", "idempotency-key", "kvorum-fence"],
  answers: {
    200: {
      description: "Whether the key existed.",
      schema: z.strictObject({ deleted: z.boolean() }),
    },
    412: { description: "The precondition does not hold; nothing was changed.", schema: null },
  },
  async run(request): Promise<Answer> {
    const precondition = preconditionOf(request);
    if (precondition.kind === "absent") throw malformed("If-None-Match", "a DELETE takes If-Match only");
    const del = commandOf(request.key, keyCalls.remove());
    const deleted =
      precondition.kind === "none"
        ? (await write(request, del)) === 1
        : succeeded((await conditionally(request, precondition, [del]))[0]) === 1;
    if (!deleted && precondition.kind === "exists") throw notMet(precondition);
    return { body: { deleted } };
  },
});

const expire = route("POST /keys/{key}/expire", {
  id: "expireKey",
  group: "Values",
  summary: "Set or remove the expiry of a key of any type",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  body: z.strictObject({
    ttl: duration.nullable().meta({ description: "Time to live; null removes the expiry." }),
  }),
  answers: answering(
    "Whether anything changed: false if the key does not exist, or had no expiry to remove.",
    { changed: z.boolean() },
  ),
  async run(request) {
    const { ttl } = request.body;
    const call = ttl === null ? keyCalls.persist() : keyCalls.expire(ttl);
    const changed = await ask(write, request, call);
    return { headers: changed ? expiresIn(ttl) : {}, body: { changed } };
  },
});

export const registerRoutes: readonly DataRoute[] = [get, put, remove, expire];

const expiresIn = (ttl: number | null | undefined): Readonly<Record<string, string>> =>
  ttl === null || ttl === undefined ? {} : { "kvorum-expires-in": exactDuration(ttl, "m") };

/** Does the calls on `key` if the version that the caller expects is the present one. */
async function conditionally(
  request: Parameters<typeof transact>[0],
  precondition: Precondition,
  calls: readonly CommandCall[],
): Promise<readonly Reply[]> {
  if (precondition.kind === "impossible" || precondition.kind === "weak") throw notMet(precondition);
  const watched: readonly WatchedKey[] =
    precondition.kind === "version" ? [{ key: request.key, version: precondition.version }] : [];
  const replies = await transact(request, calls, watched);
  if (replies === null) throw notMet(precondition);
  return replies;
}

function notMet({ kind }: Precondition): HttpProblem {
  switch (kind) {
    case "absent":
      return preconditionFailed("The key exists already.");
    case "exists":
      return preconditionFailed("The key does not exist.");
    case "weak":
      return preconditionFailed(
        "If-Match has a weak tag (W/), which never matches. Proxies that compress answers create them: leave W/ out.",
      );
    default:
      return preconditionFailed("The key does not have the version in If-Match.");
  }
}

/**
 * Labels the value as JSON if that is requested and valid. Null if only JSON is acceptable and the value is
 * not JSON.
 */
function labelOf(value: Uint8Array, accept: string | undefined): string | null {
  if (!names(accept, JSON_TYPE)) return BYTES;
  if (mayParse(value) && isJson(value)) return JSON_TYPE;
  return accepts(accept, BYTES) ? BYTES : null;
}

/** Values are stored as sent, so a value labelled as JSON must be valid JSON in UTF-8. */
function refuseOtherThanJson(value: Uint8Array): void {
  if (!mayParse(value))
    throw problem(
      "too-large",
      "The JSON has too many values for this node to check.",
      "Send it as application/octet-stream.",
    );
  if (isJson(value)) return;
  throw malformed("the body", `it is labelled ${JSON_TYPE}, and is not JSON in UTF-8`);
}

/** It is parsed only to be checked, which takes far less than an argument does. */
const mayParse = (value: Uint8Array): boolean =>
  value.length <= 4 * MAX_VALUES || countValues(value) <= 4 * MAX_VALUES;

function isJson(value: Uint8Array): boolean {
  try {
    JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(value));
    return true;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return false;
    throw error;
  }
}
