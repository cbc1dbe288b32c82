/**
 * The append-only log of changes after one backup. A frame without a body marks a moment (a restore point):
 * the backup plus all earlier frames is the state at that time. Frames after the last moment are incomplete,
 * and ignored.
 *
 *     frame = length u32 | time u48 | checksum of the body (6) | checksum of these and the offset (6)
 *             | compressed chunk of changes
 *
 * With a key, the body is sealed and the last checksum is a signature (16). Both are bound to the log and the
 * offset, so no frame can be moved, repeated or left out.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import { DEFAULT_RESOLUTION_MS } from "../../../api/backups.ts";
import { BackupError } from "../errors.ts";
import { GrowingFile } from "../storage/growing-file.ts";
import type { Appender, Storage } from "../storage/storage.ts";
import { ByteSource } from "./byte-source.ts";
import { compress, decompress } from "./compression.ts";
import type { BackupKey } from "./encryption.ts";

const TIME_AT = 4;
const BODY_SUM_AT = 10;
const HEAD_SUM_AT = 16;
const FIELD_BYTES = 6;

const checksum = (bytes: Uint8Array, offset: number): Buffer =>
  createHash("sha256").update(`${offset} `).update(bytes).digest().subarray(0, FIELD_BYTES);

interface Head {
  readonly length: number;
  readonly time: number;
  readonly bodySum: Buffer;
}

/** The encoding of one log's frames. */
class Framing {
  readonly headBytes: number;
  readonly #name: string;
  readonly #key: BackupKey | null;

  constructor(name: string, key: BackupKey | null) {
    this.#name = name;
    this.#key = key;
    this.headBytes = HEAD_SUM_AT + this.#headSum(Buffer.alloc(0), 0).length;
  }

