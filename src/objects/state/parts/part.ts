/** A part is one object in a state: the instance itself, a plain object, an array, a map, and so on. */
import type { Kind } from "../values/storable.ts";
import { undeclaredNames, type ValueClasses } from "../values/value-classes.ts";
import type { Usage } from "./usage.ts";

/** What the proxies of parts need of their state. */
export interface Tracker {
  readonly maxBytes: number;
  readonly classes: ValueClasses;
  /** The fields of the instance that are not stored. */
  readonly transient: Map<unknown, unknown> | null;
  /** `computed` has what runs in the place of some methods of the instance. */
  readonly layout: { readonly computed?: ReadonlyMap<unknown, unknown> | null };
  readonly isOpen: boolean;
  readonly needsReload: boolean;
  readonly audit: { readonly isThorough: boolean } | null;
  /** For a new mirror, which is still empty. */
  addMirror(part: Part): void;
  /** The view that is running. It hears of each member of the instance that is used. */
  readonly view: { onField(name: unknown): void } | null;
  /** Hears of each slot that is used through a live proxy. */
  onUse(part: Part, key: unknown): void;
  /** Whether the running code may write to the part. If not, it throws, or has the write dropped. */
  allowsWrite(part: Part): boolean;
  hasRemoved(part: Part): boolean;
  beforeChange(part: Part): void;
  /** Performs the change, and logs it. */
  record(change: Change): void;
  /** Notes that a call may write to the value, if it is a mirror (mirrors.ts) of this state. */
  touch(value: unknown): void;
  /** Undefined unless the running call has reached the mirror. */
  usageOf(part: Part): Usage | undefined;
  /** Notes that a transient field is read, or was set. */
  useTransient(name: unknown): void;
  /** Notes that a transient field was set to null or undefined. */
  onEmptied(name: unknown): void;
  /** Notes that a reader of this pin has set a transient field to anything else. */
  onFilled(name: unknown, pin: { isOutdated(name: unknown): boolean }): void;
}

/** Returns its argument from the constructor, so that a subclass adds its private field to that object. */
// oxlint-disable-next-line typescript/no-extraneous-class -- The constructor is its whole purpose.
class Carrier {
  constructor(object: object) {
    return object;
  }
}

/** Links objects to their parts. A `WeakMap` with an entry for each would slow every garbage collection. */
class Link extends Carrier {
  readonly #part: Part;

  constructor(object: object, part: Part) {
    super(object);
    this.#part = part;
  }

  static partOf(value: unknown): Part | undefined {
    return typeof value === "object" && value !== null && #part in value ? value.#part : undefined;
  }
}

/** The part of which the value is the proxy or the contents. */
export const partOf = (value: unknown): Part | undefined => Link.partOf(value);

/** The class of a stored instance that is a plain object here, since this release does not declare that class. */
export function undeclaredClassOf(value: object): string | undefined {
  const part = partOf(value);
  if (part?.kind !== "object" || part.type === "") return undeclaredNames.get(value);
  return part.tracker.classes.prototypeOf(part.type) === undefined ? part.type : undefined;
}

export type Members = Record<string, unknown>;
type AnySet = Set<unknown>;

/** Stands for a missing element of a sparse array. */
export const HOLE = Symbol("hole");

export interface Accessors {
  /** Those that win over a stored member. */
  names: readonly unknown[];
  readonly handler: ProxyHandler<object>;
  /** The contents get a member with the name of an inherited one. */
  onShadowed(): void;
}

export class Part {
  readonly tracker: Tracker;
  /** Equal on all copies. Patches name the part by it. */
  readonly id: number;
  readonly kind: Kind;
  /** The name of a declared class, or of a typed array. Empty for plain objects and `Uint8Array`. */
  readonly type: string;
  /** The contents, in which other parts are held by their proxies. */
  raw: object;
  /** What methods and readers get. */
  readonly proxy: object;
  /** How many slots of the state hold this part. At 0 it has left the state. */
  references = 0;
  /** Never reset. Only the reads of such a part need watching. */
  holdsMirrors = false;
  holdsBytes = false;
  revision: Revision | null = null;
  /** A rising number for each key, kept from the first removal on, so that an undo can restore the order. */
  ranks: Map<unknown, number> | null = null;
  nextRank = 0;
  /** Null unless its class has getters without setters. */
  accessors: Accessors | null = null;

