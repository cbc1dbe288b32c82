/** Counts the keys that `default` has with a prefix. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { spanOfKeyspace } from "../../../core/placement/spans.ts";
import { Failure } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import type { CallOptions, KvorumNode } from "../../api.ts";
import { handoverOf } from "../../catalog/handovers.ts";
import { DEFAULT_KEYSPACE } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";

export interface HiddenKeys {
  readonly keyspace: string;
  readonly keys: number;
  /** The first few, as binary strings. */
  readonly examples: readonly string[];
}

const MAX_EXAMPLES = 3;
/** Usually no keys are hidden, so the first page is short. */
const FIRST_PAGE_KEYS = 4;
const PAGE_KEYS = 2000;

/** Scans one shard at a time. Keyspaces without such keys are left out. */
function findHidden(
  ask: NodeContext["askShard"],
  shardsOfDefault: readonly GroupId[],
  keyspaces: readonly string[],
  done: (found: readonly HiddenKeys[] | Failure) => void,
  pattern: Uint8Array,
): void {
  const found = keyspaces.map((keyspace) => ({ keyspace, keys: 0, examples: [] as string[] }));
  const scan = (at: number, from: Uint8Array | null): void => {
    const hidden = found[Math.floor(at / shardsOfDefault.length)];
    if (hidden === undefined) return done(found.filter(({ keys }) => keys > 0));
    const span = spanOfKeyspace(hidden.keyspace);
    const count = binaryBytes(String(from === null ? FIRST_PAGE_KEYS : PAGE_KEYS));
    const call = internalCall(".scan", from ?? binaryBytes(span.from), count, pattern, EMPTY);
    return ask(shardsOfDefault[at % shardsOfDefault.length]!, call, {}, (reply) => {
      if (reply instanceof Failure) return done(reply);
      const [next, page] = reply as readonly [Uint8Array | null, Args];
      const keys = page.map((key) => binaryString(key)).filter((key) => key < span.to);
      hidden.keys += keys.length;
      hidden.examples.push(...keys.slice(0, MAX_EXAMPLES - hidden.examples.length));
      return next !== null && binaryString(next) < span.to ? scan(at, next) : scan(at + 1, null);
    });
  };
  scan(0, null);
}

/** Finds the hidden keys of the node's keyspaces, except those that are taking their keys over. */
export function hiddenKeysAt(
  node: Pick<KvorumNode, "executeOn" | "keyspaces" | "backup">,
  options: CallOptions,
  pattern: Uint8Array,
  done: (found: readonly HiddenKeys[] | Failure) => void,
): void {
  const keyspaces = node.keyspaces();
  const shards = keyspaces.find(({ name }) => name === DEFAULT_KEYSPACE)?.shardList ?? [];
  const catalog = node.backup?.catalog;
  const isPurging = (name: string): boolean =>
    catalog !== undefined && handoverOf(catalog, name)?.phase === "purging";
  findHidden(
    (group, call, _options, answered) =>
      node.executeOn(group, call, { ...options, unmetered: true }, answered),
    shards.map(({ group }) => group),
    keyspaces
      .map(({ name }) => name)
      .filter((name) => name !== DEFAULT_KEYSPACE && !isDatabase(name) && !isPurging(name)),
    done,
    pattern,
  );
}
