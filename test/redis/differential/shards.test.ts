/** A whole node whose default keyspace has several shards answers as a single Redis does. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { hashSlot, shardOfSlot } from "../../../src/core/placement/hash-slot.ts";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { TestClient } from "../../../src/server/resp/client.testkit.ts";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { CHANGES, entangled, KEYS, sequences, stateOf } from "./commands.testkit.ts";
import { differences } from "./comparison.testkit.ts";
import { eventsByKey, untagged } from "./family.testkit.ts";
import { dataFolder } from "./folder.testkit.ts";
import { startRedis, type RunningRedis } from "./redis.testkit.ts";

const SHARDS = 4;

test("the test keys, without their hash tag, cover all shards, and two share one", () => {
  const shards = untagged(KEYS).map((key) => shardOfSlot(hashSlot(Buffer.from(key)), SHARDS));
  expect([new Set(shards).size, shards.length]).toEqual([SHARDS, SHARDS + 1]);
});

describe.skipIf(lacks("redis-server"))("over several shards as in Redis", () => {
  let directory: string;
  let redis: RunningRedis;
  let kvorum: EmbeddedNode;

  beforeAll(async () => {
    directory = await dataFolder();
    redis = await startRedis();
    kvorum = await createNode({
      dataDir: join(directory, "n1"),
      respPort: 0,
      defaultShards: SHARDS,
    });
    await kvorum.ready();
  });

  afterAll(async () => {
    await kvorum.close();
    await redis.close();
    await rm(directory, { recursive: true });
  });

  const connectBoth = (): Promise<[TestClient, TestClient]> =>
    Promise.all([redis.connect(), TestClient.connect(kvorum.addresses.resp!)]);

  test.each([
    ["any commands", "2", sequences(120)],
    ["commands with several keys, and transactions", "2", entangled(12)],
    ["commands with several keys, and transactions", "3", entangled(12)],
  ])("%s, in RESP%s", async (_what, version, generated) => {
    const both = await connectBoth();
    for (const client of both) await client.call("HELLO", version);
    await fc.assert(
      fc.property(generated, async (tagged) => {
        const commands = [["FLUSHALL"], ...tagged, ...stateOf(KEYS), ["DBSIZE"], ["KEYS", "*"]].map(untagged);
        const [theirs, ours] = await Promise.all(both.map((client) => client.pipeline(...commands)));
        expect(differences(commands, theirs!, ours!)).toEqual([]);
      }),
      { ...tries(60), seed: Number(version) },
    );
    for (const client of both) await client.close();
  });

  test("keyspace notifications name the same events for each key", async () => {
    const [writers, listeners] = [await connectBoth(), await connectBoth()];
    const heard = await Promise.all(
      writers.map((writer, i) => eventsByKey(writer, listeners[i]!, CHANGES.map(untagged))),
    );
    for (const client of [...writers, ...listeners]) await client.close();
    expect(heard[1]).toEqual(heard[0]);
  });
});
