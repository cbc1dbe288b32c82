/**
 * The append-only log of changes after one backup. A frame without a body marks a moment (a restore point):
 * the backup plus all earlier frames is the state at that time. Frames after the last moment are incomplete,
 * and ignored.
 *
 *     frame = length u32 | time u48 | checksum of the body (6) | checksum of these and the offset (6)
 *             | compressed chunk of changes
 */
import { createHash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { compress, decompress } from "./compression.ts";
import { BackupError, hasCode } from "../errors.ts";

const TIME_AT = 4;
const BODY_SUM_AT = 10;
const HEAD_SUM_AT = 16;
const HEAD_BYTES = 22;
const FIELD_BYTES = 6;

const checksum = (bytes: Uint8Array, offset: number): number =>
  createHash("sha256").update(`${offset} `).update(bytes).digest().readUIntBE(0, FIELD_BYTES);

interface Head {
  readonly length: number;
  readonly time: number;
  readonly bodySum: number;
}

function decodeHead(head: Buffer, offset: number): Head | null {
  const field = (at: number): number => head.readUIntBE(at, FIELD_BYTES);
  if (field(HEAD_SUM_AT) !== checksum(head.subarray(0, HEAD_SUM_AT), offset)) return null;
  return { length: head.readUInt32BE(), time: field(TIME_AT), bodySum: field(BODY_SUM_AT) };
}

const read = async (file: FileHandle, offset: number, length: number): Promise<Buffer> =>
  (await file.read(Buffer.alloc(length), 0, length, offset)).buffer;

export class ChangeLogWriter {
  readonly #file: FileHandle;
  #offset = 0;
  /** Frames are written in turn, and none after a failure. */
  #written = Promise.resolve();

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async add(chunk: Uint8Array): Promise<void> {
    await this.#append(0, await compress(chunk));
  }

  /** Appends a moment. The changes that it covers are made durable first. */
  async moment(time: number): Promise<void> {
    await this.#file.datasync();
    await this.#append(time, Buffer.alloc(0));
    await this.#file.datasync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #append(time: number, body: Buffer): Promise<void> {
    const head = Buffer.alloc(HEAD_BYTES);
    head.writeUInt32BE(body.length);
    head.writeUIntBE(time, TIME_AT, FIELD_BYTES);
    head.writeUIntBE(checksum(body, this.#offset), BODY_SUM_AT, FIELD_BYTES);
    head.writeUIntBE(checksum(head.subarray(0, HEAD_SUM_AT), this.#offset), HEAD_SUM_AT, FIELD_BYTES);
    this.#offset += HEAD_BYTES + body.length;
    return (this.#written = this.#written.then(() => this.#file.appendFile(Buffer.concat([head, body]))));
  }
}

/** Reads a change log, which may still be appended to. */
export class ChangeLog {
  readonly #path: string;
  /** The time of its backup. */
  readonly #start: number;

  constructor(path: string, start: number) {
    this.#path = path;
    this.#start = start;
  }

  /** The last moment that is no later than `limit`; without any, the time of the backup. */
  async momentUpTo(limit: number): Promise<number> {
    let moment = this.#start;
    if (limit <= moment) return moment;
    const last = await this.#closingMoment();
    if (last !== null && last <= limit) return last;
    for await (const { length, time } of this.#frames()) {
      if (length > 0) continue;
      if (time >= limit) return time === limit ? time : moment;
      moment = time;
    }
    if (last !== null) throw this.#damaged("has a hole", moment);
    return moment;
  }

  /** The chunks of changes up to a moment. Throws if one does not match its checksum. */
  async *chunksUpTo(moment: number): AsyncGenerator<Uint8Array> {
    let reached = this.#start;
    if (moment === reached) return;
    for await (const { length, time, body } of this.#frames()) {
      if (length > 0) yield await body();
      else if (time === moment) return;
      else reached = time;
    }
    throw this.#damaged("has a hole", reached);
  }

  async verify(signal: AbortSignal): Promise<void> {
    for await (const _chunk of this.chunksUpTo(await this.momentUpTo(Infinity))) signal.throwIfAborted();
  }

  /** Returns null if the file does not end with a moment. */
  async #closingMoment(): Promise<number | null> {
    const file = await this.#open();
    try {
      const offset = (await file.stat()).size - HEAD_BYTES;
      const head = offset < 0 ? null : decodeHead(await read(file, offset, HEAD_BYTES), offset);
      return head?.length === 0 ? head.time : null;
    } finally {
      await file.close();
    }
  }

  async *#frames(): AsyncGenerator<Head & { readonly body: () => Promise<Uint8Array> }> {
    const file = await this.#open();
    let reached = this.#start;
    const mismatch = (): BackupError => this.#damaged("does not match its checksum", reached);
    const bodyAt = async (offset: number, { length, bodySum }: Head): Promise<Uint8Array> => {
      const body = await read(file, offset + HEAD_BYTES, length);
      if (checksum(body, offset) !== bodySum) throw mismatch();
      return decompress(body);
    };
    try {
      const { size } = await file.stat();
      for (let next = 0; next + HEAD_BYTES <= size;) {
        const offset = next;
        const bytes = await read(file, offset, HEAD_BYTES);
        // After a power failure, a file may be longer than what was written to it.
        if (bytes.every((byte) => byte === 0)) return;
        const head = decodeHead(bytes, offset);
        if (head === null) throw mismatch();
        if (head.length === 0) reached = head.time;
        next += HEAD_BYTES + head.length;
        yield { ...head, body: () => bodyAt(offset, head) };
      }
    } finally {
      await file.close();
    }
  }

  #open(): Promise<FileHandle> {
    return open(this.#path, "r").catch((error: unknown) => {
      throw hasCode(error, "ENOENT") ? this.#damaged("is missing", this.#start) : error;
    });
  }

  #damaged(how: string, reached: number): BackupError {
    const time = new Date(reached).toISOString();
    return new BackupError(
      `${this.#path} ${how}: its changes after ${time} are lost`,
      `--at ${time} restores the last moment before the damage.`,
    );
  }
}
