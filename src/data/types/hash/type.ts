/** Hashes: small ones are packed into their header, and others have one record for each field. */
import { elementCount, hasDeadlines, RESERVED_IDS } from "../../engine/records/header.ts";
import { elementScan } from "../../engine/keys/scan-steps.ts";
import { type DataType, SMALL_COLLECTION } from "../descriptor.ts";
import { commitCommand } from "./commit.ts";
import { liveFields } from "./deadlines.ts";
import { fieldExpiryCommands } from "./field-expiry.ts";
import { HASH, hashCommands, hashCounterCommands } from "./hashes.ts";
import { loadCommand } from "./load.ts";
import { rangeCommand } from "./range.ts";
import { wholeHash } from "./whole.ts";

/** Redis' default for hash-max-listpack-value. */
const SMALL_ELEMENT = 64;

export const hashType: DataType<"hash"> = {
  commands: [
    ...hashCommands,
    ...hashCounterCommands,
    ...fieldExpiryCommands,
    commitCommand,
    rangeCommand,
    loadCommand,
    elementScan(HASH, { id: 23, name: ".hscan" }, liveFields),
  ],
  whole: wholeHash,
  encoding: (header, elements) =>
    elementCount(header) <= SMALL_COLLECTION &&
    elements.every(
      ({ id, value }) =>
        (hasDeadlines(header) && id >= RESERVED_IDS) || Math.max(id.length, value.length) <= SMALL_ELEMENT,
    )
      ? hasDeadlines(header)
        ? "listpackex"
        : "listpack"
      : "hashtable",
};