  constructor(tracker: Tracker, id: number, kind: Kind, raw: object, proxy: object, type = "") {
    this.type = type;
    this.tracker = tracker;
    this.id = id;
    this.kind = kind;
    this.raw = raw;
    this.proxy = proxy;
    void new Link(raw, this);
    if (proxy !== raw) void new Link(proxy, this);
  }

  get isMirrored(): boolean {
    return this.kind !== "object" && this.kind !== "array" && this.kind !== "dictionary";
  }

  isTransient(key: unknown): boolean {
    return this.id === 0 && this.tracker.transient?.has(key) === true;
  }

  /** Whether a member that another build has stored is kept from users' code. */
  hides(key: unknown): boolean {
    return this.accessors?.names.includes(key) === true;
  }

  /** A part outside the state, with the same contents. */
  copy(): Part {
    const { kind } = this;
    const raw = kind === "array" ? (this.raw as unknown[]).slice() : this.shell();
    const copy = new Part(this.tracker, this.id, kind, raw, raw, this.type);
    if (kind !== "array") copy.fill(this.slots());
    return copy;
  }

  /** An ordinary object like the contents, without the slots. */
  shell(): object {
    const { kind, raw } = this;
    if (kind === "date") return new Date((raw as Date).getTime());
    if (kind === "bytes") return (raw as Uint8Array).slice();
    if (kind === "map" || kind === "set") return kind === "map" ? new Map() : new Set();
    return kind === "array" ? [] : (Object.create(Object.getPrototypeOf(raw) as object | null) as object);
  }

  noteMirrors(slots: readonly unknown[]): void {
    for (const slot of slots)
      if (ArrayBuffer.isView(slot)) this.holdsMirrors = this.holdsBytes = true;
      else if (partOf(slot)?.isMirrored === true) this.holdsMirrors = true;
  }

  // The following serve objects, maps and sets alike. They go past the methods that proxies override.

  has(key: unknown): boolean {
    if (this.kind === "map" || this.kind === "set") return (this.raw as AnySet).has(key);
    return Object.hasOwn(this.raw, key as string);
  }

  /** The key must exist. Undefined in a set. */
  get(key: unknown): unknown {
    if (this.kind === "map") return Map.prototype.get.call(this.raw, key);
    return this.kind === "set" ? undefined : (this.raw as Members)[key as string];
  }

  put(key: unknown, value: unknown): void {
    const { kind, raw, proxy } = this;
    if (this.accessors !== null && !this.has(key) && (key as string) in raw) this.accessors.onShadowed();
    if (kind !== "map" && kind !== "set") return putMember(raw as Members, key as string, value);
    const put: (key: unknown, value: unknown) => unknown =
      kind === "map" ? Map.prototype.set : Set.prototype.add;
    put.call(raw, key, value);
    if (proxy !== raw) put.call(proxy, key, value);
  }

  /** Returns whether the proxy had the key. */
  remove(key: unknown): boolean {
    const { kind, raw, proxy } = this;
    if (kind !== "map" && kind !== "set") return this.has(key) && delete (raw as Members)[key as string];
    if (proxy !== raw) (raw as AnySet).delete(key);
    return (kind === "map" ? Map : Set).prototype.delete.call(proxy, key);
  }

  keys(): unknown[] {
    if (this.kind === "map") return [...Map.prototype.keys.call(this.raw)];
    return this.kind === "set" ? [...Set.prototype.keys.call(this.raw)] : Object.keys(this.raw);
  }

  /** The values that the part holds: elements, members of a set, or keys and values in turn. */
  slots(): unknown[] {
    if (this.kind === "date" || this.kind === "bytes") return [];
    if (this.kind === "array") return elementsOf(this.raw as unknown[], 0, (this.raw as unknown[]).length);
    if (this.kind === "set") return this.keys();
    const slots: unknown[] = [];
    if (this.kind === "map") Map.prototype.forEach.call(this.raw, (value, key) => slots.push(key, value));
    else for (const key of Object.keys(this.raw)) slots.push(key, (this.raw as Members)[key]);
    return slots;
  }

