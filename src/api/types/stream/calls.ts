/** The calls of streams. Durations are milliseconds. */
import type { Reply } from "../../../core/reply.ts";
import { call, keyedCall, type Optional, withOptions, type Word } from "../call.ts";
import { countOf, isOne, textOf } from "../replies.ts";
import { claimsOf, deliveredOf, entriesOf, groupsOf, pendingOf } from "./replies.ts";

export interface Member {
  readonly group: Word;
  readonly consumer: Word;
}

/** The lower and the upper bound of ids, as `idBounds` writes them. */
type Bounds = readonly Word[];

export const idBounds = ({ after, before }: Optional<{ after: string; before: string }>): string[] => [
  after === undefined ? "-" : `(${after}`,
  before === undefined ? "+" : `(${before}`,
];

/** Where a reader or a group begins: after an id, or "now". */
export const startOf = (after: string): string => (after === "now" ? "$" : after);

/** Answers the entry's id. With `keep`, only so many of the newest entries stay. */
export const append = (
  fields: readonly (readonly [name: Word, value: Word])[],
  { id = "*", keep }: Optional<{ id: Word; keep: number }> = {},
) => call("xadd", [...withOptions([], { maxlen: keep }), id, ...fields.flat()], textOf);

/** How many existed. */
export const remove = (ids: readonly Word[]) => call("xdel", ids, countOf);

export const keepNewest = (count: number) => call("xtrim", ["maxlen", count], countOf);

export const removeBefore = (id: Word) => call("xtrim", ["minid", id], countOf);

export const size = () => call("xlen", [], countOf);

export const range = (bounds: Bounds, count: number, reverse?: boolean) =>
  call(
    reverse ? "xrevrange" : "xrange",
    [...(reverse ? bounds.toReversed() : bounds), "count", count],
    (reply: Reply) => (count === 0 ? [] : entriesOf(reply)),
  );

/** Waits for entries after `start`. */
export const follow = (key: Word, start: Word, count: number, wait: Word) =>
  keyedCall("xread", ["count", count, "block", wait, "streams", key, start], deliveredOf);

/** False if the group exists. */
export const createGroup = (group: Word, start: Word) => call(".xgroup-ensure", [group, start], isOne);

export const removeGroup = (group: Word) => call(".xgroup-destroy", [group], isOne);

/** Answers how many entries were pending. */
export const removeConsumer = ({ group, consumer }: Member) =>
  call(".xgroup-delconsumer", [group, consumer], countOf);

export const groups = <Name>(key: Word, nameOf: (name: Uint8Array) => Name) =>
  keyedCall("xinfo", ["groups", key], (reply) => groupsOf(reply, nameOf));

/** Delivers entries that are new to the group. */
export const take = (key: Word, { group, consumer }: Member, count: number, wait?: Word) =>
  keyedCall(
    "xreadgroup",
    [...withOptions(["group", group, consumer, "count", count], { block: wait }), "streams", key, ">"],
    deliveredOf,
  );

/** How many were pending. */
export const ack = (group: Word, ids: readonly Word[]) => call("xack", [group, ...ids], countOf);

/** Takes over entries that have been pending for `idle`. */
export const claim = (
  { group, consumer }: Member,
  idle: number,
  cursor: Word | null | undefined,
  count: number,
) => call("xautoclaim", [group, consumer, idle, cursor ?? "-", "count", count], claimsOf);

export const pending = <Name>(
  group: Word,
  bounds: Bounds,
  count: number,
  nameOf: (name: Uint8Array) => Name,
) => call("xpending", [group, ...bounds, count], (reply) => pendingOf(reply, nameOf));
