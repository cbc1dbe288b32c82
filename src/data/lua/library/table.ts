/** Lua's `table` library. */
import { startCall } from "../runtime/callbacks.ts";
import { enter, first } from "../runtime/calls.ts";
import { less } from "../runtime/operators.ts";
import { suspendable, waits } from "../runtime/routines.ts";
import { charge, ROOT } from "../runtime/state.ts";
import { type LuaTable, type Results, type Routine, type Value, fail } from "../runtime/table.ts";
import { isTrue, NOTHING, toText, typeOf } from "../runtime/values.ts";
import {
  type Arguments,
  checkFunction,
  checkInt,
  checkTable,
  type Library,
  optionalString,
} from "./arguments.ts";
import { TextBuilder } from "./text.ts";

/**
 * Median-of-three quicksort. It is not stable, and makes the same comparisons as Lua, so equal elements end
 * up where they do in Redis.
 */
function* quicksort(table: LuaTable, precedes: (a: Value, b: Value) => Results): Routine {
  const swap = (i: number, j: number): void => {
    const [a, b] = [table.get(i), table.get(j)];
    table.set(i, b);
    table.set(j, a);
  };
  const isReversed = (i: number, j: number): Results => precedes(table.get(j), table.get(i));
  const ranges: [number, number][] = [[1, table.length]];
  for (let range = ranges.pop(); range !== undefined; range = ranges.pop()) {
    const [low, high] = range;
    const middle = (low + high) >> 1;
    // Orders the two ends. Then orders the middle with the low end or, if those stay, with the high end.
    for (let round = 0; round < 3 && high - low >= (round === 0 ? 1 : 2); round++) {
      const i = round === 2 ? middle : low;
      const j = round === 1 ? middle : high;
      const answer = isReversed(i, j);
      if (!isTrue(first(waits(answer) ? yield answer : answer))) continue;
      swap(i, j);
      if (round === 1) break;
    }
    if (high - low < 3) continue;
    const pivot = table.get(middle);
    swap(middle, high - 1);
    let up = low;
    for (let down = high - 1; ; swap(up, down)) {
      for (;;) {
        const answer = precedes(table.get(++up), pivot);
        if (!isTrue(first(waits(answer) ? yield answer : answer))) break;
        if (up > high) fail("invalid order function for sorting");
      }
      for (;;) {
        const answer = precedes(pivot, table.get(--down));
        if (!isTrue(first(waits(answer) ? yield answer : answer))) break;
        if (down < low) fail("invalid order function for sorting");
      }
      if (down < up) break;
    }
    swap(high - 1, up);
    if (up - low < high - up) ranges.push([up + 1, high], [low, up - 1]);
    else ranges.push([low, up - 1], [up + 1, high]);
  }
  return NOTHING;
}

function sort(args: Arguments): Routine {
  const table = checkTable(args, 0);
  const comparator = args[1] === undefined ? undefined : checkFunction(args, 1);
  const frame = enter(ROOT.sites, 100);
  return quicksort(table, (a, b) => {
    charge(3);
    return comparator === undefined ? less(frame, 0, a, b) : startCall(comparator, [a, b]);
  });
}

export const TABLE: Library = {
  sort: suspendable(sort),
  insert(...args) {
    const table = checkTable(args, 0);
    if (args.length !== 2 && args.length !== 3) fail("wrong number of arguments to 'insert'");
    const end = table.length + 1;
    const at = args.length === 2 ? end : checkInt(args, 1);
    charge(Math.max(0, end - at));
    for (let i = end; i > at; i--) table.set(i, table.get(i - 1));
    table.set(at, args[args.length - 1]);
    return NOTHING;
  },
  remove(...args) {
    const table = checkTable(args, 0);
    const end = table.length;
    const at = checkInt(args, 1, end);
    if (at < 1 || at > end) return NOTHING;
    const removed = table.get(at);
    charge(end - at);
    for (let i = at; i < end; i++) table.set(i, table.get(i + 1));
    table.set(end, undefined);
    return removed;
  },
  concat: suspendable(function* (args) {
    const separator = optionalString(args, 1, "");
    const table = checkTable(args, 0);
    const from = checkInt(args, 2, 1);
    const to = checkInt(args, 3, table.length);
    const out = new TextBuilder();
    for (let i = from; i <= to; i++) {
      const value = table.get(i);
      out.add(toText(value) ?? fail(`invalid value (${typeOf(value)}) at index ${i} in table for 'concat'`));
      if (i < to && separator !== "") out.add(separator);
      if (waits()) yield;
    }
    return out.text;
  }),
  getn: (...args) => checkTable(args, 0).length,
  setn(...args) {
    checkTable(args, 0);
    return fail("'setn' is obsolete");
  },
  maxn: (...args) =>
    checkTable(args, 0)
      .pairs()
      .reduce<number>((max, key, i) => (i % 2 === 0 && typeof key === "number" && key > max ? key : max), 0),
  foreach: suspendable(function* (args) {
    const table = checkTable(args, 0);
    const visit = checkFunction(args, 1);
    for (let pair = table.next(undefined); pair !== undefined; pair = table.next(pair[0])) {
      const started = startCall(visit, pair);
      const result = first(waits(started) ? yield started : started);
      if (result !== undefined) return result;
    }
    return NOTHING;
  }),
  foreachi: suspendable(function* (args) {
    const table = checkTable(args, 0);
    const visit = checkFunction(args, 1);
    for (let i = 1, end = table.length; i <= end; i++) {
      const started = startCall(visit, [i, table.get(i)]);
      const result = first(waits(started) ? yield started : started);
      if (result !== undefined) return result;
    }
    return NOTHING;
  }),
};