  /** Appends slots: the inverse of `slots`. */
  fill(slots: readonly unknown[]): void {
    if (this.kind === "array")
      replaceElements(this.raw as unknown[], (this.raw as unknown[]).length, 0, slots);
    else if (this.kind === "set") for (const member of slots) this.put(member, undefined);
    else for (let at = 0; at < slots.length; at += 2) this.put(slots[at], slots[at + 1]);
    this.noteMirrors(slots);
  }
}

/** Each type says what its `at` and `added` are. */
type ChangeType =
  /** No `at`. A key and its value, or the member of a set. */
  | "put"
  /** The key. Nothing. */
  | "remove"
  /** No `at`. Nothing. */
  | "clear"
  /** The index of the first of `count` elements. Those that replace them. */
  | "splice"
  /** No `at`. The time of a date. */
  | "time"
  /** The offset. One byte array. */
  | "bytes";

const NOTHING: readonly unknown[] = [];

/** One write to a part. changes.ts performs it, and takes it back. */
export class Change {
  readonly type: ChangeType;
  readonly part: Part;
  readonly at: unknown;
  readonly count: number;
  added: readonly unknown[];
  /** What `perform` replaced, in the form of `added`. */
  dropped = NOTHING;
  /** The new end of a string, if a patch has told it. Comparing would copy the whole string. */
  appended: string | null = null;
  /** The rank of a removed key, or all ranks of a cleared part. */
  ranks: number | Part["ranks"] = null;

  constructor(type: ChangeType, part: Part, added = NOTHING, at?: unknown, count = 0) {
    this.type = type;
    this.part = part;
    this.at = at;
    this.count = count;
    this.added = added;
  }
}

/** A part's version for views (revisions.ts). */
export interface Revision {
  /** 0 while it is withdrawn. Each new number is above all earlier ones. */
  number: number;
  /** Null for good once the part's own slots have changed, or it has left the state. */
  part: Part | null;
  /** Those of the parts that held this one when they got theirs. */
  holders: Revision[];
  /** The held parts that have withdrawn it. Renewing it visits only these, and not all slots. */
  changed: Part[] | null;
}

/** Makes an own member, even where an assignment would run a setter such as `__proto__`. */
export function putMember(object: Members, key: string, value: unknown): void {
  if (Object.hasOwn(object, key) || !(key in object)) object[key] = value;
  else Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
}

export function elementsOf(array: readonly unknown[], start: number, count: number): unknown[] {
  const elements: unknown[] = [];
  for (let at = start; at < start + count; at++) elements.push(at in array ? array[at] : HOLE);
  return elements;
}

/** Far below the number of arguments that any engine takes. */
const MAX_SPREAD = 8192;

/** `splice` for any number of elements, which may be holes. */
export function replaceElements(
  array: unknown[],
  start: number,
  count: number,
  elements: readonly unknown[],
): void {
  const growth = elements.length - count;
  if (start + count === array.length) {
    if (growth < 0) array.length += growth;
  } else if (growth < 0) array.splice(start, -growth);
  else
    for (let done = 0; done < growth; done += MAX_SPREAD)
      array.splice(start + done, 0, ...elements.slice(done, Math.min(growth, done + MAX_SPREAD)));
  for (let at = 0; at < elements.length; at++) {
    array[start + at] = elements[at];
    if (elements[at] === HOLE) delete array[start + at];
  }
}

/** The parts that can be reached from `root`, each once, in an order that depends on the contents alone. */
export function reachable(root: Part, visit: (part: Part, slots: unknown[]) => void): void {
  const parts = new Set([root]);
  for (const part of parts) {
    const slots = part.slots();
    for (const slot of slots) {
      const held = partOf(slot);
      if (held !== undefined) parts.add(held);
    }
    visit(part, slots);
  }
}
