/** Upper bounds for a simulated node's memory gauges, derived from its configured limits. */
import { DEFAULT_NODE_LIMITS } from "../../node/options.ts";
import type { ClusterOptions } from "../simulated-cluster.ts";
import { SMALL_LIMITS } from "../simulated-host.ts";

/** A limit only blocks new requests, so those already admitted may exceed it somewhat. */
const SLACK_VALUES = 160;
const SLACK_BYTES = 1024 * 1024;

/** `valueBytes`: the size of the largest values that clients write. */
export function memoryLimits(options: ClusterOptions, valueBytes: number): Readonly<Record<string, number>> {
  const limits = { ...DEFAULT_NODE_LIMITS, ...SMALL_LIMITS, ...options.limits };
  const slack = SLACK_BYTES + SLACK_VALUES * valueBytes;
  return {
    requests_in_flight: limits.maxInFlight,
    overlay_bytes: limits.maxOverlayBytes + slack,
    log_unsynced_bytes: limits.maxUnsyncedBytes + slack,
    log_bytes: 2 * limits.logRetainBytes + 4 * limits.logSegmentBytes + slack,
  };
}