  /** `packed`: null for a moment. */
  encode(time: number, packed: Buffer | null, offset: number): Buffer {
    const body =
      packed === null ? Buffer.alloc(0) : (this.#key?.seal(packed, this.#context(offset)) ?? packed);
    const fields = Buffer.alloc(HEAD_SUM_AT);
    fields.writeUInt32BE(body.length);
    fields.writeUIntBE(time, TIME_AT, FIELD_BYTES);
    checksum(body, offset).copy(fields, BODY_SUM_AT);
    return Buffer.concat([fields, this.#headSum(fields, offset), body]);
  }

  /** Null: it is damaged. */
  decodeHead(head: Buffer, offset: number): Head | null {
    const fields = head.subarray(0, HEAD_SUM_AT);
    if (!timingSafeEqual(head.subarray(HEAD_SUM_AT), this.#headSum(fields, offset))) return null;
    const time = fields.readUIntBE(TIME_AT, FIELD_BYTES);
    return { length: fields.readUInt32BE(), time, bodySum: fields.subarray(BODY_SUM_AT) };
  }

  /** Returns the compressed chunk. Null: it is damaged. */
  decodeBody(body: Buffer, { bodySum }: Head, offset: number): Buffer | null {
    if (!checksum(body, offset).equals(bodySum)) return null;
    return this.#key === null ? body : this.#key.open(body, this.#context(offset));
  }

  #headSum(fields: Buffer, offset: number): Buffer {
    return this.#key?.sign(fields, this.#context(offset)) ?? checksum(fields, offset);
  }

  #context(offset: number): string {
    return `frame ${this.#name} ${offset}`;
  }
}

export class ChangeLogWriter {
  readonly #file: Appender;
  readonly #framing: Framing;
  #offset = 0;
  /** Frames are written in turn, and none after a failure. */
  #written = Promise.resolve();

  constructor(file: Appender, name: string, key: BackupKey | null) {
    this.#file = file;
    this.#framing = new Framing(name, key);
  }

  async add(chunk: Uint8Array): Promise<void> {
    await this.#write(0, await compress(chunk), "append");
  }

  /** Appends a moment. The changes that it covers are made durable first. */
  moment(time: number): Promise<void> {
    return this.#write(time, null, "commit");
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #write(time: number, packed: Buffer | null, how: "append" | "commit"): Promise<void> {
    const frame = this.#framing.encode(time, packed, this.#offset);
    this.#offset += frame.length;
    return (this.#written = this.#written.then(() => this.#file[how](frame)));
  }
}

/** Reads a change log, which may still be appended to. */
export class ChangeLog {
  readonly #storage: Storage;
  readonly #name: string;
  readonly #framing: Framing;
  /** The time of its backup. */
  readonly #start: number;

  constructor(storage: Storage, name: string, key: BackupKey | null, start: number) {
    this.#storage = storage;
    this.#name = name;
    this.#framing = new Framing(name, key);
    this.#start = start;
  }

  /** The last moment that is no later than `limit`; without any, the time of the backup. */
  async momentUpTo(limit: number): Promise<number> {
    return (await this.seek(limit)).moment;
  }

  /** `goesOn`: the next moment follows that one at the usual pace, which is the median of the intervals before it. */
  async seek(limit: number): Promise<{ readonly moment: number; readonly goesOn: boolean }> {
    let moment = this.#start;
    if (limit <= moment) return { moment, goesOn: false };
    const file = await this.#open();
    const last = await this.#closingMoment(file);
    if (last !== null && last <= limit) return { moment: last, goesOn: false };
    const intervals: number[] = [];
    for await (const { length, time } of this.#frames(file)) {
      if (length > 0) continue;
      if (time === limit) return { moment: time, goesOn: false };
      if (time > limit) {
        const usual = intervals.sort((a, b) => a - b)[intervals.length >> 1] ?? DEFAULT_RESOLUTION_MS;
        return { moment, goesOn: time - moment < 2 * usual };
      }
      intervals.push(time - moment);
      moment = time;
    }
    if (last !== null) throw this.#damaged("has a hole", moment);
    return { moment, goesOn: false };
  }

  /** The chunks of changes up to a moment. Throws if one does not match its checksum. */
  async *chunksUpTo(moment: number): AsyncGenerator<Uint8Array> {
    for await (const { chunk } of this.changesUpTo(moment)) yield chunk;
  }

  /** The same, each with the moment before it. */
  async *changesUpTo(moment: number): AsyncGenerator<{ readonly chunk: Uint8Array; readonly after: number }> {
    let reached = this.#start;
    if (moment === reached) return;
    for await (const { length, time, chunk } of this.#frames(await this.#open())) {
      if (length > 0) yield { chunk: await chunk(), after: reached };
      else if (time === moment) return;
      else reached = time;
    }
    throw this.#damaged("has a hole", reached);
  }

  async verify(signal: AbortSignal, onChunk?: (chunk: Uint8Array) => void): Promise<void> {
    for await (const chunk of this.chunksUpTo(await this.momentUpTo(Infinity))) {
      signal.throwIfAborted();
      onChunk?.(chunk);
    }
  }

  async endsWithMoment(): Promise<boolean> {
    return (await this.#closingMoment(await this.#open())) !== null;
  }

  /** Returns null if the file does not end with a moment. */
  async #closingMoment(file: GrowingFile): Promise<number | null> {
    const tail = await file.tail(this.#framing.headBytes);
    const head = tail === null ? null : this.#framing.decodeHead(tail.bytes, tail.offset);
    return head?.length === 0 ? head.time : null;
  }

  async *#frames(file: GrowingFile): AsyncGenerator<Head & { readonly chunk: () => Promise<Uint8Array> }> {
    const framing = this.#framing;
    let reached = this.#start;
    const mismatch = (): BackupError => this.#damaged("does not match its checksum", reached);
    const source = new ByteSource(file.blocks(() => this.#damaged("has a hole", reached)));
    try {
      for (let next = 0; ;) {
        const offset = next;
        const bytes = await source.upTo(framing.headBytes);
        // After a power failure, a file may be longer than what was written to it.
        if (bytes.length < framing.headBytes || bytes.every((byte) => byte === 0)) return;
        const head = framing.decodeHead(bytes, offset);
        if (head === null) throw mismatch();
        if (head.length === 0) reached = head.time;
        const body = await source.upTo(head.length);
        next += framing.headBytes + head.length;
        const chunk = async (): Promise<Uint8Array> => {
          const packed = framing.decodeBody(body, head, offset);
          if (packed === null) throw mismatch();
          return decompress(packed);
        };
        yield { ...head, chunk };
      }
    } finally {
      await source.close();
    }
  }

  async #open(): Promise<GrowingFile> {
    const file = await GrowingFile.open(this.#storage, this.#name);
    if (file === null) throw this.#damaged("is missing", this.#start);
    return file;
  }

  #damaged(how: string, reached: number): BackupError {
    const time = new Date(reached).toISOString();
    return new BackupError(
      `${this.#storage.placeOf(this.#name)} ${how}: its changes after ${time} are lost`,
      `--at ${time} restores the last moment before the damage.`,
    );
  }
}
