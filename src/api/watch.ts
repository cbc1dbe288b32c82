/** Watches: the changes of one shard, in the order of its revisions. */
import type { ErrorCode } from "../core/errors.ts";
import type { WaiterCall } from "../core/keys/key-waits.ts";
import type { Crossing } from "../core/replication/crossings.ts";

/** How a key came to be changed. */
export interface WatchedCause {
  /** The command that changed it. */
  readonly command: string;
  /** It was given a time to live. */
  readonly expires: boolean;
}

/**
 * Keys are in internal form: outside the default keyspace they begin with the keyspace's name and a colon.
 */
export type WatchedChange =
  | {
      readonly kind: "set";
      readonly key: Uint8Array;
      /**
       * The value of a register or counter of at most 64 KiB; if null, read it separately. Must not be
       * modified.
       */
      readonly value: Uint8Array | null;
      readonly cause?: WatchedCause;
    }
  | { readonly kind: "delete" | "expire"; readonly key: Uint8Array; readonly cause?: WatchedCause }
  | { readonly kind: "flush" };

/** What one operation changed, each key once. */
export interface WatchEvent extends Pick<Crossing, "follows"> {
  /**
   * The same on every replica, and growing; with gaps. A key's version is at most twice the revision that
   * changed it last.
   */
  readonly revision: number;
  readonly changes: readonly WatchedChange[];
}

export interface WatchOptions {
  /** Everything up to this revision is known: events begin after it. Default: the present one. */
  readonly from?: number;
  /** Only keys with this prefix, in internal form. A flush matches every prefix. */
  readonly prefix?: Uint8Array;
  /**
   * Include the cause of each change in place of its value, and report a key once for each command that changed
   * it. At a node with a replica, such a watch also outlasts bursts and pauses that exceed the shard's history.
   */
  readonly causes?: boolean;
  /** Report which blocking pops the shard has called. */
  readonly calls?: boolean;
  /** Emit an event without changes whenever keys move out of or into the shard. */
  readonly crossings?: boolean;
  /**
   * For a watcher of a whole keyspace: how many shards it follows, or 0 if it knows of no resharding. The
   * watch ends with `RESHARDED` (core/reasons.ts) once it would miss changes in others.
   */
  readonly shards?: number;
}

/** Why a watch cannot begin, or go on. */
export interface WatchRefusal {
  readonly error: ErrorCode;
  readonly detail: string;
}

export interface WatchListener {
  /** Once, before all events: they begin after this revision. */
  onStart(revision: number): void;
  /**
   * Events in order, without gaps or duplicates. Covers all revisions up to `upTo`, even if none matched.
   * `calls` has all that the shard made meanwhile, if they were asked for and the local replica knows them.
   */
  onEvents(events: readonly WatchEvent[], upTo: number, calls?: readonly WaiterCall[]): void;
  /**
   * The last call. `compacted`: events were missed, because the listener was away or paused for too long;
   * read the current state and continue from `resumeFrom`. After any other error, `resumeFrom` is the last
   * revision delivered, or null if there was none.
   */
  onEnd(error: ErrorCode, detail: string, resumeFrom: number | null): void;
}

/** None of these calls the listener back in the same turn. */
export interface WatchHandle {
  /**
   * Stops delivery, without buffering, until `resume`. If needed history is dropped meanwhile, the watch ends
   * as `compacted`.
   */
  pause(): void;
  resume(): void;
  /** The listener is not called any more. */
  close(): void;
}
