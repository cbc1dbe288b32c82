/**
 * Refusals that a client must not get as errors, because Redis never gives them and libraries are not prepared: they
 * do not subscribe again, fail all queued commands, or leave a rejection unhandled that ends their process.
 */
import { Failure, type Reply } from "../../core/reply.ts";
import type { KeptLocks } from "./kept-locks.ts";
import type { Command } from "./session.ts";
import { bulk } from "./values.ts";
import type { Output } from "./writer.ts";

const PASSING: ReadonlySet<Failure["code"]> = new Set([
  "no-leader",
  "unreachable",
  "timeout",
  "unknown",
  "closing",
]);

/** Clients ask again while `INFO` says this. It is all that a node tells before it knows its users. */
const LOADING = bulk("# Persistence\r\nloading:1\r\nloading_eta_seconds:1\r\n");

const isPassing = (reply: Output): reply is Failure => reply instanceof Failure && PASSING.has(reply.code);

export const publishes = ({ name }: Command): boolean => name === "publish" || name === "spublish";

/**
 * Why the client loses its connection instead of getting this reply; null if it gets it. It then sends the command
 * again, perhaps to another node. Closing would release the locks that a connection keeps.
 */
export function reasonToHangUp(command: Command, reply: Output, locks: KeptLocks): string | null {
  if (!isPassing(reply) || locks.count > 0 || !(publishes(command) || command.kind === "subscription"))
    return null;
  return `its ${command.name.toUpperCase()} cannot be served now: ${reply.message}`;
}

/** What a starting node answers in place of this refusal, or null. */
export const whileStarting = ({ name }: Command, refusal: Failure): Reply =>
  name === "info" && isPassing(refusal) ? LOADING : null;
