/** Summaries of keys, and truncation of values that are too large to show. */
import { createHash } from "node:crypto";
import { z } from "zod";
import type { Status } from "../../../../core/reply.ts";
import { type Call, call } from "../../../../api/types/call.ts";
import { countOf } from "../../../../api/types/replies.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import { HttpProblem } from "../../problems.ts";
import { commandOf, read } from "../calls.ts";
import { bytesOut, jsonOf } from "../inputs.ts";
import { TYPE_NAMES, type TypeName, typeNamed } from "../../../../api/types/table.ts";

export const keyType = z.enum(TYPE_NAMES);

export const SHOWN_BYTES = 256 * 1024;

export const shown = z.strictObject({
  data: bytesOut,
  size: z.int().meta({ description: "In bytes, of the whole." }),
  cut: z.boolean().meta({ description: "`data` is only its beginning." }),
  digest: z.string().meta({ description: "For `was` in an edit." }),
});

export const digestOf = (value: Uint8Array, size = value.length): string =>
  createHash("sha256")
    .update(`${size}:`)
    .update(value.subarray(0, SHOWN_BYTES))
    .digest("base64url")
    .slice(0, 22);

/** Text is cut between characters, so that it stays text. */
export function cutAt(value: Uint8Array, most: number): Uint8Array {
  let end = most;
  while (end > Math.max(most - 3, 0) && ((value[end] ?? 0) & 0xc0) === 0x80) end--;
  return value.subarray(0, end);
}

export function show(
  value: Uint8Array,
  { size = value.length, most = SHOWN_BYTES } = {},
): z.infer<typeof shown> {
  return { data: jsonOf(cutAt(value, most)), size, cut: value.length > most, digest: digestOf(value, size) };
}

/** Sends a read to one key. */
export type Ask = <R>(call: Call<R>) => Promise<R>;

export const asking =
  (request: Parameters<typeof read>[0], key: Uint8Array): Ask =>
  async (sent) =>
    sent.decode(await read(request, commandOf(key, sent)));

export const TYPE = call("type", [], (status) => (status as Status).text as TypeName | "none");

export const summary = z.strictObject({
  type: keyType,
  ttl: z.int().nullable().meta({ description: "Milliseconds left; null: it does not expire." }),
  size: z.int().nullable().meta({ description: "Bytes of a string, elements of a collection." }),
});

/** Null: there is no such key. */
export async function summaryOf(ask: Ask): Promise<z.infer<typeof summary> | null> {
  const [type, left] = await Promise.all([ask(TYPE), ask(keyCalls.ttl())]);
  if (type === "none") return null;
  const ttl = left < 0n ? null : Number(left);
  const command = typeNamed(type)?.size;
  try {
    return { type, ttl, size: command === undefined ? null : await ask(call(command, [], countOf)) };
  } catch (error) {
    // A key that was replaced just now must not fail a whole page.
    if (error instanceof HttpProblem && error.body.error.code === "wrong-type")
      return { type, ttl, size: null };
    throw error;
  }
}

export const siblings = z
  .strictObject({ token: bytesOut, values: z.array(shown) })
  .optional()
  .meta({ description: "Concurrent values, the latest first, if there are several." });

/** The token and the concurrent values of a key or of one of its fields. Null stands for a deletion. */
export const siblingsCall = (field?: Uint8Array) =>
  call(".siblings", field ? [field] : [], (reply) => reply as [token: Uint8Array, (Uint8Array | null)[]]);

export async function siblingsOf(ask: Ask, field?: Uint8Array): Promise<z.infer<typeof siblings>> {
  const [token, all] = await ask(siblingsCall(field));
  const values = all.filter((value) => value !== null);
  return values.length < 2 ? undefined : { token: jsonOf(token), values: values.map((value) => show(value)) };
}
