/** `starts.json` notes when a node has started, so that it can report that it keeps restarting. */
import type { Millis } from "../../core/replication/machine.ts";
import { type Clock, type Disk, DiskError, type Logger } from "../../core/world.ts";
import { decodeChecked, encodeChecked } from "../../io/storage/checked-json.ts";

const FILE = "starts.json";
const HOUR_MS = 3_600_000;

interface Parts {
  readonly clock: Pick<Clock, "wall">;
  readonly disk: Pick<Disk, "readNow" | "replace">;
  readonly log: Pick<Logger, "debug">;
}

/** The times of the restarts, or null before the first start. A damaged file must not keep the node from starting. */
function readRestarts(disk: Parts["disk"]): readonly Millis[] | null {
  try {
    const reading = decodeChecked(disk.readNow(FILE));
    return reading.type === "fields" && reading.isChecked ? (reading.fields["restarts"] as Millis[]) : null;
  } catch (error) {
    if (error instanceof DiskError) return null;
    throw error;
  }
}

/** Notes this start. Returns a function that counts the restarts of the last hour. */
export function noteStart({ clock, disk, log }: Parts): () => number {
  const isRecent = (time: Millis): boolean => Math.abs(clock.wall() - time) < HOUR_MS;
  const restarts = readRestarts(disk)?.filter(isRecent).concat(clock.wall()) ?? [];
  disk.replace(FILE, encodeChecked({ restarts }), (error) => {
    // The log reports a disk that is full or fails.
    if (error !== null) log.debug({ problem: error.message }, "could not note the start");
  });
  return () => restarts.filter(isRecent).length;
}
