/** Executes one workload operation over a RESP connection, as an application would. */
import { Failure, NullArray, Status, type Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { textOf, type PlannedOperation, watchOf } from "../../../sim/operations/workload.ts";
import { meaningOf } from "../../shared/resp/failures.ts";

/** The part of a connection that an operation needs. */
export interface Caller {
  /** Rejects when the connection is lost before the answer came. Error replies are replies. */
  call(args: readonly Uint8Array[]): Promise<Reply>;
}

export type Carried =
  /** Null: the guard did not hold. */
  | { readonly type: "ok"; readonly replies: readonly Reply[] | null }
  | { readonly type: "fail" | "info"; readonly error: string };

const NOTHING_SENT: Carried = { type: "fail", error: "connection-lost-before-the-write" };
const NO_ANSWER: Carried = { type: "info", error: "connection-lost" };

/** Never rejects: a lost connection is an outcome too, and a definite one if no write had been sent. */
export async function carryOut(connection: Caller, operation: PlannedOperation): Promise<Carried> {
  if (watchOf(operation) === null && operation.calls.length === 1) {
    const reply = await connection.call(wordsOf(operation.calls[0]!)).catch(() => undefined);
    return reply === undefined ? NO_ANSWER : outcomeOf([reply]);
  }
  const calls = await prepare(connection, operation);
  if ("type" in calls) return calls;
  const sent = [...calls.map(wordsOf), words("EXEC")].map((command) => connection.call(command));
  const answers = await Promise.all(sent).catch(() => undefined);
  return answers === undefined ? NO_ANSWER : outcomeOfExec(answers.at(-1)!);
}

/**
 * Sends WATCH, GET and MULTI, and returns the calls for the open transaction. Waits for MULTI: if it failed,
 * each call would run by itself.
 */
async function prepare(
  connection: Caller,
  operation: PlannedOperation,
): Promise<Carried | readonly CommandCall[]> {
  const watch = watchOf(operation);
  try {
    const texts: (string | null)[] = [];
    for (const key of watch?.keys ?? []) {
      const watched = await connection.call(words("WATCH", key));
      const value = watched instanceof Failure ? watched : await connection.call(words("GET", key));
      if (value instanceof Failure) {
        // Otherwise the connection's next transaction would depend on these keys.
        await connection.call(words("UNWATCH"));
        return notDone(value);
      }
      texts.push(textOf(value));
    }
    const calls = watch === null ? operation.calls : watch.calls(texts);
    if (calls === null) {
      await connection.call(words("UNWATCH"));
      return { type: "ok", replies: null };
    }
    const opened = await connection.call(words("MULTI"));
    return opened instanceof Status ? calls : notDone(opened);
  } catch {
    return NOTHING_SENT;
  }
}

const notDone = (reply: Reply): Carried => ({
  type: "fail",
  error: reply instanceof Failure ? meaningOf(reply).error : "unexpected-reply",
});

export function outcomeOf(replies: readonly Reply[]): Carried {
  const failure = replies.find((reply) => reply instanceof Failure);
  if (failure === undefined) return { type: "ok", replies };
  const { definite, error } = meaningOf(failure);
  return { type: definite ? "fail" : "info", error };
}

/** RESP2 answers a failed WATCH with a null array, RESP3 with null. */
export function outcomeOfExec(reply: Reply): Carried {
  if (reply === null || reply instanceof NullArray) return { type: "ok", replies: null };
  if (!Array.isArray(reply)) return outcomeOf([reply]);
  const outcome = outcomeOf(reply as readonly Reply[]);
  // A command among others was refused while these were carried out.
  return outcome.type === "fail" ? { ...outcome, type: "info" } : outcome;
}

const encoder = new TextEncoder();

export const words = (...texts: readonly string[]): readonly Uint8Array[] =>
  texts.map((text) => encoder.encode(text));

const wordsOf = ({ spec, args }: CommandCall): readonly Uint8Array[] => [encoder.encode(spec.name), ...args];
