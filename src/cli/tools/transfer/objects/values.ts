/**
 * Fields, rows and arguments as JSON, without their classes. All have the tags of `objects/classes/encoding.ts`. Fields
 * can also share an object, `{"$ref": "/a/JSON/pointer"}`, and have holes in arrays and objects without a prototype.
 */
import type { StoredTables } from "../../../../api/objects/tables.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import { encodeValue, revived } from "../../../../objects/classes/encoding.ts";
import type { Graph } from "../../../../objects/state/graph.ts";
import { load } from "../../../../objects/state/loading.ts";
import { HOLE, type Part, partOf } from "../../../../objects/state/parts/part.ts";
import { digestOf } from "../../../../objects/state/patches/format.ts";
import { atOnce } from "../../../../objects/state/slices.ts";
import { base64Text, binaryTypeOf, BUFFER, bytesIn } from "../../../../objects/state/values/binary.ts";
import { MAX_DEPTH, scalarText } from "../../../../objects/state/values/storable.ts";
import { NO_CLASSES } from "../../../../objects/state/values/value-classes.ts";
import { isObject, list } from "../json-values.ts";
import { pairsOf } from "../link.ts";

const TAG = /^\$+(date|bigint|bytes|number|map|set|undefined|ref|hole)$/;
/** Calls can link objects into a chain that is deeper than any one value. */
const MAX_FIELD_DEPTH = 2 * MAX_DEPTH;

/** A stored value marks a `Buffer` with a space, which other programs' base64 would refuse. */
export const exportedValue = (stored: string): string =>
  stored.replaceAll(/\{"\$bytes":" ([^"]*)"\}/g, `{"$$bytes":["${BUFFER}","$1"]}`);

export const valueOf = (json: unknown): unknown => revived(json, NO_CLASSES, false);

export function storedValue(value: unknown): string {
  const text = encodeValue(value);
  // The encoder trusts the names of classes.
  if (text.includes('{"class":')) JSON.parse(text);
  return text;
}

/** An object at one moment, without its rows. */
export interface ReadObject {
  readonly graph: Graph;
  readonly version: number;
  /** The members of its line, besides those that all objects have. */
  readonly members: {
    readonly tables?: readonly { readonly name: string }[] | undefined;
    readonly [name: string]: unknown;
  };
  /** The visits that have joined and not left. */
  readonly joins: readonly { readonly origin: string; readonly digest?: number }[];
  /** Whether its triggers or messages tie it to something outside it. */
  readonly needsSource?: boolean;
  readonly tables?: StoredTables | undefined;
}

export function loadState(name: string, isReplicated: boolean, snapshot: string, patches: string[] = []) {
  const layout = {
    Class: Object,
    classes: NO_CLASSES,
    version: Infinity,
    maxStateBytes: Infinity,
    isReplicated,
    dependencies: [],
    allowsAudits: false,
    writesNatively: false,
    report: () => undefined,
  };
  return atOnce(load(layout, name, snapshot, patches));
}

const stepOf = (name: string): string => name.replaceAll("~", "~0").replaceAll("/", "~1");

export function fieldsText({ root }: Graph): string {
  const places = new Map<Part, string>();
  const write = (slot: unknown, place: string, depth: number): string => {
    const part = partOf(slot);
    if (part === undefined) return slot === HOLE ? '{"$hole":null}' : scalarText(slot);
    if (places.has(part)) return JSON.stringify({ $ref: places.get(part) });
    check(depth <= MAX_FIELD_DEPTH, `its fields are over ${MAX_FIELD_DEPTH} levels deep`);
    if (part.references > 1) places.set(part, place);
    const { kind, type, raw } = part;
    const elements = (slots: readonly unknown[], path: string): string =>
      `[${slots.map((each, at) => write(each, `${place}${path}/${at}`, depth + 1)).join()}]`;
    if (kind === "date") return JSON.stringify({ $date: raw });
    if (kind === "bytes") {
      const text = base64Text(raw as Uint8Array);
      return `{"$bytes":${type === "" ? text : `["${type}",${text}]`}}`;
    }
    if (kind === "array") return elements(part.slots(), "");
    if (kind === "set") return `{"$set":${elements(part.slots(), "/$set")}}`;
    const pairs = pairsOf(part.slots());
    if (kind === "map") return `{"$map":[${pairs.map((pair, at) => elements(pair, `/$map/${at}`)).join()}]}`;
    const isPlain = kind === "object" && type === "";
    const members = pairs.map(([key, value]) => {
      const name = (pairs.length === 1 && TAG.test(key as string) ? "$" : "") + (key as string);
      const inner = `${place}${isPlain ? "" : "/$map/fields"}/${stepOf(name)}`;
      return `${JSON.stringify(name)}:${write(value, inner, depth + 1)}`;
    });
    const text = `{${members.join()}}`;
    return isPlain ? text : `{"$map":{"class":${JSON.stringify(type || null)},"fields":${text}}}`;
  };
  return write(root.proxy, "", 0);
}

