/** Notices changes of plain data at a bounded cost, without a proxy around it. */

const MAX_MEMBERS = 512;
/** Plain objects have no size, and counting their keys again would cost as much as reading them. */
const LARGE = new WeakSet<object>();

/** The fields that were used, each with whether it has been seen to differ from its first value. */
export type FieldUsage = Readonly<Record<string, boolean>>;

export class FieldWatch {
  readonly #sample: (name: unknown) => unknown[];
  readonly #first: ReadonlyMap<unknown, readonly unknown[]>;
  readonly #usage = new Map<unknown, boolean>();

  constructor(fields: ReadonlyMap<unknown, unknown>, isOpaque: (member: object) => boolean) {
    this.#sample = (name) => sampleOf(fields.get(name), isOpaque);
    this.#first = new Map([...fields.keys()].map((name) => [name, this.#sample(name)]));
  }

  onUse(name: unknown): void {
    if (!this.#usage.has(name)) this.#usage.set(name, false);
  }

  #hasChanged(name: unknown): boolean {
    return this.#first.has(name) && !isSame(this.#first.get(name)!, this.#sample(name));
  }

  usage(): FieldUsage {
    for (const [name, isChanged] of this.#usage) this.#usage.set(name, isChanged || this.#hasChanged(name));
    return Object.fromEntries(this.#usage) as FieldUsage;
  }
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
