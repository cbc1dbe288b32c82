/** Transactions that hold keys of a keyspace while their outcome is not known there. */
import { z } from "zod";
import { promisesOf } from "../../../core/replication/replications.ts";
import { type AttemptId, coordinatorOf, stampOf } from "../../../data/engine/log/transaction-steps.ts";
import { preparedOf, type PreparedPart, SHOWN } from "../../../data/shard/transactions/in-doubt.ts";
import { HttpProblem } from "../problems.ts";
import { readShard } from "./calls.ts";
import { bytesOut, COMMON, cursorOut, duration, jsonOf, PAGING } from "./inputs.ts";
import { answering, route } from "./route.ts";
import { transactionId } from "../../schemas/fields.ts";

const SHARD_TIMEOUT_MS = 2000;

const transaction = z.strictObject({
  id: z.string(),
  age: z.int().describe("Milliseconds since it began, by its coordinator's clock and this node's."),
  coordinator: z.int().describe("The id of a node."),
  decider: z.int().describe("The group whose log has the outcome."),
  parts: z.array(
    z.strictObject({
      group: z.int(),
      shard: z.int(),
      held: z.int().describe("How many keys it holds there."),
      keys: z
        .array(z.strictObject({ key: bytesOut, access: z.enum(["read", "write"]) }))
        .describe(
          `Up to ${SHOWN.keys} of them, with their keyspace's prefix, cut after ${SHOWN.keyBytes} bytes.`,
        ),
    }),
  ),
});

type InDoubt = z.infer<typeof transaction>;
type PlacedPart = PreparedPart & { readonly group: number; readonly shard: number };

/** The oldest first. */
function transactionsOf(parts: readonly PlacedPart[], now: number): InDoubt[] {
  const found = new Map<AttemptId, InDoubt>();
  for (const { id, decider, group, shard, held, written, keys } of parts) {
    const age = Math.max(0, Math.round(now - stampOf(id) / 1000));
    if (!found.has(id)) found.set(id, { id, age, coordinator: coordinatorOf(id), decider, parts: [] });
    found.get(id)!.parts.push({
      group,
      shard,
      held,
      keys: keys.map((key, i) => ({ key: jsonOf(key), access: i < written ? "write" : "read" })),
    });
  }
  return [...found.keys()].sort().map((id) => found.get(id)!);
}

export const inDoubtRoute = route("GET /transactions", {
  id: "listTransactionsInDoubt",
  group: "Batches",
  summary: "List the transactions in doubt that hold keys of a keyspace",
  description:
    "The oldest first. It reads any replica of each shard, so it needs no majority. `POST /v1/admin` with " +
    "`transaction-settle` ends a part as its decider says.",
  query: {
    ...COMMON,
    limit: PAGING.limit,
    cursor: transactionId.optional().describe("The id to begin with."),
    olderThan: duration.optional().describe("Such as 1s: leaves out those that are merely under way."),
  },
  answers: answering("A page of transactions.", {
    transactions: z.array(transaction),
    unreachable: z.array(z.int()).describe("Shards that did not answer, and may have more."),
    cursor: cursorOut,
  }),
  async run(request) {
    const { limit, cursor = "", olderThan = 0, timeout = SHARD_TIMEOUT_MS } = request.query;
    const { replication, shardList } = request.incoming.keyspace;
    const stale = { ...request, query: { timeout, consistency: "stale" as const } };
    const args = [Buffer.from(cursor), Buffer.from(String(limit + 1))];
    const unreachable: number[] = [];
    const parts = (promisesOf(replication).ordered ? shardList : []).map(async ({ group, shard }) => {
      try {
        const reply = await readShard(stale, group, ".prepared", args);
        return preparedOf(reply).map((part) => ({ ...part, group, shard }));
      } catch (error) {
        if (!(error instanceof HttpProblem)) throw error;
        unreachable.push(shard);
        return [];
      }
    });
    const now = Date.now();
    const all = transactionsOf((await Promise.all(parts)).flat(), now).filter(({ age }) => age >= olderThan);
    unreachable.sort((a, b) => a - b);
    return { body: { transactions: all.slice(0, limit), unreachable, cursor: all[limit]?.id ?? null } };
  },
});
