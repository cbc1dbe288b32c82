/** Reads the arguments of Kvorum's own commands from left to right, and refuses those that are malformed. */
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Args, Blocking } from "../contract.ts";
import type { CommandFacts } from "../define.ts";
import { orFailure, refuse } from "../refusal.ts";
import { failureOrNull, optionName } from "./arguments.ts";
import { parseInteger, parseIntegerAt } from "./numbers.ts";

/** Ten years. */
const MAX_BLOCK_MS = 3650 * 86_400_000;

/** Quotes a client's argument for an error message. */
export const shown = (word: string): string => `'${word.slice(0, 64).replace(/[^ -~]/g, "?")}'`;

export class ArgumentReader {
  readonly #args: Args;
  /** That of the log entry; infinite before the command is ordered. */
  readonly clusterVersion: number;
  /** Index of the next argument; starts after the key. */
  #at = 1;

  constructor(args: Args, clusterVersion: number) {
    this.#args = args;
    this.clusterVersion = clusterVersion;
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

  text(what: string, maxBytes: number): string {
    const bytes = this.bytes(what);
    if (bytes.length === 0 || bytes.length > maxBytes) refuse(`${what} must have 1 to ${maxBytes} bytes`);
    return binaryString(bytes);
  }

  /** As in Redis' blocking commands, 0 is for ever. */
  wait(): number {
    return this.integer("BLOCK", 0, MAX_BLOCK_MS) || Infinity;
  }

  /** Two whole numbers with a dash between them, as receipts and cursors are. */
  pair(what: string): readonly [number, number] {
    const bytes = this.bytes(what);
    const dash = bytes.indexOf(0x2d);
    const [first, second] = [parseIntegerAt(bytes, 0, dash), parseIntegerAt(bytes, dash + 1)];
    const end = this.clusterVersion < SINCE.longJobNumbers ? 2 ** 48 : Infinity;
    if (typeof first === "number" && typeof second === "number" && second >= 0 && second < end)
      return [first, second];
    return refuse(`${this.#last()} is not ${what}`);
  }

  #last(): string {
    return shown(binaryString(this.#args[this.#at - 1]!.subarray(0, 64)));
  }
}

export const noWords = (): null => null;

export function parsed<Request>(
  parse: (words: ArgumentReader) => Request,
  args: Args,
  clusterVersion = Infinity,
): Request {
  const words = new ArgumentReader(args, clusterVersion);
  const request = parse(words);
  words.end();
  return request;
}

export interface ParsedDefinition<Request> extends CommandFacts {
  readonly arity: number;
  readonly summary: string;
  readonly parse: (words: ArgumentReader) => Request;
  /** How the request blocks, if it does. */
  readonly waits?: (request: Request, key: Uint8Array) => Blocking | null;
}

/** The descriptor fields that follow from `parse`, for a command in this group of the manual. */
export function parsedCommand<Request>(
  group: string,
  cannotMerge: string,
  { summary, parse, waits, ...facts }: ParsedDefinition<Request>,
) {
  const requestOf = (args: Args): Request | Failure => orFailure(() => parsed(parse, args));
  return {
    ...facts,
    doc: [group, null, summary] as const,
    cannotMerge,
    validate: (args: Args) => failureOrNull(requestOf(args)),
    blocking:
      waits &&
      ((args: Args) => {
        const request = requestOf(args);
        return request instanceof Failure ? null : waits(request, args[0]!);
      }),
  };
}
