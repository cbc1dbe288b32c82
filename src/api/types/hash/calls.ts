/** The calls of hashes, which the typed client and HTTP call maps. */
import { KvorumError } from "../../../core/errors.ts";
import { MapReply } from "../../../core/reply.ts";
import { call, type Word } from "../call.ts";
import { arrayOf, bigintOf, bytesOf, bytesOrNull, countOf, isOne } from "../replies.ts";

export const get = (field: Word) => call("hget", [field], bytesOrNull);

export const getMany = (fields: readonly Word[]) =>
  call("hmget", fields, (reply) => arrayOf(reply).map(bytesOrNull));

export const getAll = () =>
  call("hgetall", [], (reply) => {
    if (!(reply instanceof MapReply)) throw new KvorumError("internal", "HGETALL answered no map.");
    return reply.pairs.map(([field, value]) => [bytesOf(field), bytesOf(value)] as const);
  });

/** How many fields are new. */
export const set = (fields: readonly (readonly [field: Word, value: Word])[]) =>
  call("hset", fields.flat(), countOf);

/** Sets only a missing field. Answers whether it did. */
export const add = (field: Word, value: Word) => call("hsetnx", [field, value], isOne);

/** How many existed. */
export const remove = (fields: readonly Word[]) => call("hdel", fields, countOf);

export const has = (field: Word) => call("hexists", [field], isOne);

export const size = () => call("hlen", [], countOf);

/** Answers the new value. */
export const increment = (field: Word, by: Word) => call("hincrby", [field, by], bigintOf);
