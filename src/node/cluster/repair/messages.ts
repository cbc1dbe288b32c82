/** What the leader asks the replicas during a repair (SPEC.md). Bytes travel as binary strings. */
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { Refusal } from "../../replicas/refusals.ts";
import type { Path } from "./records.ts";

/** A round deals with so many differing records or collections, and leaves the rest to the next. */
export const MAX_SUSPECTS = 20_000;
/** Values travel in pieces of this size, since JSON can make them six times as long. */
export const PIECE_BYTES = 1024 * 1024;
/** A paused replica resumes, unchanged, if it hears nothing for so long. */
export const PAUSE_TIMEOUT_MS: Millis = 3000;

export interface Collection {
  readonly key: string;
  readonly space: string;
  /** The header's version, if a newer header has the same elements: this one has outlived a RENAME. */
  readonly renamedAfter: number | null;
  /** It contradicts itself on this replica. */
  readonly isDamaged: boolean;
  readonly hasBrokenTree: boolean;
}

export interface Page {
  readonly hashes: readonly (readonly [Path, hash: string])[];
  readonly next: string | null;
}

export interface Paused {
  /** With the index, this identifies the log up to the pause. */
  readonly term: number;
  readonly commandNumber: number;
  /** Without the totals, which each replica derives from its own records. */
  readonly meta: string;
}

/** Each step's argument and result. */
export interface Steps {
  // On the snapshot:
  page: [cursor: string, Page];
  collections: [
    spaces: readonly string[],
    { readonly found: readonly Collection[]; readonly isComplete: boolean },
  ];
  // On the current state:
  pause: [LogIndex, Paused];
  /** Only prolongs the pause. */
  wait: [null, null];
  /** Without the value of a string. */
  header: [key: string, string | null];
  range: [{ readonly space: string; readonly from: string; readonly to?: string }, Page];
  fetch: [{ readonly path: Path; readonly offset: number }, piece: string];
  /** Notes a change for `commit`. A null piece deletes the record. */
  stage: [{ readonly path: Path; readonly offset: number; readonly piece: string | null }, null];
  /** Stores the changes, and the meta if given, and resumes. Answers whether anything has changed. */
  commit: [{ readonly meta: string; readonly commandNumber: number } | null, boolean];
}

export type Step = { [Name in keyof Steps]: { name: Name; argument: Steps[Name][0] } }[keyof Steps];

export interface StepAnswer {
  readonly problem?: string;
  /** The replica came too late for the pause, or has left it. Another attempt may succeed. */
  readonly again?: boolean;
  readonly result?: Steps[keyof Steps][1];
}

/** What a replica has learnt about its own records while it computed their digest. */
export interface SelfCheck {
  readonly epoch: number;
  readonly isBalanced: boolean;
  /** How its meta miscounts them; null if it does not. */
  readonly wrongTotals: string | null;
  readonly refusals?: readonly Refusal[];
}
