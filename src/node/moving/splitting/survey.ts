/** Reads the names and sizes of a keyspace's keys, to judge whether a split is allowed, helps, and is quick. */
import { isObjectKey } from "../../../api/objects/keys.ts";
import { replicatedName } from "../../../api/objects/replicated.ts";
import { CLAIM_FIELD, servedName } from "../../../api/objects/served.ts";
import type { GroupId } from "../../../core/ids.ts";
import { Failure } from "../../../core/reply.ts";
import { hashSlotOfText, KEY_GROUPS, shardOfSlot, SLOTS } from "../../../core/placement/hash-slot.ts";
import { ALL_KEYS } from "../../../data/engine/state/ownership.ts";
import { MAX_TRACKED } from "../../../data/shard/ranges/ahead.ts";
import type { CatalogKeyspace } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import { ask, type BackgroundTask, paced } from "../ranges/background-task.ts";
import { largeCollectionsOf } from "../ranges/copy-ahead.ts";
import { lastKeys } from "../ranges/measure.ts";

/** Either takes about a second to copy. */
const MAX_FROZEN = { records: 25_000, bytes: 32 * 1024 * 1024 } as const;
/** A split helps if it leaves at most this share of the largest shard together. */
const MAX_SHARE_LEFT = 0.75;

export interface Survey {
  /** Null: neither an object nor a program's own key was found. */
  holds: "objects" | "keys" | null;
  keys: number;
  /** By slot. */
  readonly bytes: Float64Array;
  /** By slot: about how long its keys would be frozen if it moved. */
  readonly frozenSeconds: Float64Array;
}

/** Reads pages of keys until there are no more, or `isEnough`. */
export function* survey(
  node: Pick<NodeContext, "table" | "options">,
  keyspace: CatalogKeyspace,
  isEnough: (found: Survey) => boolean,
): BackgroundTask<Survey> {
  const isLarge = largeCollectionsOf(node, keyspace);
  const [bytes, frozenSeconds] = [new Float64Array(SLOTS), new Float64Array(SLOTS)];
  const found: Survey = { holds: null, keys: 0, bytes, frozenSeconds };
  for (const group of keyspace.groups) {
    for (let { to } = ALL_KEYS, more = true; more && !isEnough(found);) {
      const page = yield* paced(lastKeys(group, { from: "", to }));
      for (const sized of page.keys) {
        const name = sized.key.slice(keyspace.name.length + 1);
        if (isObjectKey(name)) found.holds ??= yield* provenBy(group, sized.key, name);
        else found.holds = "keys";
        const slot = hashSlotOfText(sized.key);
        const seconds = Math.max((1 + sized.records) / MAX_FROZEN.records, sized.bytes / MAX_FROZEN.bytes);
        frozenSeconds[slot]! += isLarge?.(sized) === true ? Math.min(seconds, 1 / MAX_TRACKED) : seconds;
        bytes[slot]! += sized.bytes;
      }
      found.keys += page.keys.length;
      more = page.more;
      to = page.last;
    }
  }
  return found;
}

/** A program's own keys may have names like those of objects, so only the content proves an object. */
function* provenBy(group: GroupId, key: string, name: string): BackgroundTask<Survey["holds"]> {
  const isServed = servedName(name) !== null;
  if (!isServed && replicatedName(name) === null) return null;
  const [reply] = yield* isServed ? ask(group, "hexists", key, CLAIM_FIELD) : ask(group, "xlen", key);
  // Without a code, the command has refused the type of the key.
  if (reply instanceof Failure) return reply.code === null ? "keys" : null;
  return isServed && reply === 0 ? null : "objects";
}

export function largestShardBytes({ bytes }: Survey, shards: number): number {
  const sizes = new Float64Array(shards);
  bytes.forEach((size, slot) => (sizes[shardOfSlot(slot, shards)]! += size));
  return Math.max(...sizes);
}

/** The fewest shards, from `least` on, that divide the data. Null: most of it stays together, as one key does. */
export function shardsThatDivide(found: Survey, present: number, least: number): number | null {
  const bound = MAX_SHARE_LEFT * largestShardBytes(found, present);
  for (let shards = least; shards <= KEY_GROUPS; shards *= 2)
    if (largestShardBytes(found, shards) < bound) return shards;
  return null;
}

/** A slot whose keys the split would stop for over a second, or null. Each shard keeps its lowest slots. */
export function blockerSlotOf({ frozenSeconds }: Survey, present: number, shards: number): number | null {
  const slot = frozenSeconds.findIndex(
    (seconds, at) => seconds > 1 && at % (SLOTS / present) >= SLOTS / shards,
  );
  return slot < 0 ? null : slot;
}
