/** Contenders take turns, so that changes of the machine's speed affect them alike. */
import { untilQuiet } from "./machine.mjs";

/** @import { Rounds } from "./table.mjs" */

/**
 * Returns the rounds of each contender. Each round begins with another one, and a turn waits for the background work
 * of the turn before it.
 * @type {<T>(count: number, contenders: readonly T[], measure: (contender: T) => Promise<Rounds[number]>) => Promise<Rounds[]>}
 */
export async function inTurns(count, contenders, measure) {
  /** @type {Rounds[]} */
  const results = contenders.map(() => []);
  for (let round = 0; round < count; round++)
    for (const turn of contenders.keys()) {
      const at = (round + turn) % contenders.length;
      await untilQuiet();
      results[at].push(await measure(contenders[at]));
    }
  return results;
}
