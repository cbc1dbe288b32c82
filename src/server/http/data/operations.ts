/** The operations of batches and transactions. Each is one command on one key; add new kinds to `KINDS`. */
import { z } from "zod";
import type { Reply } from "../../../core/reply.ts";
import { isAbsentVersion } from "../../../data/engine/keys/keys.ts";
import { ADDED, commandOf, operationKind, type OperationKind, REMOVED } from "./calls.ts";
import { bytesOut, duration, integer, integerOf, integerOut, jsonOf } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { ledgerOperations } from "./ledgers.ts";
import { listOperations } from "./lists.ts";
import { placeOperations } from "./places.ts";
import { enqueueOperation } from "./queues/jobs.ts";
import { ackOperation } from "./queues/workers.ts";
import { setOperations } from "./sets.ts";
import { sortedSetOperations } from "./sorted-sets.ts";
import { streamOperations } from "./streams.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import * as keyCalls from "../../../api/types/key/calls.ts";
import * as stringCalls from "../../../api/types/string/calls.ts";

const KINDS: Readonly<Record<string, OperationKind>> = {
  get: operationKind({
    takes: {},
    call: stringCalls.get,
    gives: z.strictObject({ value: bytesOut.nullable() }),
    result: (value) => ({ value: value && jsonOf(value) }),
  }),
  version: operationKind({
    takes: {},
    call: keyCalls.version,
    gives: z.strictObject({ version: z.int().nullable() }),
    result: (version) => ({ version: isAbsentVersion(version) ? null : version }),
  }),
  put: operationKind({
    takes: { value: bytes, ttl: duration.optional() },
    call: ({ value, ttl }) => stringCalls.set(value, { px: ttl }),
    gives: z.strictObject({}),
    result: () => ({}),
  }),
  delete: operationKind({
    takes: {},
    call: keyCalls.remove,
    gives: z.strictObject({ deleted: z.boolean() }),
    result: (deleted) => ({ deleted }),
  }),
  increment: operationKind({
    takes: { by: integer.default("1") },
    call: ({ by }) => stringCalls.increment(by),
    gives: z.strictObject({ value: integerOut }),
    result: (sum) => ({ value: integerOf(sum) }),
  }),
  add: setOperations.addMembers,
  remove: setOperations.removeMembers,
  setField: operationKind({
    takes: { field: bytes, value: bytes },
    call: ({ field, value }) => hashCalls.set([[field, value]]),
    ...ADDED,
  }),
  removeField: operationKind({
    takes: { field: bytes },
    call: ({ field }) => hashCalls.remove([field]),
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

function resultText(gives: z.ZodType): string {
  const fields = gives instanceof z.ZodObject ? Object.keys(gives.shape) : [];
  return `Its result has ${fields.map((field) => `\`${field}\``).join(", ") || "no fields"}.`;
}

/** Any operation, with the fields that say where its key is. */
export function operationAt<Place extends z.ZodRawShape>(
  place: Place,
): z.ZodType<Operation & z.infer<z.ZodObject<Place>>> {
  const [first, ...others] = Object.entries(KINDS).map(([op, { takes, gives }]) =>
    z.strictObject({ op: z.literal(op).describe(resultText(gives)), ...(place as z.ZodRawShape), ...takes }),
  );
  const schema: z.ZodType = z.discriminatedUnion("op", [first!, ...others]);
  return schema as z.ZodType<Operation & z.infer<z.ZodObject<Place>>>;
}

export const RESULTS: readonly z.ZodType[] = [...new Set(Object.values(KINDS).map(({ gives }) => gives))];

/** The operation's command, and how its reply becomes its result. `key`: as the shards know it. */
export function prepare(operation: Operation, key: Uint8Array) {
  const kind = KINDS[operation.op]!;
  const call = kind.call(operation, key);
  return { command: commandOf(key, call), resultOf: (reply: Reply) => kind.result(call.decode(reply)) };
}

/** The expected version of a key in `if`. */
export const expectedVersion = z
  .int()
  .min(0)
  .nullable()
  .meta({ description: "The number in its ETag; null: absent." });
