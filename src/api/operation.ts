/**
 * Operations as a client sends them, with commands by their numbers. Nodes forward and log the same bytes,
 * and decode them with the table of commands (`data/shard/batch-codec.ts`).
 *
 * ```
 * operation = id varint (16 and above) | arguments   a command
 *           | 0 | watched | calls                    a transaction
 *           | 1 | envelope | operation               at most once (envelope.ts); envelopes do not nest
 *           | 2 or 3 | watched | calls               an atomic transaction, a rehearsal
 * arguments = count varint | (length varint | bytes) × count
 * watched   = count varint | (key length varint | key | version varint) × count
 * calls     = count varint | (id varint | arguments) × count
 * ```
 */
import type { ByteWriter } from "../core/bytes.ts";
import { encodeEnvelope, type Envelope } from "./envelope.ts";

/** What an operation begins with, unless it is a command. */
export const OPERATION_TAG = { transaction: 0, envelope: 1, atomic: 2, rehearsal: 3 } as const;

/** A key's version at the time it was watched; 0 when it did not exist. */
export interface WatchedKey {
  readonly key: Uint8Array;
  readonly version: number;
}

/** The encoded parts of a command. A sender does not need its implementation. */
export interface NumberedCall {
  readonly spec: { readonly id: number };
  readonly args: readonly Uint8Array[];
}

/**
 * Without a mode, a transaction behaves as in Redis: a failed command does not undo the others, unless one of
 * them is a guard. `atomic`: the first failure undoes everything and is the reply; a changed watched key is a
 * `conflict`, and one that was absent only has to be absent. `rehearsal`: a dry run with the same replies.
 */
export type TransactionMode = "atomic" | "rehearsal";

export interface WireTransaction<Call extends NumberedCall = NumberedCall> {
  readonly kind: "transaction";
  readonly mode?: TransactionMode;
  readonly watched: readonly WatchedKey[];
  readonly calls: readonly Call[];
}

export type WireOperation<Call extends NumberedCall = NumberedCall> = (
  | ({ readonly kind: "command" } & Call)
  | WireTransaction<Call>
) & {
  /** Requests at-most-once execution. Without it, the operation runs each time it appears in the log. */
  readonly envelope?: Envelope;
};

export function encodeWireOperation(writer: ByteWriter, operation: WireOperation): void {
  if (operation.envelope !== undefined) writeEnvelope(writer, operation.envelope);
  if (operation.kind === "command") writeCall(writer, operation);
  else writeTransaction(writer, operation);
}

export function writeEnvelope(writer: ByteWriter, envelope: Envelope): void {
  writer.varint(OPERATION_TAG.envelope);
  encodeEnvelope(writer, envelope);
}

export function writeTransaction(writer: ByteWriter, { mode, watched, calls }: WireTransaction): void {
  writer.varint(OPERATION_TAG[mode ?? "transaction"]);
  writer.varint(watched.length);
  for (const { key, version } of watched) {
    writer.bytes(key);
    writer.varint(version);
  }
  writer.varint(calls.length);
  for (const call of calls) writeCall(writer, call);
}

export function writeCall(writer: ByteWriter, { spec, args }: NumberedCall): void {
  writer.varint(spec.id);
  writer.varint(args.length);
  for (const arg of args) writer.payload(arg);
}
