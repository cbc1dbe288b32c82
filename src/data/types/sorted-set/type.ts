/** Sorted sets, and the geospatial indexes that they hold. */
import { Failure } from "../../../core/reply.ts";
import { COUNT_TOO_LARGE } from "../../engine/failures.ts";
import { elementCount } from "../../engine/records/header.ts";
import type { DataType } from "../descriptor.ts";
import { replacing, TOO_LARGE_TO_READ, type Value } from "../value.ts";
import { algebraCommands } from "./algebra.ts";
import { geoCommands } from "./geo/commands.ts";
import { browsingCommands, memberCommands } from "./members.ts";
import { popCommands } from "./pops.ts";
import { rangeCommands } from "./ranges.ts";
import { mayStore, replaceBySortedSet, SortedSet } from "./sorted-set.ts";

const replace = replacing<Extract<Value, { type: "zset" }>>((records, context, key, { entries }) =>
  replaceBySortedSet(records, context, key, entries),
);

export const sortedSetType: DataType<"zset"> = {
  commands: [
    ...memberCommands,
    ...rangeCommands,
    ...popCommands,
    ...browsingCommands,
    ...algebraCommands,
    ...geoCommands,
  ],
  whole: {
    *read(records, context, _key, header) {
      const entries = yield* new SortedSet(records, context, header).entries();
      return entries instanceof Failure ? TOO_LARGE_TO_READ : { type: "zset", entries };
    },
    *replace(records, context, key, value) {
      return mayStore(value.entries, context)
        ? yield* replace(records, context, key, value)
        : COUNT_TOO_LARGE;
    },
  },
  encoding: (header) => (elementCount(header) === 1 ? "listpack" : "skiplist"),
};
