/**
 * The proxies through which methods and readers reach the parts of a state.
 *
 * Objects and arrays get a `Proxy`. Maps, sets and dates get a real one whose mutators are overridden by own
 * properties, so that they read at native speed and compare equal to others. Writes that go past those, and
 * all to typed arrays, are found by mirrors.ts.
 */
import { shown, slotOf } from "../parts/old-data/old-writes.ts";
import { ALL_KEYS } from "../calls/overlap.ts";
import { asStored } from "../calls/scope.ts";
import { type Accessors, Change, HOLE, type Members, Part, partOf, type Tracker } from "../parts/part.ts";
import { isLarge, type Usage } from "../parts/usage.ts";
import { viewOf } from "../values/binary.ts";
import { type Kind, symbolKey, unstorable } from "../values/storable.ts";
import { isTable } from "../values/table-field.ts";
import { accessorsOf, allAccessorsOf } from "../values/value-classes.ts";
import { ARRAY_METHODS, setElement } from "./array-methods.ts";

/** Makes an empty part. `value` is the time of a date, or bytes that the part then owns. */
export function newPart(
  tracker: Tracker,
  id: number,
  kind: Kind,
  type: string,
  value?: number | Uint8Array,
): Part {
  if (kind === "bytes") {
    const part = new Part(
      tracker,
      id,
      kind,
      value as Uint8Array,
      viewOf(type, (value as Uint8Array).slice()),
      type,
    );
    // A property would stay on this copy's proxy, and be missing from a restored one.
    Object.preventExtensions(part.proxy);
    tracker.addMirror(part);
    return part;
  }
  if (type !== "") {
    const prototype = tracker.classes.prototypeOf(type);
    const raw = Object.create(prototype ?? Object.prototype) as object;
    const accessors = prototype === undefined ? null : accessorsOfValueClass(prototype);
    const part = new Part(tracker, id, kind, raw, new Proxy(raw, accessors?.handler ?? INSTANCE), type);
    part.accessors = accessors;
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
  tracker.addMirror(part);
  return part;
}

/** Makes the part that stands for the instance. */
export function newRoot(tracker: Tracker, prototype: object): Part {
  const raw = Object.create(prototype) as object;
  // Those of base classes win once the constructor has told which of them its fields shadow.
  const accessors = allAccessorsOf(prototype).length === 0 ? null : newAccessors(prototype, ROOT);
  const root = new Part(tracker, 0, "object", raw, new Proxy(raw, accessors?.handler ?? ROOT));
  root.accessors = accessors;
  root.references = 1;
  return root;
}

/** Null if the write is to be dropped. */
function writable(object: object): Part | null {
  const part = partOf(object)!;
  return part.tracker.allowsWrite(part) ? part : null;
}

/** Returns a value that was read from `object`. */
function read(object: object, value: unknown): unknown {
  if (typeof value !== "object") return value;
  const part = partOf(object);
  if (part?.holdsMirrors !== true) return value;
  part.tracker.touch(value);
  return shown(value);
}

/** Returns a member of the contents. */
function member(raw: object, key: string | symbol): unknown {
  noteUse(raw, key);
  return read(raw, (raw as Members)[key as string]);
}

function noteUse(object: object, key: unknown): void {
  const part = partOf(object);
  part?.tracker.onUse(part, key);
}

function put(part: Part | null, key: unknown, given: unknown): void {
  if (part === null) return;
  const value = slotOf(given);
  // Nothing changes, except a mirror that a native method has written to.
  if (part.has(key) && Object.is(part.get(key), value)) return part.put(key, value);
  part.tracker.record(new Change("put", part, part.kind === "set" ? [key] : [key, value]));
}

function remove(part: Part | null, key: unknown): boolean {
  if (part?.has(key) !== true) return part?.remove(key) ?? false;
  part.tracker.record(new Change("remove", part, [], key));
  return true;
}

function assign(raw: object, key: string | symbol, value: unknown): true {
  const part = writable(raw);
  noteUse(raw, key);
  if (typeof key === "symbol") throw symbolKey(key);
  if (part?.kind === "array") setElement(part, key, value);
  else put(part, key, value);
  return true;
}

const refuse = (what: string) => (): never => {
  throw unstorable(`A part of an object's state cannot ${what}. Use plainCopy(value) in its place.`, []);
};

const OBJECT: ProxyHandler<object> = {
  // A key that comes from a caller must not lead to `Object.prototype`.
  get: (raw, key) => (key === "__proto__" && !Object.hasOwn(raw, key) ? undefined : member(raw, key)),
  set: (raw, key, value, receiver) =>
    receiver === partOf(raw)!.proxy ? assign(raw, key, value) : Reflect.set({}, key, value, receiver),
  deleteProperty(raw, key) {
    const part = writable(raw);
    noteUse(raw, key);
    if (part?.kind !== "array") remove(part, key);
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
  preventExtensions: refuse("be frozen or sealed, as immer does unless setAutoFreeze(false) was called"),
  setPrototypeOf: refuse("get another prototype"),
};

const isOrdinary = ({ writable, enumerable, configurable }: PropertyDescriptor): boolean =>
  writable === true && enumerable === true && configurable === true;

const ARRAY: ProxyHandler<object> = {
  ...OBJECT,
  get(raw, key) {
    noteUse(raw, key);
    const value = key === "__proto__" ? undefined : (raw as Members)[key as string];
    return typeof value === "function" ? (ARRAY_METHODS.get(key) ?? value) : read(raw, value);
  },
};

/** The getters and setters of the class run with the proxy as `this`. */
const INSTANCE: ProxyHandler<object> = {
  ...OBJECT,
  get: (raw, key, receiver) =>
    Object.hasOwn(raw, key)
      ? member(raw, key)
      : key === "__proto__" && partOf(raw)!.id !== 0
        ? undefined
        : Reflect.get(raw, key, receiver),
  set: (raw, key, value, receiver) =>
    Object.hasOwn(raw, key) || key === "__proto__"
      ? OBJECT.set!(raw, key, value, receiver)
      : Reflect.set(raw, key, value, receiver),
};

/** Transient fields are kept apart, so that nothing which lists the fields of the instance shows them. */
const ROOT: ProxyHandler<object> = {
  ...INSTANCE,
  get(raw, key, receiver) {
    const { tracker } = partOf(raw)!;
    tracker.view?.onField(key);
    if (tracker.transient?.has(key) !== true)
      return tracker.layout.computed?.get(key) ?? INSTANCE.get!(raw, key, receiver);
    const value = tracker.transient.get(key);
    tracker.useTransient(key);
    tracker.touch(value);
    return value;
  },
  set: (raw, key, value, receiver) =>
    setTransient(raw, key, value) || INSTANCE.set!(raw, key, value, receiver),
  deleteProperty: (raw, key) => setTransient(raw, key, undefined) || OBJECT.deleteProperty!(raw, key),
};

/** Keeps stored members from hiding the accessors of their names. */
const hiding = (handler: ProxyHandler<object>): ProxyHandler<object> => ({
  get: (raw, key, receiver) =>
    partOf(raw)!.hides(key)
      ? Reflect.get(Object.getPrototypeOf(raw) as object, key, receiver)
      : handler.get!(raw, key, receiver),
  set: (raw, key, value, receiver) =>
    partOf(raw)!.hides(key)
      ? Reflect.set(Object.getPrototypeOf(raw) as object, key, value, receiver)
      : handler.set!(raw, key, value, receiver),
  ownKeys: (raw) => Reflect.ownKeys(raw).filter((key) => !partOf(raw)!.hides(key)),
  getOwnPropertyDescriptor: (raw, key) =>
    partOf(raw)!.hides(key) ? undefined : Reflect.getOwnPropertyDescriptor(raw, key),
});

/** The traps of `hiding` double the time to list members, so the handler gets them only with the first clash. */
function newAccessors(prototype: object, usual: ProxyHandler<object>): Accessors {
  const handler = { ...usual };
  return {
    names: accessorsOf(prototype),
    handler,
    onShadowed() {
      if (handler.ownKeys === undefined) Object.assign(handler, hiding(usual));
    },
  };
}

const byValueClass = new WeakMap<object, Accessors | null>();

function accessorsOfValueClass(prototype: object): Accessors | null {
  if (!byValueClass.has(prototype))
    byValueClass.set(
      prototype,
      accessorsOf(prototype).length === 0 ? null : newAccessors(prototype, INSTANCE),
    );
  return byValueClass.get(prototype)!;
}

function setTransient(raw: object, key: unknown, value: unknown): boolean {
  const root = partOf(raw)!;
  root.tracker.view?.onField(key);
  if (!root.isTransient(key)) return false;
  if (isTable(value) || isTable(root.tracker.transient!.get(key)))
    throw unstorable("Only the constructor assigns a table. To empty one, use clear().", [key as string]);
  root.tracker.transient!.set(key, value);
  if (value === null || value === undefined) root.tracker.onEmptied(key);
  root.tracker.useTransient(key);
  return true;
}

type Override = (this: object, ...args: unknown[]) => unknown;
type Overrides = Record<string | symbol, Override>;

/** Notes that a member of a map or set is used. */
function used(proxy: object, key: unknown = ALL_KEYS): Usage | undefined {
  noteUse(proxy, key);
  const part = partOf(proxy);
  const usage = part?.tracker.usageOf(part);
  usage?.onMember();
  return usage !== undefined && (isLarge(part!) || part!.tracker.audit?.isThorough === true)
    ? usage
    : undefined;
}

/** As `used`. Returns the key as it is stored: maps and sets turn -0 into 0. */
function usedKey(proxy: object, given: unknown): unknown {
  const key = given === 0 ? 0 : slotOf(given);
  used(proxy, key)?.onKey(key);
  return key;
}

const ITERATOR = Object.getPrototypeOf(Object.getPrototypeOf([].values())) as object;

/** Touches only what the iterator gets to, so that taking the first of many entries stays cheap. */
function touching(
  proxy: object,
  entries: Iterator<unknown[]>,
  name: string,
  usage?: Usage,
): Iterator<unknown> {
  const iterator = Object.create(ITERATOR) as Iterator<unknown>;
  iterator.next = () => {
    const step = entries.next();
    if (step.done === true) return step;
    const [key, value] = step.value;
    usage?.onKey(key);
    if (name === "entries") return { value: [read(proxy, key), read(proxy, value)], done: false };
    return { value: read(proxy, name === "keys" ? key : value), done: false };
  };
  return iterator;
}

/** All at once, because the order in which typed arrays are reached is that of their changes in the patch. */
function touchBytes(part: Part | undefined, iteration: string): void {
  if (part?.holdsBytes !== true) return;
  for (const slot of iteration === "keys" ? part.keys() : part.slots())
    if (ArrayBuffer.isView(slot)) part.tracker.touch(slot);
}

/** What maps and sets share. */
function collectionOverrides(prototype: object): Overrides {
  const natives = prototype as Overrides;
  const overrides: Overrides = {
    has(key) {
      return natives["has"]!.call(this, usedKey(this, key));
    },
    delete(given) {
      const key = usedKey(this, given);
      return remove(writable(this), natives["has"]!.call(this, key) === true ? key : asStored(key));
    },
    clear() {
      const part = writable(this);
      if ((this as Set<unknown>).size > 0) part?.tracker.record(new Change("clear", part));
    },
    // Not `used`: it visits all keys, so all are to be compared.
    forEach(visit, self) {
      noteUse(this, ALL_KEYS);
      touchBytes(partOf(this), "forEach");
      if (partOf(this)?.holdsMirrors !== true) return natives["forEach"]!.call(this, visit, self);
      return natives["forEach"]!.call(this, (value: unknown, key: unknown) =>
        (visit as Override).call(self as object, read(this, value), read(this, key), this),
      );
    },
  };
  for (const name of ["keys", "values", "entries"])
    overrides[name] = function () {
      const [part, usage] = [partOf(this), used(this)];
      touchBytes(part, name);
      const isWatched = part?.holdsMirrors === true && part.tracker.isOpen;
      if (!isWatched && (usage === undefined || (name === "values" && part!.kind === "map")))
        return natives[name]!.call(this);
      return touching(this, natives["entries"]!.call(this) as Iterator<unknown[]>, name, usage);
    };
  overrides[Symbol.iterator] = overrides[prototype === Map.prototype ? "entries" : "values"]!;
  return overrides;
}

const sizeOverride = (prototype: object): PropertyDescriptor => ({
  get(this: object): unknown {
    used(this);
    return Reflect.get(prototype, "size", this);
  },
});

function mapOverrides(): Overrides {
  const overrides: Overrides = {
    ...collectionOverrides(Map.prototype),
    get(key) {
      return read(this, Map.prototype.get.call(this, usedKey(this, key)));
    },
    set(key, value) {
      put(writable(this), usedKey(this, key), value);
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
      put(writable(this), usedKey(this, member), undefined);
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
      if (!Object.is(time, before)) part?.tracker.record(new Change("time", part, [time]));
      return time;
    };
  return overrides;
}

const hidden = (overrides: Overrides): PropertyDescriptorMap =>
  Object.fromEntries(Reflect.ownKeys(overrides).map((name) => [name, { value: overrides[name] }]));

const OVERRIDES = {
  map: { ...hidden(mapOverrides()), size: sizeOverride(Map.prototype) },
  set: { ...hidden(setOverrides()), size: sizeOverride(Set.prototype) },
  date: hidden(dateOverrides()),
};
