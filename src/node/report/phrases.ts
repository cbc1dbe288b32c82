/** Parts of sentences about a cluster, which stay short however large it is. */
import { plural } from "../../core/text/plural.ts";
import { SYSTEM_KEYSPACE } from "../catalog/state.ts";

export { SYSTEM_KEYSPACE };
const MAX_NAMED = 5;

export function listOf(items: readonly (string | number)[]): string {
  if (items.length > MAX_NAMED) return `${items.slice(0, 3).join(", ")} and ${items.length - 3} more`;
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)!}`;
}

/** Names shards of a keyspace at the beginning of a sentence. */
export function shardsOf(keyspace: string, shards: readonly number[]): string {
  if (keyspace === SYSTEM_KEYSPACE) return "The system group";
  if (shards.length > MAX_NAMED) return `${shards.length} shards of ${keyspace}`;
  return `${shards.length === 1 ? "Shard" : "Shards"} ${listOf([...shards].sort((a, b) => a - b))} of ${keyspace}`;
}

/** The same for items that each name a shard, all of one keyspace. */
export const shardsIn = (items: readonly { readonly keyspace: string; readonly shard: number }[]): string =>
  shardsOf(
    items[0]!.keyspace,
    items.map(({ shard }) => shard),
  );

export const sentence = (text: string): string => (text.endsWith(".") ? text : `${text}.`);

/** Groups items by key, so that each group can be described in one sentence. No group is empty. */
export const alike = <T>(items: readonly T[], keyOf: (item: T) => string): (readonly [T, ...T[]])[] => [
  ...(Map.groupBy(items, keyOf) as Map<unknown, [T, ...T[]]>).values(),
];

export function roughly(milliseconds: number): string {
  const seconds = Math.ceil(milliseconds / 1000);
  if (seconds < 120) return plural(seconds, "second");
  if (seconds < 7200) return plural(Math.round(seconds / 60), "minute");
  const hours = Math.round(seconds / 3600);
  return hours < 72 ? plural(hours, "hour") : plural(Math.floor(hours / 24), "day");
}
