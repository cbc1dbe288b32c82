/** Sets: one empty record for each member. */
import { binaryBytes } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { wholeEntries } from "../../engine/keys/elements.ts";
import { elementCount } from "../../engine/records/header.ts";
import { elementScan } from "../../engine/keys/scan-steps.ts";
import { inPieces } from "../../engine/work.ts";
import { type DataType, SMALL_COLLECTION } from "../descriptor.ts";
import { replacing } from "../value.ts";
import { setAlgebraCommands } from "./set-algebra.ts";
import { randomMemberCommands, sadd, SET, setCommands } from "./sets.ts";

export const setType: DataType<"set"> = {
  commands: [
    ...setCommands,
    ...randomMemberCommands,
    ...setAlgebraCommands,
    elementScan(SET, { id: 24, name: ".sscan" }),
  ],
  whole: {
    loadsElements: true,
    *read(records, context, key) {
      const entries = wholeEntries(records, context, key, SET);
      if (entries instanceof Failure) return entries;
      const elements: Uint8Array[] = [];
      yield* inPieces(entries, ({ id }) => elements.push(binaryBytes(id)));
      return { type: "set", elements };
    },
    replace: replacing((records, context, key, { elements }) => sadd(records, [key, ...elements], context)),
  },
  encoding: (header, elements) =>
    elementCount(header) <= SMALL_COLLECTION && elements.every(({ id }) => isInteger(id))
      ? "intset"
      : "hashtable",
};

function isInteger(id: string): boolean {
  return /^(?:0|-?[1-9]\d{0,18})$/.test(id) && BigInt.asIntN(64, BigInt(id)) === BigInt(id);
}
