/** The operations of batches and transactions. Each is one command on one key; add new kinds to `KINDS`. */
import { z } from "zod";
import type { Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { isAbsentVersion } from "../../../data/engine/keys.ts";
import { commandCall } from "./calls.ts";
import { countOf } from "./counters.ts";
import { bytes, bytesOut, integer, integerOut, jsonDuration, jsonOf } from "./inputs.ts";
import { operationKind, type OperationKind, REMOVED } from "./operation-kind.ts";
import { enqueueOperation } from "./queues/jobs.ts";
import { ackOperation } from "./queues/workers.ts";
import { ledgerOperations } from "./ledgers.ts";
import { listOperations } from "./lists.ts";
import { sortedSetOperations } from "./sorted-sets.ts";
import { streamOperations } from "./streams.ts";
import { placeOperations } from "./places.ts";

const members = z.array(bytes).min(1);
const ADDED = {
  gives: z.strictObject({ added: z.int() }),
  result: (reply: Reply) => ({ added: Number(reply) }),
};

const KINDS: Readonly<Record<string, OperationKind>> = {
  get: operationKind({
    takes: {},
    call: (key) => commandCall("get", key),
    gives: z.strictObject({ value: bytesOut.nullable() }),
    result: (reply) => ({ value: reply === null ? null : jsonOf(reply as Uint8Array) }),
  }),
  version: operationKind({
    takes: {},
    call: (key) => commandCall(".version", key),
    gives: z.strictObject({ version: z.int().nullable() }),
    result: (reply) => ({ version: isAbsentVersion(Number(reply)) ? null : Number(reply) }),
  }),
  put: operationKind({
    takes: { value: bytes, ttl: jsonDuration.optional() },
    call: (key, { value, ttl }) => commandCall("set", key, value, ttl === undefined ? [] : ["px", ttl]),
    gives: z.strictObject({}),
    result: () => ({}),
  }),
  delete: operationKind({
    takes: {},
    call: (key) => commandCall("del", key),
    gives: z.strictObject({ deleted: z.boolean() }),
    result: (reply) => ({ deleted: reply === 1 }),
  }),
  increment: operationKind({
    takes: { by: integer.default("1") },
    call: (key, { by }) => commandCall("incrby", key, by),
    gives: z.strictObject({ value: integerOut }),
    result: (reply) => ({ value: countOf(reply) }),
  }),
  add: operationKind({
    takes: { members },
    call: (key, given) => commandCall("sadd", key, given.members),
    ...ADDED,
  }),
  remove: operationKind({
    takes: { members },
    call: (key, given) => commandCall("srem", key, given.members),
    ...REMOVED,
  }),
  setField: operationKind({
    takes: { field: bytes, value: bytes },
    call: (key, { field, value }) => commandCall("hset", key, field, value),
    ...ADDED,
  }),
  removeField: operationKind({
    takes: { field: bytes },
    call: (key, { field }) => commandCall("hdel", key, field),
    ...REMOVED,
  }),
  ...ledgerOperations,
  ...listOperations,
  ...sortedSetOperations,
  ...placeOperations,
  ...streamOperations,
  enqueue: enqueueOperation,
  ack: ackOperation,
};

interface Operation {
  readonly op: string;
}

/** Any operation, with the fields that say where its key is. */
export function operationAt<Place extends z.ZodRawShape>(
  place: Place,
): z.ZodType<Operation & z.infer<z.ZodObject<Place>>> {
  const [first, ...others] = Object.entries(KINDS).map(([op, { takes }]) =>
    z.strictObject({ op: z.literal(op), ...(place as z.ZodRawShape), ...takes }),
  );
  const schema: z.ZodType = z.discriminatedUnion("op", [first!, ...others]);
  return schema as z.ZodType<Operation & z.infer<z.ZodObject<Place>>>;
}

export const RESULTS: readonly z.ZodType[] = [...new Set(Object.values(KINDS).map(({ gives }) => gives))];

/** `key`: as the shards know it. */
export const callOf = (operation: Operation, key: Uint8Array): CommandCall =>
  KINDS[operation.op]!.call(key, operation);

export const resultOf = ({ op }: Operation, reply: Reply): unknown => KINDS[op]!.result(reply);

/** Of a key in `if`. */
export const expectedVersion = z
  .int()
  .min(0)
  .nullable()
  .meta({ description: "The number in its ETag; null: absent." });
