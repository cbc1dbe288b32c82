/** What makes EXEC refuse after WATCH, and what does not: the same as in Redis, from a whole node. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { TestClient, type Wire } from "../../../src/server/resp/client.testkit.ts";
import { lacks } from "../../requirements.ts";
import { dataFolder } from "./folder.testkit.ts";
import { startRedis, type RunningRedis } from "./redis.testkit.ts";

/** In the shard of `x`, and so many that every class of removed keys has some. */
const OTHERS = Array.from({ length: 400 }, (_, i) => `{x}${i}`);
const SHORT: Readonly<Record<string, readonly string[]>> = {
  "SET OTHERS": ["MSET", ...OTHERS.flatMap((key) => [key, "v"])],
  "DEL OTHERS": ["DEL", ...OTHERS],
};

/** Before WATCH x, and between WATCH and EXEC. */
const STORIES: readonly (readonly [string, string])[] = [
  ["", ""],
  ["", "FLUSHALL"],
  ["", "FLUSHDB; FLUSHALL"],
  ["SET OTHERS", "DEL OTHERS"],
  ["SET OTHERS", "FLUSHALL; SET OTHERS; DEL OTHERS"],
  ["SET OTHERS", "PEXPIRE {x}1 1; sleep; GET {x}1; FLUSHALL"],
  ["SET x 1; DEL x", "SET OTHERS; DEL OTHERS"],
  ["", "DEL x"],
  ["", "SET x 1"],
  ["", "SET x 1; DEL x"],
  ["", "SET x 1; FLUSHALL"],
  ["", "SET x 1 PX 1; sleep"],
  ["", "SADD x m; SREM x m"],
  ["", "EXPIRE x 100"],
  ["SET x 1", ""],
  ["SET x 1", "FLUSHALL"],
  ["SET x 1", "FLUSHALL; SET x 1"],
  ["SET x 1", "SET x 1"],
  ["SET x 1", "SET x 2 NX"],
  ["SET x 1", "DEL x; SET x 1"],
  ["SET x 1", "EXPIRE x 100"],
  ["SET x 1", "PERSIST x"],
  ["SET x 1", "GET x; TYPE x; TTL x; STRLEN x"],
  ["SET x 1", "RENAME x {x}"],
  ["SET {x} 1", "RENAME {x} x"],
  ["SADD x m", "SADD x m; SREM x n"],
  ["SADD x m", "SADD x n"],
  ["HSET x f v", "HSET x f v"],
  ["HSET x f v", "HDEL x g; HSETNX x f w"],
  ["SET x 1 PX 40", "sleep"],
  ["SET x 1 PX 1; sleep", "FLUSHALL"],
  ["SET x 1 PX 1; sleep", "GET x"],
  ["SET x 1 PX 1; sleep", "SET x 2"],
];
const PAUSE_MS = 60;

describe.skipIf(lacks("redis-server"))("WATCH as in Redis", () => {
  let directory: string;
  let redis: RunningRedis;
  let kvorum: EmbeddedNode;

  beforeAll(async () => {
    directory = await dataFolder();
    redis = await startRedis();
    kvorum = await createNode({ dataDir: join(directory, "n1"), respPort: 0 });
    await kvorum.ready();
  });

  afterAll(async () => {
    await kvorum.close();
    await redis.close();
    await rm(directory, { recursive: true });
  });

  test.each(STORIES)("%s; WATCH x; %s; EXEC", async (before, between) => {
    const both = [await redis.connect(), await TestClient.connect(kvorum.addresses.resp!)];
    const [theirs, ours] = await Promise.all(both.map((client) => tell(client, before, between)));
    for (const client of both) await client.close();
    expect(ours).toEqual(theirs);
  });
});

async function tell(client: TestClient, before: string, between: string): Promise<Wire[]> {
  const steps = `FLUSHALL; ${before}; WATCH x; ${between}; MULTI; SET {x} 1; PING; EXEC; EXISTS {x}`;
  const replies: Wire[] = [];
  for (const step of steps.split("; ")) {
    if (step === "sleep") await sleep(PAUSE_MS);
    else if (step !== "") replies.push(await client.call(...(SHORT[step] ?? step.split(" "))));
  }
  return replies;
}
