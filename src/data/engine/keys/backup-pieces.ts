/**
 * The backup encoding of a key: one piece, or several for a large collection.
 *
 *   piece = follows | count varint | (id | value) × count | is last u8 | header, if it is the last
 *
 * Byte strings are length-prefixed.
 */
import { binaryBytes, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { readList, writeList } from "../../../core/encoding/fields.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import type { LoadedRecord } from "../../../core/records.ts";
import type { Failure } from "../../../core/reply.ts";
import { keyArg } from "../arguments/arguments.ts";
import type { Args } from "../contract.ts";
import { unlessMalformed } from "../failures.ts";
import { sizeOfKey, sizeOfRecord } from "../limits/shard-size.ts";
import { loadedElements } from "./elements.ts";

export interface Piece {
  readonly key: string;
  /**
   * The `linkTo` of the previous piece; empty for the first. Not a position, which one new element would
   * change in all later pieces.
   */
  readonly follows: string;
  /** The records of a collection; read fields with `elementsOf`. Where replicas merge: the key's items, by kind and part. */
  readonly elements: readonly LoadedRecord[];
  /** Null: more pieces follow. Empty where replicas merge. */
  readonly header: Uint8Array | null;
}

/** The elements in a piece, in byte order, also those that are packed into its header. */
export const elementsOf = ({ elements, header }: Piece): readonly LoadedRecord[] =>
  (header && loadedElements(header, { from: "", limit: Infinity }, undefined)?.entries) ?? elements;

/** What it counts for against a size limit. */
export const sizeOfPiece = ({ key, elements, header }: Piece): number =>
  elements.reduce((sum, { id, value }) => sum + sizeOfRecord(id, value), sizeOfKey(key, header ?? undefined));

export function linkTo({ elements }: Pick<Piece, "elements">): string {
  const { high, low } = hash64(binaryBytes(elements.at(-1)?.id ?? ""));
  return `${high}.${low}`;
}

/** Keys that move between shards encode their records in the same way. */
export function writeRecord(writer: ByteWriter, { id, value }: LoadedRecord): void {
  writer.binary(id);
  writer.bytes(value);
}

export const readRecord = (reader: ByteReader): LoadedRecord => ({
  id: reader.binary(),
  value: reader.bytes(),
});

export function writePiece(writer: ByteWriter, { follows, elements, header }: Piece): void {
  writer.binary(follows);
  writeList(writer, elements, writeRecord);
  writer.u8(header === null ? 0 : 1);
  if (header !== null) writer.bytes(header);
}

export const readPiece = (reader: ByteReader, key: string): Piece => ({
  key,
  follows: reader.binary(),
  elements: readList(reader, readRecord),
  header: reader.u8() === 0 ? null : reader.bytes(),
});

/** The pieces of `.restore`, each as `check` returns it, which may throw `CodecError`. */
export function piecesOf<T>(args: Args, check: (piece: Piece) => T): T[] | Failure {
  return unlessMalformed("a key of a backup", () => {
    const pieces: T[] = [];
    for (let at = 2; at + 1 < args.length; at += 2)
      pieces.push(check(readPiece(new ByteReader(args[at + 1]!), keyArg(args, at))));
    return pieces;
  });
}

/**
 * The reply of `.restore` for each piece. `broken`: earlier pieces are missing, so the key must be sent
 * again.
 */
export const FATE = { staged: 0, restored: 1, kept: 2, expired: 3, broken: 4 } as const;

export function bytesOfPiece(piece: Piece): Uint8Array {
  const writer = new ByteWriter(64);
  writePiece(writer, piece);
  return writer.finish();
}
