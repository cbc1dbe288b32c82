/**
 * What replicas tell each other about refusals (SPEC.md). The messages travel in the frames of their group's protocol,
 * after a byte with which no protocol begins a message: JSON, and then the bytes of a snapshot's piece, if any.
 */
import { binaryBytes, binaryString, ByteReader, ByteWriter, CodecError } from "../../../../core/bytes.ts";
import type { NodeId } from "../../../../core/ids.ts";
import type { LogIndex, SnapshotId } from "../../../../core/replication/machine.ts";
import { SINCE } from "../../../../core/versions.ts";
import type { OrderedBase } from "../ordered-base.ts";

const TAG = 0xff;
const NO_DATA = new Uint8Array(0);

/** The sender has not gone beyond this entry, and waits for the others. `NO_REFUSAL`: it only asks. */
export interface Vote {
  readonly type: "vote";
  readonly index: LogIndex;
  readonly digest: number;
  /** The sender has proposed the entry, and so is the one that answers its clients. */
  readonly isProposer: boolean;
}

/** The sender's outcome of this entry is final. */
export interface Outcome {
  readonly type: "outcome";
  readonly index: LogIndex;
  readonly digest: number;
}

/** Without `snapshot`, it asks for the first piece of one that is newer than the entry `after`. */
export interface Fetch {
  readonly type: "fetch";
  readonly after: LogIndex;
  readonly snapshot: SnapshotId | null;
  readonly cursor: string;
}

export interface FetchedPiece {
  readonly type: "piece";
  readonly snapshot: SnapshotId;
  readonly cursor: string;
  readonly next: string | null;
}

export type DamageMessage =
  | Vote
  | Outcome
  /** Answers a vote on an entry that the sender has yet to reach. */
  | { readonly type: "behind"; readonly applied: LogIndex }
  /** Answers the outcome of a refusal, once the sender has gone beyond that entry too. */
  | { readonly type: "heard"; readonly index: LogIndex }
  | Fetch
  | FetchedPiece
  /** The snapshot is no longer held. */
  | { readonly type: "gone" }
  /** Asks the leader for another entry, since only a newer snapshot can replace a state. */
  | { readonly type: "no-op" };

export const isAboutDamage = (bytes: Uint8Array): boolean => bytes[0] === TAG;

export function send(
  { host, group }: OrderedBase,
  to: NodeId,
  message: DamageMessage,
  data: Uint8Array = NO_DATA,
): void {
  if (!host.isUp(to) || host.versionOf(to) < SINCE.refusedDamage) return;
  const writer = new ByteWriter(128 + data.length);
  writer.raw(host.frameStart(group, host.era));
  writer.u8(TAG);
  writer.bytes(binaryBytes(JSON.stringify(message)));
  writer.raw(data);
  host.send(to, writer.finish());
}

/** Null if it is malformed. */
export function decode(bytes: Uint8Array): readonly [DamageMessage, data: Uint8Array] | null {
  const reader = new ByteReader(bytes.subarray(1));
  try {
    return [JSON.parse(binaryString(reader.bytes())) as DamageMessage, reader.raw(reader.remaining)];
  } catch (error) {
    if (error instanceof CodecError || error instanceof SyntaxError) return null;
    throw error;
  }
}
