/** The one error that pages see. `KvorumError` would bring the table of all errors into their bundles. */
import type { ErrorCode } from "../../core/errors.ts";
import type { Failure } from "../protocol/messages.ts";

/** As in the table of all errors, for the codes that do not just ask for another try. */
const STATUSES: Partial<Record<string, number>> = {
  "bad-request": 400,
  unauthenticated: 401,
  forbidden: 403,
  "too-large": 413,
  "invalid-value": 422,
  "idempotency-mismatch": 422,
  throttled: 429,
  internal: 500,
} satisfies Partial<Record<ErrorCode, number>>;

export class PageError extends Error {
  override readonly name = "PageError";
  /** One of Kvorum's codes, or that of a `PublicError`. */
  declare readonly code: string;
  /** True: the call has changed nothing, and never will. */
  declare readonly definite: boolean;
  /** A method threw a `PublicError`, so the message is meant for the visitor. */
  declare readonly public: boolean;
  /**
   * For an HTTP response, where Express and Fastify look for it: 4xx for a refusal, and so 422 for a `PublicError` with
   * a code of your own; 500 for `internal`; else 503.
   */
  declare readonly status: number;
  /** Set if the method did not run, because an earlier call with the same idempotency key has ended with this error. */
  declare readonly stored?: true;
  /** What a schema has refused. */
  declare readonly issues: NonNullable<Failure["issues"]>;

  constructor(failure: Failure, options?: ErrorOptions) {
    super(failure.message, options);
    const status = STATUSES[failure.code] ?? (failure.public ? 422 : 503);
    Object.assign(this, { public: false, issues: [], status }, failure);
  }

  /** Each bundle of Next.js has its own class, and all share the gateway of the first. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (this !== PageError) return super[Symbol.hasInstance](value);
    return value instanceof Error && value.name === "PageError" && "definite" in value;
  }
}

export const definite = (code: ErrorCode, message: string, cause?: unknown): PageError =>
  new PageError({ code, message, definite: true }, cause === undefined ? undefined : { cause });

/** A `PublicError` may have the same code, and mean something else. */
export const isOutdated = (error: {
  readonly code: string;
  readonly public?: boolean | undefined;
}): boolean => error.code === "outdated" && !error.public;
