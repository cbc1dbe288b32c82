/** The steps that keep a key's older receipts in registers of their own (protocols/paxos/SPEC.md, "The archive"). */
import { failureReply } from "../../engine/failures.ts";
import type { Operation } from "../../engine/log/batch.ts";

/** The shard's own registers sort before this, and the keys of clients, which begin with a name, after it. */
export const FIRST_CLIENT_KEY = "\x01";

export const archiveKeyOf = (key: string, name: string): string => `\0${key.length} ${key}${name}`;

/** What is remembered of the write with the idempotency key `name`. */
export interface Receipt {
  readonly name: string;
  readonly expires: number;
  readonly digest: string;
  readonly reply: Uint8Array;
}

/** An operation, with what the archive had for it at some time after `generation` was decided. */
export interface Checked {
  readonly kind: "checked";
  readonly operation: Operation;
  readonly generation: number;
  readonly found: Receipt | undefined;
}

/** The operation was not run, because the key has dropped receipts that its look-up may have missed. */
export const LOOK_AGAIN = failureReply("contended", "The key's archive has changed.");

/** `look-up` and `store` are for a register of the archive, `survey` and `mark` for the client's key. */
export type ArchiveStep =
  | { readonly kind: "look-up" | "survey" }
  | { readonly kind: "store"; readonly receipt: Receipt }
  | { readonly kind: "mark"; readonly receipts: readonly Receipt[] };

/** The result of a step. */
export interface ArchiveView {
  /** 0: the key has no archive. */
  readonly generation: number;
  /** What a look-up has found, or a survey wants stored. */
  readonly receipts: readonly Receipt[];
}
