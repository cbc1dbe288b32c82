/** Converts replies to values. A reply of an unexpected kind is a bug, and says nothing about the outcome. */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import { Double, Failure, type Reply, SetReply } from "../../core/reply.ts";
import { InvalidValueError } from "../errors.ts";
import { refusalError } from "../machine/outcome.ts";

const unexpected = (reply: Reply): KvorumError =>
  new KvorumError("internal", `The node sent an unexpected reply: ${typeof reply}.`);

/** Throws the error of a command that was refused inside a transaction. */
export function accepted(reply: Reply): Reply {
  if (reply instanceof Failure) throw refusalError(reply);
  return reply;
}

/** 64 bits, exactly. */
export function bigintOf(reply: Reply): bigint {
  if (typeof reply === "bigint" || typeof reply === "number") return BigInt(reply);
  throw unexpected(reply);
}

/** Throws `InvalidValueError` for what a number would round. */
export const numberOf = (reply: Reply): number =>
  typeof reply === "number" ? reply : exactNumber(bigintOf(reply));

/** Throws `InvalidValueError` for what a number would round. */
export function exactNumber(integer: bigint): number {
  const number = Number(integer);
  if (Number.isSafeInteger(number)) return number;
  const message = `${integer} is beyond 2^53: a JavaScript number cannot hold it exactly, a bigint can (counter({ bigint: true }), map({ codec: bigint() })).`;
  throw new InvalidValueError([{ path: [], message }]);
}

export function doubleOf(reply: Reply): number {
  if (reply instanceof Double) return reply.value;
  throw unexpected(reply);
}

export const isOne = (reply: Reply): boolean => numberOf(reply) === 1;

export function bytesOf(reply: Reply): Uint8Array {
  if (reply instanceof Uint8Array) return reply;
  throw unexpected(reply);
}

export const textOf = (reply: Reply): string => binaryString(bytesOf(reply));

export const bytesOrNull = (reply: Reply): Uint8Array | null => (reply === null ? null : bytesOf(reply));

export function arrayOf(reply: Reply): readonly Reply[] {
  if (reply instanceof SetReply) return reply.members;
  if (Array.isArray(reply)) return reply as readonly Reply[];
  throw unexpected(reply);
}
