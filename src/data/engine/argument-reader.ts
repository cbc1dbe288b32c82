/** Reads the arguments of a command from left to right. */
import { binaryString } from "../../core/bytes.ts";
import { optionName } from "./arguments.ts";
import type { Args } from "./contract.ts";
import { parseInteger } from "./numbers.ts";
import {
  JOB_STATES,
  type JobState,
  MAX_DURATION_MS,
  MAX_JOBS_PER_COMMAND,
  MAX_NAME_BYTES,
} from "../../api/types/queue/limits.ts";
import { refuse } from "./refusal.ts";

/** Quotes a client's argument for an error message. */
export const shown = (word: string): string => `'${word.slice(0, 64).replace(/[^ -~]/g, "?")}'`;

export class Words {
  readonly #args: Args;
  /** Index of the next argument; starts after the key. */
  #at = 1;

  constructor(args: Args) {
    this.#args = args;
  }

  get more(): boolean {
    return this.#at < this.#args.length;
  }

  bytes(what: string): Uint8Array {
    return this.#args[this.#at++] ?? refuse(`${what} needs a value`);
  }

  /** Reads the next argument in lower case. */
  option(): string {
    return optionName(this.bytes("an option"));
  }

  isAt(option: string): boolean {
    const next = this.#args[this.#at];
    return next?.length === option.length && next.every((byte, i) => (byte | 0x20) === option.charCodeAt(i));
  }

  /** Consumes the next argument if it is this option. */
  accept(option: string): boolean {
    const found = this.isAt(option);
    if (found) this.#at++;
    return found;
  }

  /** Refuses the word that was read last. */
  unexpected(): never {
    return refuse(`syntax error at ${this.#last()}`);
  }

  end(): void {
    if (!this.more) return;
    this.#at++;
    this.unexpected();
  }

  integer(what: string, least: number, most: number): number {
    const value = parseInteger(this.bytes(what));
    if (typeof value === "number" && value >= least && value <= most) return value;
    return refuse(`${what} must be a whole number from ${least} to ${most}`);
  }

  text(what: string, mostBytes = MAX_NAME_BYTES): string {
    const bytes = this.bytes(what);
    if (bytes.length === 0 || bytes.length > mostBytes) refuse(`${what} must have 1 to ${mostBytes} bytes`);
    return binaryString(bytes);
  }

  /** As in Redis' blocking commands, 0 is for ever. */
  wait(): number {
    return this.integer("BLOCK", 0, MAX_DURATION_MS) || Infinity;
  }

  state(): JobState {
    const name = this.option();
    return JOB_STATES.find((state) => state === name) ?? refuse(`a state is one of ${JOB_STATES.join(", ")}`);
  }

  /** Two whole numbers with a dash between them, as receipts and cursors are. */
  pair(what: string): readonly [number, number] {
    const bytes = this.bytes(what);
    const dash = bytes.indexOf(0x2d);
    const [first, second] = [parseInteger(bytes, 0, dash), parseInteger(bytes, dash + 1)];
    if (typeof first === "number" && typeof second === "number" && second >= 0 && second < 2 ** 48)
      return [first, second];
    return refuse(`${this.#last()} is not ${what}`);
  }

  #last(): string {
    return shown(binaryString(this.#args[this.#at - 1]!.subarray(0, 64)));
  }

  /** Applies `read` repeatedly, up to the end or to the option `until`. */
  rest<T>(read: (words: Words) => T, until?: string): T[] {
    const all: T[] = [];
    while (this.more) {
      if (until !== undefined && this.isAt(until)) break;
      if (all.length === MAX_JOBS_PER_COMMAND)
        refuse(`this command takes at most ${MAX_JOBS_PER_COMMAND} jobs`);
      all.push(read(this));
    }
    return all;
  }
}

export const readIds = (words: Words): string[] => words.rest(() => words.text("an id"));

export function parsed<Request>(parse: (words: Words) => Request, args: Args): Request {
  const words = new Words(args);
  const request = parse(words);
  words.end();
  return request;
}
