/** Several operations as one step, atomic within one shard. */
import { z } from "zod";
import { keyGroupOf } from "../../../core/placement/hash-slot.ts";
import { Failure } from "../../../core/reply.ts";
import type { WatchedKey } from "../../../api/operation.ts";
import * as keyCalls from "../../../api/types/key/calls.ts";
import { problem } from "../problems.ts";
import { ask, preconditionFailed, problemOf, read, transact, type WriteRequest } from "./calls.ts";
import { WRITING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { expectedVersion, operationAt, prepare, RESULTS } from "./operations.ts";
import { type DataRoute, route } from "./route.ts";

const MAX_OPERATIONS = 1000;

const body = z.strictObject({
  operations: z
    .array(operationAt({ key: bytes }))
    .min(1)
    .max(MAX_OPERATIONS),
  if: z
    .array(z.strictObject({ key: bytes, version: expectedVersion }))
    .max(MAX_OPERATIONS)
    .default([])
    .meta({ description: "Keys and the versions that they must still have." }),
});

const error = z.strictObject({
  code: z.string(),
  message: z.string(),
  hint: z.string(),
  definite: z.boolean(),
});
const results = z.array(z.union([...RESULTS, z.strictObject({ error })]));

const batch = route("POST /batch", {
  id: "batch",
  group: "Batches",
  summary: "Several operations as one atomic step",
  description:
    "All keys must be in one shard: give them a common `{tag}`. The operations become visible together. One that is refused " +
    "because of its key's type has `{ error }` as its result; the others are done. With `if`, " +
    "nothing is done unless every key there still has its version.",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  body,
  answers: {
    200: {
      description: "One result for each operation, in order.",
      schema: z.strictObject({ results }),
    },
    409: { description: "The keys are in different shards.", schema: null },
    412: { description: "A key has another version; nothing was changed.", schema: null },
  },
  async run(request) {
    const prepared = request.body.operations.map((each) => prepare(each, request.keyOf(each.key)));
    const calls = prepared.map(({ command }) => command);
    const watched = await watchedKeys(request);
    refuseSeveralShards(request);
    const replies = await transact(request, calls, watched);
    if (replies === null) throw preconditionFailed("A key of `if` has another version.");
    const each = replies.map((reply, i) =>
      reply instanceof Failure ? problemOf(reply).body : prepared[i]!.resultOf(reply),
    );
    return { body: { results: each } };
  },
});

export const batchRoutes: readonly DataRoute[] = [batch];

type Request = WriteRequest<z.infer<typeof body>>;

function refuseSeveralShards({ incoming, body, keyOf }: Request): void {
  const { hasKeyGroups, layout } = incoming.keyspace;
  const keys = [...body.operations, ...body.if].map(({ key }) => keyOf(key));
  const groups = new Set(
    keys.map((key) => (hasKeyGroups ? keyGroupOf(key) : incoming.node.groupOfKey(key, 0))),
  );
  if (groups.size > 1 && (hasKeyGroups || layout === undefined))
    throw problem("cross-shard", "The keys of a batch must be in one shard; /v1/transactions takes any.");
}

/** A key that has to be absent is watched under the version that its absence has now. */
async function watchedKeys(request: Request): Promise<readonly WatchedKey[]> {
  return Promise.all(
    request.body.if.map(async ({ key: outside, version }) => {
      const inside = request.keyOf(outside);
      if (version !== null) return { key: inside, version };
      const query = { ...request.query, consistency: "linearizable" } as const;
      const present = await ask(read, { ...request, query, key: inside }, keyCalls.version());
      if (present % 2 === 0) throw preconditionFailed("A key that `if` expects to be absent exists.");
      return { key: inside, version: present };
    }),
  );
}
