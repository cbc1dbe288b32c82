/** A deleted served object keeps its hash for a while, which would keep a restore from bringing it back. */
import { isDeleted, MESSAGE_PREFIX, PROGRESS_FIELD, progressIn } from "../../../api/objects/served.ts";
import { binaryString } from "../../../core/bytes.ts";
import type { RecordReader } from "../../../core/records.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { allKeys, writeCommand } from "../../engine/define.ts";
import { type ElementRange, findElement, loadedElements, loadElements } from "../../engine/keys/elements.ts";
import { isCollection, typeName } from "../../engine/records/header.ts";
import { clearFoundKey, findKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";

/** The command does not pause between its keys. */
export const MAX_VACATED_KEYS = 256;

const FIRST_MESSAGE: ElementRange = { from: MESSAGE_PREFIX, limit: 1 };

const deletedAmong = (records: RecordReader, args: Args, context: ShardContext) =>
  args.flatMap((arg) => {
    const header = findKey(records, context, binaryString(arg));
    if (header === undefined || typeName(header) !== "hash") return [];
    const progress = progressIn(findElement(records, header, PROGRESS_FIELD));
    return progress !== null && isDeleted(progress) ? { arg, header, progress } : [];
  });

/**
 * `key ...` removes those of these distinct hashes whose objects are deleted. Answers the keys of deleted objects that
 * stay, because their messages or the runs of their triggers would be lost.
 */
export const vacateCommand: CommandSpec = writeCommand({
  id: 726,
  name: ".restore-vacate",
  cost: { work: "arguments", written: "arguments", reply: "values" },
  arity: -2,
  keys: allKeys,
  frees: true,
  lasting: true,
  peerVersion: SINCE.matchedRestores,
  ranges: (records, args, context) =>
    deletedAmong(records, args, context)
      .filter(({ progress }) => progress.isKept)
      .flatMap(({ header }) => loadElements(header, FIRST_MESSAGE)),
  run(records, args, context) {
    const busy: Uint8Array[] = [];
    let range = 0;
    for (const { arg, header, progress } of deletedAmong(records, args, context)) {
      const loaded = progress.isKept && isCollection(header) ? context.loaded[range++] : undefined;
      const field = progress.isKept
        ? loadedElements(header, FIRST_MESSAGE, loaded)!.entries[0]?.id
        : undefined;
      if (field?.startsWith(MESSAGE_PREFIX) || progress.tables?.backlog !== undefined) busy.push(arg);
      else clearFoundKey(records, context, binaryString(arg), header);
    }
    return busy;
  },
});
