/** Wall clock leaps of minutes to a year, and the tolerance that checkers need for them. */
import type { Millis } from "../../core/replication/machine.ts";
import type { Strike } from "./schedule.ts";

const MIN_LEAP_MS = 120_000;
const MAX_LEAP_MS = 365 * 86_400_000;

/**
 * A node that takes the time from others is off by up to half a round trip, and so may be the one it is
 * compared with.
 */
const MEASURING_ERROR_MS = 500;

/** A single node detects within this time that its clock was set back, and rewinds its shards' time too. */
const RECOVERY_MS = 10_000;

/** The milliseconds of a strike's amount, which is in [-1, 1]: every order of magnitude is as likely. */
export const leapOf = (amount: number): Millis =>
  Math.sign(amount) * Math.round(MIN_LEAP_MS * (MAX_LEAP_MS / MIN_LEAP_MS) ** Math.abs(amount));

/**
 * By how much leaps may make a deadline come early or late, in true time. A node that has others to compare
 * with must ignore its clock. A single node cannot tell a lasting leap from the truth, so it follows it, but
 * has to recover.
 */
export function allowanceFor(schedule: readonly Strike[], nodes: number): { early: Millis; late: Millis } {
  const has = (name: Strike["fault"]): boolean => schedule.some(({ fault }) => fault === name);
  if (has("clock-leap") && nodes === 1) return { early: Infinity, late: RECOVERY_MS };
  const error = has("clock-leap") || has("clock-jump") || has("freeze") ? MEASURING_ERROR_MS : 0;
  return { early: error, late: error };
}
