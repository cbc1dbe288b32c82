/** Streams and their consumer groups (RECORDS.md). */
import { binaryString } from "../../../core/bytes.ts";
import type { Failure } from "../../../core/reply.ts";
import { failureOf } from "../../engine/refusal.ts";
import type { Work } from "../../engine/work.ts";
import type { DataType } from "../descriptor.ts";
import { addingCommands } from "./adding.ts";
import { entryCommands } from "./entries.ts";
import { infoCommand } from "./info.ts";
import { managingCommands } from "./managing.ts";
import { pendingCommands } from "./pending.ts";
import { readingCommands } from "./reading.ts";
import { replaceByStream, wholeStream } from "./whole.ts";

export const streamType: DataType<"stream"> = {
  commands: [
    ...addingCommands,
    ...entryCommands,
    ...readingCommands,
    ...pendingCommands,
    infoCommand,
    ...managingCommands,
  ],
  whole: {
    read: (records, context, _key, header) => unlessRefused(wholeStream(records, context, header)),
    replace: (records, context, key, value) =>
      unlessRefused(replaceByStream(records, context, binaryString(key), value)),
  },
};

function* unlessRefused<T>(work: Work<T>): Work<T | Failure> {
  try {
    return yield* work;
  } catch (error) {
    return failureOf(error);
  }
}
