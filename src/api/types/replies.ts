/** Converts replies to values. A reply of an unexpected kind is a bug, and says nothing about the outcome. */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import { Double, type Reply, SetReply } from "../../core/reply.ts";

const unexpected = (reply: Reply): KvorumError =>
  new KvorumError("internal", `The node sent an unexpected reply: ${typeof reply}.`);

/** 64 bits, exactly. */
export function bigintOf(reply: Reply): bigint {
  if (typeof reply === "bigint" || typeof reply === "number") return BigInt(reply);
  throw unexpected(reply);
}

/** A size, a count or a version: an integer that cannot reach 2^53. */
export const countOf = (reply: Reply): number =>
  typeof reply === "number" ? reply : Number(bigintOf(reply));

export function doubleOf(reply: Reply): number {
  if (reply instanceof Double) return reply.value;
  throw unexpected(reply);
}

export const isOne = (reply: Reply): boolean => countOf(reply) === 1;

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

export const bytesListOf = (reply: Reply): Uint8Array[] => arrayOf(reply).map(bytesOf);

export const orNull =
  <R>(decode: (reply: Reply) => R) =>
  (reply: Reply): R | null =>
    reply === null ? null : decode(reply);

export const nothing = (): void => undefined;
