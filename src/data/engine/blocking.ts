/** Commands that wait, such as LOCK.ACQUIRE … BLOCK. A shard never waits: the node repeats attempts (`core/key-waits.ts`). */
import type { NotYet } from "../../core/key-waits.ts";
import type { Millis } from "../../core/machine.ts";
import type { Reply } from "../../core/reply.ts";

/** A command by its name. */
export interface NamedCall {
  readonly name: string;
  readonly args: readonly Uint8Array[];
}

/** How one call waits for its keys. In a transaction nothing waits: there the command's own `run` answers. */
export interface Blocking {
  /** Infinity: for ever. */
  readonly timeout: Millis;
  /** Those whose changes it waits for, in any shards. Default: all keys of the call. */
  readonly keys?: readonly Uint8Array[];
  /** What is sent. Default: the call itself. */
  readonly attempt?: NamedCall;
  /** Calls that wait for the same thing; null if no other does. Default: the command's name. */
  readonly line?: string | null;
  /** An attempt with an unknown outcome may be followed by another one. Otherwise it is a write, which the node sends in a session until it knows. */
  readonly repeatable: boolean;
  /** Null: this reply ends the wait. Like the following, it is never given a failure. */
  notYet(reply: Reply): NotYet | null;
  /** What is sent from now on, after a reply that did not end the wait. Default: the same again. */
  next?(reply: Reply): NamedCall;
  /** What the caller is told for the last reply, also at the deadline. Default: that reply. */
  answer?(reply: Reply): Reply;
  /** Gives back what the last reply stands for: a place in a line at the deadline, or what was won for a caller who has left. */
  undo?(reply: Reply): NamedCall | null;
}
