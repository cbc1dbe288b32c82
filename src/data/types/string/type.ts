/** Strings, and the counters, bitmaps and HyperLogLogs that they hold. */
import { binaryString } from "../../../core/bytes.ts";
import { parseInteger } from "../../engine/arguments/numbers.ts";
import { stringValue } from "../../engine/records/header.ts";
import { storeString } from "../../engine/keys/keys.ts";
import type { DataType } from "../descriptor.ts";
import { replacing } from "../value.ts";
import { bitFieldCommands } from "./bit-fields.ts";
import { bitopCommand } from "./bit-operations.ts";
import { bitCommands } from "./bits.ts";
import { boundedCounterCommands } from "./bounded-counters.ts";
import { comparingCommands } from "./comparing.ts";
import { counterCommands } from "./counters.ts";
import { hyperLogLogCommands } from "./hyperloglog/commands.ts";
import { lcsCommands } from "./lcs.ts";
import { msetexCommand } from "./set-expiring.ts";
import { stringPartCommands } from "./string-parts.ts";
import { stringCommands } from "./strings.ts";

/** Redis embeds a string of up to this length in its object. */
const SHORT_STRING = 44;

export const stringType: DataType<"string"> = {
  commands: [
    ...stringCommands,
    ...stringPartCommands,
    ...bitCommands,
    ...bitFieldCommands,
    bitopCommand,
    ...hyperLogLogCommands,
    ...lcsCommands,
    ...counterCommands,
    ...comparingCommands,
    msetexCommand,
    ...boundedCounterCommands,
  ],
  /* oxlint-disable require-yield -- A string is one record, so there is nothing to pause between. */
  whole: {
    *read(_records, _context, _key, header) {
      return { type: "string", bytes: stringValue(header) };
    },
    replace: replacing(function* (records, context, key, { bytes }) {
      storeString(records, context, binaryString(key), undefined, bytes, 0);
    }),
  },
  /* oxlint-enable require-yield */
  encoding(header) {
    const value = stringValue(header);
    if (parseInteger(value) !== undefined) return "int";
    return value.length <= SHORT_STRING ? "embstr" : "raw";
  },
};
