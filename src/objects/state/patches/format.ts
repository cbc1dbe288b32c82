/** Snapshots and patches as JSON text, and the size of what they hold. ../SPEC.md describes the format. */
import { restored } from "../../../client/schema/rich-json.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import { Change, HOLE, type Part, partOf } from "../parts/part.ts";
import type { Pin } from "../parts/pin.ts";
import { newPart } from "../proxies/proxies.ts";
import { VALUES_PER_STEP, type Work } from "../slices.ts";
import { base64Text, BUFFER, bytesOfBase64, markedType } from "../values/binary.ts";
import { appendedText, isPlainText, type Kind, scalarText, utf8Length } from "../values/storable.ts";

/** The latest. A snapshot has the lowest format that can hold it. */
export const FORMAT = 2;

/** A part: its id, its kind, and its slots. A change: the id of its part, its type, and the rest. */
export type Row = readonly [id: number, name: string, ...rest: unknown[]];

export interface Header {
  readonly format: number;
  readonly version: number;
  /** The fields that the constructor of this version makes. */
  readonly fields: readonly string[];
  readonly nextId: number;
  readonly digest: string;
}

export type Snapshot = Header & { readonly parts: readonly Row[] };
export type Patch = readonly [
  digestBefore: string,
  parts: readonly Row[],
  changes: readonly Row[],
  addedFields?: readonly string[],
];

const needsFormat2 = ({ kind, type }: Part): boolean => type !== "" && (kind !== "bytes" || type !== BUFFER);

const kindText = (part: Part): string => (needsFormat2(part) ? `${part.kind}:${part.type}` : part.kind);

function slotText(slot: unknown): string {
  if (typeof slot === "object" && slot !== null) return `[${partOf(slot)!.id}]`;
  return slot === HOLE ? "[]" : scalarText(slot);
}

function slotsText(slots: readonly unknown[]): string {
  let text = "";
  for (const slot of slots) text += `,${slotText(slot)}`;
  return text;
}

/** The row of a part up to its slots. */
function partOpening(part: Part): string {
  const { id, kind, type, raw } = part;
  const contents =
    kind === "bytes"
      ? `,${base64Text(raw as Uint8Array, type)}`
      : kind === "date"
        ? slotsText([(raw as Date).getTime()])
        : "";
  return `[${id},"${kindText(part)}"${contents}`;
}

/** A shorter string is cheaper to handle whole. */
const MIN_GROWN_LENGTH = 32;

/** What the change has added to the end of one string, if that is all it does. Otherwise null. */
export function appendedBy({ type, added, dropped, appended }: Change): string | null {
  if (appended !== null) return appended;
  const at = type === "put" ? 1 : 0;
  if (added.length !== at + 1 || dropped.length !== at + 1) return null;
  const [old, next] = [dropped[at], added[at]];
  if (typeof old !== "string" || typeof next !== "string" || old.length < MIN_GROWN_LENGTH) return null;
  return appendedText(old, next);
}

function appendText(change: Change): string | null {
  const { type, part, at, added } = change;
  const text = appendedBy(change);
  return text === null ? null : `[${part.id},"append"${slotsText([type === "put" ? added[0] : at, text])}]`;
}

function changeText({ type, part, at, count, added }: Change): string {
  const start = `[${part.id},"${type}"`;
  if (type === "bytes") return `${start},${at as number},${base64Text(added[0] as Uint8Array)}]`;
  if (type === "splice") return `${start},${at as number},${count}${slotsText(added)}]`;
  return `${start}${slotsText(type === "remove" ? [at] : added)}]`;
}

