/**
 * The errors by which a command refuses a value, a collection or a reply for its size. They carry no code:
 * shards store replies, and replicas of all versions must store the same bytes. So their opening words are
 * part of the contract, from which the client derives `too-large`.
 */
import { Failure } from "../core/reply.ts";

const OPENINGS = {
  value: "ERR string exceeds maximum allowed size",
  collection: "ERR the collection is too large",
  reply: "ERR the reply would have too many elements",
};

/** `rest` continues the opening words, and begins with a space or punctuation. */
export const tooLarge = (what: keyof typeof OPENINGS, rest: string): Failure =>
  new Failure(OPENINGS[what] + rest);

export const isTooLarge = (message: string): boolean =>
  Object.values(OPENINGS).some((opening) => message.startsWith(opening));
