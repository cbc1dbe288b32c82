/**
 * Bounds the large transactions of typed clients that a node coordinates at once. Until its participants have
 * finished, each lies in memory several times: as a request, in logs, and as a prepared part. The client repeats
 * a refused one, and also one that is slow, whose copy would only wait for the keys of the first.
 */
import type { Failure } from "../../../core/reply.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import type { Commit } from "./attempt.ts";

const LARGE_BYTES = 16 * 1024;

const NO_ROOM = failureReply("overloaded", "Too many large transactions are under way (maxUnsyncedBytes).");
const UNDER_WAY = failureReply("overloaded", "An earlier copy of this transaction is still under way.");

export class LargeCommits {
  readonly #maxBytes: number;
  readonly #names = new Set<string>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Returns a refusal, or the function that gives the room back. */
  admit({ transaction: { calls, envelope }, decider }: Commit): Failure | (() => void) {
    let bytes = 0;
    for (const { args } of calls) for (const { length } of args) bytes += length;
    if (envelope?.kind !== "session" || bytes < LARGE_BYTES) return () => undefined;
    const name = `${decider} ${envelope.token} ${envelope.sequence}`;
    if (this.#names.has(name)) return UNDER_WAY;
    if (this.#bytes >= this.#maxBytes) return NO_ROOM;
    this.#names.add(name);
    this.#bytes += bytes;
    return () => {
      this.#names.delete(name);
      this.#bytes -= bytes;
    };
  }
}
