/** Lets a command fail at any depth by throwing, as long as its changes are only a draft. */
import { Failure } from "../../core/reply.ts";
import type { Work } from "./work.ts";

class Refusal extends Error {
  readonly failure: Failure;

  constructor(failure: Failure) {
    super(failure.message);
    this.failure = failure;
  }
}

/** Aborts the command. A text becomes an error with the prefix `ERR`. */
export function refuse(why: string | Failure): never {
  throw new Refusal(why instanceof Failure ? why : new Failure(`ERR ${why}`));
}

/** Returns the failure that `refuse` threw; rethrows any other error. */
export function failureOf(error: unknown): Failure {
  if (error instanceof Refusal) return error.failure;
  throw error;
}

export function* unlessRefused<T>(work: Work<T>): Work<T | Failure> {
  try {
    return yield* work;
  } catch (error) {
    return failureOf(error);
  }
}

export function orFailure<T>(run: () => T): T | Failure {
  try {
    return run();
  } catch (error) {
    return failureOf(error);
  }
}
