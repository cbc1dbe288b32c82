/**
 * The process-level services that quarantine needs. All are synchronous: the process may die before the next
 * event-loop turn.
 */
import type { Millis } from "../../../core/replication/machine.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { DEFAULT_RELEASE_AFTER } from "../../catalog/quarantine/cases.ts";

/** Callbacks that interrupt the running operation. */
export interface Interrupts {
  /**
   * The operation has computed this long without yielding. Time in which the process did not run is not
   * counted.
   */
  onBusy(milliseconds: Millis): void;
  /** The operation is terminating the process. */
  onExit(): void;
}

/** `check`: argument validation at the node that received the request. `run`: execution at a replica. */
export type Stage = "check" | "run";

export interface BlackBox {
  /** Marks the start of an operation, or of a slice of one. Makes no system call. */
  enter(operation: Operation, interrupts: Interrupts, stage: Stage): void;
  leave(): void;
  /** Replaces the note, which outlives a killed process, but neither an orderly stop nor a reboot. */
  note(text: string): void;
  /** Returns the note left by the previous process, once. */
  takeNote(): string | null;
  /**
   * Durably replaces the saved state for this instance of the data directory. Returns false if the write
   * failed.
   */
  keep(instance: string, text: string): boolean;
  /** Throws `DiskError`. */
  kept(instance: string): string | null;
  /** Ends the process at once. */
  end(reason: string): void;
}

export interface QuarantineOptions {
  /** If false, this node reports no request, but still refuses what the cluster has quarantined. */
  readonly enabled: boolean;
  readonly stallAfter: Millis;
  /** 0: never. */
  readonly endAfter: Millis;
  readonly releaseAfter: Millis;
}

export const DEFAULT_QUARANTINE: QuarantineOptions = {
  enabled: true,
  stallAfter: 3000,
  endAfter: 15_000,
  releaseAfter: DEFAULT_RELEASE_AFTER,
};
