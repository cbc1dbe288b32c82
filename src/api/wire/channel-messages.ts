/**
 * Channel messages between a typed client and a node, carried as the bodies of `channels` messages. They have
 * their own codec, so that a web page without channels does not bundle it. The client chooses the ids.
 *
 * ```
 * client: publish                      node: published
 *         subscribe | unsubscribe            subscribed | message | ended
 *                                            closing
 * ```
 */
import { type ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { readWhole, writeList } from "../../core/encoding/fields.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import { type NodeId, nodeId } from "../../core/ids.ts";

/**
 * Identifies a message by the series that numbers it, and its number there. Before cluster version 13, each membership
 * of a publishing node is a series, and only messages of reliable channels have a position.
 */
export interface MessagePosition {
  readonly node: NodeId;
  readonly since: number;
  readonly number: number;
}

export interface Publication {
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
}

export interface Refusal {
  readonly code: ErrorCode;
  readonly detail: string;
}

/** The number of receivers, or the reason why the message will not be delivered. */
export type PublicationOutcome = number | Refusal;

export type ChannelRequest =
  /**
   * Publications of one guarantee, in order. All are refused as `behind` unless they would follow `after`.
   */
  | {
      readonly type: "publish";
      readonly id: number;
      readonly after: readonly MessagePosition[];
      readonly publications: readonly Publication[];
    }
  | {
      readonly type: "subscribe";
      readonly id: number;
      readonly name: Uint8Array;
      readonly isPattern: boolean;
    }
  | { readonly type: "unsubscribe"; readonly id: number };

export type ChannelNotice =
  /** `last` is the position of the last accepted publication. */
  | {
      readonly type: "published";
      readonly id: number;
      readonly outcomes: readonly PublicationOutcome[];
      readonly last: MessagePosition | null;
    }
  | { readonly type: "subscribed"; readonly id: number }
  | ({
      readonly type: "message";
      readonly id: number;
      readonly position: MessagePosition | null;
    } & Publication)
  | ({ readonly type: "ended"; readonly id: number } & Refusal)
  /** The node is shutting down. All subscriptions end, and unanswered publications were not published. */
  | { readonly type: "closing" };

const REQUESTS = ["publish", "subscribe", "unsubscribe"] as const;
const NOTICES = ["published", "subscribed", "message", "ended", "closing"] as const;

export function encodeChannelRequest(request: ChannelRequest): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(REQUESTS.indexOf(request.type));
  writer.varint(request.id);
  if (request.type === "publish") {
    writeList(writer, request.after, writePosition);
    writeList(writer, request.publications, writePublication);
  } else if (request.type === "subscribe") {
    writer.bytes(request.name);
    writer.u8(request.isPattern ? 1 : 0);
  }
  return writer.finish();
}

/** Throws `CodecError` on anything malformed. Names and messages are views of the bytes. */
export const decodeChannelRequest = (bytes: Uint8Array): ChannelRequest => readWhole(bytes, readRequest);

function readRequest(reader: ByteReader): ChannelRequest {
  const type = REQUESTS[reader.u8()];
  const id = reader.varint();
  switch (type) {
    case "publish":
      return {
        type,
        id,
        after: readList(reader, readPosition),
        publications: readList(reader, readPublication),
      };
    case "subscribe":
      return { type, id, name: reader.bytes(), isPattern: reader.u8() === 1 };
    case "unsubscribe":
      return { type, id };
    default:
      throw new CodecError("unknown kind of request about channels");
  }
}

export function encodeChannelNotice(notice: ChannelNotice): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(NOTICES.indexOf(notice.type));
  if (notice.type !== "closing") writer.varint(notice.id);
  if (notice.type === "published") {
    writeList(writer, notice.outcomes, writeOutcome);
    writeList(writer, notice.last === null ? [] : [notice.last], writePosition);
  } else if (notice.type === "message") {
    writeList(writer, notice.position === null ? [] : [notice.position], writePosition);
    writePublication(writer, notice);
  } else if (notice.type === "ended") writeRefusal(writer, notice);
  return writer.finish();
}

/** Throws `CodecError` on anything malformed. Names and messages are views of the bytes. */
export const decodeChannelNotice = (bytes: Uint8Array): ChannelNotice => readWhole(bytes, readNotice);

function readNotice(reader: ByteReader): ChannelNotice {
  const type = NOTICES[reader.u8()];
  if (type === "closing") return { type };
  const id = reader.varint();
  const optionalPosition = (): MessagePosition | null => readList(reader, readPosition)[0] ?? null;
  switch (type) {
    case "published":
      return { type, id, outcomes: readList(reader, readOutcome), last: optionalPosition() };
    case "subscribed":
      return { type, id };
    case "message":
      return { type, id, position: optionalPosition(), channel: reader.bytes(), message: reader.bytes() };
    case "ended":
      return { type, id, ...readRefusal(reader) };
    default:
      throw new CodecError("unknown kind of notice about channels");
  }
}

/** Limit on the publications in one request, and on every other list. */
export const MAX_LIST_LENGTH = 256;

function readList<T>(reader: ByteReader, read: (from: ByteReader) => T): T[] {
  const length = reader.varint();
  if (length > MAX_LIST_LENGTH) throw new CodecError(`a list of ${length} in a message about channels`);
  return Array.from({ length }, () => read(reader));
}

function writePosition(writer: ByteWriter, { node, since, number }: MessagePosition): void {
  writer.varint(node);
  writer.varint(since);
  writer.varint(number);
}

function readPosition(reader: ByteReader): MessagePosition {
  const node = reader.varint();
  if (node === 0) throw new CodecError("a position without a node");
  return { node: nodeId(node), since: reader.varint(), number: reader.varint() };
}

function writePublication(writer: ByteWriter, { channel, message }: Publication): void {
  writer.bytes(channel);
  writer.bytes(message);
}

const readPublication = (reader: ByteReader): Publication => ({
  channel: reader.bytes(),
  message: reader.bytes(),
});

function writeOutcome(writer: ByteWriter, outcome: PublicationOutcome): void {
  writer.varint(typeof outcome === "number" ? outcome + 1 : 0);
  if (typeof outcome !== "number") writeRefusal(writer, outcome);
}

function readOutcome(reader: ByteReader): PublicationOutcome {
  const receivers = reader.varint() - 1;
  return receivers < 0 ? readRefusal(reader) : receivers;
}

function writeRefusal(writer: ByteWriter, { code, detail }: Refusal): void {
  writer.binary(code);
  writer.bytes(new TextEncoder().encode(detail));
}

function readRefusal(reader: ByteReader): Refusal {
  const code = reader.binary();
  if (!Object.hasOwn(ERRORS, code)) throw new CodecError(`unknown code ${code}`);
  return { code: code as ErrorCode, detail: new TextDecoder().decode(reader.bytes()) };
}
