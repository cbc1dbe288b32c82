/** How the failure of a call is stored, and raised again at its caller. */
import { InvalidValueError, type ValueIssue } from "../../client/errors.ts";
import { ERRORS, type ErrorCode, KvorumError } from "../../core/errors.ts";
import { undeclaredNameOf } from "./error-names.ts";

/** A failure as JSON. This format is stored. */
export interface ErrorRecord {
  readonly name: string;
  readonly message: string;
  readonly code?: string | number;
  /** Kvorum refused the call, and `code` is one of its own. Otherwise the method threw. */
  readonly refused?: true;
  /** The top of the stack, from `withFrames`. */
  readonly frames?: string;
  /** Marks an answer whose error an earlier call has left under the same idempotency key. */
  readonly stored?: true;
  /** Marks the failure of a timer or a message after direct writes, which a retry would make again. */
  readonly hasWritten?: true;
  /** For a refused message: a later one with one of these methods ends its hold (../served/schedule/SPEC.md, SM6). */
  readonly passedBy?: readonly string[];
  /** A run of the call may have changed something, such as another object (../served/SPEC.md, EF7). */
  readonly isIndefinite?: true;
  /** The method can await, and so a run that was lost with its server may have got further than this one. */
  readonly awaits?: true;
  /** Lets a call of a replicated object run again under its idempotency key. Errors that earlier releases have stored stay final. */
  readonly mayPass?: true;
  readonly issues?: readonly ValueIssue[];
}

/** Bounds a record, which is kept as the reply to its call. */
const MAX_MESSAGE_LENGTH = 2_000;
const MAX_NAME_LENGTH = 200;
const MAX_ISSUES = 10;

export const STORED_NOTE =
  "This error is stored under the call's idempotency key, and the method did not run again.";

/** What a method threw, with its `name`, `message` and `code`. */
export class MethodError extends Error {
  readonly code: string | number | undefined;
  /** Set if the method did not run, because an earlier call with the same idempotency key has ended with this error. */
  declare readonly stored?: true;

  /** True: the call has changed nothing. False if it may have, as by calling another object before it threw. */
  get definite(): boolean {
    return true;
  }

  constructor(record: ErrorRecord, options?: ErrorOptions) {
    const { name, message, code, stored } = record;
    super(message, options);
    this.name = name;
    this.code = code;
    if (stored) this.stored = true;
    withStack(this, record);
  }
}

/** For an error of a call that may have changed something, whatever its code says. Other errors stay as they are. */
export function asIndefinite<E>(error: E): E {
  const hasFlag = error instanceof MethodError || error instanceof KvorumError;
  return hasFlag ? Object.defineProperty(error, "definite", { value: false }) : error;
}

/** Programs compare messages, so only the stack says in words that an error is a stored one. */
function withStack<E extends Error>(error: E, { frames, stored }: ErrorRecord): E {
  if (frames !== undefined) error.stack = `${error.name}: ${error.message}\n${frames.trimEnd()}`;
  if (stored) error.stack += `\n  ${STORED_NOTE}`;
  return error;
}

/** Whether an idempotency key keeps the error. The cause of any other may have passed when the key comes again. */
export const isFinal = ({ name }: ErrorRecord): boolean => name === "PublicError";

/** Whether the call has found no object. An inner call's error that a method lets through does not count. */
export const foundNoObject = ({ code, refused }: ErrorRecord): boolean =>
  code === "no-object" && refused === true;

const refusals = new WeakSet<object>();

/**
 * Marks an error as Kvorum's refusal of the running call. Any other `KvorumError` that a method lets through
 * is about a request of that method, and must not pass for the outcome of the call itself.
 * Its message must not say that nothing was changed, since a generator may have committed earlier steps.
 */
export function refusal<E extends KvorumError>(error: E): E {
  refusals.add(error);
  return error;
}

/** Describes anything that can be thrown. Never throws, even if a getter of the value does. */
export function recordOf(thrown: unknown): ErrorRecord {
  try {
    return readRecord(thrown);
  } catch {
    return { name: "Error", message: "The method threw an object that cannot be read." };
  }
}

function readRecord(thrown: unknown): ErrorRecord {
  if (typeof thrown !== "object" || thrown === null)
    return { name: "Error", message: String(thrown).slice(0, MAX_MESSAGE_LENGTH) };
  const { name, message, code, constructor } = thrown as Partial<Record<string, unknown>>;
  const known = name === "Error" ? undeclaredNameOf(constructor, "code" in thrown) : name;
  return {
    name: (typeof known === "string" ? known : "Error").slice(0, MAX_NAME_LENGTH),
    message:
      typeof message === "string"
        ? message.slice(0, MAX_MESSAGE_LENGTH)
        : "The method threw an object without a message.",
    ...(typeof code === "string" && { code: code.slice(0, MAX_NAME_LENGTH) }),
    ...(Number.isFinite(code) && { code: code as number }),
    ...(refusals.has(thrown) && { refused: true }),
    ...(refusals.has(thrown) && thrown instanceof InvalidValueError && { issues: issuesOf(thrown) }),
  };
}

const issuesOf = ({ issues }: InvalidValueError): ValueIssue[] =>
  issues.slice(0, MAX_ISSUES).map(({ message, path }) => ({
    message: message.slice(0, MAX_MESSAGE_LENGTH),
    path: path.map((step) => (typeof step === "number" ? step : String(step).slice(0, MAX_NAME_LENGTH))),
  }));

/** The error for the caller. `cause` is what was thrown, if the method ran in this process. */
export function errorOf(record: ErrorRecord, cause?: unknown): MethodError | KvorumError {
  const error = recordedError(record, cause);
  return record.isIndefinite ? asIndefinite(error) : error;
}

function recordedError(record: ErrorRecord, cause: unknown): MethodError | KvorumError {
  const { refused, code = "", message, issues } = record;
  if (refused !== true || !Object.hasOwn(ERRORS, code))
    return new MethodError(record, cause === undefined ? undefined : { cause });
  const error =
    issues === undefined ? new KvorumError(code as ErrorCode, message) : new InvalidValueError(issues);
  return withStack(error, record);
}
