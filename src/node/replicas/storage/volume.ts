/** Scales the log and the reserve down on a small volume, so that most of it holds data. */
import { STATE_LIMITS, type StateLimits } from "../../../io/storage/state/state-store.ts";
import type { NodeLimits } from "../../options.ts";

type Fitted = "logSegmentBytes" | "logRetainBytes" | "compactAtBytes" | "compactForcedAtBytes";

export interface StorageSizes
  extends Pick<NodeLimits, Fitted>, Pick<StateLimits, "flushBytes" | "reserveBytes"> {
  /** For deletions, beyond what the state store needs to merge its tables. */
  readonly deletionBytes: number;
  readonly ballastBytes: number;
}

const MIB = 1024 * 1024;
/** LevelDB rewrites its first level as a whole, which has 10 MiB on any volume. */
const FIRST_LEVEL = 12 * MIB;

/** The default sizes apply from 1 GiB on; the log that is kept for lagging replicas needs 4 GiB. */
export function fitToVolume(
  limits: Pick<NodeLimits, Fitted | "maxOverlayBytes">,
  volumeBytes: number,
): StorageSizes {
  const share = (most: number, part: number): number => Math.min(most, Math.ceil(volumeBytes / part));
  // Writers are slowed down from four times as much on, which has to be well before they are refused.
  const usualFlush = Math.min(STATE_LIMITS.flushBytes, Math.max(MIB, limits.maxOverlayBytes / 16));
  return {
    logSegmentBytes: share(limits.logSegmentBytes, 32),
    logRetainBytes: share(limits.logRetainBytes, 8),
    compactAtBytes: share(limits.compactAtBytes, 512),
    compactForcedAtBytes: share(limits.compactForcedAtBytes, 64),
    // An overlay that refuses writes must also be flushed, or they would be refused until it is old enough.
    flushBytes: share(Math.min(usualFlush, limits.maxOverlayBytes), 128),
    reserveBytes: Math.min(STATE_LIMITS.reserveBytes, FIRST_LEVEL + Math.ceil(volumeBytes / 12)),
    deletionBytes: share(STATE_LIMITS.reserveBytes, 16),
    ballastBytes: share(STATE_LIMITS.reserveBytes, 8),
  };
}

/**
 * The free space below which only deletions are accepted (`without-room.ts`). It covers the log's next segments, and twice the
 * data that waits for the state store.
 */
export const reserveOf = (sizes: StorageSizes, overlayBytes: number): number =>
  sizes.reserveBytes + sizes.deletionBytes + 2 * (sizes.logSegmentBytes + overlayBytes);

/** What copies leave free above the reserve, for their pieces in flight and for the writes of clients. */
export const headroomOf = (sizes: StorageSizes): number => Math.ceil(reserveOf(sizes, 0) / 4);
