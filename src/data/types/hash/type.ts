/** Hashes: one record for each field. */
import { binaryBytes } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { wholeEntries } from "../../engine/elements.ts";
import { elementCount } from "../../engine/header.ts";
import { elementScan } from "../../engine/scan-steps.ts";
import { inPieces } from "../../engine/work.ts";
import { type DataType, SMALL_COLLECTION } from "../descriptor.ts";
import { replacing } from "../value.ts";
import { inOrder } from "./field-order.ts";
import { hashCounterCommands } from "./hash-counters.ts";
import { HASH, hashCommands, hset } from "./hashes.ts";

/** Redis' default for hash-max-listpack-value. */
const SMALL_ELEMENT = 64;

export const hashType: DataType<"hash"> = {
  commands: [...hashCommands, ...hashCounterCommands, elementScan(HASH, { id: 23, name: ".hscan" })],
  whole: {
    loadsElements: true,
    *read(records, context, key, header) {
      const entries = wholeEntries(records, context, key, HASH);
      if (entries instanceof Failure) return entries;
      const elements: Uint8Array[] = [];
      yield* inPieces(inOrder(header, entries), ({ id, value }) => elements.push(binaryBytes(id), value));
      return { type: "hash", elements };
    },
    replace: replacing((records, context, key, { elements }) => hset(records, [key, ...elements], context)),
  },
  encoding: (header, elements) =>
    elementCount(header) <= SMALL_COLLECTION &&
    elements.every(({ id, value }) => id.length <= SMALL_ELEMENT && value.length <= SMALL_ELEMENT)
      ? "listpack"
      : "hashtable",
};
