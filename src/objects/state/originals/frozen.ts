/** Freezes objects whose changes nothing would store, so that a write throws where it is made (../SPEC.md, T9). */
import { richKindOf } from "../../../client/schema/canonical-json.ts";
import { FROZEN_COLLECTION } from "../errors.ts";

const REFUSING: PropertyDescriptor = {
  value(): never {
    throw new TypeError(FROZEN_COLLECTION);
  },
};

const mutatorsOf = (prototype: object): string[] =>
  Object.getOwnPropertyNames(prototype).filter((name) => /^(set|add|delete|clear|getOrInsert)/.test(name));

const MAP_MUTATORS = /* @__PURE__ */ mutatorsOf(Map.prototype);
const SET_MUTATORS = /* @__PURE__ */ mutatorsOf(Set.prototype);
const DATE_MUTATORS = /* @__PURE__ */ mutatorsOf(Date.prototype);

const isOrdinary = (object: object): boolean =>
  Array.isArray(object) || Object.getPrototypeOf(object) === Object.prototype;

/** Also maps, sets and dates, whose methods `Object.freeze` leaves working. It cannot be given a typed array. */
export function freeze(object: object): void {
  try {
    if (!isOrdinary(object) && Object.isExtensible(object)) {
      const kind = richKindOf(object);
      const names =
        kind === "Map" ? MAP_MUTATORS : kind === "Set" ? SET_MUTATORS : kind === "Date" ? DATE_MUTATORS : [];
      for (const name of names) Object.defineProperty(object, name, REFUSING);
    }
    Object.freeze(object);
  } catch {
    // Only a proxy can refuse, such as the one that a reader has cached. It then sees all writes, and judges them.
  }
}

/** The objects in a value that can be encoded, in the order of its encoding. */
export function objectsIn(value: unknown, all: object[] = []): object[] {
  if (typeof value !== "object" || value === null) return all;
  all.push(value);
  if (ArrayBuffer.isView(value)) return all;
  const kind = isOrdinary(value) ? undefined : richKindOf(value);
  const members =
    kind === "Map"
      ? [...(value as Map<unknown, unknown>)].flat()
      : kind === "Set"
        ? (value as Set<unknown>)
        : Object.values(value);
  for (const member of members) objectsIn(member, all);
  return all;
}
