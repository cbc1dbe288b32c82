/** What quarantine needs of its process. All of it is synchronous: the process may have no next turn. */
import type { Millis } from "../../core/machine.ts";
import { DEFAULT_RELEASE_AFTER } from "./judging/cases.ts";
import type { Operation } from "../../data/shard/batch.ts";

/** Is called in the middle of the operation that runs. */
export interface Interrupts {
  /** It has computed so long without a pause. Time in which the process did not run is not counted. */
  onBusy(milliseconds: Millis): void;
  /** It is ending the process. */
  onExit(): void;
}

/** `check`: of its arguments, at the node where it came in. `run`: at a replica. */
export type Stage = "check" | "run";

export interface BlackBox {
  /** An operation, or a piece of one, runs from now on. No system call. */
  enter(operation: Operation, interrupts: Interrupts, stage: Stage): void;
  leave(): void;
  /** Replaces the note, which outlives a killed process, but neither an orderly stop nor a reboot. */
  note(text: string): void;
  /** What the previous process left, once. */
  takeNote(): string | null;
  /** Replaces what is kept for this instance of the data directory, durably. False: the disk refused. */
  keep(instance: string, text: string): boolean;
  /** Throws `DiskError`. */
  kept(instance: string): string | null;
  /** Ends the process at once. */
  end(reason: string): void;
}

export interface QuarantineOptions {
  /** False: this node accuses no request. It still obeys what the cluster has decided. */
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
