/** Why a copy does not follow its object, or a call does not run. */
import { type ErrorCode, KvorumError } from "../../core/errors.ts";
import { type ErrorRecord, recordOf } from "../state/errors.ts";

/** An encoded result, or an error. */
export type Outcome = string | ErrorRecord;

export const codeOf = (error: unknown): string | null => (error instanceof KvorumError ? error.code : null);

export const refused = (code: ErrorCode, message: string): ErrorRecord => ({
  name: "KvorumError",
  message,
  code,
  refused: true,
});

export const FORGOTTEN = /* @__PURE__ */ refused(
  "reply-forgotten",
  "The call is in the object's log, but its outcome is no longer known.",
);

export const diverged = (name: string, call: number, method: string): KvorumError =>
  new KvorumError(
    "diverged",
    `This copy of "${name}" diverged at call ${call}, ${method}(), and has taken the caller's effect instead.`,
    "That is harmless while a changed method is deployed. Otherwise the method is not deterministic.",
  );

export const nondeterministic = (name: string, call: number, method: string): KvorumError =>
  new KvorumError(
    "diverged",
    `This copy of "${name}" diverged at call ${call}, ${method}(): it differs from a second run of the same call.`,
  );

export const overwritten = (name: string): KvorumError =>
  new KvorumError(
    "diverged",
    `This copy of "${name}" differs from the newest snapshot.`,
    "That is expected after a repair. If the copy has stopped, open the object again.",
  );

/** A gateway needs `storedVersion` to tell whether another gateway can load the object. */
export const outdated = (name: string, version: number, own: number): KvorumError =>
  Object.assign(
    new KvorumError(
      "outdated",
      `"${name}" has version ${version} of its class, and this program has ${own}.`,
    ),
    { storedVersion: version },
  );

export const deleted = (name: string): KvorumError => new KvorumError("deleted", `"${name}" was deleted.`);

export const damaged = (name: string, problem: string): KvorumError =>
  new KvorumError(
    "invalid-value",
    `"${name}" cannot be loaded: ${problem}.`,
    "If it is being restored, wait for the end. Otherwise restore it from a backup, or delete it.",
  );

/** The log has a call without its patch, and this program cannot compute that. */
export class MissingState extends KvorumError {
  constructor(name: string, call: number) {
    super(
      "outdated",
      `This program does not run call ${call} of "${name}" as its caller did, and no snapshot has that call.`,
      "Run upgrade() in a program with the caller's class, or raise version and declare that class in previous. " +
        "If no program can reproduce the call, repair() runs it with this class.",
    );
  }
}

/** The log has calls without usable effects, which only an earlier class can run. */
export class MissingVersion extends KvorumError {
  constructor(name: string, version: number) {
    super(
      "contradiction",
      `"${name}" has calls of version ${version} since its last snapshot, which only that class can run.`,
      `Declare that class in the option previous, or let a program with version ${version} open the object.`,
    );
  }
}

export const copyClosed = (): KvorumError => new KvorumError("aborted", "The copy is closed.");

export const errorFrom = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(recordOf(thrown).message, { cause: thrown });

/** A read that timed out says nothing about an entry that was never sent. */
export function refuseAsUnsent(error: unknown): never {
  throw error instanceof KvorumError && !error.definite
    ? new KvorumError("unreachable", error.message)
    : error;
}
