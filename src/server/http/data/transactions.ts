/** Operations on any ordered keyspaces, all or none. */
import { z } from "zod";
import type { WatchedKey } from "../../../api/operation.ts";
import { invariant } from "../../../core/assert.ts";
import { isAbsentVersion } from "../../../data/engine/keys/keys.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { transact } from "./calls.ts";
import { catchUp, lacksKeyspace } from "./catching-up.ts";
import { fence } from "./fences.ts";
import { bounded, WRITING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { expectedVersion, operationAt, prepare, RESULTS } from "./operations.ts";
import { type DataRoute, keyIn, route } from "./route.ts";

/** They are checked in one piece, while the node does nothing else. */
const MAX_OPERATIONS = 20_000;

/** In an atomic transaction every version of an absent key stands for "absent". */
const ABSENT = 1;

const place = { keyspace: z.string().max(63).default(DEFAULT_KEYSPACE), key: bytes };

const version = expectedVersion.refine(
  (given) => given === null || !isAbsentVersion(given),
  "no key ever has this version: expected the number in an ETag, or null",
);

export const transactionRoute: DataRoute = route("POST /v1/transactions", {
  id: "transaction",
  group: "Batches",
  summary: "Operations on several keyspaces and shards, all or none",
  description:
    "Strictly serializable over any keyspaces that do not merge. Each operation sees those before it. If one is refused, " +
    "its error is the answer and nothing is done. Needs the role `write` where it writes, and `read` where it only reads.",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  body: z.strictObject({
    operations: bounded(MAX_OPERATIONS, z.array(operationAt(place)).min(1)),
    if: bounded(MAX_OPERATIONS, z.array(z.strictObject({ ...place, version })))
      .default([])
      .meta({ description: "Keys and the versions that they must still have." }),
    fence: fence.optional(),
  }),
  answers: {
    200: {
      description: "One result for each operation, in order.",
      schema: z.strictObject({ results: z.array(z.union(RESULTS)) }),
    },
    409: {
      description: "A key has another type, the fence is stale, or a keyspace merges; nothing was changed.",
      schema: null,
    },
    412: {
      description: "The key that the message names has another version; nothing was changed.",
      schema: null,
    },
  },
  async run(request) {
    const { incoming, body } = request;
    const { node } = incoming;
    if ([...body.operations, ...body.if].some(({ keyspace }) => lacksKeyspace(node, keyspace)))
      await catchUp(node);
    const prepared = body.operations.map((each) => {
      const one = prepare(each, keyIn(incoming, each));
      incoming.demand(each.keyspace, one.command.spec.access);
      return one;
    });
    const calls = prepared.map(({ command }) => command);
    const watched = body.if.map((each): WatchedKey => ({
      key: keyIn(incoming, each),
      version: each.version ?? ABSENT,
    }));
    const replies = await transact(request, calls, watched, { mode: "atomic", fence: body.fence });
    invariant(replies !== null, "an atomic transaction names the key that has changed");
    return { body: { results: prepared.map(({ resultOf }, i) => resultOf(replies[i]!)) } };
  },
});
