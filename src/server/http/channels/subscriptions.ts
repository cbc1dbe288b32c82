/** The channels and patterns that somebody listens to, over all nodes. */
import { z } from "zod";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { isShardChannel } from "../../../data/commands/shard-channels.ts";
import type { NodeListeners } from "../../../node/api.ts";
import { bytesOut, cursorOut, jsonOf, PAGING } from "../data/inputs.ts";
import { cursorOf, fromCursor } from "../data/pages.ts";

export const subscriptionsQuery = z.strictObject({
  ...PAGING,
  prefix: z.string().default("").describe("Only names with this prefix."),
});

export const subscriptionsPage = z.strictObject({
  subscriptions: z.array(
    z.strictObject({
      name: bytesOut,
      subscribers: z.int().describe("Of the channel with this name."),
      pattern: z.boolean().describe("Somebody listens to it as a pattern."),
    }),
  ),
  cursor: cursorOut,
});

/** One pass that keeps a page of names in order: sorting all of them would hold up the node. */
export function pageOfSubscriptions(
  nodes: readonly NodeListeners[],
  { prefix, cursor, limit }: z.infer<typeof subscriptionsQuery>,
): z.infer<typeof subscriptionsPage> {
  const [begin, from] = [binaryString(Buffer.from(prefix)), binaryString(fromCursor(cursor))];
  const patterns = new Set(nodes.flatMap((node) => [...node.patterns]));
  const firstOf = (some: readonly string[]): string[] => [...new Set(some)].sort().slice(0, limit + 1);
  let names: string[] = [];
  let last: string | undefined;
  for (const source of [patterns, ...nodes.map(({ channels }) => channels)]) {
    for (const name of source) {
      if (name < from || (last !== undefined && name > last)) continue;
      if (!name.startsWith(begin) || isShardChannel(name) || names.push(name) < 4 * limit) continue;
      names = firstOf(names);
      last = names[limit];
    }
  }
  names = firstOf(names);
  return {
    subscriptions: names.slice(0, limit).map((name) => ({
      name: jsonOf(binaryBytes(name)),
      subscribers: nodes.reduce((sum, node) => sum + node.listenersOf(name), 0),
      pattern: patterns.has(name),
    })),
    cursor: cursorOf(names.length > limit ? binaryBytes(names[limit]!) : null),
  };
}
