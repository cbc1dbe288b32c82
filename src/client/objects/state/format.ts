/** Snapshots and patches as JSON text, and the size of what they hold. SPEC.md describes the format. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { hash64 } from "../../../core/hash64.ts";
import { restored } from "../../schema/rich-json.ts";
import { Change, perform } from "./changes.ts";
import { newPart } from "./faces.ts";
import { HOLE, type Part, partOf, reachable } from "./part.ts";
import { isPlainText, type Kind, scalarText, utf8Length } from "./storable.ts";

export const FORMAT = 1;

/** A part: its id, its kind, and its slots. A change: the id of its part, its type, and the rest. */
type Row = readonly [id: number, name: string, ...rest: unknown[]];

export interface Header {
  readonly format: number;
  readonly version: number;
  /** The fields that the constructor of this version makes. */
  readonly fields: readonly string[];
  readonly nextId: number;
  readonly digest: string;
}

export type Snapshot = Header & { readonly parts: readonly Row[] };
export type Patch = readonly [digestBefore: string, parts: readonly Row[], changes: readonly Row[]];

const base64 = (bytes: unknown): string => `"${btoa(binaryString(bytes as Uint8Array))}"`;

function slotText(slot: unknown): string {
  if (typeof slot === "object" && slot !== null) return `[${partOf(slot)!.id}]`;
  return slot === HOLE ? "[]" : scalarText(slot);
}

function slotsText(slots: readonly unknown[]): string {
  let text = "";
  for (const slot of slots) text += `,${slotText(slot)}`;
  return text;
}

function partText({ id, kind, raw }: Part, slots: readonly unknown[]): string {
  const contents =
    kind === "bytes" ? `,${base64(raw)}` : slotsText(kind === "date" ? [(raw as Date).getTime()] : slots);
  return `[${id},"${kind}"${contents}]`;
}

function changeText({ type, part, at, count, added }: Change): string {
  const start = `[${part.id},"${type}"`;
  if (type === "bytes") return `${start},${at as number},${base64(added[0])}]`;
  if (type === "splice") return `${start},${at as number},${count}${slotsText(added)}]`;
  return `${start}${slotsText(type === "remove" ? [at] : added)}]`;
}

export function snapshotText(header: Header, root: Part): string {
  const rows: string[] = [];
  reachable(root, (part, slots) => rows.push(partText(part, slots)));
  return `${JSON.stringify(header).slice(0, -1)},"parts":[${rows.join(",")}]}`;
}

export function patchText(digestBefore: string, parts: readonly Part[], changes: readonly Change[]): string {
  let text = `["${digestBefore}",[`;
  for (let at = 0; at < parts.length; at++)
    text += (at === 0 ? "" : ",") + partText(parts[at]!, parts[at]!.slots());
  text += "],[";
  for (let at = 0; at < changes.length; at++) text += (at === 0 ? "" : ",") + changeText(changes[at]!);
  return `${text}]]`;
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
export function partBytes({ id, kind, raw }: Part): number {
  const bytes = kind === "bytes" ? 4 * Math.ceil((raw as Uint8Array).length / 3) + 3 : 0;
  return String(id).length + kind.length + 6 + (kind === "date" ? TIME_BYTES : bytes);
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
  readonly #parts = new Map<number, Part>();

  constructor(root: Part) {
    this.#root = root;
  }

  addParts(rows: readonly Row[]): void {
    // Rows may name later ones, so all parts are made before any is filled.
    for (const [id, name, first] of rows) {
      if (!KINDS.includes(name) || !Number.isSafeInteger(id) || this.#parts.has(id))
        throw new Error(`part ${id} is malformed`);
      const value = name === "bytes" ? bytesOf(first) : name === "date" ? Number(this.#slot(first)) : 0;
      this.#parts.set(id, id === 0 ? this.#root : newPart(this.#root.tracker, id, name as Kind, value));
    }
    for (const row of rows)
      if (row[1] !== "bytes" && row[1] !== "date") this.#part(row[0]).fill(this.#slots(row, 2));
  }

  replay(rows: readonly Row[]): void {
    for (const row of rows) perform(this.#change(row));
  }

  #change(row: Row): Change {
    const [id, name, at, second] = row;
    const [part, type] = [this.#part(id), name as Change["type"]];
    const { length } = part.raw as unknown[];
    const fits = type !== "splice" || (isCount(at) && isCount(second) && at + second <= length);
    if (!Object.hasOwn(TARGETS, type) || !TARGETS[type].includes(part.kind) || !fits)
      throw new Error(`a change of part ${id} is malformed`);
    if (type === "bytes") return new Change(type, part, [bytesOf(second)], at);
    if (type === "splice") return new Change(type, part, this.#slots(row, 4), at, second as number);
    if (type === "remove") return new Change(type, part, [], this.#slot(at));
    return new Change(type, part, this.#slots(row, 2));
  }

  #slots(row: Row, from: number): unknown[] {
    return row.slice(from).map((json) => this.#slot(json));
  }

  #slot(json: unknown): unknown {
    if (typeof json !== "object" || json === null) return json;
    if (Array.isArray(json)) return json.length === 0 ? HOLE : this.#part(json[0] as number).face;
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

const bytesOf = (text: unknown): Uint8Array => binaryBytes(atob(text as string));
const isCount = (value: unknown): value is number => Number.isInteger(value) && (value as number) >= 0;
