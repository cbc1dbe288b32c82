/** The messages of the quorum protocol, besides those common to all merging protocols. All are idempotent. */
import type { Hash64 } from "../../core/encoding/hash64.ts";
import type { NodeId } from "../../core/ids.ts";

/**
 * Drawn by the coordinator and never used again, so that a late answer is not taken for one to another
 * request.
 */
export type CallId = number;

export type QuorumMessage =
  /** Take this write. Answered once it is durable and part of the state. */
  | { readonly type: "store"; readonly id: CallId; readonly delta: Uint8Array }
  /** Keep this write for a holder that does not answer. Answered like `store`. */
  | { readonly type: "hint"; readonly id: CallId; readonly for: NodeId; readonly delta: Uint8Array }
  /** `epoch`: the latest that the sender has entered; absent for 0. */
  | { readonly type: "stored"; readonly id: CallId; readonly epoch?: number }
  /**
   * Refused: too much is pending here, or too many earlier writes are missing. For `examine`: the answer is
   * too large.
   */
  | { readonly type: "refused"; readonly id: CallId }
  /** Asks for the items of a read, if they differ from the digest. */
  | { readonly type: "examine"; readonly id: CallId; readonly reading: Uint8Array; readonly digest: Hash64 }
  /** Null: the same as the digest. */
  | {
      readonly type: "examined";
      readonly id: CallId;
      readonly delta: Uint8Array | null;
      readonly epoch?: number;
    }
  /** Read repair: a read has found this to be missing. Not answered. */
  | { readonly type: "repair"; readonly delta: Uint8Array }
  /** Sent only during a move. Answered with the latest epoch that the receiver has entered durably. */
  | { readonly type: "ask-epoch" }
  | { readonly type: "epoch"; readonly epoch: number };

/**
 * `requests` sweeps the open requests. `deferred` sends the batched writes to deferred holders. The `late-`
 * timers detect overdue answers. `catch-up` drives this replica's part in a move.
 */
export type QuorumTimer = "requests" | "deferred" | "late-writes" | "late-reads" | "catch-up";
