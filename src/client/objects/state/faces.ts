/**
 * The faces through which methods and readers reach the parts of a state.
 *
 * Objects and arrays are proxies. Maps, sets and dates are real ones whose mutators are overridden by own
 * properties, so that they read at native speed and compare equal to others. A byte array cannot be watched:
 * its face is a copy, which is compared with the contents after each call that has read it.
 */
import { Change } from "./changes.ts";
import { ARRAY_METHODS, setElement } from "./array-face.ts";
import { HOLE, type Members, Part, partOf, type Tracker } from "./part.ts";
import { type Kind, unstorable } from "./storable.ts";

/** Makes an empty part. `value` is the time of a date, or bytes that the part then owns. */
export function newPart(tracker: Tracker, id: number, kind: Kind, value?: number | Uint8Array): Part {
  if (kind === "bytes") {
    const part = new Part(tracker, id, kind, value as Uint8Array, (value as Uint8Array).slice());
    // A property would stay on this copy's face, and be missing from a restored one.
    Object.preventExtensions(part.face);
    return part;
  }
  if (kind === "object" || kind === "dictionary" || kind === "array") {
    const raw = kind === "array" ? [] : kind === "object" ? {} : (Object.create(null) as object);
    return new Part(tracker, id, kind, raw, new Proxy(raw, kind === "array" ? ARRAY : OBJECT));
  }
  const raw = kind === "map" ? new Map() : kind === "set" ? new Set() : new Date(value as number);
  const part = new Part(tracker, id, kind, raw, raw);
  // Not extensible, so that `map[key] = value` throws instead of being lost.
  Object.preventExtensions(Object.defineProperties(raw, OVERRIDES[kind]));
  return part;
}

/** Makes the part that stands for the instance. */
export function newRoot(tracker: Tracker, prototype: object): Part {
  const raw = Object.create(prototype) as object;
  const root = new Part(tracker, 0, "object", raw, new Proxy(raw, INSTANCE));
  root.references = 1;
  return root;
}

function writable(object: object): Part {
  const part = partOf(object)!;
  part.tracker.checkWritable(part);
  return part;
}

/** Returns a value that was read from `object`. */
function read(object: object, value: unknown): unknown {
  if (typeof value === "object" && ArrayBuffer.isView(value)) partOf(object)!.tracker.touch(value);
  return value;
}

function put(part: Part, key: unknown, value: unknown): void {
  if (part.has(key) && Object.is(part.get(key), value)) return;
  part.tracker.record(new Change("put", part, part.kind === "set" ? [key] : [key, value]));
}

function remove(part: Part, key: unknown): boolean {
  if (!part.has(key)) return false;
  part.tracker.record(new Change("remove", part, [], key));
  return true;
}

function assign(raw: object, key: string | symbol, value: unknown): true {
  const part = writable(raw);
  if (typeof key === "symbol") throw unstorable("A member whose key is a symbol cannot be stored.", [key]);
  if (part.kind === "array") setElement(part, key, value);
  else put(part, key, value);
  return true;
}

const refuse = (what: string) => (): never => {
  throw unstorable(`A part of an object's state cannot ${what}. Make a copy of it first.`, []);
};

const OBJECT: ProxyHandler<object> = {
  // A key that comes from a caller must not lead to `Object.prototype`.
  get: (raw, key) =>
    key === "__proto__" && !Object.hasOwn(raw, key) ? undefined : read(raw, (raw as Members)[key as string]),
  set: (raw, key, value, receiver) =>
    receiver === partOf(raw)!.face ? assign(raw, key, value) : Reflect.set({}, key, value, receiver),
  deleteProperty(raw, key) {
    const part = writable(raw);
    if (part.kind !== "array") remove(part, key);
    else if (key === "length") return false;
    else if (part.has(key)) setElement(part, key as string, HOLE);
    return true;
  },
  defineProperty(raw, key, descriptor) {
    const all = { ...Object.getOwnPropertyDescriptor(raw, key), ...descriptor };
    if (!isOrdinary(all) || "get" in all || "set" in all)
      refuse("get an accessor, or a hidden or fixed member")();
    return assign(raw, key, all.value);
  },
  preventExtensions: refuse("be frozen or sealed"),
  setPrototypeOf: refuse("get another prototype"),
};

