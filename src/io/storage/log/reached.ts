/**
 * `newest.json`, in the log's folder, names the newest segment with an acknowledged batch. Without it, the
 * loss or truncation of the newest segments would go unnoticed. It is written once per segment, after the
 * fact: a stale number only weakens the check.
 */
import type { Disk, Done } from "../../../core/world.ts";
import { decodeChecked, encodeChecked } from "../checked-json.ts";

const pathOf = (folder: string): string => `${folder}/newest.json`;

/**
 * 0 when nothing is known: there is no such file, or it is damaged, and written anew when the log is open.
 */
export function readReached(disk: Disk, folder: string, done: Done<number>): void {
  disk.readAll(pathOf(folder), (error, bytes) => {
    if (error !== null) {
      if (error.kind === "missing") done(null, 0);
      else done(error);
      return;
    }
    const reading = decodeChecked(bytes!);
    const segment = reading.type === "fields" && reading.isChecked ? reading.fields["segment"] : 0;
    done(null, typeof segment === "number" ? segment : 0);
  });
}

export function writeReached(disk: Disk, folder: string, segment: number, done: Done): void {
  disk.replace(pathOf(folder), encodeChecked({ segment }), done);
}
