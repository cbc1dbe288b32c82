/** A hash as one value, with the deadlines of its fields. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { EXPIRY_UNITS } from "../../engine/arguments/expiry-time.ts";
import { wholeEntries } from "../../engine/keys/elements.ts";
import { hasDeadlines, RESERVED_IDS } from "../../engine/records/header.ts";
import { copyOf } from "../../engine/records/slab.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, mapped, type Work } from "../../engine/work.ts";
import {
  type ExpiringHash,
  hasExpiringFields,
  type PlainValue,
  replacing,
  type WholeValue,
} from "../value.ts";
import { liveFields } from "./deadlines.ts";
import { inOrder } from "./field-order.ts";
import { Fields, RESERVED_NAME } from "./fields.ts";
import { HASH, hset } from "./hashes.ts";

type Hash = Extract<PlainValue, { readonly elements: unknown }> & { readonly type: "hash" };

const isReserved = (name: Uint8Array): boolean =>
  name.length >= RESERVED_IDS.length && binaryString(name.subarray(0, RESERVED_IDS.length)) === RESERVED_IDS;

/** Fields whose deadline has passed are left out. */
function* storeExpiring(
  records: RecordWriter,
  context: ShardContext,
  key: Uint8Array,
  { elements, deadlines }: ExpiringHash,
): Work<void> {
  const fields = new Fields(records, context, binaryString(key), undefined);
  yield* inPieces(deadlines, (deadline, at) => {
    if (deadline !== 0 && deadline <= context.time) return;
    const field = binaryString(elements[2 * at]!);
    fields.set(field, copyOf(elements[2 * at + 1]!));
    if (deadline !== 0) fields.expire(field, deadline, EXPIRY_UNITS.pxat);
  });
  yield* fields.save(records);
}

const replaceHash = replacing<Hash>((records, context, key, value) =>
  hasExpiringFields(value)
    ? storeExpiring(records, context, key, value)
    : hset(records, [key, ...value.elements], context),
);

export const wholeHash: WholeValue<Hash> = {
  loadsElements: true,
  *read(records, context, key, header) {
    const entries = wholeEntries(records, context, key, HASH);
    if (entries instanceof Failure) return entries;
    const live = yield* liveFields(records, context, header, inOrder(header, entries));
    const elements: Uint8Array[] = [];
    yield* inPieces(live, ({ id, value }) => elements.push(binaryBytes(id), value));
    if (!hasDeadlines(header)) return { type: "hash", elements };
    const fields = new Fields(records, context, key, header);
    const deadlines = yield* mapped(live, ({ id }) => fields.deadlineOf(id));
    return { type: "hash", elements, ...(deadlines.some((at) => at !== 0) && { deadlines }) };
  },
  *replace(records, context, key, value) {
    if (hasExpiringFields(value) && value.elements.some((each, at) => at % 2 === 0 && isReserved(each)))
      return RESERVED_NAME;
    return yield* replaceHash(records, context, key, value);
  },
};
