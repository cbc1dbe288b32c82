/**
 * What the objects of a row held at one moment. Rows are ordinary objects, which `structuredClone` and libraries
 * accept, so their changes are found by comparing. That costs a fraction of encoding them, whatever the length of
 * their strings.
 */
import { richKindOf } from "../../../client/schema/canonical-json.ts";
import { isObject } from "./relinking.ts";
import { type Members, partOf } from "../parts/part.ts";
import { bytesIn, sameMemory } from "../values/binary.ts";
import type { Kind } from "../values/storable.ts";

export interface Noted {
  readonly object: object;
  readonly kind: Kind;
  /** For a part of the fields, this is not its proxy, which would count a comparison as a use by the running call. */
  readonly source: object;
  readonly slots: readonly unknown[];
}

export type Contents = readonly Noted[];

/** Taken beforehand, so that a comparison does not count as a computed method's use of the date. */
const { getTime } = Date.prototype;

function kindOf(object: object): Kind {
  if (Array.isArray(object)) return "array";
  if (Object.getPrototypeOf(object) === Object.prototype) return "object";
  return ArrayBuffer.isView(object) ? "bytes" : ((richKindOf(object)?.toLowerCase() ?? "object") as Kind);
}

/** Elements, or keys and values in turn. */
function slotsOf(source: object, kind: Kind): unknown[] {
  if (kind === "array") return [...(source as unknown[])];
  if (kind === "set") return [...Set.prototype.values.call(source)];
  if (kind === "map") return [...Map.prototype.entries.call(source)].flat();
  if (kind === "date") return [getTime.call(source)];
  if (kind === "bytes") return [bytesIn(source as ArrayBufferView).slice()];
  const slots: unknown[] = [];
  for (const key of Object.keys(source)) slots.push(key, (source as Members)[key]);
  return slots;
}

export function noteOf(object: object): Noted {
  const kind = kindOf(object);
  const source = kind === "object" || kind === "array" ? (partOf(object)?.raw ?? object) : object;
  return { object, kind, source, slots: slotsOf(source, kind) };
}

/**
 * The contents of a value that can be encoded, and so has no cycle. Leaves out the objects that it `skips`, with all
 * in them.
 */
export function contentsOf(value: unknown, skips?: (object: object) => boolean, all: Noted[] = []): Contents {
  if (!isObject(value) || skips?.(value) === true) return all;
  const noted = noteOf(value);
  all.push(noted);
  if (noted.kind !== "bytes") for (const slot of noted.slots) contentsOf(slot, skips, all);
  return all;
}

function differs({ kind, source, slots }: Noted): boolean {
  if (kind === "bytes") return !sameMemory(bytesIn(source as ArrayBufferView), slots[0] as Uint8Array);
  // A property of a collection, which `encodeRow` then refuses.
  if ((kind === "map" || kind === "set") && Object.keys(source).length > 0) return true;
  let at = 0;
  if (kind === "object") {
    for (const key in source)
      if (key !== slots[at++] || !Object.is((source as Members)[key], slots[at++])) {
        // Classes that are written as functions have enumerable methods.
        if (Object.hasOwn(source, key)) return true;
        at--;
      }
  } else
    for (const slot of kind === "array" ? (source as unknown[]) : slotsOf(source, kind))
      if (!Object.is(slot, slots[at++])) return true;
  return at !== slots.length;
}

export function hasChanged(contents: Contents): boolean {
  try {
    return contents.some(differs);
  } catch {
    // A getter has thrown. It does so again when the row is encoded, which fails the run that holds it.
    return true;
  }
}

/** Puts the contents back into their objects. Fields take back their own. */
export function restore(contents: Contents): void {
  for (const noted of contents) {
    const { object, kind, slots } = noted;
    if (partOf(object) !== undefined || !differs(noted)) continue;
    if (kind === "date") (object as Date).setTime(slots[0] as number);
    else if (kind === "bytes") bytesIn(object as ArrayBufferView).set(slots[0] as Uint8Array);
    else if (kind === "array") Object.assign(object, slots, { length: slots.length });
    else {
      if (kind === "object") for (const key of Object.keys(object)) delete (object as Members)[key];
      else (object as Set<unknown>).clear();
      for (let at = 0; at < slots.length; at++)
        if (kind === "set") (object as Set<unknown>).add(slots[at]);
        else if (kind === "map") (object as Map<unknown, unknown>).set(slots[at], slots[++at]);
        else Object.defineProperty(object, slots[at] as string, { ...MEMBER, value: slots[++at] });
    }
  }
}

const MEMBER = { writable: true, enumerable: true, configurable: true };
