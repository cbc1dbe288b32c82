/**
 * The messages common to all merging protocols. All are idempotent and may be delayed, duplicated or lost.
 * The initiator draws a unique `session`. `source` and `to` name replica incarnations, so that an answer from
 * a recreated replica is not mistaken for one from its predecessor.
 */
import type { MerkleFamily } from "../../core/merkle/comparison.ts";
import type { MerkleShape } from "../../core/merkle/tree.ts";
import type { Hash64 } from "../../core/encoding/hash64.ts";
import type { ReplicaId } from "../../core/ids.ts";

export type AntiEntropyMessage =
  | {
      readonly type: "compare";
      readonly session: number;
      readonly shape: MerkleShape;
      readonly root: Hash64;
    }
  /** The roots are equal. `context` is the responder's causal context, and `ready` whether it is ready. */
  | {
      readonly type: "same";
      readonly session: number;
      readonly source: ReplicaId;
      readonly ready: boolean;
      readonly root: Hash64;
      readonly context: Uint8Array;
    }
  /** `context`: what the answerer knew, in the answer to `compare`; null in one to `ask`. */
  | {
      readonly type: "families";
      readonly session: number;
      readonly source: ReplicaId;
      readonly ready: boolean;
      readonly context: Uint8Array | null;
      readonly families: readonly MerkleFamily[];
    }
  /** Ascending. */
  | { readonly type: "ask"; readonly session: number; readonly parents: readonly number[] }
  | { readonly type: "fetch"; readonly session: number; readonly leaves: readonly number[] }
  /** `leaves`: those that `delta` has, the first ones of those asked for. */
  | {
      readonly type: "leaves";
      readonly session: number;
      readonly source: ReplicaId;
      readonly leaves: readonly number[];
      readonly delta: Uint8Array;
    }
  | { readonly type: "push"; readonly session: number; readonly delta: Uint8Array }
  /** The push is durable and part of the state, or was refused. */
  | {
      readonly type: "pushed";
      readonly session: number;
      readonly source: ReplicaId;
      readonly taken: boolean;
    };

export type HandoffMessage =
  /**
   * One page of a handoff from a replica that is not a holder. `to` is the replica that took the earlier
   * pages (null on the first). `last`, set on the final page, has the sender's context and readiness when it
   * began.
   */
  | {
      readonly type: "handover";
      readonly session: number;
      readonly number: number;
      readonly to: ReplicaId | null;
      readonly delta: Uint8Array;
      readonly last: { readonly context: Uint8Array; readonly ready: boolean } | null;
    }
  /** The page is durable and part of the state (`taken`), or was refused. */
  | {
      readonly type: "taken";
      readonly session: number;
      readonly number: number;
      readonly source: ReplicaId;
      readonly taken: boolean;
    };

export type SharedMessage = AntiEntropyMessage | HandoffMessage;

/**
 * `exchange` starts anti-entropy, and `handover` starts or retries a handoff.
 */
export type SharedTimer = "exchange" | "exchange-timeout" | "handover";

/**
 * Draws a session id that is unique with high probability, so that an answer to an earlier incarnation's
 * session is not accepted.
 */
export function drawSession(chance: () => number): number {
  return Math.floor(chance() * 2 ** 26) * 2 ** 26 + Math.floor(chance() * 2 ** 26);
}
