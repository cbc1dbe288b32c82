/** What a call asks for: its target, its operation and its guarantees. */
import type { IdempotencyEnvelope } from "../../api/envelope.ts";
import type { ClientCommand, ClientOperation } from "../../api/transport.ts";
import type { GroupId } from "../../core/ids.ts";
import type { Ack, Millis } from "../../core/replication/machine.ts";
import type { Consistency } from "../../core/replication/replications.ts";
import type { Repetition } from "./outcome.ts";

export interface PlacedKey {
  /** The keyspace that the key must belong to; null: any. */
  readonly keyspace: string | null;
  readonly key: Uint8Array;
}

export type Target =
  /** Where these keys live; they must share a shard. Whole keys, with the prefix of the keyspace. */
  | {
      readonly kind: "keys";
      readonly keyspace: string;
      readonly keys: readonly Uint8Array[];
      /** Tells nodes that the caller handles drops itself: keys with a dropped prefix go to `default` on purpose. */
      readonly meansKeyspace?: boolean;
    }
  /**
   * A transaction over ordered keyspaces. Sent to the deciding shard: that of `decider`, or else the last
   * one.
   */
  | { readonly kind: "shards"; readonly keys: readonly PlacedKey[]; readonly decider: Uint8Array | null }
  | { readonly kind: "group"; readonly group: GroupId };

export interface CallSpec {
  readonly target: Target;
  readonly operation: ClientOperation;
  /** Whether the node treats it as a write. A read-only transaction is one, though it is safe to repeat. */
  readonly write: boolean;
  readonly repetition: Repetition;
  readonly consistency: Consistency;
  /** Takes the place of a session for an exactly-once write. */
  readonly idempotency: IdempotencyEnvelope | null;
  /** The staleness of stale reads, in milliseconds; null: without a bound. */
  readonly maxStaleness: Millis | null;
  /** For quorum keyspaces; null: the keyspace's setting. */
  readonly quorum: number | null;
  /** For writes that can choose; null: the keyspace's setting. */
  readonly ack: Ack | null;
  readonly traceparent?: string | undefined;
  /** It fails instead of waiting for keys that a restore has closed. */
  readonly failsIfClosed?: boolean | undefined;
  /** It fails instead of waiting for room on a disk, so that a caller who waits longer knows that it was not done. */
  readonly failsIfFull?: boolean | undefined;
  /** On the clock of `step`. */
  readonly deadline: Millis;
  /** Milliseconds after which a read that has no answer is also sent to another node; null: never. */
  readonly hedgeAfter: Millis | null;
  /** For the few calls that keep a lease, and need no session: the limits on open calls do not apply. */
  readonly isUrgent?: boolean;
}

/** A linearizable call of the client's own, with the keyspace's settings. */
export const plainCall = (
  target: Target,
  { name, args }: ClientCommand,
  {
    write,
    repetition,
    deadline,
    isUrgent = false,
  }: Pick<CallSpec, "write" | "repetition" | "deadline" | "isUrgent">,
): CallSpec => ({
  target,
  operation: { kind: "command", name, args },
  write,
  repetition,
  consistency: "linearizable",
  idempotency: null,
  maxStaleness: null,
  quorum: null,
  ack: null,
  hedgeAfter: null,
  deadline,
  isUrgent,
});
