/** Options of the quorum protocol, with their defaults and validation. */

import { invariant } from "../../core/assert.ts";
import type { Millis } from "../../core/replication/machine.ts";
import {
  checkMergingOptions,
  DEFAULT_ANTI_ENTROPY,
  DEFAULT_HANDOFF,
  type MergingOptions,
} from "../merging/options.ts";

/** Times are milliseconds, sizes bytes. */
export interface QuorumOptions extends MergingOptions {
  /**
   * A fallback may take a write for a holder, and counts for W. Then R + W > N no longer says that a read
   * sees it.
   */
  readonly sloppy: boolean;
  /** Holders not needed for W get batched writes up to this much later. 0 disables deferral. */
  readonly deferralDelay: Millis;
  /** A holder that has not answered for so long is sent the write again, and a fallback gets a hint. */
  readonly hintAfter: Millis;
  /** A short write that W replicas lack by then fails with `timeout`. It may still take effect. */
  readonly writeTimeout: Millis;
  readonly readTimeout: Millis;
  /** The limit on hinted data at a replica that is not a holder. Beyond it hints are refused. */
  readonly maxHintBytes: number;

  /** Reads under way; beyond it they are refused as `overloaded`. */
  readonly maxPendingReads: number;
  /**
   * The size limit of a read's answer or repair, which must fit one frame. Beyond it the read fails as
   * `too-large`.
   */
  readonly maxAnswerBytes: number;
}

export const DEFAULT_QUORUM_OPTIONS: Omit<QuorumOptions, "id" | "seed"> = {
  ...DEFAULT_ANTI_ENTROPY,
  ...DEFAULT_HANDOFF,
  sloppy: true,
  deferralDelay: 10,
  hintAfter: 200,
  writeTimeout: 2000,
  readTimeout: 2000,
  maxHintBytes: 64 << 20,
  maxPendingBytes: 64 << 20,
  maxPendingReads: 16_384,
  maxAnswerBytes: (64 << 20) - (64 << 10),
};

/** Throws `InvariantError`: user input is validated earlier, so a bad option here is a bug. */
export function checkQuorumOptions(options: QuorumOptions): void {
  checkMergingOptions(options);
  const { deferralDelay, hintAfter, writeTimeout, readTimeout } = options;
  invariant(
    [hintAfter, writeTimeout, readTimeout].every((time) => time > 0),
    `quorums with ${JSON.stringify(options)}`,
  );
  invariant(deferralDelay >= 0 && deferralDelay < hintAfter, `holders are deferred for ${deferralDelay} ms`);
  invariant(options.maxPendingReads >= 1, "no read may be under way");
}
