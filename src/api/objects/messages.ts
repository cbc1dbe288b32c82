/** What callers and servers send to each other. A packet is a sequence of requests, or one of answers. */
import {
  binaryBytes,
  binaryString,
  ON_HEAP_BYTES,
  type ByteReader,
  type ByteWriter,
  CodecError,
} from "../../core/bytes.ts";
import { ERRORS, type ErrorCode, KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";

/** Sent by position, so new kinds go last. */
const REQUEST_KINDS = [
  "call",

  "follow",
  "message",
  "delete",
  "upgrade",
  "inspect",
  "pull",
  "read",
  "views",
  "retry",
  "discard",
  "relist",
  "owned",
] as const;

export interface Request {
  /** Default: `call`. */
  readonly kind?: (typeof REQUEST_KINDS)[number] | undefined;
  /** Chosen by the sender, and repeated by the answer. */
  readonly number: number;
  readonly object: string;
  readonly method: string;
  /** Null in a repetition that only asks how a call with large arguments stands. */
  readonly args: Uint8Array | null;
  /**
   * With `sequence`, identifies the call. Empty for the sender's own calls; else names the call that made it.
   */
  readonly origin: string;
  readonly sequence: number;
  /** The origin's calls of this object with a lower sequence number are settled. */
  readonly acknowledged: number;
  /** The origin's call that has to be admitted first; 0: none. */
  readonly after: number;
  /** The cluster's time when the call was made. */
  readonly stamp: number;
  /** Milliseconds until the caller gives up. */
  readonly timeout: Millis;
  /** The running calls that wait for this one. */
  readonly waiters: readonly string[];
  /** The encoded identity of the visitor for whom the call is made. */
  readonly caller?: string | undefined;
  /** The method of the class that has to allow the call to that visitor. */
  readonly allow?: string | undefined;
  /** The id of the visitor whose call has made this one. */
  readonly onBehalfOf?: string | undefined;
  /** The object that sends this message or makes this call, as KEYSPACE:NAME. Only operators see it. */
  readonly sender?: string | undefined;
  /** From `keyOfUser`. */
  readonly idempotencyKey?: string | undefined;
  /** Not sent. The server sets it for a sender who has only the role `call`. */
  readonly user?: string;
  readonly traceparent?: string | undefined;
  /** Carries the release of the caller's class. */
  readonly signature?: string | undefined;
  /** The sender has not just looked the object up, so it may have no owner. */
  readonly isGuess?: boolean;
}

/** Whether such a request waits at the owner for the object's next change. */
export const isFollowing = (kind: Request["kind"]): boolean => kind === "follow" || kind === "views";

const KINDS = ["returned", "threw", "refused", "again", "lost", "too-old"] as const;

/**
 * - `returned`, `threw`: the committed reply, with the encoded value or error.
 * - `refused`: this copy did not run, for the encoded reason.
 * - `again`: this copy did not run. Look the owner up, and repeat the call.
 * - `lost`: like `again`, but the copy may have run.
 * - `too-old`: this copy did not run, since its stamp is not above the horizon, which is the body.
 */
type AnswerKind = (typeof KINDS)[number];

export interface Answer {
  readonly kind: AnswerKind;
  readonly body: Uint8Array;
  /** For a reply: the object's count of calls that contains its effect. */
  readonly position?: number | undefined;
}

/** The optional fields that a request has, as a varint. */
const HAS = {
  args: 1,
  kind: 2,
  caller: 4,
  idempotencyKey: 8,
  traceparent: 16,
  signature: 32,
  allow: 64,
  onBehalfOf: 128,
  isGuess: 256,
} as const;
const HAS_POSITION = 0x80;

export const NO_BYTES: Uint8Array = /* @__PURE__ */ new Uint8Array(0);
export const AGAIN: Answer = { kind: "again", body: NO_BYTES };
export const LOST: Answer = { kind: "lost", body: NO_BYTES };

const NO_WAITERS: readonly string[] = [];
const ASCII = /^[ -~]*$/;
const encoder = /* @__PURE__ */ new TextEncoder();
const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { ignoreBOM: true });

/** Most names are short and ASCII, for which a text encoder is slow. */
export function writeText(writer: ByteWriter, text: string): void {
  if (ASCII.test(text)) writer.binary(text);
  else writer.bytes(encoder.encode(text));
}

export const bytesOfText = (text: string): Uint8Array =>
  text.length <= ON_HEAP_BYTES && ASCII.test(text) ? binaryBytes(text) : encoder.encode(text);

export function textOf(bytes: Uint8Array): string {
  if (bytes.length > ON_HEAP_BYTES) return decoder.decode(bytes);
  const binary = binaryString(bytes);
  return ASCII.test(binary) ? binary : decoder.decode(bytes);
}

