/** A piece as a line of JSON (docs/operating/import-export.md). */
import { isUtf8 } from "node:buffer";
import { binaryString } from "../../../core/bytes.ts";
import { doubleText } from "../../../core/text/double-text.ts";
import { idReply } from "../../../data/types/stream/ids.ts";
import { type ExpiringHash, hasExpiringFields, type Value } from "../../../data/types/value.ts";
import { printable } from "../../shared/text/printable.ts";
import { asBuffer, type Piece } from "./items.ts";
import { pairsOf } from "./link.ts";

const YEAR_10000 = 253_402_300_800_000;

const text = (bytes: Uint8Array): string | { base64: string } =>
  isUtf8(bytes) ? asBuffer(bytes).toString() : { base64: asBuffer(bytes).toString("base64") };

const id = (value: bigint): string => binaryString(idReply(value));

/** An object, unless that would lose or reorder names. */
function named(pairs: readonly (readonly [Uint8Array, unknown])[]): unknown {
  const all = pairs.map(([name, value]) => [text(name), value] as const);
  const names = all.map(([name]) => name).filter((name) => typeof name === "string" && !/^\d+$/.test(name));
  return new Set(names).size === all.length ? Object.fromEntries(all) : all;
}

const fields = (flat: readonly Uint8Array[]): unknown =>
  named(pairsOf(flat).map(([name, value]) => [name, text(value)]));

function jsonOf(value: Value): unknown {
  if (value.type === "string") return text(value.bytes);
  if (value.type === "zset")
    return named(
      value.entries.map(({ member, score }) => [member, Number.isFinite(score) ? score : doubleText(score)]),
    );
  if (value.type !== "stream")
    return value.type === "hash" ? fields(value.elements) : value.elements.map(text);
  return {
    entries: value.entries.map((entry) => ({ id: id(entry.id), fields: fields(entry.fields) })),
    lastId: id(value.lastId),
    maxDeletedId: id(value.maxDeletedId),
    entriesAdded: value.entriesAdded,
    groups: value.groups.map((group) => ({
      name: text(group.name),
      lastId: id(group.lastId),
      entriesRead: group.entriesRead,
      consumers: group.consumers.map(({ name, seenAt, activeAt, pending }) => ({
        name: text(name),
        seenAt,
        ...(activeAt !== seenAt && { activeAt }),
        pending: pending.map((each) => ({ ...each, id: id(each.id) })),
      })),
      ...(group.released.length > 0 && {
        released: group.released.map((each) => ({ id: id(each.id), count: each.count })),
      }),
    })),
  };
}

const time = (at: number): Date | number => (at < YEAR_10000 ? new Date(at) : at);

const deadlinesOf = ({ elements, deadlines }: ExpiringHash): unknown =>
  named(
    deadlines.flatMap((deadline, at) =>
      deadline === 0 ? [] : [[elements[2 * at]!, time(deadline)] as const],
    ),
  );

const line = (record: object): string => `${printable(JSON.stringify(record))}\n`;

/** The types of the lines around an export, by which an import tells a whole one from a part. */
export const MARKS = { first: "export", last: "end" } as const;

export const markLine = (which: keyof typeof MARKS): string => line({ type: MARKS[which] });

export const libraryLine = (code: string): string => line({ type: "library", value: code });

export const pieceLine = ({ key, value, offset, expiresAt, siblings }: Piece, db = 0): string =>
  line({
    ...(db !== 0 && { db }),
    key: text(Buffer.from(key, "latin1")),
    type: value.type,
    ...(offset > 0 && { append: true }),
    value: jsonOf(value),
    ...(offset === 0 && expiresAt !== null && { expiresAt: time(expiresAt) }),
    ...(hasExpiringFields(value) && { fieldsExpireAt: deadlinesOf(value) }),
    siblings: siblings?.map(({ field, values }) => ({
      ...(field && { field: text(field) }),
      values: values.map(text),
    })),
  });
