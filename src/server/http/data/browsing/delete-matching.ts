/** Deleting the keys that fit a pattern, a bounded step at a time. */
import { z } from "zod";
import { binaryBytes } from "../../../../core/bytes.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import { HttpProblem } from "../../problems.ts";
import { commandOf, malformed, write } from "../calls.ts";
import { bytesOut, cursorOut, jsonOf, PAGING, WRITING } from "../inputs.ts";
import { type DataRoute, route } from "../route.ts";
import { cursorAt, patternOf, SEARCH, walk } from "./walk.ts";

const STEP_KEYS = 1000;
/** Other clients' writes wait behind at most this many. */
const KEYS_AT_ONCE = 250;

const step = z.strictObject({
  deleted: z.int(),
  kept: z.array(z.strictObject({ key: bytesOut, reason: z.string() })).meta({
    description: "Keys that DEL refuses: ledgers, and directories whose servers hold leases.",
  }),
  error: z
    .strictObject({ code: z.string(), message: z.string(), hint: z.string(), definite: z.boolean() })
    .nullable()
    .meta({ description: "Why the step ended early; its cursor then begins at the key that failed." }),
  cursor: cursorOut,
});

export const deleteMatchingRoute: DataRoute = route("POST /delete-matching", {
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
  answers: { 200: { description: "What this step did.", schema: step } },
  async run(request) {
    const query = { ...request.query, ...request.body };
    // Shards take an empty pattern for "everything", which has to be asked for with `*`.
    if (patternOf(query).length === 0) throw malformed("match", "it is empty");
    const { incoming } = request;
    // An idempotency key stands for one write, and these are many.
    const headers = { ...incoming.headers, "idempotency-key": undefined, "idempotency-expires": undefined };
    const writing = { ...request, incoming: { ...incoming, headers } };
    let isGone = false;
    incoming.whenGone(() => (isGone = true));

    const stretch = await walk({ ...request, query }, STEP_KEYS);
    const keys = stretch.keys.toSorted();
    const remove = (key: string): Promise<number | HttpProblem> =>
      write(writing, commandOf(request.keyOf(binaryBytes(key)), keyCalls.remove())).then(
        Number,
        (error: unknown) => {
          if (error instanceof HttpProblem) return error;
          throw error;
        },
      );
    const body: z.infer<typeof step> = { deleted: 0, kept: [], error: null, cursor: null };
    let next = 0;
    while (next < Math.min(keys.length, STEP_KEYS) && body.error === null) {
      if (isGone) break;
      const outcomes = await Promise.all(keys.slice(next, next + KEYS_AT_ONCE).map(remove));
      for (const outcome of outcomes) {
        if (typeof outcome === "number") body.deleted += outcome;
        // After a failure the next step comes by the remaining keys again, and reports them.
        else if (body.error !== null) continue;
        else if (outcome.body.error.code !== "wrong-type") body.error = outcome.body.error;
        else body.kept.push({ key: jsonOf(binaryBytes(keys[next]!)), reason: outcome.message });
        if (body.error === null) next++;
      }
    }
    return { body: { ...body, cursor: next < keys.length ? cursorAt(keys[next]!) : stretch.cursor } };
  },
});
