/** Notices changes of plain data at a bounded cost, without a proxy around it. */

const MAX_MEMBERS = 512;
const MAX_NAMED_MEMBERS = 16;
/** Plain objects have no size, and counting their keys again would cost as much as reading them. */
const LARGE = new WeakSet<object>();

/**
 * The fields that were used, each with whether it has been seen to differ from its first value. For a field that began
 * as a plain object, it also has the members that differ now, as `field.member`. For a map or a set among these, `path*`
 * tells by how much it has grown.
 */
export type FieldUsage = Readonly<Record<string, boolean | { readonly growth?: number }>>;

/** 1 if the owner does not tell. */
export const growthIn = (usage: FieldUsage, path: string): number =>
  (usage[`${path}*`] as { readonly growth?: number } | undefined)?.growth ?? 1;

/** A field, or a member of one. */
interface Place {
  readonly path: string;
  readonly value: () => unknown;
  readonly first: readonly unknown[];
  readonly firstSize: number | undefined;
}

export class FieldWatch {
  readonly #isOpaque: (member: object) => boolean;
  readonly #usage = new Map<unknown, boolean>();
  /** By field: the field itself, and then its members. */
  readonly #places = new Map<unknown, readonly Place[]>();

  constructor(fields: ReadonlyMap<unknown, unknown>, isOpaque: (member: object) => boolean) {
    this.#isOpaque = isOpaque;
    const placeOf = (path: string, value: () => unknown): Place => ({
      path,
      value,
      first: sampleOf(value(), isOpaque),
      firstSize: sizeOf(value()),
    });
    for (const [name, value] of fields) {
      const hasMembers = typeof value === "object" && value !== null && !isOpaque(value) && isPlain(value);
      const members = (hasMembers ? Object.keys(value).slice(0, MAX_NAMED_MEMBERS) : []).map((key) =>
        placeOf(`${String(name)}.${key}`, () => ownValue(fields.get(name), key)),
      );
      this.#places.set(name, [placeOf(String(name), () => fields.get(name)), ...members]);
    }
  }

  onUse(name: unknown): void {
    if (!this.#usage.has(name)) this.#usage.set(name, false);
  }

  hasChanged(name: unknown): boolean {
    return this.#places.has(name) && this.#differs(this.#places.get(name)![0]!);
  }

  usage(): FieldUsage {
    for (const [name, isChanged] of this.#usage) this.#usage.set(name, isChanged || this.hasChanged(name));
    const usage = Object.fromEntries(this.#usage) as Record<string, FieldUsage[string]>;
    for (const [name, places] of this.#places)
      for (const place of this.#usage.get(name) ? places : []) {
        if (this.#differs(place)) usage[place.path] = true;
        const [size, { path, firstSize }] = [sizeOf(place.value()), place];
        if (size !== undefined && firstSize !== undefined) usage[`${path}*`] = { growth: size - firstSize };
      }
    return usage;
  }

  #differs({ first, value }: Place): boolean {
    return !isSame(first, sampleOf(value(), this.#isOpaque));
  }
}

const sizeOf = (value: unknown): number | undefined =>
  value instanceof Map || value instanceof Set ? value.size : undefined;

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
  if (LARGE.has(value) || !isPlain(value)) return [];
  const keys = Object.keys(value);
  if (keys.length > MAX_MEMBERS) LARGE.add(value);
  return LARGE.has(value) ? [] : [keys.length, ...keys, ...keys.map((key) => ownValue(value, key))];
}
