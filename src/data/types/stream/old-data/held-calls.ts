/** Holds back the calls of copies of release 0.3.0 (src/data/OLD-DATA.md). */
import { keepsHold } from "../../../../api/objects/entry-details.ts";
import { decodeEntry } from "../../../../api/objects/entry.ts";
import { SINCE } from "../../../../core/versions.ts";
import { decodeId, firstIdAt } from "../ids.ts";
import type { Stream } from "../stream.ts";

/** These bounds are part of the log format. A hold ends after so much time, or so many entries or bytes. */
const MAX_HOLD_MS = 1500;
const MAX_ENTRIES = 64;
const MAX_BYTES = 1024 * 1024;
/** Holds and checkpoints are shorter, so other entries need no decoding. */
const MAX_NOTICE_BYTES = 192;

/** An entry of that release with calls begins with `[1`, and ends with `]` but not with `[]]`. */
const hasOldCalls = (bytes: Uint8Array): boolean =>
  bytes[1] === 0x31 && bytes.at(-1) === 0x5d && bytes.at(-3) !== 0x5b;

export function isHeldBack(stream: Stream, value: Uint8Array): boolean {
  const { clusterVersion, time } = stream.command.context;
  if (clusterVersion < SINCE.linkedAppends || !hasOldCalls(value)) return false;
  const { entries } = stream;
  const released = new Set<string>();
  for (let back = 1, bytes = 0; back <= Math.min(MAX_ENTRIES, entries.size) && bytes < MAX_BYTES; back++) {
    const at = entries.at(entries.size - back);
    const id = decodeId(at.key());
    // Ids lie ahead after the log time was set back, and such a hold must not last until then.
    if (id < firstIdAt(time - MAX_HOLD_MS) || id >= firstIdAt(time + 1)) return false;
    const earlier = stream.fieldsOf(at.value()).at(-1)!;
    if (hasOldCalls(earlier)) return false;
    bytes += earlier.length;
    const entry = earlier.length > MAX_NOTICE_BYTES ? null : decodeEntry(earlier);
    if (entry === null || keepsHold(entry)) continue;
    if (entry.isHold !== true) released.add(entry.writer);
    else if (!released.has(entry.writer)) return true;
  }
  return false;
}
