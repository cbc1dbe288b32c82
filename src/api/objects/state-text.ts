/**
 * Turns a stored state into JSON for people, without its class. A snapshot is a flat list of parts, and a
 * patch a list of changes to them (src/objects/state/SPEC.md). Maps, sets, dates and bytes get the tags
 * of `richJson`. Anybody may have written the input, so the work is bounded.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import { laterFormat } from "./later-format.ts";

const STATE_FORMAT = 2;
const MAX_DEPTH = 256;
/** Elements of arrays that the patches of one state may shift. */
const MAX_SHIFTED = 50_000_000;
/** More arguments could overflow the stack. */
const MAX_SPREAD = 10_000;

/** A part: its id, its kind, and its slots. A change: the id of its part, its type, and the rest. */
type Row = readonly [id: number, name: string, ...rest: unknown[]];

interface Part {
  readonly kind: string;
  /** The elements of an array, the time of a date, or one byte array. */
  slots: unknown[];
  /** The entries of the other kinds, by the text of the key. The member of a set has no value. */
  readonly entries: Map<string, readonly unknown[]>;
}

export interface StateText {
  readonly text: string;
  /** The text is only the beginning. */
  readonly cut: boolean;
}

const malformed = (): KvorumError => new KvorumError("invalid-value", "The stored state is malformed.");

const isPrimitive = (value: unknown): boolean => typeof value !== "object" || value === null;

/** A slot is at most one level deep. `JSON.stringify` takes quadratic time for deep nesting. */
function jsonOf(slot: unknown): string {
  if (!isPrimitive(slot) && !Object.values(slot as object).every(isPrimitive)) throw malformed();
  return JSON.stringify(slot ?? null);
}

/** Parts are kept by text, because a writer could choose numbers whose hashes collide in a map. */
function nameOf(id: unknown): string {
  if (typeof id !== "number") throw malformed();
  return `#${id}`;
}

/** A date would parse a string again in each place where it occurs. */
function dateOf(time: unknown): Date {
  return new Date(typeof time === "number" ? time : Number.NaN);
}

const bytesOf = (base64: unknown): Uint8Array => binaryBytes(atob(base64 as string));

function joined(old: unknown, appended: unknown): string {
  if (typeof old !== "string" || typeof appended !== "string") throw malformed();
  return old + appended;
}

class Parts {
  readonly #parts = new Map<string, Part>();
  #shifted = 0;

  get(id: unknown): Part {
    const part = this.#parts.get(nameOf(id));
    if (part === undefined) throw malformed();
    return part;
  }

  add([id, name, ...slots]: Row): void {
    // An instance is shown as its fields, and a typed array as its bytes.
    const kind = name.split(":", 1)[0]!;
    const width = kind === "set" ? 1 : ["object", "dictionary", "map"].includes(kind) ? 2 : 0;
    const entries: Part["entries"] = new Map();
    if (width > 0)
      for (let at = 0; at < slots.length; at += width)
        entries.set(jsonOf(slots[at]), slots.slice(at, at + width));
    this.#parts.set(nameOf(id), { kind, slots: kind === "bytes" ? [bytesOf(slots[0])] : slots, entries });
  }

  change([id, type, ...rest]: Row): void {
    const part = this.get(id);
    const [first, second] = rest;
    if (type === "put") part.entries.set(jsonOf(first), rest.slice(0, 2));
    else if (type === "append" && part.kind === "array")
      this.#splice(part, Number(first), 1, [joined(part.slots[Number(first)], second)]);
    else if (type === "append")
      part.entries.set(jsonOf(first), [first, joined(part.entries.get(jsonOf(first))?.[1], second)]);
    else if (type === "remove") part.entries.delete(jsonOf(first));
    else if (type === "clear") part.entries.clear();
    else if (type === "time" && part.kind === "date") part.slots = rest;
    else if (type === "splice" && part.kind === "array")
      this.#splice(part, Number(first), Number(second), rest.slice(2));
    else if (type === "bytes" && part.kind === "bytes")
      (part.slots[0] as Uint8Array).set(bytesOf(second), Number(first));
    else throw malformed();
  }

  #splice({ slots }: Part, at: number, count: number, added: readonly unknown[]): void {
    if (!(at >= 0 && count >= 0 && at + count <= slots.length)) throw malformed();
    if (count !== added.length) this.#shifted += slots.length - at - count;
    if (this.#shifted > MAX_SHIFTED)
      throw new KvorumError("too-large", "The state has too many changes since its snapshot to be shown.");
    slots.splice(at, count, ...added.slice(0, MAX_SPREAD));
    for (let from = MAX_SPREAD; from < added.length; from += MAX_SPREAD)
      slots.splice(at + from, 0, ...added.slice(from, from + MAX_SPREAD));
  }
}

/** Stops at `maxLength`, since a part that occurs in many places can make the text almost endless. */
function textOf(parts: Parts, maxLength: number): StateText {
  let text = "";
  const list = <T>(open: string, items: Iterable<T>, close: string, each: (item: T) => void): void => {
    text += open;
    let comma = "";
    for (const item of items) {
      if (text.length > maxLength) return;
      text += comma;
      comma = ",";
      each(item);
    }
    text += close;
  };
  const write = (slot: unknown, depth: number): void => {
    if (!Array.isArray(slot)) text += jsonOf(slot);
    else if (slot.length === 0) text += '{"$undefined":null}';
    else if (depth === MAX_DEPTH) text += '"…"';
    else writePart(parts.get(slot[0]), (inner) => write(inner, depth + 1));
  };
  const writePart = ({ kind, slots, entries }: Part, inner: (slot: unknown) => void): void => {
    if (kind === "date") text += `{"$date":${JSON.stringify(dateOf(slots[0]))}}`;
    else if (kind === "bytes") text += `{"$bytes":"${btoa(binaryString(slots[0] as Uint8Array))}"}`;
    else if (kind === "array") list("[", slots, "]", inner);
    else if (kind === "set") list('{"$set":[', entries.values(), "]}", ([member]) => inner(member));
    else if (kind === "map") list('{"$map":[', entries.values(), "]}", (pair) => list("[", pair, "]", inner));
    else
      list("{", entries, "}", ([name, [, value]]) => {
        text += `${name}:`;
        inner(value);
      });
  };
  write([0], 0);
  return { text: text.slice(0, maxLength), cut: text.length > maxLength };
}

/** Throws `contradiction` for a format of a later release, and another error for what no object has written. */
export function stateText(snapshot: string, patches: readonly string[], maxLength: number): StateText {
  const stored = JSON.parse(snapshot) as { readonly format: number; readonly parts: readonly Row[] };
  if (stored.format > STATE_FORMAT) throw laterFormat("state", stored.format, STATE_FORMAT);
  const parts = new Parts();
  for (const row of stored.parts) parts.add(row);
  for (const patch of patches) {
    const [, added, changes] = JSON.parse(patch) as readonly [string, readonly Row[], readonly Row[]];
    for (const row of added) parts.add(row);
    for (const row of changes) parts.change(row);
  }
  return textOf(parts, maxLength);
}
