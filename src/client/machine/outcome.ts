/**
 * The outcome table: what the reply to one attempt means for the call. The rule behind every cell: **a call
 * that may have happened, or may still happen, is never reported as failed, and never as done.**
 *
 * An attempt is *resolved* once its node has answered done, refused, or a definite error. An attempt that is
 * unanswered, or was answered with an indefinite error, is *unresolved*. "Others" are the other attempts of
 * the same call.
 *
 * ```
 * an attempt's answer      read      at-most-once   at-least-once   exactly-once (session, idempotency key)
 * ───────────────────────  ────────  ─────────────  ──────────────  ───────────────────────────────────────
 * done                     done      done           done            done: it is the one reply, remembered
 * refused by the command   failed    failed         failed ¹        failed: it is the one reply, remembered
 * definite, may pass       again     again          again           again, same sequence
 * session-expired          again     again          again           again in a new session ²
 * wrong-shard              again     again          again ³         again where the key is now ²
 * definite, stays          failed    failed         failed ¹        failed ¹
 * indefinite               again     unknown        again           again, same sequence
 *
 * the deadline passes      timeout   if an attempt is unresolved: timeout; else the last definite error
 * the keyspace is gone     failed    if an attempt is unresolved: unknown; else unknown-keyspace
 * the caller aborts        aborted   if an attempt is unresolved: unknown; else aborted
 * ```
 *
 * ¹ `unknown` while others are unresolved: this attempt changed nothing, another one may have.
 * ² `unknown` while others are unresolved: under a new session the shard would not recognise the repetition.
 * ³ The keyspace was recreated under the same name: earlier attempts can only have affected the old one.
 *
 * `conflict` and `fenced` count as refused by the command; `reply-forgotten` is indefinite and final.
 *
 * "May pass" (transient): not-leader, no-leader, overwritten, overloaded, disk-full, closing, unreachable,
 * contended. A read changes nothing, so its failure is definite whatever became of its attempts.
 */
import { reasonOfRefusal } from "../../core/reasons.ts";
import { type ErrorCode, ERRORS, KvorumError, mayPass } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";

export type Delivery = "at-most-once" | "at-least-once" | "exactly-once";

/** How often a call may be executed. A read may be repeated freely. */
export type Repetition = "read" | Delivery;

export type Outcome =
  | { readonly ok: true; readonly reply: Reply }
  | { readonly ok: false; readonly error: KvorumError };

export type Verdict =
  | { readonly type: "settle"; readonly outcome: Outcome }
  /** `error` is what the call ends with if its deadline comes first. */
  | {
      readonly type: "again";
      readonly error: KvorumError;
      /** The stale state to refresh before the retry. */
      readonly renew: "nothing" | "session" | "route";
    };

/** `othersUnresolved`: another attempt of this call has been sent, and nobody knows what became of it. */
export function judge(repetition: Repetition, reply: Reply, othersUnresolved: boolean): Verdict {
  if (!(reply instanceof Failure)) return settle({ ok: true, reply });
  const { code, message } = reply;
  if (code === null || code === "conflict" || code === "fenced") {
    return repetition === "at-least-once" && othersUnresolved
      ? unknown(refusedRepetition(message))
      : failed(code ?? refusalCode(message), message);
  }
  const error = new KvorumError(code, message);
  if (code === "session-expired" || code === "wrong-shard") {
    if (repetition === "exactly-once" && othersUnresolved) {
      return unknown("the session expired while the outcome of an earlier attempt was unknown");
    }
    return { type: "again", error, renew: code === "wrong-shard" ? "route" : "session" };
  }
  if (mayPass(code)) return { type: "again", error, renew: "nothing" };
  if (ERRORS[code].definite) {
    return repetition !== "read" && othersUnresolved
      ? unknown(refusedRepetition(message))
      : settle({ ok: false, error });
  }
  // Another attempt would hear the same.
  if (code === "reply-forgotten" && repetition !== "read") return settle({ ok: false, error });
  if (repetition === "at-most-once") return settle({ ok: false, error });
  return { type: "again", error, renew: "nothing" };
}

/** Whether a restore has closed one of the call's keys, which may last for minutes. */
export const isClosedKey = (error: unknown): error is KvorumError =>
  error instanceof KvorumError && reasonOfRefusal(error) === "closed";

export const isDiskFull = (error: unknown): boolean =>
  error instanceof KvorumError && error.code === "disk-full";

/** The pause before work that waits for room on a disk tries its commit again. */
export const ROOM_RETRY_MS = 500;

/** The deadline has passed. `last`: the newest definite error, null when nothing was ever tried. */
export function atDeadline(
  repetition: Repetition,
  unresolved: boolean,
  last: KvorumError | null,
  waitedFor: ErrorCode,
): Outcome {
  // A call to closed keys repeats itself until its deadline, which may fall between a request and its refusal.
  if (unresolved && isClosedKey(last))
    return { ok: false, error: new KvorumError("timeout", refusedEarlier(last.message)) };
  if (unresolved) return { ok: false, error: new KvorumError("timeout") };
  if (last !== null && (last.definite || repetition === "read")) return { ok: false, error: last };
  return { ok: false, error: new KvorumError(waitedFor) };
}

/** Its keyspace or shard is gone. What an unresolved attempt wrote may have been read, or be in a backup. */
export function atMissingKeyspace(repetition: Repetition, unresolved: boolean, error: KvorumError): Outcome {
  if (repetition === "read" || !unresolved) return { ok: false, error };
  return { ok: false, error: new KvorumError("unknown", refusedRepetition(error.message)) };
}

/** The caller has aborted the call, with the reason `why`. */
export function atAbort(repetition: Repetition, unresolved: boolean, why: string): Outcome {
  if (repetition === "read" || !unresolved) return { ok: false, error: new KvorumError("aborted", why) };
  return { ok: false, error: new KvorumError("unknown", `${why}; it had been sent by then`) };
}

/** A command refused its arguments or its key; the first word of its reply says why, as in Redis. */
function refusalCode(message: string): ErrorCode {
  if (message.startsWith("WRONGTYPE")) return "wrong-type";
  return reasonOfRefusal({ code: null, message }) === "too-large" ? "too-large" : "bad-request";
}

/** The error that a command's own refusal stands for, inside a transaction's replies. */
export const refusalError = (refusal: Failure): KvorumError =>
  new KvorumError(refusal.code ?? refusalCode(refusal.message), refusal.message);

const settle = (outcome: Outcome): Verdict => ({ type: "settle", outcome });
const failed = (code: ErrorCode, detail: string): Verdict =>
  settle({ ok: false, error: new KvorumError(code, detail) });
const unknown = (detail: string): Verdict => failed("unknown", detail);
const refusedRepetition = (message: string): string =>
  `an earlier attempt may have been done; a repetition was refused: ${message}`;
const refusedEarlier = (message: string): string =>
  `${ERRORS.timeout.sentence} An earlier attempt was refused: ${message}`;
