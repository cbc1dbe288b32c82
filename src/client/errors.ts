/** Errors that several parts of the client raise. */
import { KvorumError } from "../core/errors.ts";

export const closedError = (): KvorumError => new KvorumError("aborted", "The client is closed.");

/** A problem that a schema, a codec or the client found in a value. */
export interface ValueIssue {
  readonly message: string;
  /** From the value's root; empty where the whole value is meant. */
  readonly path: readonly PropertyKey[];
}

/**
 * `invalid-value` (definite): the value was not sent, or a stored value cannot be decoded for this keyspace.
 */
export class InvalidValueError extends KvorumError {
  readonly issues: readonly ValueIssue[];

  constructor(issues: readonly ValueIssue[]) {
    super("invalid-value", issues.map(sentenceOf).join(" "));
    this.issues = issues;
  }
}

export const invalidValue = (message: string, path: readonly PropertyKey[] = []): InvalidValueError =>
  new InvalidValueError([{ path, message }]);

function sentenceOf({ path, message }: ValueIssue): string {
  const sentence = /[.!?]$/.test(message) ? message : `${message}.`;
  return path.length === 0 ? sentence : `${path.map(String).join(".")}: ${sentence}`;
}

/** `batch-partly-refused`: the batch was applied, except for operations whose result is a definite error. */
export class BatchError extends KvorumError {
  /** One for each operation, in order: its result, or the error in its place. */
  readonly results: readonly unknown[];

  constructor(results: readonly unknown[]) {
    const refused = results.filter((result) => result instanceof KvorumError);
    super(
      "batch-partly-refused",
      `${refused.length} of ${results.length} operations failed, the others were done: ${refused[0]?.message}`,
    );
    this.results = results;
  }
}

/**
 * `compacted` (definite): the cluster discarded changes that the watch had not delivered. All delivered ones
 * are correct.
 */
export class CompactedError extends KvorumError {
  /**
   * The revision from which changes are still retained, for `from`. Undefined if the watch had not started on
   * all shards.
   */
  readonly revision: string | undefined;

  constructor(detail: string, revision: string | undefined) {
    super("compacted", detail);
    this.revision = revision;
  }
}
