/**
 * The methods of an array in a state. Through the proxy, `shift` would log a change for every element, and a
 * loop would pay for two traps with each.
 */
import { shown, slotOf } from "../parts/old-data/old-writes.ts";
import { asStored } from "../calls/scope.ts";
import { Change, elementsOf, HOLE, type Part, partOf } from "../parts/part.ts";
import { checkLength, unstorable } from "../values/storable.ts";

type Method = (this: unknown, ...args: unknown[]) => unknown;
type Body = (part: Part, raw: unknown[], args: unknown[]) => unknown;

/** Returns the replaced elements. */
function splice(part: Part, start: number, count: number, elements: readonly unknown[]): readonly unknown[] {
  if (count === 0 && elements.length === 0) return [];
  const change = new Change("splice", part, elements.map(slotOf), start, count);
  part.tracker.record(change);
  if (part.holdsMirrors) for (const element of change.dropped) part.tracker.touch(element);
  return change.dropped;
}

const holes = (count: number): unknown[] => Array.from({ length: count }, () => HOLE);

/** Assigns to an index or to `length`. */
export function setElement(part: Part, key: string, value: unknown): void {
  const raw = part.raw as unknown[];
  const { length } = raw;
  const index = Number(key === "length" ? value : key);
  const isIndex = index >>> 0 === index && (key === "length" || String(index) === key);
  if (!isIndex && key === "length") throw new RangeError("Invalid array length");
  if (!isIndex) throw unstorable(`An array can store only elements, and "${key}" is not an index.`, []);
  if (index > length) checkLength(index, part.tracker.maxBytes);
  if (key === "length")
    splice(part, Math.min(index, length), Math.max(0, length - index), holes(index - length));
  else if (index >= length) splice(part, length, 0, [...holes(index - length), value]);
  else if (!(index in raw && Object.is(raw[index], slotOf(value)))) splice(part, index, 1, [value]);
}

const valueOf = (element: unknown): unknown => (element === HOLE ? undefined : shown(element));

/** Lets a native method work on a copy, and logs the range in which that differs. */
const onCopy =
  (name: "sort" | "reverse"): Body =>
  (part, raw, args) => {
    const copy = (part.proxy as unknown[]).slice();
    (copy[name] as Method)(...args);
    const isSame = (at: number): boolean => Object.is(slotOf(copy[at]), raw[at]) && at in copy === at in raw;
    let [start, end] = [0, Math.min(copy.length, raw.length)];
    while (start < end && isSame(start)) start++;
    while (start < end && isSame(end - 1)) end--;
    splice(part, start, end - start, elementsOf(copy, start, end - start));
    return part.proxy;
  };

const integerOf = (value: unknown): number => Math.trunc(Number(value)) || 0;
const clamped = (value: number, most: number): number => Math.max(0, Math.min(value, most));

const WRITERS: Readonly<Record<string, Body>> = {
  push(part, raw, args) {
    splice(part, raw.length, 0, args);
    return raw.length;
  },
  unshift(part, raw, args) {
    splice(part, 0, 0, args);
    return raw.length;
  },
  pop: (part, raw) => (raw.length === 0 ? undefined : valueOf(splice(part, raw.length - 1, 1, [])[0])),
  shift: (part, raw) => (raw.length === 0 ? undefined : valueOf(splice(part, 0, 1, [])[0])),
  splice(part, raw, args) {
    const from = integerOf(args[0]);
    const start = clamped(from < 0 ? raw.length + from : from, raw.length);
    const count = clamped(args.length === 1 ? Infinity : integerOf(args[1]), raw.length - start);
    const removed = raw.slice(start, start + count);
    splice(part, start, count, args.slice(2));
    return removed.map(shown);
  },
  sort: onCopy("sort"),
  reverse: onCopy("reverse"),
};

const READERS = "at concat entries includes indexOf join keys lastIndexOf slice values".split(" ");
const VISITORS = "every filter find findIndex findLast findLastIndex flatMap forEach map some".split(" ");

function arrayMethods(): Map<string | symbol, Method> {
  const methods = new Map<string | symbol, Method>();
  const nativeOf = (name: string | symbol): Method => Reflect.get(Array.prototype, name) as Method;
  for (const [name, body] of Object.entries(WRITERS))
    methods.set(name, function (...args) {
      const part = partOf(this);
      if (part?.kind !== "array") return nativeOf(name).apply(this, args);
      if (!part.tracker.allowsWrite(part)) return nativeOf(name).apply((part.raw as unknown[]).slice(), args);
      return body(part, part.raw as unknown[], args);
    });
  /** `wrap` keeps a callback from getting the contents, to which it could write unseen. */
  const addReader = (name: string | symbol, wrap?: (visit: Method, proxy: unknown) => Method): void => {
    const native = nativeOf(name);
    methods.set(name, function (...args) {
      const part = partOf(this);
      if (part?.kind !== "array" || part.holdsBytes || (part.holdsMirrors && part.tracker.isOpen))
        return native.apply(this, args);
      if (wrap !== undefined && typeof args[0] === "function") args[0] = wrap(args[0] as Method, this);
      return native.apply(part.raw, args);
    });
  };
  for (const name of [...READERS, Symbol.iterator]) addReader(name);
  for (const name of ["includes", "indexOf", "lastIndexOf"]) {
    const search = methods.get(name)!;
    methods.set(name, function (value, ...from) {
      const found = search.call(this, value, ...from);
      const copy = found === -1 || found === false ? asStored(value) : value;
      return copy === value ? found : search.call(this, copy, ...from);
    });
  }
  for (const name of VISITORS)
    addReader(
      name,
      (visit, proxy) =>
        function (element, index) {
          return visit.call(this, element, index, proxy);
        },
    );
  for (const name of ["reduce", "reduceRight"])
    addReader(name, (visit, proxy) => (sum, element, index) => visit(sum, element, index, proxy));
  return methods;
}

export const ARRAY_METHODS: ReadonlyMap<string | symbol, Method> = arrayMethods();
