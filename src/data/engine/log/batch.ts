/** A batch is the operations of one log entry. data/shard/batch-codec.ts has its encoding. */
import type { Envelope } from "../../../api/envelope.ts";
import type { WireOperation } from "../../../api/operation.ts";
import type { CommandCall } from "../contract.ts";
import type { Serial } from "./serial.ts";
import type { Step } from "./transaction-steps.ts";

/** The inputs that the proposer fixes for a whole batch. */
export interface BatchHeader {
  /** The proposer's wall clock, whole milliseconds. */
  readonly time: number;
  /** An integer below 2^32. */
  readonly seed: number;
  readonly maxValueBytes: number;
  /**
   * The peer protocol version that all members had committed to; 1 if absent. Commands must write and reply
   * exactly as nodes of that version do, since those may apply the batch too.
   */
  readonly clusterVersion?: number;
}

export type Operation = WireOperation<CommandCall> &
  (
    | { readonly kind: "command" }
    | {
        readonly kind: "transaction";
        /** Set if this is one shard's part of a cross-shard transaction. */
        readonly step?: Step;
      }
  ) & {
    /** In place of an envelope, from cluster version 5 on. */
    readonly serial?: Serial | undefined;
  };

export type Transaction = Extract<Operation, { readonly kind: "transaction" }>;

/** The calls of an operation, in order. */
export const callsOf = (operation: Operation): readonly CommandCall[] =>
  operation.kind === "transaction" ? operation.calls : [operation];

/** Commands are copied field by field, which is many times as fast as a spread. */
export const inEnvelope = (operation: Operation, envelope: Envelope): Operation =>
  operation.kind === "command"
    ? { kind: "command", spec: operation.spec, args: operation.args, envelope }
    : { ...operation, envelope };

export const withSerial = (operation: Operation, serial: Serial | undefined): Operation =>
  operation.kind === "command"
    ? { kind: "command", spec: operation.spec, args: operation.args, serial }
    : { ...operation, serial };

export const opensSession = (operation: Operation): boolean =>
  operation.kind === "command" && operation.spec.name === ".session-open";

export const isLasting = (operation: Operation): boolean =>
  operation.kind === "command"
    ? operation.spec.lasting
    : operation.step !== undefined || operation.calls.some(({ spec }) => spec.lasting);

/** Follows a batch that is being applied. */
export interface BatchObserver {
  onOperationDone(): void;
}

export interface Batch extends BatchHeader {
  readonly operations: readonly Operation[];
}
