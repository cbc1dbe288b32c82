/** Removes whole keys, or all keys of a shard, loading a piece of their items at a time. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { Failure, Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { clearAtOnce } from "./old-data/commands.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { inPieces, PIECE } from "../engine/work.ts";
import type { MergingWriter } from "./access.ts";
import { KINDS, MEMBER, type Span, spanOfKey, spanOfKind, STAMPED, STRING } from "./address.ts";
import { ITEMS, PRESENT } from "./items.ts";
import type { Steps } from "./steps.ts";

/** Items that one piece of a large write changes. Their delta usually fits into a rumor. */
export const PIECE_ITEMS = 2000;
/** A piece ends when its addresses exceed this, so that its delta fits into a frame. */
const PIECE_BYTES = 1 << 20;

interface Budget {
  items: number;
  bytes: number;
}

/** Removes the first items of the span. Returns where to go on, or null at its end. */
function* removePiece(
  writer: MergingWriter,
  space: string,
  { from, to }: Span,
  budget: Budget,
): Steps<string | null> {
  yield* writer.commit();
  const limit = Math.min(budget.items, PIECE_ITEMS);
  const { entries, more } = (yield [{ space, from, ...(to !== null && { to }), limit }])![0]!;
  yield* inPieces(entries, ({ id }) => {
    budget.items--;
    budget.bytes -= id.length;
    writer.removeAt(id);
  });
  return more ? `${entries.at(-1)!.id}\0` : null;
}

/** Like `removePiece`, for the elements of a key. `from` is empty at first. */
function* removeElements(
  writer: MergingWriter,
  key: string,
  from: string,
  budget: Budget,
): Steps<string | null> {
  const { members, fields, scores } = writer.counts(key);
  if (members + fields + scores === 0) return null;
  const space = writer.memberKind === STAMPED && fields + scores === 0 ? PRESENT : ITEMS;
  const span = { from: from || spanOfKind(key, MEMBER).from, to: spanOfKey(key).to };
  return yield* removePiece(writer, space, span, budget);
}

/** Removes the members and fields of the keys within this log entry, and leaves their strings. */
export function* clearElements(writer: MergingWriter, keys: readonly string[]): Steps<Failure | null> {
  if (writer.clusterVersion < SINCE.trim) return yield* clearAtOnce(writer, keys);
  const budget = { items: Infinity, bytes: Infinity };
  for (const key of keys)
    for (let from: string | null = ""; from !== null;)
      from = yield* removeElements(writer, key, from, budget);
  return null;
}

/** How many of the keys that were begun existed, how many are finished, and where the next piece begins. */
export type Trimmed = readonly [existed: number, finished: number, from: Uint8Array | null];

/** `.trim from [key ...]` removes one piece of the keys, or of the shard if there are none. */
export function* trim(writer: MergingWriter, args: Args): Steps<Trimmed & Reply> {
  const budget = { items: PIECE_ITEMS, bytes: PIECE_BYTES };
  let from = keyArg(args, 0);
  if (args.length === 1) {
    const isEmpty = writer.meta.keys === 0 && !writer.keepsTombstones;
    const next = isEmpty ? null : yield* removePiece(writer, ITEMS, { from, to: null }, budget);
    return [0, 0, next === null ? null : binaryBytes(next)];
  }
  let existed = 0;
  for (const [at, arg] of args.slice(1).entries()) {
    if (budget.items <= 0 || budget.bytes <= 0) return [existed, at, binaryBytes("")];
    if (at > 0 && at % PIECE === 0) yield;
    const key = binaryString(arg);
    if (from === "" && writer.has(key, ...KINDS)) existed++;
    writer.remove(key, STRING);
    const next = yield* removeElements(writer, key, from, budget);
    if (next !== null) return [existed, at, binaryBytes(next)];
    from = "";
  }
  return [existed, args.length - 1, null];
}
