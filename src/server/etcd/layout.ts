/**
 * What is stored in etcd, below `PREFIX KEYSPACE/`:
 *
 * ```
 * keys/KEY           a row: the key's header (src/data/RECORDS.md), and the claims of a lock
 * sessions/TOKEN     a row: a session, and the replies that it remembers
 * requests/KEY       a row: the reply to an idempotency key
 * due/TIME PATH      empty: the row at PATH expires then
 * removed/N, all     empty: written whenever a row of class N, or every key, is removed
 * changes            the events of the latest write. Its versions are the log that watches read
 *
 * row     = format u8 | expiry varint | head bytes | (id binary | value bytes)*
 * changes = format u8 | events as a reply (src/data/shard/changes.ts), numbered from 1
 * ```
 */
import { binaryBytes, ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { decodeReply, encodeReply } from "../../core/encoding/reply-codec.ts";
import { KvorumError } from "../../core/errors.ts";
import { hashSlot } from "../../core/placement/hash-slot.ts";
import type { Reply } from "../../core/reply.ts";
import { u64 } from "../../data/engine/records/header.ts";
import type { ChangeEvent } from "../../data/engine/state/history.ts";
import { decodeEvent, encodeEvent } from "../../data/shard/changes.ts";
import { type KeyValue, valueOf } from "./messages.ts";

const FORMAT = 1;
const REMOVAL_CLASSES = 4096;

/**
 * Command numbers per etcd revision, since one etcd transaction holds many commands. Part of the stored
 * format.
 */
export const STEPS = 1024;

/** The position of a watch that has seen all of a revision. */
export const endOf = (revision: number): number => (revision + 1) * STEPS - 1;

export interface RowName {
  readonly keyspace: string;
  readonly kind: "keys" | "sessions" | "requests";
  readonly id: string;
}

export interface Row {
  /** Wall-clock milliseconds; 0: never. */
  readonly expires: number;
  readonly head: Uint8Array;
  readonly elements: ReadonlyMap<string, Uint8Array>;
}

export const keyOfRow = ({ keyspace, id }: RowName): string => `${keyspace}:${id}`;

export function rowOfKey(key: string): RowName {
  const colon = key.indexOf(":");
  return { keyspace: key.slice(0, colon), kind: "keys", id: key.slice(colon + 1) };
}

export const FOLDERS = ["keys", "sessions", "requests", "due", "removed"] as const;

export class Paths {
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  folder(keyspace: string, name: (typeof FOLDERS)[number]): string {
    return `${this.#prefix}${keyspace}/${name}/`;
  }

  row({ keyspace, kind, id }: RowName): string {
    return this.folder(keyspace, kind) + id;
  }

  due({ keyspace, kind, id }: RowName, time: number): string {
    return `${this.folder(keyspace, "due")}${u64(time)}${kind}/${id}`;
  }

  rowOfDue(keyspace: string, path: string): RowName {
    const [kind, ...id] = path.slice(this.folder(keyspace, "due").length + u64(0).length).split("/");
    return { keyspace, kind: kind as RowName["kind"], id: id.join("/") };
  }

  removed({ keyspace, id }: RowName): string {
    return `${this.folder(keyspace, "removed")}${hashSlot(binaryBytes(id)) % REMOVAL_CLASSES}`;
  }

  flushed(keyspace: string): string {
    return `${this.folder(keyspace, "removed")}all`;
  }

  changes(keyspace: string): string {
    return `${this.#prefix}${keyspace}/changes`;
  }
}

export function encodeRow({ expires, head, elements }: Row): Uint8Array {
  const writer = new ByteWriter(32 + head.length);
  writer.u8(FORMAT);
  writer.varint(expires);
  writer.bytes(head);
  for (const [id, value] of elements) {
    writer.binary(id);
    writer.bytes(value);
  }
  return writer.finish();
}

export const decodeRow = (stored: KeyValue): Row =>
  decoded(stored, (reader) => {
    const row = { expires: reader.varint(), head: reader.bytes(), elements: new Map<string, Uint8Array>() };
    while (reader.remaining > 0) row.elements.set(reader.binary(), reader.bytes());
    return row;
  });

export function encodeChanges(events: readonly ChangeEvent[]): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(FORMAT);
  encodeReply(writer, events.map(encodeEvent));
  return writer.finish();
}

export function decodeChanges(stored: KeyValue): readonly ChangeEvent[] {
  const base = Number(stored.mod_revision) * STEPS;
  // Somebody has deleted the keyspace's prefix.
  if (stored.value === undefined) return [{ revision: base + 1, changes: [{ kind: "flush" }] }];
  const events = decoded(stored, decodeReply) as readonly (readonly Reply[])[];
  return events.map(decodeEvent).map(({ revision, changes }) => ({ revision: base + revision, changes }));
}

function decoded<T>(stored: KeyValue, read: (reader: ByteReader) => T): T {
  try {
    const reader = new ByteReader(valueOf(stored));
    if (reader.u8() === FORMAT) return read(reader);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
  }
  throw new KvorumError(
    "invalid-value",
    `${JSON.stringify(atob(stored.key))} in etcd was written by another program, or by a newer version of Kvorum.`,
  );
}
