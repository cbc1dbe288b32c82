/** Keys of any kind: existence, type, removal, and the freeing of what is due. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { hash64 } from "../../core/encoding/hash64.ts";
import type { RangeRequest } from "../../core/records.ts";
import { type Reply, Status } from "../../core/reply.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { splitExpiryId } from "../engine/records/header.ts";
import { inPieces, type Work } from "../engine/work.ts";
import type { MergingReader, MergingCommand, MergingWriter } from "./access.ts";
import { type Address, FIELD, KINDS, MEMBER, SCORE, splitAddress, STRING } from "./address.ts";
import { cells, expiryOf } from "./cells.ts";
import { clearElements, trim } from "./clearing.ts";
import { EXPIRIES, TOMBSTONES } from "./items.ts";
import { toBytes } from "./lattices/index.ts";
import { shownValue } from "./registers.ts";
import type { Steps } from "./steps.ts";

/** Due keys that one `.expire` frees. */
const MAX_DUE = 200;
const NOTHING_DUE = -1;

function* del(writer: MergingWriter, args: Args): Steps<Reply> {
  const keys = [...new Set(args.map(binaryString))];
  const removed = keys.filter((key) => writer.has(key, ...KINDS)).length;
  const refusal = yield* clearElements(writer, keys);
  if (refusal !== null) return refusal;
  yield* inPieces(keys, (key) => writer.remove(key, STRING));
  return removed;
}

function* exists(reader: MergingReader, args: Args): Work {
  let found = 0;
  yield* inPieces(args, (arg) => {
    const key = binaryString(arg);
    reader.traceKey(key);
    if (reader.has(key, ...KINDS)) found++;
  });
  return found;
}

const TYPES = [
  [STRING, new Status("string")],
  [FIELD, new Status("hash")],
  [MEMBER, new Status("set")],
  [SCORE, new Status("zset")],
] as const;
const NO_TYPE = new Status("none");

/** If a merge has left several kinds under the key, the first one determines its type. */
export function typeOf(reader: MergingReader, key: string): Status {
  return TYPES.find(([kind]) => reader.has(key, kind))?.[1] ?? NO_TYPE;
}

/** As in ordered keyspaces; the version is a hash of a string's cell, and 0 for collections. */
function entry(reader: MergingReader, args: Args): Reply {
  const key = keyArg(args, 0);
  const type = typeOf(reader, key);
  if (type === NO_TYPE) return null;
  const cell = reader.cell(key, STRING);
  const expiry = cell === undefined ? 0 : expiryOf(cell);
  return [
    binaryBytes(type.text),
    cell === undefined ? 0 : versionOf(toBytes(cells, cell)),
    expiry === 0 ? -1 : Math.max(expiry - reader.now, 0),
    shownValue(reader, cell),
  ];
}

/**
 * A hash of the cell: equal on all replicas for equal cells, and different after a change, except with
 * probability 2^-53.
 */
function versionOf(bytes: Uint8Array): number {
  const { high, low } = hash64(bytes);
  return (high % 2 ** 21) * 2 ** 32 + low;
}

function rangesOfDue(limit: number): readonly RangeRequest[] {
  return [EXPIRIES, TOMBSTONES].map((space) => ({ space, from: "", limit }));
}

/** The items that `rangesOfDue` loaded, earliest first. */
function dueItems({ loaded }: MergingReader): { readonly expiry: number; readonly item: Address }[] {
  return loaded
    .flatMap(({ entries }, range) =>
      entries.map(({ id }) => {
        const { expiry, key } = splitExpiryId(id);
        const item: Address = range === 0 ? { key, kind: STRING, part: "" } : splitAddress(key);
        return { expiry, item };
      }),
    )
    .sort((a, b) => a.expiry - b.expiry);
}

/** `.expire [stableAt]` (tombstones.ts). Returns when to propose the next one, in milliseconds, or -1. */
function expire(writer: MergingWriter, args: Args): Reply {
  const stableAt = args.length === 0 ? 0 : Number(keyArg(args, 0));
  for (const [i, { expiry, item }] of dueItems(writer).entries()) {
    if (expiry > writer.now || i === MAX_DUE) return expiry;
    writer.forget(item, stableAt);
  }
  return NOTHING_DUE;
}

export const keyCommands: Readonly<Record<string, MergingCommand>> = {
  del: { access: "write", run: del },
  unlink: { access: "write", run: del },
  ".trim": { access: "write", run: trim },
  ".restore-clear": { access: "write", run: trim },
  exists: { access: "read", run: exists },
  touch: { access: "read", run: exists },
  type: {
    access: "read",
    run(reader, args) {
      reader.traceKey(keyArg(args, 0));
      return typeOf(reader, keyArg(args, 0));
    },
  },
  ".entry": { access: "read", run: entry },
  ".dbsize": { access: "read", run: ({ meta }) => meta.keys },
  ".expire": {
    access: "write",
    ranges: () => rangesOfDue(MAX_DUE + 1),
    run: expire,
  },
  ".next-expiry": {
    access: "read",
    ranges: () => rangesOfDue(1),
    run: (reader) => dueItems(reader)[0]?.expiry ?? NOTHING_DUE,
  },
};
