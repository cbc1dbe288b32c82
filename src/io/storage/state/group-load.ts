/**
 * Loads many ranges under a shared byte limit, so that a union of a thousand large sets does not load them
 * all.
 */
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import type { DiskError } from "../../../core/world.ts";

/**
 * The number of ranges loaded concurrently. Part of the log's semantics, as it decides where loading stops.
 */
const GROUP = 4;

const NOT_LOADED: LoadedRange = { entries: [], more: true };

type Done = (error: DiskError | null, loaded?: readonly LoadedRange[]) => void;

/** The shared byte limit. Undefined if there is none, and all ranges belong to one load. */
export const totalBytesOf = (requests: readonly RangeRequest[]): number | undefined =>
  requests.length > GROUP ? requests[0]!.totalBytes : undefined;

export function bytesOf(ranges: readonly LoadedRange[]): number {
  let bytes = 0;
  for (const { entries } of ranges) for (const { id, value } of entries) bytes += id.length + value.length;
  return bytes;
}

export function loadInGroups(
  records: { load(requests: readonly RangeRequest[], done: Done): void },
  requests: readonly RangeRequest[],
  totalBytes: number,
  done: Done,
): void {
  const loaded: LoadedRange[] = [];
  let bytes = 0;
  const next = (): void =>
    records.load(requests.slice(loaded.length, loaded.length + GROUP), (error, group = []) => {
      if (error !== null) return done(error);
      loaded.push(...group);
      bytes += bytesOf(group);
      if (loaded.length < requests.length && bytes <= totalBytes) next();
      else
        done(
          null,
          requests.map((_, at) => loaded[at] ?? NOT_LOADED),
        );
    });
  next();
}