const isOrdinary = ({ writable, enumerable, configurable }: PropertyDescriptor): boolean =>
  writable === true && enumerable === true && configurable === true;

const ARRAY: ProxyHandler<object> = {
  ...OBJECT,
  get(raw, key) {
    const value = (raw as Members)[key as string];
    return typeof value === "function" ? (ARRAY_METHODS.get(key) ?? value) : read(raw, value);
  },
};

/** The getters and setters of the class run with the face as `this`. */
const INSTANCE: ProxyHandler<object> = {
  ...OBJECT,
  get: (raw, key, receiver) =>
    Object.hasOwn(raw, key) ? read(raw, (raw as Members)[key as string]) : Reflect.get(raw, key, receiver),
  set: (raw, key, value, receiver) =>
    Object.hasOwn(raw, key) || key === "__proto__"
      ? OBJECT.set!(raw, key, value, receiver)
      : Reflect.set(raw, key, value, receiver),
};

type Override = (this: object, ...args: unknown[]) => unknown;
type Overrides = Record<string | symbol, Override>;

/** Maps and sets turn the key -0 into 0. */
const keyOf = (key: unknown): unknown => (key === 0 ? 0 : key);

/** What maps and sets share. */
function collectionOverrides(prototype: object): Overrides {
  const overrides: Overrides = {
    delete(key) {
      return remove(writable(this), keyOf(key));
    },
    clear() {
      const part = writable(this);
      if ((this as Set<unknown>).size > 0) part.tracker.record(new Change("clear", part));
    },
  };
  for (const name of ["keys", "values", "entries", "forEach", Symbol.iterator]) {
    const native = (prototype as Overrides)[name]!;
    overrides[name] = function (...args) {
      const part = partOf(this);
      if (part?.holdsBytes === true)
        for (const slot of name === "keys" ? part.keys() : part.slots()) read(this, slot);
      return native.apply(this, args);
    };
  }
  return overrides;
}

function mapOverrides(): Overrides {
  const overrides: Overrides = {
    ...collectionOverrides(Map.prototype),
    get(key) {
      return read(this, Map.prototype.get.call(this, key));
    },
    set(key, value) {
      put(writable(this), keyOf(key), value);
      return this;
    },
  };
  if ("getOrInsert" in Map.prototype) {
    overrides["getOrInsert"] = function (key, value) {
      return getOrInsert(this as Map<unknown, unknown>, key, () => value);
    };
    overrides["getOrInsertComputed"] = function (key, compute) {
      return getOrInsert(this as Map<unknown, unknown>, key, compute as (key: unknown) => unknown);
    };
  }
  return overrides;
}

const getOrInsert = (map: Map<unknown, unknown>, key: unknown, compute: (key: unknown) => unknown): unknown =>
  (map.has(key) ? map : map.set(key, compute(key))).get(key);

function setOverrides(): Overrides {
  return {
    ...collectionOverrides(Set.prototype),
    add(member) {
      put(writable(this), keyOf(member), undefined);
      return this;
    },
  };
}

function dateOverrides(): Overrides {
  const overrides: Overrides = {};
  const fields = ["FullYear", "Month", "Date", "Hours", "Minutes", "Seconds", "Milliseconds"];
  for (const field of ["Time", "Year", ...fields, ...fields.map((each) => `UTC${each}`)])
    overrides[`set${field}`] = function (...args) {
      const part = writable(this);
      const before = (this as Date).getTime();
      const time = (new Date(before) as unknown as Overrides)[`set${field}`]!(...args);
      if (!Object.is(time, before)) part.tracker.record(new Change("time", part, [time]));
      return time;
    };
  return overrides;
}

const hidden = (overrides: Overrides): PropertyDescriptorMap =>
  Object.fromEntries(Reflect.ownKeys(overrides).map((name) => [name, { value: overrides[name] }]));

const OVERRIDES = { map: hidden(mapOverrides()), set: hidden(setOverrides()), date: hidden(dateOverrides()) };
