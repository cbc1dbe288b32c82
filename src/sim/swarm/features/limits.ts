/**
 * Entries of a cache, the only keys that may be evicted. In one keyspace they fill less than half of the limit,
 * all under one tag. In the other they keep coming.
 */
import { register } from "../../../client/keyspaces/declare.ts";
import type { KvorumError } from "../../../core/errors.ts";
import { succeeded } from "../../checkers/features/resets.ts";
import { refusedFor } from "../../checkers/verdict.ts";
import { KEYSPACES, MAX_BYTES, sleep } from "../scene.ts";
import type { Feature } from "../team.ts";

const PREFIX = "cached/";
const ENTRY = "x".repeat(MAX_BYTES / 16);
const ENTRIES_BELOW_LIMIT = 6;
const LIFETIME = { expiresIn: 3_600_000 } as const;
/** Eviction follows the write that exceeds the limit. */
const EVICTION_MS = 2000;

export const limits: Feature = (team, scene) => {
  const overflowing = scene.cluster.random.fork("limits").pick(KEYSPACES);
  team.work({ a: register<string>(), b: register<string>() }, async (db, name) => {
    const key = `${name}:${PREFIX}`;
    const ids = async (): Promise<number[]> => {
      const found: number[] = [];
      try {
        for await (const each of db[name].keys({ prefix: PREFIX })) found.push(Number(each.split("/")[2]));
      } catch (error) {
        // The cursor is of a keyspace that has been replaced by one with fewer shards.
        if ((error as KvorumError).code === "bad-request" && scene.resetsOf(name).length > 0) return ids();
        throw error;
      }
      return found;
    };
    const add = (tag: string) => (id: number) => db[name].set(`${PREFIX}${tag}/${id}`, ENTRY, LIFETIME);
    if (name === overflowing) {
      await team.call("add", key, add(""));
      if (scene.isCalm) await sleep(EVICTION_MS).then(() => team.call("count", key, ids));
      return;
    }
    const held = await team.call("audit", key, ids);
    if (held !== null && held.length < ENTRIES_BELOW_LIMIT) await team.call("append", key, add("{hot}"));
  });
  return (operations) =>
    succeeded(operations, "count")
      .filter(({ output }) => (output as readonly number[]).length * ENTRY.length > MAX_BYTES)
      .map((count) => refusedFor("a cache stays beyond its size", [count]));
};
