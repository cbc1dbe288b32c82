/** How much work a server has under way at once (SPEC.md). The simulator draws smaller limits. */
import type { Millis } from "../../../core/replication/machine.ts";

export interface Limits {
  /** How long methods start in one turn of the event loop. */
  readonly sliceMs: Millis;
  /** The waiting calls that become tasks in that time. Their commits count towards the backlog only afterwards. */
  readonly startsPerSlice: number;
  /** A client may have so many calls under way, however busy the server is. */
  readonly callsPerClient: number;
  /** The objects that may wait for the directory or a slice before further calls wait. */
  readonly pendingObjects: number;
  /** The slots near the cluster, and the timers that may always await. */
  readonly slots: number;
  /** The slots that new work keeps while the server is behind, and the loads that may always be under way. */
  readonly few: number;
  /** Neither slots nor loads grow beyond this number. */
  readonly many: number;
  /** The channels that may await one class. */
  readonly channels: number;
  /** A grant that is held for longer waits for something that has failed. */
  readonly stalledMs: Millis;
  /** While more objects wake in a second, they get no entries in the directory (../SPEC.md, "Waking"). */
  readonly entriesPerSecond: number;
}

export const DEFAULT_LIMITS: Limits = {
  sliceMs: 20,
  startsPerSlice: 128,
  callsPerClient: 64,
  pendingObjects: 256,
  slots: 64,
  few: 8,
  many: 1024,
  channels: 256,
  stalledMs: 1000,
  entriesPerSecond: 200,
};

/** The key under which the simulator passes its limits to `serve()`. No entry of the package exports it. */
export const LIMITS: unique symbol = /* @__PURE__ */ Symbol("limits");
