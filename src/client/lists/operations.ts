/** The commands of a list, for calls, batches and transactions. */
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import * as listCalls from "../../api/types/list/calls.ts";
import { type Args, checkedCount, type Operation } from "../calls/operation.ts";
import { bytesOf } from "../../api/types/replies.ts";
import { encodedAll, withValue, withValues } from "../keyspaces/encoded.ts";
import { KeyOperations, orUndefined } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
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

/** Builds the operations of a `batch`, which do what the methods of `ListKeyspace` do. */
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
    checkEnd(at);
    const encoded = encodedAll(values, (value) => this.#values.encode(value));
    const call = withValues(encoded, (elements) => listCalls.push(at, elements));
    return this.write(key, call).taking(end, END_OPTIONS);
  }

  pop(key: string, end: ListEnd = {}): Operation<Out | undefined> {
    return this.write(key, listCalls.pop(checkEnd(end.at)), this.decoded).taking(end, END_OPTIONS);
  }

  popMany(key: string, count: number, end: ListEnd = {}): Operation<Out[]> {
    const call = listCalls.popMany(checkEnd(end.at), checkedCount(count));
    return this.write(key, call, this.#all).taking(end, END_OPTIONS);
  }

  set(key: string, index: number, value: In): Operation<void> {
    const call = withValue(this.#values.encode(value), (element) => listCalls.set(index, element));
    return this.write(key, call);
  }

  remove(key: string, value: In, removal: Removal = {}): Operation<number> {
    const { count = Infinity } = removal;
    if (count === 0) throw new KvorumError("bad-request", "Give a count from 1 on, or none to remove all.");
    const most = count === Infinity ? 0 : checkedCount(count);
    const call = withValue(this.#values.encode(value), (element) => listCalls.remove(element, most));
    return this.write(key, call).taking(removal, REMOVAL_OPTIONS);
  }

  trim(key: string, range: ListRange): Operation<void> {
    checkRange(range, RANGE_OPTIONS);
    return this.write(key, listCalls.trim(...boundsOf(range)));
  }

  get(key: string, index: number): Operation<Out | undefined> {
    return this.read(key, listCalls.get(index), this.decoded);
  }

  indexOf(key: string, value: In): Operation<number | undefined> {
    return this.read(key, withValue(this.#values.encode(value), listCalls.indexOf), orUndefined);
  }

  range(key: string, range: ListRange = {}): Operation<Out[]> {
    return this.read(key, listCalls.range(...boundsOf(range)), this.#all).taking(range, RANGE_OPTIONS);
  }

  size(key: string): Operation<number> {
    return this.read(key, listCalls.size());
  }

  /** @internal */
  readonly decoded = (reply: Reply): Out | undefined =>
    reply === null ? undefined : this.#values.decode(bytesOf(reply));

  readonly #all = (elements: Args): Out[] => elements.map((each) => this.#values.decode(each));
}

export function checkEnd(at: string = "head"): listCalls.End {
  if (at === "head" || at === "tail") return at;
  throw new KvorumError("bad-request", `"${at}" is no end of a list: give "head" or "tail".`);
}

const boundsOf = ({ start = 0, end = Infinity }: ListRange): [first: number, last: number] =>
  end === 0 ? [1, 0] : [start, end === Infinity ? -1 : end - 1];