export function writeRequest(writer: ByteWriter, request: Request): void {
  writer.varint(request.number);
  writeText(writer, request.object);
  writeText(writer, request.method);
  const { kind = "call", caller, idempotencyKey, traceparent, signature, allow, onBehalfOf } = request;
  writer.varint(
    (request.args === null ? 0 : HAS.args) |
      (kind === "call" ? 0 : HAS.kind) |
      (caller === undefined ? 0 : HAS.caller) |
      (idempotencyKey === undefined ? 0 : HAS.idempotencyKey) |
      (traceparent === undefined ? 0 : HAS.traceparent) |
      (signature === undefined ? 0 : HAS.signature) |
      (allow === undefined ? 0 : HAS.allow) |
      (onBehalfOf === undefined ? 0 : HAS.onBehalfOf) |
      (request.isGuess === true ? HAS.isGuess : 0),
  );
  if (request.args !== null) writer.bytes(request.args);
  writer.binary(request.origin);
  writer.varint(request.sequence);
  writer.varint(request.acknowledged);
  writer.varint(request.after);
  writer.varint(request.stamp);
  writer.varint(Math.ceil(request.timeout));
  writeWaiters(writer, request);
  if (kind !== "call") writer.u8(REQUEST_KINDS.indexOf(kind));
  if (caller !== undefined) writeText(writer, caller);
  if (idempotencyKey !== undefined) writeText(writer, idempotencyKey);
  if (traceparent !== undefined) writeText(writer, traceparent);
  if (signature !== undefined) writeText(writer, signature);
  if (allow !== undefined) writeText(writer, allow);
  if (onBehalfOf !== undefined) writeText(writer, onBehalfOf);
}

export function readRequest(reader: ByteReader): Request {
  const number = reader.varint();
  const object = textOf(reader.bytes());
  const method = textOf(reader.bytes());
  const flags = reader.varint();
  const request = {
    number,
    object,
    method,
    args: (flags & HAS.args) === 0 ? null : reader.bytes(),
    origin: reader.binary(),
    sequence: reader.varint(),
    acknowledged: reader.varint(),
    after: reader.varint(),
    stamp: reader.varint(),
    timeout: reader.varint(),
    waiters: readWaiters(reader),
    kind: (flags & HAS.kind) === 0 ? "call" : readKind(reader),
    caller: (flags & HAS.caller) === 0 ? undefined : textOf(reader.bytes()),
    idempotencyKey: (flags & HAS.idempotencyKey) === 0 ? undefined : textOf(reader.bytes()),
    traceparent: (flags & HAS.traceparent) === 0 ? undefined : textOf(reader.bytes()),
    signature: (flags & HAS.signature) === 0 ? undefined : textOf(reader.bytes()),
    allow: (flags & HAS.allow) === 0 ? undefined : textOf(reader.bytes()),
    onBehalfOf: (flags & HAS.onBehalfOf) === 0 ? undefined : textOf(reader.bytes()),
    isGuess: (flags & HAS.isGuess) !== 0,
    sender: undefined as string | undefined,
  };
  const [last, mark] = [request.waiters.at(-1), request.origin.length];
  if (last?.[mark] === SENDER_MARK && last.startsWith(request.origin)) {
    request.sender = textOf(binaryBytes(last.slice(mark + 1)));
    request.waiters = request.waiters.slice(0, -1);
  }
  return request;
}

function readKind(reader: ByteReader): Request["kind"] {
  const kind = REQUEST_KINDS[reader.u8()];
  if (kind === undefined) throw new CodecError("unknown kind of request");
  return kind;
}

const SENDER_MARK = "\0";

/**
 * Servers of 1.4.0 cannot skip a field that they do not know, so the sender travels as a last waiter, which equals no
 * call. They pass it on with the calls that they make. It begins with the origin, so that it does not count for those.
 */
function writeWaiters(writer: ByteWriter, { waiters, origin, sender }: Request): void {
  writer.varint(waiters.length + (sender === undefined ? 0 : 1));
  for (const waiter of waiters) writer.binary(waiter);
  if (sender !== undefined) writeText(writer, origin + SENDER_MARK + sender);
}

/** Far more than any server sends. Each takes many times its bytes in memory. */
const MAX_WAITERS = 4096;

function readWaiters(reader: ByteReader): readonly string[] {
  const count = reader.varint();
  if (count > MAX_WAITERS) throw new CodecError(`a call with ${count} waiters`);
  return count === 0 ? NO_WAITERS : Array.from({ length: count }, () => reader.binary());
}

/** Without its position, as replies are stored. */
export function writeAnswer(writer: ByteWriter, { kind, body }: Answer): void {
  writer.u8(KINDS.indexOf(kind));
  writer.bytes(body);
}

export function writeAnswerWithPosition(writer: ByteWriter, answer: Answer): void {
  if (answer.position === undefined) return writeAnswer(writer, answer);
  writer.u8(KINDS.indexOf(answer.kind) | HAS_POSITION);
  writer.bytes(answer.body);
  writer.varint(answer.position);
}

export function readAnswer(reader: ByteReader): Answer {
  const first = reader.u8();
  const kind = KINDS[first & ~HAS_POSITION];
  if (kind === undefined) throw new CodecError("unknown kind of answer");
  const body = reader.bytes();
  return (first & HAS_POSITION) === 0 ? { kind, body } : { kind, body, position: reader.varint() };
}

export const refusal = ({ code, message, hint }: KvorumError): Answer => ({
  kind: "refused",
  body: encoder.encode([code, message, hint].join("\0")),
});

export function refusalOf({ body }: Answer): KvorumError {
  const [code = "", message, hint] = decoder.decode(body).split("\0");
  // A later release may have more codes.
  return new KvorumError(Object.hasOwn(ERRORS, code) ? (code as ErrorCode) : "bad-request", message, hint);
}
