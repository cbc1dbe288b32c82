/** Notices changes of plain data at a bounded cost, without a proxy around it. */
import { fnv1a } from "../encoding/fnv.ts";

const MAX_MEMBERS = 512;
const MAX_NAMED_MEMBERS = 16;
/** A collection with more keys is compared only as a whole. */
const MAX_COMPARED_KEYS = 128;
const DIGESTED_AT_EACH_END = 48;
/** Plain objects have no size, and counting their keys again would cost as much as reading them. */
const LARGE = new WeakSet<object>();

/**
 * The fields that were used, each with whether it has been seen to differ from its first value. For a field that began
 * as a plain object, it also has the members that have, as `field.member`. For each field that has, `field*` is its
 * present difference.
 */
export type FieldUsage = Readonly<Record<string, boolean | Difference>>;

/** How a value differs from its first one. It holds no strings, since those may be secrets. */
export type Difference =
  | "replaced"
  | {
      /** The members that differ, by `digestOfKey`. Absent if any may. */
      readonly members?: Readonly<Record<number, Difference>>;
      /** Of the size of a map or a set. */
      readonly growth?: number;
      /** Set for a member under a new key. It has the value if that is a number or a boolean. */
      readonly added?: readonly [value?: number | boolean];
    };

export const differenceIn = (usage: FieldUsage, field: string): Difference | undefined =>
  usage[`${field}*`] as Difference | undefined;

/** Equal in all processes, so keys that are objects share one digest. */
export function digestOfKey(key: unknown): number {
  const text = Object(key) === key ? "object" : String(key);
  return fnv1a(text.slice(0, DIGESTED_AT_EACH_END) + text.length + text.slice(-DIGESTED_AT_EACH_END));
}

type Comparison = (present: unknown) => Difference | undefined;

export class FieldWatch {
  readonly #sample: (name: unknown) => unknown[];
  readonly #first: ReadonlyMap<unknown, readonly unknown[]>;
  readonly #usage = new Map<unknown, boolean>();
  /** By field: the paths of its members, each with a test of whether it has changed. */
  readonly #members = new Map<unknown, (readonly [string, () => boolean])[]>();
  readonly #differences = new Map<unknown, () => Difference | undefined>();

  constructor(fields: ReadonlyMap<unknown, unknown>, isOpaque: (member: object) => boolean) {
    this.#sample = (name) => sampleOf(fields.get(name), isOpaque);
    this.#first = new Map([...fields.keys()].map((name) => [name, this.#sample(name)]));
    for (const [name, value] of fields) {
      const compare = comparisonWith(value, isOpaque, { keys: MAX_MEMBERS });
      this.#differences.set(name, () => compare(fields.get(name)));
      if (typeof value !== "object" || value === null || isOpaque(value) || !isPlain(value)) continue;
      const members = Object.keys(value)
        .slice(0, MAX_NAMED_MEMBERS)
        .map((key) => {
          const sample = (): unknown[] => sampleOf(ownValue(fields.get(name), key), isOpaque);
          const first = sample();
          return [`${String(name)}.${key}`, () => !isSame(first, sample())] as const;
        });
      this.#members.set(name, members);
    }
  }

