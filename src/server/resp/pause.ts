/** CLIENT PAUSE: holds back the commands of this node's Redis clients for a while. */
import { performance } from "node:perf_hooks";
import type { CommandFacts } from "./command-facts.ts";

export type PauseMode = "write" | "all";

/** The longest delay that a timer takes. */
const MAX_TIMER_MS = 2 ** 31 - 1;

const WRITING =
  /^(s?publish|wait|waitaof|flush(all|db)|swapdb|lock\.keep|script\|(load|flush)|function\|(load|delete|flush|restore))$/;

export const mayWrite = (command: CommandFacts): boolean =>
  command.kind === "data"
    ? command.spec.access === "write"
    : command.flags.includes("write") || WRITING.test(command.name);

export class ClientPause {
  /** Null while clients are not paused. */
  mode: PauseMode | null = null;
  #until = 0;
  #timer: NodeJS.Timeout | undefined;
  /** By client, in the order in which they were held. */
  readonly #waiting = new Map<object, () => void>();

  /** As in Redis, a second pause can only lengthen or widen the first. */
  begin(mode: PauseMode, milliseconds: number): void {
    if (this.mode !== "all") this.mode = mode;
    this.#until = Math.max(this.#until, performance.now() + milliseconds);
    this.#setTimer();
  }

  #setTimer(): void {
    clearTimeout(this.#timer);
    const left = this.#until - performance.now();
    if (left <= 0) this.end();
    else this.#timer = setTimeout(() => this.#setTimer(), Math.min(left, MAX_TIMER_MS)).unref();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.mode = null;
    this.#until = 0;
    // Later, because the caller may be in the middle of a command.
    for (const resume of this.#waiting.values()) setImmediate(resume);
    this.#waiting.clear();
  }

  hold(client: object, resume: () => void): void {
    this.#waiting.set(client, resume);
  }

  holds(client: object): boolean {
    return this.#waiting.has(client);
  }

  forget(client: object): void {
    this.#waiting.delete(client);
  }
}
