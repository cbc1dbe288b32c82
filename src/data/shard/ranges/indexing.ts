/** The commands that build and drop a shard's index by slot (SPEC.md). */
import { binaryBytes, ByteWriter } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { unlessMalformed } from "../../engine/failures.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { u32, u64 } from "../../engine/records/header.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { SlotIndex, slotOfPack } from "../../engine/records/slot-index.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, type Work } from "../../engine/work.ts";
import { begin, numberArg, READ, SLOT_STEP } from "./define.ts";

const INDEX_PAGE = { limit: 2000, bytes: 1024 * 1024 } as const;

const PACK_STEP = { ...SLOT_STEP, peerVersion: SINCE.slotPacks } as const;

/** 0: nothing is left to index. Null: the shard awaits `.slot-order`. */
export type IndexProgress = readonly [id: number, lowest: Uint8Array, unread: Uint8Array] | 0 | null;

/** `next` is empty after the last page. `keys` are encoded like a pack. */
export type ListedKeys = readonly [next: Uint8Array, keys: Uint8Array];

/**
 * The key from which indexing for `step lowest` goes on; null if there is nothing to do. Once its step has begun,
 * the index must stay as it is: another mover may be exporting by it.
 */
function unreadFrom(args: Args, { shard: { ownership } }: ShardContext): string | null {
  if (ownership?.bySlot !== true || numberArg(args, 0) <= ownership.step) return null;
  const { index } = ownership;
  return index === null || index.lowest > keyArg(args, 1) ? "" : index.unread;
}

const nothingToDo = ({ shard }: ShardContext): 0 | null => (shard.ownership?.bySlot === true ? 0 : null);

/** Begins a new index unless the present one reaches down to `lowest`. */
function indexDownTo(records: RecordWriter, lowest: string, context: ShardContext): SlotIndex {
  const ownership = context.shard.ownership!;
  if (ownership.index === null || ownership.index.lowest > lowest) {
    ownership.dropIndex(records);
    ownership.index = new SlotIndex(context.version, lowest, "");
  }
  return ownership.index;
}

/** The index that `id unread` names; null if it was replaced, or another mover has got further. */
function indexAt(args: Args, { shard }: ShardContext): SlotIndex | null {
  const index = shard.ownership?.index;
  return index?.id === numberArg(args, 0) && index.unread === keyArg(args, 1) ? index : null;
}

export const indexCommands: readonly CommandSpec[] = [
  /**
   * `step lowest` adds a page of keys with a record for each, where packs cannot be used (SPEC.md). It answers 1
   * while some are left; null before `.slot-order`.
   */
  writeCommand({
    ...SLOT_STEP,
    id: 614,
    name: ".slot-index",
    arity: 3,
    ranges(_records, args, context) {
      const from = unreadFrom(args, context);
      return from === null ? NOTHING_TO_LOAD : [{ space: context.shard.keySpace, from, ...INDEX_PAGE }];
    },
    *run(records, args, context): Work {
      const [page] = context.loaded;
      if (page === undefined) return nothingToDo(context);
      const index = indexDownTo(records, keyArg(args, 1), context);
      yield* inPieces(page.entries, ({ id }) => index.add(records, id));
      index.unread = page.more ? `${page.entries.at(-1)!.id}\0` : null;
      return Number(page.more);
    },
  }),
  /**
   * `step` drops the index, and what was copied ahead in vain. It is a step of its own, so that a late mover cannot
   * begin another.
   */
  writeCommand({
    ...SLOT_STEP,
    id: 615,
    name: ".slot-unindex",
    arity: 2,
    run(records, args, context) {
      const ownership = begin(records, context, args);
      ownership?.dropIndex(records);
      ownership?.dropAhead(records);
      return OK;
    },
  }),
  /** `step lowest`: new keys are indexed from now on, and the mover is to add the older ones. */
  writeCommand({
    ...PACK_STEP,
    id: 620,
    name: ".slot-begin",
    cost: { work: "page", written: "arguments", reply: "value" },
    arity: 3,
    run(records, args, context): IndexProgress {
      const from = unreadFrom(args, context);
      if (from === null) return nothingToDo(context);
      const { id, lowest } = indexDownTo(records, keyArg(args, 1), context);
      return [id, binaryBytes(lowest), binaryBytes(from)];
    },
  }),
  /** `from` answers a page of the stored keys, expired ones too. */
  readCommand({
    ...READ,
    peerVersion: SINCE.slotPacks,
    id: 621,
    name: ".slot-list",
    cost: { work: "page", written: "nothing", reply: "values" },
    arity: 2,
    ranges: (_records, args, { shard }) => [{ space: shard.keySpace, from: keyArg(args, 0), ...INDEX_PAGE }],
    run(_records, _args, { loaded }): ListedKeys {
      const { entries, more } = loaded[0]!;
      const keys = new ByteWriter();
      for (const { id } of entries) keys.binary(id);
      return [more ? binaryBytes(`${entries.at(-1)!.id}\0`) : EMPTY, keys.finish()];
    },
  }),
  /** `id unread pack [pack ...]` */
  writeCommand({
    ...PACK_STEP,
    id: 622,
    name: ".slot-pack",
    arity: -4,
    *run(records, args, context): Work {
      const index = indexAt(args, context);
      if (index === null) return null;
      const packs = args.slice(2);
      const slots = unlessMalformed("a pack of keys", () => packs.map(slotOfPack));
      if (slots instanceof Failure) return slots;
      yield* inPieces(packs, (pack, i) =>
        index.addPack(records, slots[i]!, u64(context.version) + u32(i), pack),
      );
      return OK;
    },
  }),
  /** `id unread next`: the packs have all keys before `next`, or all keys if it is empty. */
  writeCommand({
    ...PACK_STEP,
    id: 623,
    name: ".slot-packed",
    arity: 4,
    run(_records, args, context) {
      const index = indexAt(args, context);
      if (index === null) return null;
      index.unread = keyArg(args, 2) || null;
      return OK;
    },
  }),
];
