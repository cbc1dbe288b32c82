/**
 * A client's session in the records of a shard (data/RECORDS.md). Short replies lie in the session's own
 * record, so that a write changes one record for its session, and leaves no deletion for the store to compact.
 *
 * ```
 * record = expires | acknowledged | highest | highest apart | (sequence | length | reply)…
 * ```
 *
 * A session that was opened before `SINCE.inlineReplies` has only the first two, and all its replies lie apart.
 */
import { SESSION_WINDOW } from "../../../api/envelope.ts";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { u64 } from "../records/header.ts";
import { restOf } from "../records/slab.ts";

/** The space of sessions. */
export const SESSIONS = "s";
/** Each write copies the replies in the record, so they are bounded. Part of the log format. */
const MAX_INLINE_BYTES = 768;

const NO_BYTES = new Uint8Array(0);
const writer = new ByteWriter(4096, { slabs: true });

export class StoredSession {
  expires = 0;
  /** The replies to lower numbers are forgotten. */
  acknowledged = 1;
  hasInlineReplies = true;
  readonly #records: RecordWriter;
  readonly #id: string;
  /** The highest numbers that have got a reply in this record, and in a record of their own. */
  #highest = 0;
  #highestApart = 0;
  #record: Uint8Array = NO_BYTES;
  /** Where the replies begin in `#record`. They are in the order of their writes. */
  #offset = 0;

  constructor(records: RecordWriter, id: string) {
    this.#records = records;
    this.#id = id;
  }

  static read(records: RecordWriter, token: number): StoredSession | undefined {
    const id = u64(token);
    const record = records.get(SESSIONS, id);
    if (record === undefined) return undefined;
    const session = new StoredSession(records, id);
    const reader = new ByteReader(record);
    session.expires = reader.varint();
    session.acknowledged = reader.varint();
    session.hasInlineReplies = reader.remaining > 0;
    if (session.hasInlineReplies) {
      session.#highest = reader.varint();
      session.#highestApart = reader.varint();
    }
    session.#record = record;
    session.#offset = reader.offset;
    return session;
  }

  /** For a number that is not acknowledged. */
  replyTo(sequence: number): Uint8Array | undefined {
    if (sequence <= this.#highest) {
      for (const reader = this.#replies(); reader.remaining > 0;) {
        const found = reader.varint();
        const reply = reader.bytes();
        if (found === sequence) return reply;
      }
    }
    return sequence <= this.#apartUpTo ? this.#records.get(this.#apartSpace, u64(sequence)) : undefined;
  }

  /** Forgets the replies to lower numbers. Returns whether that is news, which is then to be written. */
  acknowledge(acknowledged: number): boolean {
    if (acknowledged <= this.acknowledged) return false;
    // Only numbers within the window can have replies.
    const end = Math.min(acknowledged, this.acknowledged + SESSION_WINDOW, this.#apartUpTo + 1);
    for (let done = this.acknowledged; done < end; done++) this.#records.delete(this.#apartSpace, u64(done));
    this.acknowledged = acknowledged;
    // A reply that was written out of order stays until those before it have gone.
    for (const reader = this.#replies(); reader.remaining > 0 && reader.varint() < acknowledged;) {
      // Skips it, at less cost than a view.
      reader.binary();
      this.#offset = this.#record.length - reader.remaining;
    }
    return true;
  }

  /** Stores the reply to a number that has none. `hasChanged`: the session is to be written in any case. */
  keep(sequence: number, reply: Uint8Array, hasChanged: boolean): void {
    if (this.hasInlineReplies && this.#record.length - this.#offset + reply.length <= MAX_INLINE_BYTES) {
      this.#highest = Math.max(this.#highest, sequence);
      this.#encode();
      writer.varint(sequence);
      writer.bytes(reply);
      return this.#records.put(SESSIONS, this.#id, writer.finish());
    }
    this.#records.put(this.#apartSpace, u64(sequence), reply);
    this.#highestApart = Math.max(this.#highestApart, sequence);
    if (this.hasInlineReplies || hasChanged) this.write();
  }

  write(): void {
    this.#encode();
    this.#records.put(SESSIONS, this.#id, writer.finish());
  }

  #encode(): void {
    writer.varint(this.expires);
    writer.varint(this.acknowledged);
    if (!this.hasInlineReplies) return;
    writer.varint(this.#highest);
    writer.varint(this.#highestApart);
    if (this.#offset < this.#record.length) writer.raw(restOf(this.#record, this.#offset));
  }

  get #apartUpTo(): number {
    return this.hasInlineReplies ? this.#highestApart : Infinity;
  }

  get #apartSpace(): string {
    return `r${this.#id}`;
  }

  #replies(): ByteReader {
    return new ByteReader(restOf(this.#record, this.#offset));
  }
}
