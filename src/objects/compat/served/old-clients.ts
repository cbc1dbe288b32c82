/** A program may declare a class with this release, and connect with an earlier one. */
import type { Caller } from "../../../client/calls/caller.ts";

/** The requests of an earlier client never wait for batched writes, so its servers need no `Caller` of their own. */
export const callerOfServer = (caller: Caller): Caller =>
  (caller as Partial<Caller>).forServer === undefined ? caller : caller.forServer();