/** Without a pin, the state must not change meanwhile. */
export function* snapshotText(
  { version, fields, nextId, digest }: Omit<Header, "format">,
  root: Part,
  pin: Pin | null,
): Work<string> {
  const parts = new Set([root]);
  // Joined step by step, since one join of millions of strings would block.
  const [done, pieces]: [string[], string[]] = [[], []];
  let format = 1;
  for (const live of parts) {
    const part = pin?.partAt(live) ?? live;
    if (needsFormat2(part)) format = 2;
    pieces.push((live === root ? "" : "],") + partOpening(part));
    for (const slot of part.slots()) {
      const held = partOf(slot);
      if (held !== undefined) parts.add(held);
      if (pieces.push(`,${slotText(slot)}`) >= VALUES_PER_STEP) yield flush(pieces, done);
    }
    if (pieces.length >= VALUES_PER_STEP) yield flush(pieces, done);
  }
  const header = `"format":${format},"version":${version},"fields":${JSON.stringify(fields)},"nextId":${nextId}`;
  return `{${header},"digest":"${digest}","parts":[${done.join("")}${pieces.join("")}]]}`;
}

function flush(pieces: string[], done: string[]): number {
  done.push(pieces.splice(0).join(""));
  return VALUES_PER_STEP;
}

export function patchText(
  digestBefore: string,
  parts: readonly Part[],
  changes: readonly Change[],
  addedFields?: readonly string[],
  writesAppends = false,
): string {
  let text = `["${digestBefore}",[`;
  for (let at = 0; at < parts.length; at++)
    text += `${at === 0 ? "" : ","}${partOpening(parts[at]!)}${slotsText(parts[at]!.slots())}]`;
  text += "],[";
  for (let at = 0; at < changes.length; at++)
    text +=
      (at === 0 ? "" : ",") + ((writesAppends ? appendText(changes[at]!) : null) ?? changeText(changes[at]!));
  return addedFields === undefined ? `${text}]]` : `${text}],${JSON.stringify(addedFields)}]`;
}

/** What a snapshot has besides its parts and the names of its fields, with the longest numbers. */
export const HEADER_BYTES = 128;
/** The longest time of a date, with its comma. */
const TIME_BYTES = 18;

function digitCount(whole: number): number {
  let count = 1;
  for (let limit = 10; limit <= whole; limit *= 10) count++;
  return count;
}

/** The bytes of a slot in a snapshot, with its comma. */
export function slotBytes(slot: unknown): number {
  if (Number.isSafeInteger(slot) && (slot as number) > 0) return digitCount(slot as number) + 1;
  if (typeof slot !== "string") return slotText(slot).length + 1;
  return isPlainText(slot) ? slot.length + 3 : utf8Length(JSON.stringify(slot)) + 1;
}

/** The bytes of a part in a snapshot without its slots. They never change. */
export function partBytes(part: Part): number {
  const { id, kind, type, raw } = part;
  const bytes =
    kind === "bytes" ? 4 * Math.ceil((raw as Uint8Array).length / 3) + (type === BUFFER ? 4 : 3) : 0;
  return String(id).length + kindText(part).length + 6 + (kind === "date" ? TIME_BYTES : bytes);
}

const encoder = new TextEncoder();
const scratch = new Uint8Array(4096);
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

const hexOf = (word: number): string =>
  HEX[word >>> 24]! + HEX[(word >>> 16) & 255]! + HEX[(word >>> 8) & 255]! + HEX[word & 255]!;

/** The digest after a patch. The patch contains the one before, so this covers all earlier patches too. */
export function digestOf(patch: string): string {
  const isSmall = 3 * patch.length <= scratch.length;
  const bytes = isSmall
    ? scratch.subarray(0, encoder.encodeInto(patch, scratch).written)
    : encoder.encode(patch);
  const { high, low } = hash64(bytes);
  return hexOf(high) + hexOf(low);
}

const KINDS: readonly string[] = ["object", "dictionary", "array", "map", "set", "date", "bytes"];
const KEYED: readonly Kind[] = ["object", "dictionary", "map", "set"];

/** The kinds of parts that each type of change applies to. */
const TARGETS: Readonly<Record<Change["type"], readonly Kind[]>> = {
  put: KEYED,
  remove: KEYED,
  clear: ["map", "set"],
  splice: ["array"],
  time: ["date"],
  bytes: ["bytes"],
};

