/** A broken invariant: a bug in Kvorum, never the result of bad input. The catcher must stop the replica. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/**
 * Asserts a condition, also in production. On hot paths pass the message as a function: formatting numbers
 * costs more than the rest of the path.
 */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantError(typeof message === "string" ? message : message());
}

/** Closes an exhaustive `switch`: it does not compile while a case is missing. */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable: ${JSON.stringify(value)}`);
}
