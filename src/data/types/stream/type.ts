/** Streams and their consumer groups (RECORDS.md). */
import { binaryString } from "../../../core/bytes.ts";
import { unlessRefused } from "../../engine/refusal.ts";
import type { DataType } from "../descriptor.ts";
import { addingCommands } from "./adding.ts";
import { entryCommands } from "./entries.ts";
import { infoCommand } from "./info.ts";
import { linkingCommands } from "./linking.ts";
import { managingCommands } from "./managing.ts";
import { pendingCommands } from "./pending.ts";
import { readingCommands } from "./reading.ts";
import { settlingCommands } from "./settling.ts";
import { replaceByStream, wholeStream } from "./whole.ts";

export const streamType: DataType<"stream"> = {
  commands: [
    ...addingCommands,
    ...entryCommands,
    ...readingCommands,
    ...pendingCommands,
    infoCommand,
    ...managingCommands,
    ...linkingCommands,
    ...settlingCommands,
  ],
  whole: {
    read: (records, context, _key, header) => unlessRefused(wholeStream(records, context, header)),
    replace: (records, context, key, value) =>
      unlessRefused(replaceByStream(records, context, binaryString(key), value)),
  },
};
