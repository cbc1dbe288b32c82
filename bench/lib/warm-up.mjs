/** When a load is warm, and how long it is then measured. V8 can take half a minute to compile a busy path. */
import { median } from "./statistics.mjs";
import { IS_SMOKE } from "./smoke.mjs";
import { whole } from "./table.mjs";

/** The shortest turn for a published rate. It spans at least two of a node's flushes to its store. */
export const ROUND_SECONDS = 5;
const SLICE_SECONDS = 2;
const STEADY_SLICES = 3;
const MAX_SLICES = 20;
const RISE = 1.05;
const FULL_SPEED = 0.9;

/**
 * Whether the rate has not risen by 5% for three slices, nor for half as many as it took to get there.
 * @param {readonly number[]} rates
 */
function isSteady(rates) {
  const lastRise = rates.reduce((best, rate, at) => (rate > RISE * rates[best] ? at : best), 0);
  return rates.length - 1 - lastRise >= Math.max(STEADY_SLICES, lastRise / 2);
}

/**
 * Runs a load until its rate is steady. Prints the time to full speed, which ends with the first slice that has 90% of
 * the steady rate. It prints to stderr, so that `--json` stays valid.
 *
 * @param {string} name
 * @param {(seconds: number) => Promise<number>} run Loads for about so long, and returns the rate.
 * @param {number} minSeconds For a system whose rate rises too slowly to be told from noise.
 */
export async function warmUp(name, run, minSeconds = 0) {
  if (IS_SMOKE) return void (await run(0.05));
  const began = performance.now();
  /** @type {number[][]} */
  const [rates, ends] = [[], []];
  do {
    rates.push(await run(SLICE_SECONDS));
    ends.push((performance.now() - began) / 1000);
  } while (Math.max(...ends) < minSeconds || (!isSteady(rates) && rates.length < MAX_SLICES));
  const steady = median(rates.slice(-STEADY_SLICES));
  const outcome = isSteady(rates)
    ? `full speed within ${whole(ends[rates.findIndex((rate) => rate >= FULL_SPEED * steady)])} s`
    : `NOT STEADY after ${whole(Math.max(...ends))} s`;
  console.error(`${name}: ${outcome} (per second: ${rates.map(whole).join(" ")})`);
}
