/** Reading a span of keys in their order. A shard refuses a span that it does not own as a whole. */
import { scanOf, type ScanPage } from "../../../api/scan-call.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { LoadedRange } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { failureOrNull, keyArg } from "../../engine/arguments/arguments.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { readCommand } from "../../engine/define.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import {
  elementCount,
  elementSpace,
  endOfKey,
  expireAt,
  indexedTypeNamed,
  indexSpaceOf,
  isCollection,
  isString,
  stringValue,
  typeName,
} from "../../engine/records/header.ts";
import { stepSize } from "../../engine/keys/scan-steps.ts";
import { NOT_HERE } from "../../engine/state/ownership.ts";
import { numberArg, READ, spanArg } from "./define.ts";
import { headersOf, orderedSpace, pageBytes } from "./order.ts";

/** A page ends with the record that exceeds this. */
export const SCAN_PAGE_BYTES = 512 * 1024;
const SAMPLE = { from: "", limit: 32, bytes: 64 * 1024 } as const;

const bytesOf = ({ id, value }: LoadedRange["entries"][number]): number => id.length + value.length;

const scan = readCommand({
  ...READ,
  id: 609,
  name: ".range-scan",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 7,
  forClients: true,
  validate: (args) => failureOrNull(stepSize(args[2]!)),
  ranges(_records, args, { shard }) {
    const { from, to, reverse, type } = scanOf(args);
    const limit = stepSize(args[2]!);
    if (limit instanceof Failure || shard.ownership?.ownsAll({ from, to }) === false) return NOTHING_TO_LOAD;
    const indexed = indexedTypeNamed(type);
    const space = indexed === undefined ? shard.keySpace : indexSpaceOf(indexed, shard.epoch);
    return [{ space, from, to, reverse, limit, bytes: SCAN_PAGE_BYTES }];
  },
  run(records, args, context): ScanPage | Failure {
    const [page] = context.loaded;
    if (page === undefined) return failureOrNull(stepSize(args[2]!)) ?? NOT_HERE;
    const { reverse, values, type } = scanOf(args);
    const headers =
      indexedTypeNamed(type) !== undefined
        ? page.entries.map(({ id }) => ({ id, value: records.get(context.shard.keySpace, id)! }))
        : page.entries;
    const found = headers.filter(
      ({ value }) => !context.isDue(endOfKey(value)) && (type === "" || typeName(value) === type),
    );
    const last = page.more ? page.entries.at(-1) : undefined;
    return [
      last === undefined ? null : binaryBytes(reverse ? last.id : `${last.id}\0`),
      found.map(({ id }) => binaryBytes(id)),
      values ? found.map(({ value }) => (isString(value) ? stringValue(value) : null)) : [],
    ];
  },
});

/** For each key: the size of its header, and the number of its other records. The next page ends at `last`. */
export type Sizes = readonly [
  more: number,
  expiring: number,
  keys: readonly Uint8Array[],
  bytes: readonly number[],
  records: readonly number[],
  last: Uint8Array,
];

/**
 * `from to limit`: sizes of the span's last keys, descending. They feed only estimates, so any shard answers.
 */
const sizes = readCommand({
  ...READ,
  id: 610,
  name: ".range-sizes",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 4,
  ranges: (_records, args, { shard }) => [
    {
      space: orderedSpace(shard),
      ...spanArg(args, 0),
      reverse: true,
      limit: numberArg(args, 2),
      bytes: pageBytes(shard, 2 * SCAN_PAGE_BYTES),
    },
  ],
  run(records, _args, { shard, loaded }): Sizes {
    const page = headersOf(records, shard, loaded[0]!, 2 * SCAN_PAGE_BYTES);
    const { more, last, excess } = page;
    // The next page would skip the rest of its pack. With this key the slice is full, so none is needed.
    const entries = excess === undefined ? page.entries : [...page.entries, excess];
    return [
      Number(more),
      Number(entries.some(({ value }) => expireAt(value) !== 0)),
      entries.map(({ id }) => binaryBytes(id)),
      entries.map(bytesOf),
      entries.map(({ value }) => (isCollection(value) ? elementCount(value) : 0)),
      binaryBytes(last),
    ];
  },
});

/** `key` answers the mean bytes of the first records of a collection. */
const sample = readCommand({
  ...READ,
  id: 611,
  name: ".range-sample",
  cost: { work: "page", written: "nothing", reply: "small" },
  arity: 2,
  ranges(records, args, { shard }) {
    const header = records.get(shard.keySpace, keyArg(args, 0));
    return header !== undefined && isCollection(header)
      ? [{ space: elementSpace(header), ...SAMPLE }]
      : NOTHING_TO_LOAD;
  },
  run(_records, _args, { loaded }) {
    const entries = loaded[0]?.entries ?? [];
    return Math.ceil(entries.reduce((sum, entry) => sum + bytesOf(entry), 0) / Math.max(1, entries.length));
  },
});

/** `passed` changes with every release. */
export type Standing = readonly [revision: number, passed: number];

/** A client that sends it gets the revisions of all shards from its node. */
const revisions = readCommand({
  ...READ,
  id: 612,
  name: ".range-revisions",
  cost: { work: "constant", written: "nothing", reply: "small" },
  arity: 1,
  forClients: true,
  run: (_records, _args, { shard: { version, ownership } }): Standing => [
    version,
    ownership === null ? 0 : ownership.step - (ownership.phase === "frozen" ? 1 : 0),
  ],
});

export const spanCommands: readonly CommandSpec[] = [scan, sizes, sample, revisions];
