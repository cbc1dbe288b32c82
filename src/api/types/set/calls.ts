/** The calls of sets. */
import { call, type Word } from "../call.ts";
import { arrayOf, bytesListOf, countOf, isOne } from "../replies.ts";

/** How many are new. */
export const add = (members: readonly Word[]) => call("sadd", members, countOf);

/** How many existed. */
export const remove = (members: readonly Word[]) => call("srem", members, countOf);

export const has = (member: Word) => call("sismember", [member], isOne);

export const hasEach = (members: readonly Word[]) =>
  call("smismember", members, (reply) => arrayOf(reply).map(isOne));

export const size = () => call("scard", [], countOf);

export const all = () => call("smembers", [], bytesListOf);
