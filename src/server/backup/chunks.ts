/**
 * Content-defined chunking of backups. A chunk is a run of keys, each followed by a piece. Boundaries depend
 * on the keys and elements, not on their offsets, so a change alters only the chunks around it.
 */
import { binaryString, ByteReader, ByteWriter } from "../../core/bytes.ts";
import type { LoadedRecord } from "../../core/records.ts";
import { MAX_OPERATION_BYTES } from "../../core/sizes.ts";
import {
  linkTo,
  type Piece,
  readPiece,
  sizeOfPiece,
  writePiece,
} from "../../data/engine/keys/backup-pieces.ts";

const MIN_BYTES = 32 * 1024;
/** The average number of bytes by which a chunk exceeds the minimum size. */
const FURTHER_BYTES = 96 * 1024;
const ENOUGH_BYTES = 512 * 1024;
/** Also bounds the records in a chunk, and with them the work of one command. */
const BYTES_PER_RECORD = 16;

export const MAX_CHUNK_BYTES = MAX_OPERATION_BYTES + 2 * ENOUGH_BYTES;

export function encodeChunk(pieces: readonly Piece[]): Uint8Array {
  const writer = new ByteWriter(pieces.reduce((sum, piece) => sum + sizeOfPiece(piece), 0));
  for (const piece of pieces) {
    writer.binary(piece.key);
    writePiece(writer, piece);
  }
  return writer.finish();
}

/** Throws `CodecError`. */
export function decodeChunk(chunk: Uint8Array): Piece[] {
  const reader = new ByteReader(chunk);
  const pieces: Piece[] = [];
  while (reader.remaining > 0) pieces.push(readPiece(reader, reader.binary()));
  return pieces;
}

/** A piece with the two arguments that `.restore` takes for it. */
export interface EncodedPiece {
  readonly piece: Piece;
  readonly key: Uint8Array;
  readonly bytes: Uint8Array;
}

/** Like `decodeChunk`. The arguments are views of the chunk. */
export function splitChunk(chunk: Uint8Array): EncodedPiece[] {
  const reader = new ByteReader(chunk);
  const pieces: EncodedPiece[] = [];
  while (reader.remaining > 0) {
    const key = reader.bytes();
    const from = reader.offset;
    const piece = readPiece(reader, binaryString(key));
    pieces.push({
      piece,
      key,
      bytes: new Uint8Array(chunk.buffer, chunk.byteOffset + from, reader.offset - from),
    });
  }
  return pieces;
}

function hashOf(text: string, seed: number): number {
  let hash = seed;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash >>> 0;
}

/** Takes each key's elements and then its header. */
export class Chunker {
  readonly #full: Uint8Array[] = [];
  #pieces: Piece[] = [];
  #elements: LoadedRecord[] = [];
  #follows = "";
  #bytes = 0;
  #isDue = false;

  element(key: string, element: LoadedRecord): void {
    // Close the chunk only once the key is known to continue, so that its last piece is never empty.
    if (this.#isDue) this.#close(key, null);
    this.#elements.push(element);
    this.#count(hashOf(element.id, hashOf(key.slice(-32), 1)), element.id.length + element.value.length);
  }

  header(key: string, header: Uint8Array): void {
    this.#count(hashOf(key, 2), key.length + header.length);
    this.#close(key, header);
  }

  /** The chunks that were completed since the last call. */
  take(): Uint8Array[] {
    return this.#full.splice(0);
  }

  finish(): Uint8Array[] {
    if (this.#pieces.length > 0) this.#seal();
    return this.take();
  }

  #count(hash: number, length: number): void {
    const bytes = length + BYTES_PER_RECORD;
    this.#bytes += bytes;
    this.#isDue ||= this.#bytes >= ENOUGH_BYTES || (this.#bytes >= MIN_BYTES && hash % FURTHER_BYTES < bytes);
  }

  #close(key: string, header: Uint8Array | null): void {
    const piece = { key, follows: this.#follows, elements: this.#elements, header };
    this.#pieces.push(piece);
    this.#follows = header === null ? linkTo(piece) : "";
    this.#elements = [];
    if (this.#isDue) this.#seal();
  }

  #seal(): void {
    this.#full.push(encodeChunk(this.#pieces));
    this.#pieces = [];
    this.#bytes = 0;
    this.#isDue = false;
  }
}
