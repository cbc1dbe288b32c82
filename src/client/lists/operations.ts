/** The commands of a list, for calls, batches and transactions. */
import { KvorumError } from "../../core/errors.ts";
import { NullArray, type Reply } from "../../core/reply.ts";
import { type Args, checkedCount, type Operation, word } from "../calls/operation.ts";
import { accepted, arrayOf, bytesOf, numberOf } from "../calls/replies.ts";
import { encodedAll } from "../keyspaces/encoded.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../keyspaces/names.ts";
import type { Values } from "../schema/values.ts";
import { checkRange, type OptionNames } from "../calls/check-options.ts";

export interface ListEnd {
  /** Default: values are pushed at the `tail` and popped from the `head`, first in, first out. */
  readonly at?: "head" | "tail";
}

/**
 * As in `Array.slice`: `end` is exclusive, and negative indexes count from the tail. Default: the whole list.
 */
export interface ListRange {
  readonly start?: number;
  readonly end?: number;
}

interface Removal {
  readonly count?: number;
}

export const END_OPTIONS: OptionNames<ListEnd> = { at: "side end from to" };
const RANGE_OPTIONS: OptionNames<ListRange> = { start: "from offset", end: "to stop" };
const REMOVAL_OPTIONS: OptionNames<Removal> = { count: "limit" };

export class ListOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  push(key: string, value: In, end?: ListEnd): Operation<number> {
    return this.pushAll(key, [value], end);
  }

  pushAll(key: string, values: readonly In[], end: ListEnd = {}): Operation<number> {
    const { at = "tail" } = end;
    const push = isHead(at)
      ? this.write("lpush", key, this.#after([], values.toReversed()), numberOf)
      : this.write("rpush", key, this.#after([], values), numberOf);
    return push.taking(end, END_OPTIONS);
  }

  pop(key: string, end: ListEnd = {}): Operation<Out | undefined> {
    return this.write(isHead(end.at) ? "lpop" : "rpop", key, [], this.decoded).taking(end, END_OPTIONS);
  }

  popMany(key: string, count: number, end: ListEnd = {}): Operation<Out[]> {
    return this.write(isHead(end.at) ? "lpop" : "rpop", key, [word(checkedCount(count))], this.#all).taking(
      end,
      END_OPTIONS,
    );
  }

  set(key: string, index: number, value: In): Operation<void> {
    return this.write("lset", key, this.#after([word(index)], [value]), (reply) => void accepted(reply));
  }

  remove(key: string, value: In, removal: Removal = {}): Operation<number> {
    const { count = Infinity } = removal;
    if (count === 0) throw new KvorumError("bad-request", "Give a count from 1 on, or none to remove all.");
    const most = word(count === Infinity ? 0 : checkedCount(count));
    return this.write("lrem", key, this.#after([most], [value]), numberOf).taking(removal, REMOVAL_OPTIONS);
  }

  trim(key: string, range: ListRange): Operation<void> {
    checkRange(range, RANGE_OPTIONS);
    return this.write("ltrim", key, boundsOf(range), (reply) => void accepted(reply));
  }

  get(key: string, index: number): Operation<Out | undefined> {
    return this.read("lindex", key, [word(index)], this.decoded);
  }

  indexOf(key: string, value: In): Operation<number | undefined> {
    return this.read("lpos", key, this.#after([], [value]), (reply) =>
      reply === null ? undefined : numberOf(reply),
    );
  }

  range(key: string, range: ListRange = {}): Operation<Out[]> {
    return this.read("lrange", key, boundsOf(range), this.#all).taking(range, RANGE_OPTIONS);
  }

  size(key: string): Operation<number> {
    return this.read("llen", key, [], numberOf);
  }

  readonly decoded = (reply: Reply): Out | undefined =>
    reply === null ? undefined : this.#values.decode(bytesOf(reply));

  readonly #all = (reply: Reply): Out[] =>
    reply instanceof NullArray ? [] : arrayOf(reply).map((each) => this.#values.decode(bytesOf(each)));

  #after(words: Args, values: readonly In[]): Args | Promise<Args> {
    const encoded = encodedAll(values, (value) => this.#values.encode(value));
    return encoded instanceof Promise ? encoded.then((all) => words.concat(all)) : words.concat(encoded);
  }
}

export function isHead(at: string = "head"): boolean {
  if (at === "head" || at === "tail") return at === "head";
  throw new KvorumError("bad-request", `"${at}" is no end of a list: give "head" or "tail".`);
}

const boundsOf = ({ start = 0, end = Infinity }: ListRange): Args =>
  (end === 0 ? [1, 0] : [start, end === Infinity ? -1 : end - 1]).map(word);
