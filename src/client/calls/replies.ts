/** The conversions of replies that throw the client's own errors. */
import { Failure, type Reply } from "../../core/reply.ts";
import { bigintOf } from "../../api/types/replies.ts";
import { invalidValue } from "../errors.ts";
import { refusalError } from "../machine/outcome.ts";

/** Throws the error of a command that was refused inside a transaction. */
export function accepted(reply: Reply): Reply {
  if (reply instanceof Failure) throw refusalError(reply);
  return reply;
}

/** Throws `InvalidValueError` for what a number would round. */
export const numberOf = (reply: Reply): number =>
  typeof reply === "number" ? reply : exactNumber(bigintOf(reply));

/** Throws `InvalidValueError` for what a number would round. */
export function exactNumber(integer: bigint): number {
  const number = Number(integer);
  if (Number.isSafeInteger(number)) return number;
  const message = `${integer} is beyond 2^53: a JavaScript number cannot hold it exactly, a bigint can (counter({ bigint: true }), map({ codec: bigint() })).`;
  throw invalidValue(message);
}