  onUse(name: unknown): void {
    if (!this.#usage.has(name)) this.#usage.set(name, false);
  }

  hasChanged(name: unknown): boolean {
    return this.#first.has(name) && !isSame(this.#first.get(name)!, this.#sample(name));
  }

  /** `isCommitted`: no later call has run, whose entries in a cache would not fit the state that followers have. */
  usage(isCommitted = true): FieldUsage {
    for (const [name, isChanged] of this.#usage) this.#usage.set(name, isChanged || this.hasChanged(name));
    for (const [name, members] of this.#members)
      for (const [path, hasChanged] of this.#usage.get(name) ? members : [])
        if (!this.#usage.has(path) && hasChanged()) this.#usage.set(path, true);
    const usage = Object.fromEntries(this.#usage) as Record<string, boolean | Difference>;
    for (const [name, difference] of this.#differences)
      if (isCommitted && this.#usage.get(name)) usage[`${String(name)}*`] = difference() ?? { members: {} };
    return usage;
  }
}

/** Remembers what `first` holds now: key by key while the budget lasts, and from there on as samples. */
function comparisonWith(
  first: unknown,
  isOpaque: (member: object) => boolean,
  budget: { keys: number },
): Comparison {
  if (typeof first !== "object" || first === null || isOpaque(first))
    return (present) => (Object.is(first, present) ? undefined : "replaced");
  const [size, entries] = [sizeOf(first), budget.keys > 0 ? entriesOf(first) : null];
  const sample = entries === null ? sampleOf(first, isOpaque) : null;
  budget.keys -= entries?.size ?? 0;
  const known = new Map(
    [...(entries ?? [])].map(([key, member]) => [key, comparisonWith(member, isOpaque, budget)]),
  );
  return (present) => {
    if (typeof present !== "object" || present === null) return "replaced";
    if (isOpaque(present)) return first === present ? undefined : "replaced";
    if (Object.getPrototypeOf(present) !== Object.getPrototypeOf(first)) return "replaced";
    const growth = sizeOf(present) - size;
    // The sample of an instance is its identity. Such a value, as a library's cache, may have been filled unseen.
    if (sample?.length === 1 && !isPlain(first)) return first === present ? undefined : { members: {} };
    if (sample !== null) return isSame(sample, sampleOf(present, isOpaque)) ? undefined : { growth };
    const held = entriesOf(present);
    if (held === null) return { growth };
    const members: Record<number, Difference> = {};
    for (const key of new Set([...known.keys(), ...held.keys()])) {
      const difference = held.has(key) ? (known.get(key) ?? added)(held.get(key)) : "replaced";
      if (difference === undefined) continue;
      const digest = digestOfKey(key);
      members[digest] = digest in members ? added(undefined) : difference;
    }
    return Object.keys(members).length === 0 ? undefined : { members, growth };
  };
}

const added = (value: unknown): Difference => ({
  added: typeof value === "boolean" || Number.isFinite(value) ? [value as number | boolean] : [],
});

const sizeOf = (value: object): number => (value instanceof Map || value instanceof Set ? value.size : 0);

/** Null unless it is a small map, set or plain object. */
function entriesOf(value: object): ReadonlyMap<unknown, unknown> | null {
  if (value instanceof Map || value instanceof Set)
    return value.size > MAX_COMPARED_KEYS ? null : new Map(value.entries());
  const keys = keysOf(value);
  if (keys === null || keys.length > MAX_COMPARED_KEYS) return null;
  return new Map(keys.map((key) => [key, ownValue(value, key)]));
}

export function isSame(one: ArrayLike<unknown>, other: ArrayLike<unknown>): boolean {
  for (let at = 0; at < one.length; at++) if (!Object.is(one[at], other[at])) return false;
  return one.length === other.length;
}

/**
 * The value and its first members, breadth first. If two samples differ, the value has changed between them. Of a large
 * collection it has only the size, and of an instance or of what `isOpaque` accepts only the identity. Runs no getter.
 */
function sampleOf(value: unknown, isOpaque: (member: object) => boolean): unknown[] {
  const sample = [value];
  for (const member of sample)
    if (sample.length < MAX_MEMBERS && typeof member === "object" && member !== null && !isOpaque(member))
      sample.push(...membersOf(member));
  return sample;
}

const ownValue = (holder: unknown, key: string): unknown =>
  Object.getOwnPropertyDescriptor(Object(holder), key)?.value;

function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function membersOf(value: object): unknown[] {
  if (value instanceof Date) return [value.getTime()];
  if (value instanceof Map || value instanceof Set)
    return value.size > MAX_MEMBERS ? [value.size] : [value.size, ...value.keys(), ...value.values()];
  if (Array.isArray(value) || (ArrayBuffer.isView(value) && "length" in value))
    return [value.length, ...(value as unknown[]).slice(0, MAX_MEMBERS)];
  const keys = keysOf(value);
  return keys === null ? [] : [keys.length, ...keys, ...keys.map((key) => ownValue(value, key))];
}

/** Null for an instance, and for an object that has been large. */
function keysOf(value: object): string[] | null {
  if (LARGE.has(value) || !isPlain(value)) return null;
  const keys = Object.keys(value);
  if (keys.length > MAX_MEMBERS) LARGE.add(value);
  return LARGE.has(value) ? null : keys;
}
