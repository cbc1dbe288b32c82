/** The calls of locks. Durations are milliseconds. */
import { call, type Optional, withOptions, type Word } from "../call.ts";
import { countOf, isOne, nothing } from "../replies.ts";
import { infoOf, standingOf } from "./replies.ts";

type Terms = Optional<{ shared: boolean; permits: number; value: Word; wait: number }>;

const claimWords = (owner: Word, ttl: number, { shared, permits, value, wait }: Terms): Word[] =>
  withOptions([owner, ttl], { SHARED: shared, PERMITS: permits, VALUE: value, BLOCK: wait });

/** Answers the fencing token. With `wait`, the node waits in line. */
export const acquire = (owner: Word, ttl: number, terms: Terms) =>
  call("lock.acquire", claimWords(owner, ttl, terms), countOf);

/** One attempt of a caller that waits by itself. With any `wait`, it keeps a place in the line. */
export const claim = (owner: Word, ttl: number, terms: Terms) =>
  call(".lock-claim", claimWords(owner, ttl, terms), standingOf);

/** Gives up the owner's lock or its place in the line. */
export const leave = (owner: Word) => call(".lock-leave", [owner], isOne);

export const renew = (token: number, ttl: number, value?: Word) =>
  call("lock.renew", withOptions([token, ttl], { VALUE: value }), nothing);

/** Whether the token held the lock. */
export const release = (token: number) => call("lock.release", [token], isOne);

/** Fails with `fenced` unless the token holds the lock. */
export const check = (token: Word) => call("lock.check", [token], nothing);

/** With `after` and `wait`, it waits for a state other than `after`. */
export const info = ({ after, wait }: Optional<{ after: Word; wait: number }> = {}) =>
  call("lock.info", withOptions([], { AFTER: after, BLOCK: wait }), infoOf);
