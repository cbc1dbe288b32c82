/** Errors as HTTP answers them: `{ error: { code, message, hint, definite } }` with a status code. */
import {
  ERRORS,
  type ErrorCode,
  HTTP_ERRORS,
  type HttpErrorCode,
  hintFor,
  hintOf,
  isDefinite,
  splitHint,
} from "../../core/errors.ts";

export interface ErrorAnswer {
  readonly status: number;
  readonly body: ErrorBody;
}

export interface ErrorBody {
  readonly error: {
    readonly code: string;
    readonly message: string;
    /** Empty where the message says it all. */
    readonly hint: string;
    /** True: it did not happen and never will. */
    readonly definite: boolean;
  };
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(ERRORS, code);
}

/** Error replies end with their certainty and hint, which have fields of their own here. */
const withoutEnding = (message: string): string =>
  splitHint(message).text.replace(/ It (was not|may have been) done\.$/, "");

/** A code outside the table is a defect of whoever sent it, and says nothing about the outcome. */
export function errorAnswer(code: string, message: string, ownHint?: string): ErrorAnswer {
  const known = isErrorCode(code) ? code : "internal";
  const { status } = ERRORS[known];
  const definite = isDefinite({ code: known, message });
  const hint = ownHint ?? hintOf(known, message);
  return { status, body: { error: { code, message: withoutEnding(message), hint, definite } } };
}

interface Words {
  readonly message?: string;
  readonly hint?: string;
}

/** An error of HTTP itself (a path, method, header or body). The request was not carried out. */
export function refusal(code: HttpErrorCode | "bad-request", words: Words = {}): ErrorAnswer {
  const row = code === "bad-request" ? ERRORS[code] : HTTP_ERRORS[code];
  const { message = row.sentence, hint = hintFor(row, message) } = words;
  return { status: row.status, body: { error: { code, message, hint, definite: true } } };
}
