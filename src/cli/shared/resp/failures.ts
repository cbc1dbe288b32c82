/** Classifies an error reply, of which only the text is known, as a definite or indefinite failure. */
import { ERRORS, type ErrorCode, isDefinite } from "../../../core/errors.ts";
import type { Failure } from "../../../core/reply.ts";
import { failureReply } from "../../../data/engine/failures.ts";

export interface FailureMeaning {
  /** Whether the operation did not happen and never will. False if in doubt. */
  readonly definite: boolean;
  /** For the history: the error's code, or its prefix when several share that. */
  readonly error: string;
}

/** Redis' own errors, about the request itself: nothing was carried out. */
const REDIS_PREFIXES = ["EXECABORT", "NOPROTO", "WRONGTYPE"];

/** Prefix → the rows of the error table that look like that. */
const CODES = Map.groupBy(Object.keys(ERRORS) as ErrorCode[], (code) => prefixOf(failureReply(code).message));

export function meaningOf(failure: Failure): FailureMeaning {
  const prefix = prefixOf(failure.message);
  const codes = CODES.get(prefix) ?? [];
  const isKnown = codes.length > 0 || REDIS_PREFIXES.includes(prefix);
  return {
    definite: isKnown && codes.every((code) => isDefinite({ code, message: failure.message })),
    error: codes.length === 1 ? codes[0]! : prefix.toLowerCase(),
  };
}

function prefixOf(message: string): string {
  return message.split(" ", 1)[0]!;
}
