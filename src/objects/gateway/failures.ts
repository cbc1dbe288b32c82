/** Decides what a page learns of an error. All else goes to `onError` alone. */
import { InvalidValueError } from "../../client/errors.ts";
import { readable } from "../../client/user-code.ts";
import { ERRORS, type ErrorCode, KvorumError } from "../../core/errors.ts";
import { NOT_ALLOWED } from "../classes/allow.ts";
import { MethodError, recordOf, STORED_NOTE } from "../state/errors.ts";
import type { Failure } from "../protocol/messages.ts";

const MAX_ISSUES = 10;
const MAX_ISSUE_LENGTH = 500;

/** A page can act on these. Their messages may name hosts and keys, so it gets the code's own sentence. */
const SHOWN_CODES: ReadonlySet<ErrorCode> = new Set([
  "idempotency-mismatch",
  "incompatible",
  "no-object",
  "no-server",
  "outdated",
  "overloaded",
  "timeout",
  "too-large",
  "unreachable",
]);

/** The own sentences of these codes speak of a shard's leader, or blame the caller. */
const SENTENCES_FOR_PAGES: Partial<Record<ErrorCode, string>> = {
  aborted: "The server has stopped the call, for example because it took too long.",
  unknown: "The call was interrupted, and may have taken effect.",
};

/** The gateway's own refusal, which is written for the page. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly failure: Failure;

  constructor(code: ErrorCode, message: string, issues?: Failure["issues"]) {
    super(message);
    this.failure = { code, message, definite: true, ...(issues !== undefined && { issues }) };
  }
}

/** Visitors read it. It is the same for all that is closed, so that a page cannot probe what exists. */
export const forbidden = (): Refusal => new Refusal("forbidden", "You do not have access to this.");

/** Visitors read it. No gateway that runs could do better, so the page is not sent on. */
export const outdated = (): Refusal =>
  new Refusal("outdated", "This page does not fit the version of the application that runs now. Reload it.");

/** Whether an error, as thrown or as a `Refusal`, has one of Kvorum's codes. */
export function hasCode(thrown: unknown, ...codes: readonly ErrorCode[]): boolean {
  const error = readable(thrown);
  const code = error instanceof Refusal ? error.failure.code : error instanceof KvorumError && error.code;
  return codes.some((each) => each === code);
}

export const failure = (code: ErrorCode, message: string): Failure => ({ code, message, definite: true });

export const UNREACHABLE = failure("unreachable", "The gateway cannot reach its cluster.");

/** For a page of Kvorum 0.4.0, whose `hello` has no `revision`. */
export const OLD_PAGE = failure(
  "outdated",
  "This page has a Kvorum library that is too old for this gateway. Build it with the current one, and reload it.",
);

/** For what a schema says about a value that the page itself has sent. */
export function invalid({ message, issues }: Pick<InvalidValueError, "message" | "issues">): Refusal {
  const shown = issues.slice(0, MAX_ISSUES).map((issue) => ({
    message: issue.message.slice(0, MAX_ISSUE_LENGTH),
    path: issue.path.map((step) => (typeof step === "number" ? step : String(step))),
  }));
  return new Refusal("invalid-value", message.slice(0, MAX_ISSUE_LENGTH), shown);
}

/** The same for the arguments of a call. A visitor cannot tell what an argument's position means, so only `issues` has it. */
export function invalidArguments({ issues }: InvalidValueError): Refusal {
  const { message } = new InvalidValueError(
    issues.map((issue) =>
      typeof issue.path[0] === "number" ? { ...issue, path: issue.path.slice(1) } : issue,
    ),
  );
  return invalid({ message, issues });
}

/** Says so if `thrown` comes from an idempotency key. The message of a `PublicError` stays as it was written. */
export function markedIfStored(shown: Failure, thrown: unknown): Failure {
  const error = readable(thrown);
  if (!(error instanceof MethodError && error.stored)) return shown;
  return {
    ...shown,
    stored: true,
    message: shown.public ? shown.message : `${shown.message} ${STORED_NOTE}`,
  };
}

/** Returns null unless the error was meant for the page. */
export function shownFailure(thrown: unknown): Failure | null {
  const error = readable(thrown);
  if (error instanceof Refusal) return error.failure;
  const { name, message, code = "rejected" } = recordOf(error);
  if (name === NOT_ALLOWED) return forbidden().failure;
  return name === "PublicError" ? { code: String(code), message, definite: true, public: true } : null;
}

/** What a page gets in place of any other error. */
export function hiddenFailure(thrown: unknown): Failure {
  const error = readable(thrown);
  const definite = !(error instanceof KvorumError) || error.definite;
  if (error instanceof KvorumError && error.code in SENTENCES_FOR_PAGES)
    return { code: error.code, message: SENTENCES_FOR_PAGES[error.code]!, definite };
  if (error instanceof KvorumError && SHOWN_CODES.has(error.code))
    return { code: error.code, message: ERRORS[error.code].sentence, definite };
  const message = "The application failed. Its server has the error, since pages see only a PublicError.";
  return { code: "internal", message, definite };
}
