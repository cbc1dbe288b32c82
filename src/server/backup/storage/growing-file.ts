/**
 * Files that grow, where nothing can be appended. Such a file is `NAME`, followed by pieces `NAME.OFFSET`. A
 * folder appends to the first, and a bucket adds pieces. Both are read alike, so backups can be copied from
 * one to the other.
 */
import { readAhead } from "../attempts.ts";
import type { Appender, ByteRange, Storage } from "./storage.ts";

const MAX_PIECE_BYTES = 8 * 1024 * 1024;
const BLOCK_BYTES = 1024 * 1024;
const OFFSET_DIGITS = 16;
const OFFSET = /\.(\d{16})$/;

/** Appends by writing pieces, one after the other, so that readers never see a gap. */
export async function appendInPieces(storage: Storage, name: string): Promise<Appender> {
  await storage.write(name, new Uint8Array(0));
  let offset = 0;
  let waiting: Uint8Array[] = [];
  let waitingBytes = 0;
  const add = async (bytes: Uint8Array, minPieceBytes: number): Promise<void> => {
    waiting.push(bytes);
    waitingBytes += bytes.length;
    if (waitingBytes < minPieceBytes) return;
    let rest = Buffer.concat(waiting);
    while (rest.length >= minPieceBytes) {
      const piece = rest.subarray(0, MAX_PIECE_BYTES);
      await storage.write(`${name}.${String(offset).padStart(OFFSET_DIGITS, "0")}`, piece);
      offset += piece.length;
      rest = rest.subarray(piece.length);
    }
    waiting = [rest];
    waitingBytes = rest.length;
  };
  return {
    append: (bytes) => add(bytes, MAX_PIECE_BYTES),
    commit: (bytes) => add(bytes, 1),
    async close() {},
  };
}

/** The name of the file that a piece belongs to. */
export const fileOfPiece = (name: string): string => name.replace(OFFSET, "");

interface Piece {
  readonly name: string;
  readonly offset: number;
  readonly size: number;
}

/** The content of a file as of the moment it was opened. */
export class GrowingFile {
  readonly #storage: Storage;
  readonly #pieces: readonly Piece[];

  private constructor(storage: Storage, pieces: readonly Piece[]) {
    this.#storage = storage;
    this.#pieces = pieces;
  }

  /** Null: there is no such file. */
  static async open(storage: Storage, file: string): Promise<GrowingFile | null> {
    const pieces = (await storage.entries(file, /./))
      .filter(({ name }) => name === file || fileOfPiece(name) === file)
      .map(({ name, size }) => ({ name, size, offset: Number(name.slice(file.length + 1)) }))
      .sort((a, b) => a.offset - b.offset || a.size - b.size);
    return pieces.length === 0 ? null : new GrowingFile(storage, pieces);
  }

  /** The last bytes. Null: the last piece does not have that many. */
  async tail(length: number): Promise<{ readonly offset: number; readonly bytes: Buffer } | null> {
    const { name, offset, size } = this.#pieces.at(-1)!;
    const bytes = size < length ? null : await this.#storage.read(name, { offset: size - length, length });
    return bytes?.length === length ? { offset: offset + size - length, bytes } : null;
  }

  /** The bytes from the start. Throws `gap()` on reaching a piece that is missing or has the wrong size. */
  async *blocks(gap: () => Error): AsyncGenerator<Buffer> {
    const blocks: { readonly name: string; readonly range: ByteRange }[] = [];
    let end = 0;
    const isWhole = this.#pieces.every(({ name, offset, size }) => {
      if (offset !== end) return false;
      for (let at = 0; at < size; at += BLOCK_BYTES)
        blocks.push({ name, range: { offset: at, length: Math.min(BLOCK_BYTES, size - at) } });
      end += size;
      return true;
    });
    const storage = this.#storage;
    let index = 0;
    const read = async ({ name, range }: (typeof blocks)[number]): Promise<Buffer> =>
      (await storage.read(name, range)) ?? Buffer.alloc(0);
    for await (const bytes of readAhead(blocks, storage.width, read)) {
      if (bytes.length !== blocks[index++]!.range.length) throw gap();
      yield bytes;
    }
    if (!isWhole) throw gap();
  }
}
