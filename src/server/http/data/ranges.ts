/** Keyspaces that are placed by range: their keys in order, and their ranges. */
import { z } from "zod";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { scanArgs, type ScanPage } from "../../../api/scan-call.ts";
import { notRanged } from "../../../node/catalog/ranges.ts";
import { keyOrderOf, type Layout, spanOfRange } from "../../../core/placement/layout.ts";
import { intersection, restOf, spanOfKeyspace, spanOfPrefix } from "../../../core/placement/spans.ts";
import { problem } from "../problems.ts";
import { malformed, readShard } from "./calls.ts";
import { bytesOut, COMMON, cursorOut, type JsonBytes, jsonOf } from "./inputs.ts";
import { LISTING } from "./keys.ts";
import { cursorOf, fromCursor, notACursor } from "./pages.ts";
import { type Incoming, route } from "./route.ts";

const flag = (description: string) => z.stringbool().default(false).meta({ description });

function layoutOf({ keyspace }: Incoming): Layout {
  const layout = keyOrderOf(keyspace);
  if (layout === undefined) throw problem("contradiction", notRanged(keyspace.name));
  return layout;
}

const scanned = z.strictObject({
  entries: z.array(z.strictObject({ key: bytesOut, value: bytesOut.nullable().optional() })),
  cursor: cursorOut,
});

export type ScannedPage = z.infer<typeof scanned>;

const scan = route("GET /scan", {
  id: "scanKeys",
  group: "Values",
  summary: "Read keys in their order",
  description:
    "In keyspaces with placement `range`. Keys that exist from the first page to the last come exactly once, in byte order, also " +
    "while ranges move. Pages can be shorter than the limit: only a null cursor marks the end. `keyEncoding` holds for `from`, `to` and `prefix`.",
  query: {
    ...LISTING,
    from: z.string().default("").meta({ description: "The lowest key." }),
    to: z.string().optional().meta({ description: "Only keys below it." }),
    reverse: flag("From the highest key downwards; `from` and `to` mean the same."),
    values: flag("With the values; null for collections."),
  },
  answers: { 200: { description: "A page of keys.", schema: scanned } },
  async run(request) {
    const { incoming, query } = request;
    const { limit, reverse, values, cursor, keyEncoding } = query;
    layoutOf(incoming);
    const all = spanOfKeyspace(incoming.keyspace.name);
    const inside = (name: "from" | "to" | "prefix"): string => {
      if (keyEncoding === "base64url" && !/^[\w-]*={0,2}$/.test(query[name]!))
        throw malformed(name, "expected base64url");
      return all.from + binaryString(Buffer.from(query[name]!, keyEncoding));
    };
    const bounds = { from: inside("from"), to: query.to === undefined ? all.to : inside("to") };
    if (bounds.from > bounds.to)
      throw malformed("from", "it sorts after `to`, and is the lower bound also in reverse");
    let span = intersection(bounds, spanOfPrefix(inside("prefix")));
    if (cursor !== undefined) {
      const position = binaryString(fromCursor(cursor));
      if (!position.startsWith(all.from)) throw notACursor(cursor);
      span = restOf(span, position, reverse);
    }
    const args = scanArgs({ ...span, limit, reverse, values, type: "" });
    const { group } = incoming.keyspace.shardList[0]!;
    const [next, keys, held] = (await readShard(request, group, ".range-scan", args)) as ScanPage;
    const entries = keys.map((key, i) => ({
      key: jsonOf(key.subarray(all.from.length)),
      ...(values && { value: held[i] ? jsonOf(held[i]) : null }),
    }));
    return { body: { entries, cursor: cursorOf(next) } satisfies ScannedPage };
  },
});

const measured = z.int().nullable().meta({ description: "As last measured; null until then." });
const end = bytesOut.nullable().meta({ description: "Null: the end of the keyspace." });

const listed = z.strictObject({
  ranges: z.array(
    z.strictObject({
      from: bytesOut,
      to: end,
      shard: z.int(),
      pinned: z.boolean(),
      keys: measured,
      bytes: measured,
      load: measured,
      moving: z.strictObject({ shard: z.int(), reached: end }).nullable(),
    }),
  ),
});

export type ListedRanges = z.infer<typeof listed>;

const list = route("GET /ranges", {
  id: "listRanges",
  group: "Cluster",
  summary: "List the ranges of a keyspace",
  description:
    "`load` is in requests a second. Of a range that is `moving`, the keys from `reached` on have arrived. " +
    "`range-split`, `range-merge` and `range-move` of /v1/admin change them.",
  query: COMMON,
  answers: { 200: { description: "All ranges, in order.", schema: listed } },
  async run({ incoming }) {
    const { name } = incoming.keyspace;
    const layout = layoutOf(incoming);
    const { move } = layout;
    const outside = (key: string): JsonBytes | null =>
      key === spanOfKeyspace(name).to ? null : jsonOf(binaryBytes(key.slice(name.length + 1)));
    const ranges = layout.ranges.map(({ from, shard, pinned = false, figures }, i) => ({
      from: outside(from)!,
      to: outside(spanOfRange(name, layout, i).to),
      shard,
      pinned,
      ...(figures ?? { keys: null, bytes: null, load: null }),
      moving: move?.from === from ? { shard: move.target, reached: outside(move.reached) } : null,
    }));
    return { body: { ranges } satisfies ListedRanges };
  },
});

export const rangeRoutes = [scan, list];
