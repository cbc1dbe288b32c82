/** Replies of commands on streams as values, for the typed client and HTTP. */
import { binaryString } from "../../../core/bytes.ts";
import { MapReply, type Reply } from "../../../core/reply.ts";

export interface RawEntry {
  readonly id: string;
  readonly fields: readonly (readonly [name: Uint8Array, value: Uint8Array])[];
}

/** An entry that was delivered and not acknowledged. */
export interface PendingEntry<Name = string> {
  readonly id: string;
  readonly consumer: Name;
  /** Milliseconds since its last delivery. */
  readonly idle: number;
  readonly deliveries: number;
}

export interface StreamGroup<Name = string> {
  readonly name: Name;
  readonly consumers: number;
  readonly pending: number;
  readonly lastDelivered: string;
  /** Entries that are still to be delivered; null if unknown, as after a removal among them. */
  readonly lag: number | null;
}

export const entriesOf = (reply: Reply): RawEntry[] =>
  (reply as readonly [Uint8Array, Uint8Array[]][]).map(([id, words]) => ({
    id: binaryString(id),
    fields: Array.from({ length: words.length / 2 }, (_, i) => [words[2 * i]!, words[2 * i + 1]!]),
  }));

/** The entries in a reply of XREAD or XREADGROUP for one stream. */
export const deliveredOf = (reply: Reply): RawEntry[] =>
  reply instanceof MapReply ? entriesOf(reply.pairs[0]![1]) : [];

export function claimsOf(reply: Reply): { entries: RawEntry[]; cursor: string | null } {
  const [next, entries] = reply as readonly [Uint8Array, Reply];
  const cursor = binaryString(next);
  return { entries: entriesOf(entries), cursor: cursor === "0-0" ? null : cursor };
}

export const pendingOf = <Name>(reply: Reply, nameOf: (name: Uint8Array) => Name): PendingEntry<Name>[] =>
  (reply as readonly [Uint8Array, Uint8Array, number, number][]).map(([id, consumer, idle, deliveries]) => ({
    id: binaryString(id),
    consumer: nameOf(consumer),
    idle,
    deliveries,
  }));

export const groupsOf = <Name>(reply: Reply, nameOf: (name: Uint8Array) => Name): StreamGroup<Name>[] =>
  (reply as readonly MapReply[]).map(({ pairs }) => {
    const fields = new Map(pairs.map(([name, value]) => [binaryString(name as Uint8Array), value]));
    return {
      name: nameOf(fields.get("name") as Uint8Array),
      consumers: fields.get("consumers") as number,
      pending: fields.get("pending") as number,
      lastDelivered: binaryString(fields.get("last-delivered-id") as Uint8Array),
      lag: fields.get("lag") as number | null,
    };
  });
