/**
 * The log encoding of two-phase commit steps, and the shards' replies. data/shard/transactions/SPEC.md
 * describes the protocol.
 */
import { decodeEnvelope, encodeEnvelope, type Envelope } from "../../../api/envelope.ts";
import { unreachable } from "../../../core/assert.ts";
import { type ByteReader, type ByteWriter, CodecError } from "../../../core/bytes.ts";
import { readList, writeList, writeNumbers } from "../../../core/encoding/fields.ts";
import { decodeReply, encodeReply } from "../../../core/encoding/reply-codec.ts";
import { type GroupId, groupId, type NodeId, nodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Reply } from "../../../core/reply.ts";

/** Identifies one commit attempt: its stamp, the coordinating node, and that node's incarnation. */
export type AttemptId = `${number}.${number}.${number}`;

export const attemptId = (stamp: number, node: NodeId, incarnation: number): AttemptId =>
  `${stamp}.${node}.${incarnation}`;
export const stampOf = (id: AttemptId): number => Number.parseInt(id, 10);
export const coordinatorOf = (id: AttemptId): NodeId => nodeId(Number(id.split(".")[1]));

/** Keys as binary strings. Any number of readers can hold a key, or one writer. */
export interface Claim {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
}

/** The data that the decider stores for a client that may retry its request. */
export interface Receipt {
  readonly envelope: Envelope;
  /** The digest of the whole transaction. */
  readonly digest: string;
  /** The client's reply; with `places` an array that lacks the replies of the decider's own calls there. */
  readonly reply: Reply;
  readonly places: readonly number[];
}

/**
 * Each step comes with the watched keys and calls of its operation. With `waits` it waits for held keys;
 * otherwise it is rejected at once.
 */
export type Step =
  /**
   * Tries the calls, and holds their keys and those of `later`. The coordinator is presumed dead after the
   * timeout `timeoutMs`.
   */
  | {
      readonly type: "prepare";
      readonly id: AttemptId;
      readonly waits: boolean;
      readonly decider: GroupId;
      readonly timeoutMs: Millis;
      readonly later: Claim;
    }
  /** Adds calls on keys that are held already. */
  | { readonly type: "extend"; readonly id: AttemptId }
  /** Does the calls, and with them commits what `participants` have prepared. */
  | {
      readonly type: "decide";
      readonly id: AttemptId;
      readonly waits: boolean;
      readonly participants: readonly GroupId[];
      readonly receipt: Receipt | null;
    }
  /** A participant's refusal becomes the request's one reply, unless it has one. */
  | { readonly type: "refuse"; readonly receipt: Receipt }
  /** Asks the decider for the outcome; an attempt that has not committed by then never will. */
  | { readonly type: "inquire"; readonly id: AttemptId }
  | { readonly type: "finish"; readonly id: AttemptId; readonly commit: boolean }
  /** All participants have finished. `orphaned`: their coordinators may not know the outcome. */
  | { readonly type: "forget"; readonly ids: readonly AttemptId[]; readonly orphaned: boolean };

export type StepOf<Type extends Step["type"]> = Extract<Step, { readonly type: Type }>;

/** A step is answered with one of these and a reply that goes with it. */
export const VERDICT = {
  /** Prepared, or committed; with the replies of the calls. */
  done: 0,
  /** The attempt ends without effect; with the reply for the client. */
  answered: 1,
  /** The attempt was given up; with a stamp that the next one has to exceed. */
  aborted: 2,
  /** Aborted, or committed and finished everywhere. */
  forgotten: 3,
} as const;

export type Verdict = readonly [(typeof VERDICT)[keyof typeof VERDICT], Reply];

/** By their numbers in the log. */
const TYPES = ["prepare", "extend", "decide", "refuse", "inquire", "finish", "forget"] as const;

export function encodeStep(writer: ByteWriter, step: Step): void {
  writer.u8(TYPES.indexOf(step.type));
  if ("id" in step) writer.binary(step.id);
  switch (step.type) {
    case "prepare":
      writer.u8(Number(step.waits));
      writer.varint(step.decider);
      writer.varint(step.timeoutMs);
      writeClaim(writer, step.later);
      break;
    case "decide":
      writer.u8(Number(step.waits));
      writeNumbers(writer, step.participants);
      writer.u8(Number(step.receipt !== null));
      if (step.receipt !== null) writeReceipt(writer, step.receipt);
      break;
    case "refuse":
      writeReceipt(writer, step.receipt);
      break;
    case "finish":
      writer.u8(Number(step.commit));
      break;
    case "forget":
      writeNames(writer, step.ids);
      writer.u8(Number(step.orphaned));
      break;
    case "extend":
    case "inquire":
      break;
    default:
      unreachable(step);
  }
}

/** Throws `CodecError`. */
export function decodeStep(reader: ByteReader): Step {
  const number = reader.u8();
  const type = TYPES[number];
  if (type === undefined) throw new CodecError(`step ${number} is not known here; a newer version wrote it`);
  const flag = (): boolean => reader.u8() === 1;
  if (type === "refuse") return { type, receipt: readReceipt(reader) };
  if (type === "forget") return { type, ids: readIds(reader), orphaned: flag() };
  const id = reader.binary() as AttemptId;
  if (type === "extend" || type === "inquire") return { type, id };
  if (type === "finish") return { type, id, commit: flag() };
  const waits = flag();
  if (type === "decide")
    return {
      type,
      id,
      waits,
      participants: readGroups(reader),
      receipt: flag() ? readReceipt(reader) : null,
    };
  const decider = groupId(reader.varint());
  return { type, id, waits, decider, timeoutMs: reader.varint(), later: readClaim(reader) };
}

function writeReceipt(writer: ByteWriter, { envelope, digest, reply, places }: Receipt): void {
  encodeEnvelope(writer, envelope);
  writer.binary(digest);
  encodeReply(writer, reply);
  writeNumbers(writer, places);
}

const readReceipt = (reader: ByteReader): Receipt => ({
  envelope: decodeEnvelope(reader),
  digest: reader.binary(),
  reply: decodeReply(reader),
  places: readList(reader, () => reader.varint()),
});

export function writeClaim(writer: ByteWriter, { reads, writes }: Claim): void {
  writeNames(writer, reads);
  writeNames(writer, writes);
}

export const readClaim = (reader: ByteReader): Claim => ({
  reads: readList(reader, () => reader.binary()),
  writes: readList(reader, () => reader.binary()),
});

export const writeNames = (writer: ByteWriter, names: readonly string[]): void =>
  writeList(writer, names, (_, name) => writer.binary(name));

export const readIds = (reader: ByteReader): AttemptId[] =>
  readList(reader, () => reader.binary() as AttemptId);

export const readGroups = (reader: ByteReader): GroupId[] => readList(reader, () => groupId(reader.varint()));
