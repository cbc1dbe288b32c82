/** What the nodes of the sequence say to each other (SPEC.md), and its encoding. */
import { unreachable } from "../../../../core/assert.ts";
import { ByteReader, ByteWriter, CodecError } from "../../../../core/bytes.ts";
import type { Bytes } from "../../../../core/encoding/pieces.ts";
import type { NodeId } from "../../../../core/ids.ts";
import { checkBody } from "./parts.ts";

/** A batch of one process, or the opening of a term. */
export interface Entry {
  readonly term: number;
  /** The node and the lane that submitted it (`originOf`), or `OPENING`. */
  readonly origin: number;
  /** The incarnation of that node. */
  readonly life: number;
  /** Counts the batches of that lane. In an opening: the wall time if messages may be lost here, else 0. */
  readonly number: number;
  /** Encoded parts, or a piece of one. */
  readonly body: Uint8Array;
}

export const OPENING = 0;

/** A node submits the messages of its clients and those of the shards' logs independently. */
export const LANE = { clients: 0, shards: 1 } as const;

export const originOf = (node: NodeId, lane: number): number => 2 * node + lane;

export interface LastBatch {
  readonly life: number;
  readonly number: number;
  /** It is a piece, and not the last of its part. */
  readonly isMidway: boolean;
}

/** What the committed entries add up to. */
export interface Summary {
  readonly origins: Map<number, LastBatch>;
  /** The number of the last messages of each shard. */
  readonly marks: Map<number, number>;
  /** The wall time of the last opening at which messages may have been lost. */
  unbrokenSince: number;
  messages: number;
}

/** Where a node's copy stands. An empty one has neither entries nor a summary. */
export interface Standing {
  readonly isEmpty: boolean;
  /** It has all that it has ever acknowledged. */
  readonly remembers: boolean;
  readonly last: number;
  readonly lastTerm: number;
  readonly commit: number;
  readonly commitTerm: number;
}

/** `round` counts fresh starts of a stream, so that complaints about an earlier one are ignored. */
type Messages = {
  invite: object;
  /** Round 0 asks to follow; any other rejects a page. */
  standing: { readonly round: number; readonly standing: Standing };
  fetch: { readonly standing: Standing };
  append: {
    readonly round: number;
    readonly previous: number;
    readonly previousTerm: number;
    readonly commit: number;
    /** The sender's last index. */
    readonly end: number;
    readonly entries: readonly Entry[];
  };
  reset: { readonly index: number; readonly indexTerm: number; readonly summary: Summary };
  ack: { readonly round: number; readonly match: number; readonly heard: number; readonly listens: boolean };
  /** Without a body it only asks whether batch `after` has arrived. */
  submit: { readonly round: number; readonly lane: number; readonly after: number } & Omit<
    Entry,
    "term" | "origin"
  >;
  again: { readonly round: number; readonly lane: number };
};

export type Message<Type extends keyof Messages = keyof Messages> = {
  [Each in Type]: { readonly type: Each; readonly term: number } & Messages[Each];
}[Type];

const TYPES = ["invite", "standing", "fetch", "append", "reset", "ack", "submit", "again"] as const;

const writer = new ByteWriter(8192, { slabs: true, refers: true });

function write(...numbers: readonly (number | boolean)[]): void {
  for (const number of numbers) writer.varint(Number(number));
}

const writeStanding = ({ isEmpty, remembers, last, lastTerm, commit, commitTerm }: Standing): void =>
  write(isEmpty, remembers, last, lastTerm, commit, commitTerm);

export function encodeMessage(message: Message): Bytes {
  write(TYPES.indexOf(message.type), message.term);
  if ("round" in message) write(message.round);
  switch (message.type) {
    case "invite":
      break;
    case "again":
      write(message.lane);
      break;
    case "standing":
    case "fetch":
      writeStanding(message.standing);
      break;
    case "append":
      write(message.previous, message.previousTerm, message.commit, message.end);
      for (const { term, origin, life, number, body } of message.entries) {
        write(term, origin, life, number);
        writer.payload(body);
      }
      break;
    case "reset": {
      const { origins, marks, unbrokenSince, messages } = message.summary;
      write(message.index, message.indexTerm, unbrokenSince, messages, origins.size);
      for (const [origin, { life, number, isMidway }] of origins) write(origin, life, number, isMidway);
      for (const [group, mark] of marks) write(group, mark);
      break;
    }
    case "ack":
      write(message.match, message.heard, message.listens);
      break;
    case "submit":
      write(message.lane, message.after, message.life, message.number);
      writer.payload(message.body);
      break;
    default:
      unreachable(message);
  }
  return writer.finishInPieces();
}

/** Throws `CodecError` on what is malformed. */
export function decodeMessage(bytes: Uint8Array): Message {
  const reader = new ByteReader(bytes);
  const message = readMessage(reader);
  reader.end();
  return message;
}

function readMessage(reader: ByteReader): Message {
  const read = (): number => reader.varint();
  const flag = (): boolean => read() === 1;
  const type = TYPES[read()];
  const term = read();
  switch (type) {
    case "invite":
      return { type, term };
    case "again":
      return { type, term, round: read(), lane: read() };
    case "standing":
      return { type, term, round: read(), standing: readStanding(reader) };
    case "fetch":
      return { type, term, standing: readStanding(reader) };
    case "append": {
      const entries: Entry[] = [];
      const [round, previous, previousTerm, commit, end] = [read(), read(), read(), read(), read()];
      while (reader.remaining > 0)
        entries.push({ term: read(), origin: read(), life: read(), number: read(), body: readBody(reader) });
      return { type, term, round, previous, previousTerm, commit, end, entries };
    }
    case "reset": {
      const [index, indexTerm, unbrokenSince, messages] = [read(), read(), read(), read()];
      const summary: Summary = { origins: new Map(), marks: new Map(), unbrokenSince, messages };
      for (let left = read(); left > 0; left--)
        summary.origins.set(read(), { life: read(), number: read(), isMidway: flag() });
      while (reader.remaining > 0) summary.marks.set(read(), read());
      return { type, term, index, indexTerm, summary };
    }
    case "ack":
      return { type, term, round: read(), match: read(), heard: read(), listens: flag() };
    case "submit":
      return {
        type,
        term,
        round: read(),
        lane: read(),
        after: read(),
        life: read(),
        number: read(),
        body: readBody(reader),
      };
    default:
      throw new CodecError("unknown message about the sequence of channels");
  }
}

const readStanding = (reader: ByteReader): Standing => ({
  isEmpty: reader.varint() === 1,
  remembers: reader.varint() === 1,
  last: reader.varint(),
  lastTerm: reader.varint(),
  commit: reader.varint(),
  commitTerm: reader.varint(),
});

function readBody(reader: ByteReader): Uint8Array {
  const body = reader.bytes();
  checkBody(body);
  return body;
}
