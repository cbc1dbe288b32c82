/** Looks for the selected keys of a keyspace. Patterns need a scan of all its keys, which may take several requests. */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { binaryString } from "../../../core/bytes.ts";
import { selectorOf } from "../../../data/shard/backup/selection.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { inParallel } from "../attempts.ts";
import type { SearchCursor, Selection } from "../endpoint.ts";
import { sha256 } from "../repository/manifest.ts";
import { currentKeyspaces, isVisible, pagesOf } from "./shards.ts";

const SHARDS_AT_ONCE = 8;
const PAGE_KEYS = { ofPrefix: "256", ofPatterns: "2048" } as const;
/** Well below the timeout of the request. */
const PASS_MS = 10_000;

const layoutOf = (keyspace: KeyspaceInfo | undefined): string =>
  sha256(
    JSON.stringify([keyspace?.replication, keyspace?.layout, keyspace?.shardList.map(({ group }) => group)]),
  );

/**
 * Passes pages of selected keys to `visit`, which tells whether any of them counts. Returns a cursor before which no
 * key has counted, or null if none has in the whole keyspace.
 */
export async function searchKeys(
  node: KvorumNode,
  keyspace: KeyspaceInfo,
  selection: Selection,
  visit: (keys: readonly Uint8Array[]) => Promise<boolean>,
): Promise<SearchCursor | null> {
  const { prefix, match, cursor } = selection;
  const [selects, layout] = [selectorOf(selection), layoutOf(keyspace)];
  const size = match === undefined ? PAGE_KEYS.ofPrefix : PAGE_KEYS.ofPatterns;
  const deadline = performance.now() + PASS_MS;
  // Only searches for patterns are continued from their cursor. Others advance by removing keys.
  let mayStop = match !== undefined;
  const from = await inParallel([...keyspace.shardList.entries()], SHARDS_AT_ONCE, async ([at, shard]) => {
    let reached = cursor?.layout === layout ? (cursor.from[at] ?? null) : prefix;
    if (reached === null) return null;
    let hasCounted = false;
    for await (const [next, page] of pagesOf(node, shard, ".scan", reached, size, "*", "")) {
      const keys = page.filter((key) => selects(binaryString(key)) && isVisible(node, keyspace, key));
      if (keys.length > 0 && (await visit(keys))) mayStop = hasCounted = true;
      const isLast = next === null || (page.length > 0 && !binaryString(page.at(-1)!).startsWith(prefix));
      if (!hasCounted) reached = isLast ? null : binaryString(next);
      if (isLast || (mayStop && performance.now() > deadline)) break;
    }
    return reached;
  });
  // Keys that moved during the search may have escaped it. The next one then begins anew.
  const after = (await currentKeyspaces(node)).find(({ name }) => name === keyspace.name);
  return layoutOf(after) === layout && from.every((each) => each === null) ? null : { layout, from };
}