/** Rebuilds parts from rows. Its methods throw for rows that were not written by this file. */
export class Reader {
  readonly #root: Part;
  readonly #parts: Map<number, Part>;

  /** `parts` has those that rows may name, by their ids, and gets the new ones. */
  constructor(root: Part, parts: Map<number, Part>) {
    this.#root = root;
    this.#parts = parts;
  }

  *addParts(rows: readonly Row[]): Work<void> {
    // Rows may name later ones, so all parts are made before any is filled.
    for (const row of rows) {
      this.#parts.set(row[0], this.#newPart(row));
      yield 4;
    }
    for (const row of rows) {
      const part = this.#part(row[0]);
      if (part.kind === "bytes" || part.kind === "date") continue;
      for (let at = 2; at < row.length; at += VALUES_PER_STEP) {
        const slots = this.#slots(row, at, at + VALUES_PER_STEP);
        part.fill(slots);
        yield slots.length;
      }
    }
  }

  #newPart([id, name, first]: Row): Part {
    const [kindName, type = ""] = name.includes(":") ? name.split(":") : [name];
    const kind = KINDS.find((each) => each === kindName) as Kind | undefined;
    const fits = type === "" || kind === "object" || kind === "bytes";
    if (kind === undefined || !fits || !Number.isSafeInteger(id) || this.#parts.has(id))
      throw new Error(`part ${id} is malformed`);
    const { tracker } = this.#root;
    if (id === 0) return this.#root;
    if (kind === "bytes")
      return newPart(tracker, id, kind, type || markedType(first as string), bytesOf(first));
    return newPart(tracker, id, kind, type, kind === "date" ? Number(this.#slot(first)) : 0);
  }

  changeOf(row: Row): Change {
    const [id, name, at, second] = row;
    const [part, type] = [this.#part(id), name as Change["type"]];
    if (name === "append") return appending(part, this.#slot(at), second);
    const { length } = part.raw as unknown[];
    const fits = type !== "splice" || (isCount(at) && isCount(second) && at + second <= length);
    if (!Object.hasOwn(TARGETS, type) || !TARGETS[type].includes(part.kind) || !fits)
      throw new Error(`a change of part ${id} is malformed`);
    if (type === "bytes") return new Change(type, part, [bytesOf(second)], at);
    if (type === "splice") return new Change(type, part, this.#slots(row, 4), at, second as number);
    if (type === "remove") return new Change(type, part, [], this.#slot(at));
    return new Change(type, part, this.#slots(row, 2));
  }

  #slots(row: Row, from: number, to?: number): unknown[] {
    return row.slice(from, to).map((json) => this.#slot(json));
  }

  #slot(json: unknown): unknown {
    if (typeof json !== "object" || json === null) return json;
    if (Array.isArray(json)) return json.length === 0 ? HOLE : this.#part(json[0] as number).proxy;
    const scalar = restored(json);
    if (typeof scalar === "object") throw new Error("a value is malformed");
    return scalar;
  }

  #part(id: number): Part {
    const part = this.#parts.get(id);
    if (part === undefined) throw new Error(`part ${id} is missing`);
    return part;
  }
}

function appending(part: Part, key: unknown, text: unknown): Change {
  const old = part.has(key) ? part.get(key) : null;
  const isElement = part.kind === "array";
  if (typeof old !== "string" || typeof text !== "string" || (isElement && !isCount(key)))
    throw new Error(`a change of part ${part.id} is malformed`);
  const change = isElement
    ? new Change("splice", part, [old + text], key, 1)
    : new Change("put", part, [key, old + text]);
  change.appended = text;
  return change;
}

const bytesOf = (text: unknown): Uint8Array => bytesOfBase64(text as string);
const isCount = (value: unknown): value is number => Number.isInteger(value) && (value as number) >= 0;
