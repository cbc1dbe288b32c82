/** Finding keys, as a list or a tree, and counting them by prefix. */
import { z } from "zod";
import { binaryBytes } from "../../../../core/bytes.ts";
import { readShard } from "../calls.ts";
import { bytesOut, cursorOut, jsonOf, PAGING, READING } from "../inputs.ts";
import { answering, type Checked, type DataRoute, route } from "../route.ts";
import { asking, summary, summaryOf } from "./shown.ts";
import { cursorAt, folderOf, literalPrefix, patternOf, type Search, SEARCH, walk } from "./walk.ts";

const LARGEST_GROUPS = 100;
/** Sizing a string may load it. */
const KEYS_AT_ONCE = 25;

const foundKeys = z.array(summary.extend({ key: bytesOut }));

const search = route("GET /search", {
  id: "searchKeys",
  group: "Browsing",
  summary: "Keys that fit a pattern, in byte order, with type, size and expiry",
  description:
    "Only keys that begin as the pattern does are looked at, about 40,000 for one request. So pages can be short, or " +
    "empty: only a null cursor marks the end.",
  query: { ...SEARCH, limit: PAGING.limit },
  answers: answering("A page of keys.", { keys: foundKeys, cursor: cursorOut }),
  async run(request) {
    const { names, cursor } = await firstNames(request, { folds: false });
    return { body: { keys: await described(request, names), cursor } };
  },
});

const tree = route("GET /tree", {
  id: "listKeyTree",
  group: "Browsing",
  summary: "One level of the tree of keys: folders up to the next colon, and the keys beside them",
  description:
    "As the search, but matches with a colon after the pattern's plain beginning are given as their folder. " +
    "A folder is skipped at its first match, so its size adds nothing to the cost.",
  query: { ...SEARCH, limit: PAGING.limit },
  answers: answering("A page of folders and keys, each in byte order.", {
    folders: z.array(bytesOut),
    keys: foundKeys,
    cursor: cursorOut,
  }),
  async run(request) {
    const { names, cursor } = await firstNames(request, { folds: true });
    const common = literalPrefix(patternOf(request.query)).length;
    const isFolder = (name: string): boolean => folderOf(name, common) !== "";
    const folders = names.filter(isFolder).map((name) => jsonOf(binaryBytes(name)));
    const keys = await described(
      request,
      names.filter((name) => !isFolder(name)),
    );
    return { body: { folders, keys, cursor } };
  },
});

const allNames = route("GET /names", {
  id: "listKeyNames",
  group: "Browsing",
  summary: "Only the names of the keys that fit a pattern, in byte order",
  description: "One step of about 40,000 keys; go on until the cursor is null.",
  query: SEARCH,
  answers: answering("The matches of this step.", { keys: z.array(bytesOut), cursor: cursorOut }),
  async run(request) {
    const { keys, cursor } = await walk(request);
    return { body: { keys: keys.toSorted().map((key) => jsonOf(binaryBytes(key))), cursor } };
  },
});

type PageRequest = Checked<Search & { readonly limit: number }, unknown>;

/** The first `limit` matches in byte order, as binary strings. */
export async function firstNames(
  request: PageRequest,
  manner: { readonly folds: boolean },
): Promise<{ readonly names: readonly string[]; readonly cursor: string | null }> {
  const { limit } = request.query;
  const stretch = await walk(request, limit, manner);
  const sorted = stretch.keys.toSorted();
  const cursor = sorted.length > limit ? cursorAt(sorted[limit]!) : stretch.cursor;
  return { names: sorted.slice(0, limit), cursor };
}

/** Leaves out keys that are gone by now. */
async function described(request: PageRequest, names: readonly string[]): Promise<object[]> {
  const describe = async (key: Uint8Array): Promise<object[]> => {
    const found = await summaryOf(asking(request, request.keyOf(key)));
    return found === null ? [] : [{ key: jsonOf(key), ...found }];
  };
  const left = names.map(binaryBytes);
  const keys: object[] = [];
  while (left.length > 0)
    keys.push(...(await Promise.all(left.splice(0, KEYS_AT_ONCE).map(describe))).flat());
  return keys;
}

const prefixes = route("GET /prefixes", {
  id: "countPrefixes",
  group: "Browsing",
  summary: "Count the keys that fit a pattern, grouped up to their next colon",
  description:
    "One step of about 40,000 keys; add up the steps until the cursor is null. A step names its 100 largest groups, and " +
    "its first and last, which other steps may continue: so the sums of the 100 largest of all are exact.",
  query: SEARCH,
  answers: answering("The counts of this step.", {
    keys: z.int(),
    groups: z.array(z.strictObject({ prefix: bytesOut, keys: z.int() })),
    cursor: cursorOut,
  }),
  async run(request) {
    const { keys, cursor } = await walk(request);
    const groups = groupsOf(keys, literalPrefix(patternOf(request.query)).length).map(([prefix, count]) => ({
      prefix: jsonOf(binaryBytes(prefix)),
      keys: count,
    }));
    return { body: { keys: keys.length, groups, cursor } };
  },
});

function groupsOf(keys: readonly string[], common: number): readonly (readonly [string, number])[] {
  const counts = new Map<string, number>();
  let first: string | undefined;
  let last = "";
  for (const key of keys) {
    const prefix = folderOf(key, common);
    if (prefix === "") continue;
    counts.set(prefix, (counts.get(prefix) ?? 0) + 1);
    if (first === undefined || prefix < first) first = prefix;
    if (prefix > last) last = prefix;
  }
  return [...counts]
    .sort((a, b) => b[1] - a[1])
    .filter(([prefix], rank) => rank < LARGEST_GROUPS || prefix === first || prefix === last);
}

const size = route("GET /size", {
  id: "countKeys",
  group: "Browsing",
  summary: "How many keys there are, without a scan",
  query: READING,
  answers: answering("The sum of all shards.", { keys: z.int() }),
  async run(request) {
    const { shardList } = request.incoming.keyspace;
    const counts = await Promise.all(shardList.map(({ group }) => readShard(request, group, ".dbsize", [])));
    return { body: { keys: counts.map(Number).reduce((sum, count) => sum + count, 0) } };
  },
});

export const searchRoutes: readonly DataRoute[] = [search, tree, allNames, prefixes, size];
