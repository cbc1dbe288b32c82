/** Tracks the last value that TIME returned to a script on this shard. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RecordWriter } from "../../core/records.ts";

const SPACE = "t";
const ID = "t";

/** In microseconds, and never the same twice, although a whole batch has one time. `now`: milliseconds. */
export function nextScriptTime(records: RecordWriter, now: number): number {
  const last = records.get(SPACE, ID);
  const microseconds = Math.max(now * 1000, (last === undefined ? 0 : Number(binaryString(last))) + 1);
  records.put(SPACE, ID, binaryBytes(String(microseconds)));
  return microseconds;
}

/** The log time was set back, and TIME goes with it. */
export function forgetScriptTime(records: RecordWriter): void {
  if (records.get(SPACE, ID) !== undefined) records.delete(SPACE, ID);
}