function tagOf(json: object): readonly [tag?: string, contents?: unknown] {
  const members = Array.isArray(json) ? [] : Object.entries(json);
  return members.length === 1 && TAG.test(members[0]![0]) ? members[0]! : [];
}

function membersOf(json: unknown): [string, unknown][] {
  check(isObject(json), "fields must be a JSON object");
  const [tag, contents] = tagOf(json);
  check(tag === undefined || tag.startsWith("$$"), `fields cannot be a ${tag}`);
  return tag === undefined ? Object.entries(json) : [[tag.slice(1), contents]];
}

/** The kind and the slots of the part that this stands for. */
function contentsOf(json: object): readonly [kind: string, slots: readonly unknown[]] {
  if (Array.isArray(json)) return ["array", json];
  const [tag, contents] = tagOf(json);
  if (tag === "$set") return ["set", list(contents, "a $set")];
  if (tag === "$date") return ["date", [Number(valueOf(json))]];
  if (tag === "$bytes") {
    const view = valueOf(json) as ArrayBufferView;
    const type = binaryTypeOf(view)!;
    return [
      type === "" || type === BUFFER ? "bytes" : `bytes:${type}`,
      [base64Text(bytesIn(view), type).slice(1, -1)],
    ];
  }
  if (tag !== "$map") return ["object", membersOf(json).flat()];
  if (!isObject(contents)) {
    const entries = list(contents, "a $map");
    check(
      entries.every((entry) => Array.isArray(entry) && entry.length === 2),
      "a $map consists of pairs",
    );
    return ["map", entries.flat()];
  }
  const name = contents["class"];
  check(name === null || (typeof name === "string" && /^[^:"\\]+$/.test(name)), "a class needs a name");
  return [name === null ? "dictionary" : `object:${name}`, membersOf(contents["fields"]).flat()];
}

function targetOf(pointer: unknown, fields: unknown): object {
  let target = typeof pointer === "string" && pointer.startsWith("/") ? fields : null;
  for (const step of String(pointer).split("/").slice(1)) {
    const name = step.replaceAll("~1", "/").replaceAll("~0", "~");
    target = Object.getOwnPropertyDescriptor(Object(target), name)?.value;
  }
  check(
    typeof target === "object" && target !== null,
    `the $ref ${JSON.stringify(pointer)} leads to no object`,
  );
  return target;
}

/** The same text for the same value, in whatever order its members come, and whichever of them is the `$ref`. */
export function comparable(json: unknown, fields?: object, known = new Map<object, string>()): string {
  if (typeof json !== "object" || json === null) return scalarText(json);
  const [tag, contents] = tagOf(json);
  if (tag === "$ref" && fields) return comparable(targetOf(contents, fields), fields, known);
  if (["$date", "$bytes", "$bigint", "$number", "$undefined"].includes(tag!))
    return storedValue(valueOf(json));
  if (!known.has(json)) {
    const members = Object.entries(json).map(
      ([name, each]) => JSON.stringify(name) + comparable(each, fields, known),
    );
    known.set(json, (Array.isArray(json) ? "[" : "{") + digestOf(members.sort().join()));
  }
  return known.get(json)!;
}

/** `deleted`: the fields that are absent, and are not to get their initial values again. */
export function snapshotOf(fields: unknown, deleted: readonly string[], version: number): string {
  const names = [...membersOf(fields).map(([name]) => name), ...deleted];
  const rows: (string | null)[] = [];
  const ids = new Map<object, number>();
  let format = 1;
  const slotOf = (json: unknown, depth: number, isElement = false): string => {
    if (typeof json !== "object" || json === null) return scalarText(json);
    const [tag, contents] = tagOf(json);
    if (tag === "$hole" && isElement) return "[]";
    if (tag === "$bigint" || tag === "$number" || tag === "$undefined") return scalarText(valueOf(json));
    const object = tag === "$ref" ? targetOf(contents, fields) : json;
    const id = ids.get(object) ?? rows.length;
    check(rows[id] !== null, "a $ref leads to an object that contains it");
    if (id === rows.length) {
      check(depth <= MAX_FIELD_DEPTH, `the fields are over ${MAX_FIELD_DEPTH} levels deep`);
      ids.set(object, rows.push(null) - 1);
      const [kind, slots] = contentsOf(object);
      if (kind.includes(":")) format = 2;
      const texts = slots.map((slot) => slotOf(slot, depth + 1, kind === "array"));
      rows[id] = `[${[id, JSON.stringify(kind), ...texts].join()}]`;
    }
    return `[${id}]`;
  };
  slotOf(fields, 0);
  const [header, parts] = [
    JSON.stringify({ format, version, fields: names, nextId: rows.length }),
    rows.join(),
  ];
  return `${header.slice(0, -1)},"digest":"${digestOf(header + parts)}","parts":[${parts}]}`;
}
