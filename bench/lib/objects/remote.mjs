/** A process of the benchmark that takes one order at a time, as a line of JSON, and answers with another. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { atExit } from "../cleanup.mjs";
import { ticks } from "../cluster.mjs";
import { present } from "../present.mjs";

/** @typedef {Record<string, (...args: never[]) => unknown>} AnyOrders */

/** Microseconds on a clock that all processes of the machine share. */
export const now = () => Number(process.hrtime.bigint() / 1000n);

/** @template {AnyOrders} Orders What the process passes to `takeOrders`. */
export class Remote {
  #child;
  #lines;
  #exited;

  /**
   * @param {string} program
   * @param {string[]} args
   */
  constructor(program, args) {
    this.#child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    this.#exited = once(this.#child, "exit");
    atExit(() => this.#child.kill("SIGKILL"));
  }

  get pid() {
    return present(this.#child.pid);
  }

  /**
   * @template {keyof Orders & string} Name
   * @param {Name} order
   * @param {Parameters<Orders[Name]>} args
   * @returns {Promise<Awaited<ReturnType<Orders[Name]>>>}
   */
  async ask(order, ...args) {
    this.#child.stdin.write(`${JSON.stringify([order, ...args])}\n`);
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`A process ended during "${order}". Its lines above say why.`);
    return JSON.parse(value);
  }

  /** Microseconds of processor time since its start. */
  cpu() {
    return ticks(`/proc/${this.pid}/stat`);
  }

  /** The process exits when its input ends, which lets it write its profile. */
  stop() {
    this.#child.stdin.end();
    return this.#exited;
  }

  kill() {
    this.#child.kill("SIGKILL");
    return this.#exited;
  }
}

/**
 * In the process: calls the function that each order names. An error ends the process.
 * @param {AnyOrders} orders
 */
export async function takeOrders(orders) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [order, ...args] = /** @type {[string, ...never[]]} */ (JSON.parse(line));
    console.log(JSON.stringify((await orders[order](...args)) ?? null));
  }
}
