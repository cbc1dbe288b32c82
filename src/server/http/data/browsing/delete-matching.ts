/** Deleting many keys, by a pattern or by their names, a bounded step at a time. */
import { z } from "zod";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import { HttpProblem } from "../../problems.ts";
import { bytes } from "../../../schemas/fields.ts";
import { commandOf, malformed, partOf, withoutIdempotencyKey, write, type WriteRequest } from "../calls.ts";
import { bounded, bytesOut, cursorOut, jsonOf, PAGING, WRITING } from "../inputs.ts";
import { type DataRoute, route } from "../route.ts";
import { asking, TYPE } from "./shown.ts";
import { cursorAt, patternOf, SEARCH, walk } from "./walk.ts";

const STEP_KEYS = 1000;
/** Other clients' writes wait behind at most this many. */
const KEYS_AT_ONCE = 250;

const outcome = z.strictObject({
  deleted: z.int(),
  kept: z.array(z.strictObject({ key: bytesOut, reason: z.string() })).meta({
    description: "Keys that DEL refuses: ledgers, and directories whose servers hold leases.",
  }),
  error: z
    .strictObject({ code: z.string(), message: z.string(), hint: z.string(), definite: z.boolean() })
    .nullable()
    .meta({ description: "Why the step ended early; the next one begins at the key that failed." }),
});

/** `handled`: how many of the keys, from the first on, need no other attempt. */
async function deleteEach(
  request: WriteRequest,
  keys: readonly string[],
  type?: string,
): Promise<z.infer<typeof outcome> & { readonly handled: number }> {
  let isGone = false;
  request.incoming.whenGone(() => (isGone = true));
  const remove = async (name: string): Promise<number | HttpProblem> => {
    try {
      const key = request.keyOf(binaryBytes(name));
      if (type !== undefined && (await asking(request, key)(TYPE)) !== type) return 0;
      return Number(await write(partOf(request, key), commandOf(key, keyCalls.remove())));
    } catch (error) {
      if (error instanceof HttpProblem) return error;
      throw error;
    }
  };
  const body: z.infer<typeof outcome> = { deleted: 0, kept: [], error: null };
  let next = 0;
  while (next < keys.length && body.error === null) {
    if (isGone) break;
    for (const result of await Promise.all(keys.slice(next, next + KEYS_AT_ONCE).map(remove))) {
      if (typeof result === "number") body.deleted += result;
      // After a failure the next step comes by the remaining keys again, and reports them.
      else if (body.error !== null) continue;
      else if (result.body.error.code !== "wrong-type") body.error = result.body.error;
      else body.kept.push({ key: jsonOf(binaryBytes(keys[next]!)), reason: result.message });
      if (body.error === null) next++;
    }
  }
  return { ...body, handled: next };
}

const deleteMatching = route("POST /delete-matching", {
  id: "deleteMatchingKeys",
  group: "Browsing",
  summary: "Delete the keys that fit a pattern",
  description:
    "One step of at most 1,000 keys, in byte order; go on until the cursor is null. Each key is deleted by itself, " +
    "as by DEL. Keys that are written meanwhile may or may not be deleted.",
  query: WRITING,
  body: z.strictObject({
    match: z.string().min(1).max(1024).meta({
      description: "A pattern as in SCAN, such as `user:*`; encoded as `keyEncoding` says.",
    }),
    type: SEARCH.type,
    cursor: PAGING.cursor,
  }),
  answers: { 200: { description: "What this step did.", schema: outcome.extend({ cursor: cursorOut }) } },
  async run(request) {
    const query = { ...request.query, ...request.body };
    // Shards take an empty pattern for "everything", which has to be asked for with `*`.
    if (patternOf(query).length === 0) throw malformed("match", "it is empty");
    const stretch = await walk({ ...request, query }, STEP_KEYS);
    const keys = stretch.keys.toSorted();
    // A repetition would find other keys, so no idempotency key could make it harmless.
    const { handled, ...body } = await deleteEach(withoutIdempotencyKey(request), keys.slice(0, STEP_KEYS));
    return { body: { ...body, cursor: handled < keys.length ? cursorAt(keys[handled]!) : stretch.cursor } };
  },
});

const deleteNamed = route("POST /delete-named", {
  id: "deleteNamedKeys",
  group: "Browsing",
  summary: "Delete these keys, and no others",
  description:
    "At most 1,000 keys. Each is deleted by itself, as by DEL, and only once under the same `Idempotency-Key`.",
  query: WRITING,
  headers: ["idempotency-key"],
  body: z.strictObject({ keys: bounded(STEP_KEYS, z.array(bytes).min(1)), type: SEARCH.type }),
  answers: {
    200: {
      description: "What was done.",
      schema: outcome.extend({
        handled: z.int().meta({ description: "How many keys, from the first on, need not be sent again." }),
      }),
    },
  },
  async run(request) {
    const { keys, type } = request.body;
    return {
      body: await deleteEach(
        request,
        keys.map((key) => binaryString(key)),
        type,
      ),
    };
  },
});

export const deletionRoutes: readonly DataRoute[] = [deleteMatching, deleteNamed];
