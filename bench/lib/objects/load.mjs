/** Closed loops of calls, and the accounts by which a lost or repeated call shows. */
import { setTimeout as sleep } from "node:timers/promises";

/**
 * @typedef {{ calls: number, sum: number }} Totals
 * @typedef {Promise<{ calls: number, seconds: number }>} Run
 */

export const TEXT = "x".repeat(100);
const UNLOAD_TIMEOUT_MS = 120_000;

/** @param {{ objects(): readonly unknown[] }} server */
export async function untilUnloaded(server) {
  for (const end = performance.now() + UNLOAD_TIMEOUT_MS; server.objects().length > 0; await sleep(200))
    if (performance.now() > end) throw new Error("The server does not unload its idle objects.");
}

/** @param {number} limit */
export const randomBelow = (limit) => Math.floor(Math.random() * limit);

/**
 * Runs `call` from `callers` loops until the time is over.
 * @type {(seconds: number, callers: number, call: () => Promise<unknown>) => Run}
 */
export async function repeatFor(seconds, callers, call) {
  const began = performance.now();
  let calls = 0;
  const loop = async () => {
    for (; performance.now() < began + 1000 * seconds; calls++) await call();
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return { calls, seconds: (performance.now() - began) / 1000 };
}

/**
 * Begins `rate` calls a second, whether or not the earlier ones have ended.
 * @type {(rate: number, seconds: number, call: () => Promise<unknown>) => Run}
 */
export async function repeatAt(rate, seconds, call) {
  const began = performance.now();
  const calls = Math.ceil(rate * seconds);
  await Promise.all(Array.from({ length: calls }, (_, i) => sleep((1000 * i) / rate).then(call)));
  return { calls, seconds: (performance.now() - began) / 1000 };
}

/**
 * Runs `call` once for each number below `count`, from `callers` loops.
 * @type {(count: number, callers: number, call: (i: number) => Promise<unknown>) => Run}
 */
export async function forEachBelow(count, callers, call) {
  const began = performance.now();
  let next = 0;
  const loop = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return { calls: count, seconds: (performance.now() - began) / 1000 };
}

/**
 * The acknowledged calls of one object. Each adds a random amount, so that a lost call and a repeated one
 * cannot make up for each other.
 */
export class Acknowledged {
  calls = 0;
  sum = 0;

  /** @type {<T>(call: (amount: number) => Promise<T>) => Promise<T>} */
  async add(call) {
    const amount = 1 + randomBelow(2 ** 20);
    const result = await call(amount);
    this.calls++;
    this.sum += amount;
    return result;
  }
}

/** @type {(name: string, found: Totals, acknowledged: Totals) => void} */
export function checkTotals(name, found, acknowledged) {
  if (found.calls === acknowledged.calls && found.sum === acknowledged.sum) return;
  throw new Error(
    `Calls were lost or done twice: ${name} has ${found.calls} calls with the sum ${found.sum}, ` +
      `but ${acknowledged.calls} with the sum ${acknowledged.sum} were acknowledged.`,
  );
}

/**
 * The orders of a process that calls many objects, by their numbers, through `add` and `totals`.
 * @template T
 * @param {{ add: (i: number, amount: number) => Promise<T>, totals: (i: number) => Promise<Totals> }} calls
 */
export function callerOfMany({ add, totals }) {
  /** @type {Acknowledged[]} */
  const objects = [];
  /** @param {number} i */
  const call = (i) => (objects[i] ??= new Acknowledged()).add((amount) => add(i, amount));
  return {
    call,
    /** @type {(count: number, callers: number) => Run} */
    callEach: (count, callers) => forEachBelow(count, callers, call),
    /** @type {(seconds: number, callers: number) => Run} */
    callAny: (seconds, callers) => repeatFor(seconds, callers, () => call(randomBelow(objects.length))),
    async checkEach() {
      await forEachBelow(objects.length, 64, async (i) =>
        checkTotals(`object ${i}`, await totals(i), objects[i]),
      );
      return objects.reduce((sum, { calls }) => sum + calls, 0);
    },
  };
}
