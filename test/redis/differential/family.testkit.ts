/**
 * Compares a family of commands with Redis, on a whole node: in one shard and over several, in both protocols, alone
 * and in transactions.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { TestClient, type Wire } from "../../../src/server/resp/client.testkit.ts";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import {
  type Command,
  command,
  disturb,
  key,
  KEYS,
  member,
  type Part,
  stateOf,
  word,
} from "./commands.testkit.ts";
import { differences } from "./comparison.testkit.ts";
import { dataFolder } from "./folder.testkit.ts";
import { type RedisServer, startRedis, type RunningRedis } from "./redis.testkit.ts";
import { inScript } from "./scripts.testkit.ts";

export interface Family {
  /** Over `KEYS`. None may block, also with a word more or less. */
  readonly commands: fc.Arbitrary<Command>;
  /** Reads that show all that a key of the family holds. */
  readonly state: (key: string) => readonly Command[];
  /** Takes out of a reply what may differ, such as chance and times. */
  readonly comparable?: (command: Command, reply: Wire) => Wire;
  /** Lines whose keyspace notifications are compared. Keys are written as `a{t}`. */
  readonly changes?: readonly string[];
  /** For each test of the gate; a family of few commands needs fewer. */
  readonly sequences?: number;
  /** The server to compare with, if Redis 7.0 lacks the commands. */
  readonly server?: RedisServer;
}

export const untagged = (words: Command): Command => words.map((each) => each.replace("{t}", ""));
const tagged = (words: Command): Command => words;

export const mostly = (usual: Part, odd: Part): Part => fc.oneof({ weight: 15, arbitrary: usual }, odd);

const generic = fc.oneof(
  command("DEL", key),
  command("DEL", key, key),
  command("TYPE", key),
  command("EXPIRE", key, word("5000", "90000", "-1")),
  command("RENAME", key, key),
  command("COPY", key, key, word("REPLACE")),
  fc.oneof(command("SET", key, member), command("SADD", key, member, member)),
);

function sequencesOf(family: Family): fc.Arbitrary<Command[]> {
  const one = fc.oneof(
    { weight: 12, arbitrary: disturb(family.commands) },
    { weight: 1, arbitrary: generic },
  );
  const group = fc.oneof(
    { weight: 20, arbitrary: one.map((words) => [words]) },
    { weight: 1, arbitrary: fc.array(one, { maxLength: 5 }).map((all) => [["MULTI"], ...all, ["EXEC"]]) },
  );
  return fc.array(group, { maxLength: 120, size: "max" }).map((groups) => groups.flat());
}

/** Answers a function with which further tests of the file compare a pipeline of their own, on empty servers. */
export function compareFamily(
  name: string,
  family: Family,
): (commands: readonly Command[], version?: string) => Promise<void> {
  const { server = "redis-server" } = family;
  let directory: string;
  let redis: RunningRedis;
  let kvorum: EmbeddedNode;

  const connectBoth = (): Promise<TestClient[]> =>
    Promise.all([redis.connect(), TestClient.connect(kvorum.addresses.resp!)]);

  async function compare(commands: readonly Command[], version = "2"): Promise<void> {
    const [theirs, ours] = await Promise.all(
      (await connectBoth()).map(async (client) => {
        await client.pipeline(["HELLO", version], ["FLUSHALL"]);
        const replies = await client.pipeline(...commands);
        await client.close();
        return replies;
      }),
    );
    expect(differences(commands, theirs!, ours!, family.comparable)).toEqual([]);
  }

  if (!lacks(server)) {
    beforeAll(async () => {
      directory = await dataFolder();
      redis = await startRedis({}, server);
      kvorum = await createNode({
        dataDir: join(directory, "n1"),
        respPort: 0,
        defaultShards: 4,
      });
      await kvorum.ready();
    });

    afterAll(async () => {
      await kvorum.close();
      await redis.close();
      await rm(directory, { recursive: true });
    });
  }

  describe.skipIf(lacks(server)).each([
    ["in one shard", tagged, 0],
    ["over several shards", untagged, 10],
  ])(`${name} as in Redis, %s`, (_where, place, seed) => {
    test.each(["2", "3"])("replies in RESP%s", async (version) => {
      const state = [...stateOf(KEYS), ...KEYS.flatMap(family.state)];
      await fc.assert(
        fc.property(sequencesOf(family), (commands) => compare([...commands, ...state].map(place), version)),
        { ...tries(family.sequences ?? 20), seed: seed + Number(version) },
      );
    });

    if (family.changes === undefined) return;
    const changes = family.changes.map((line) => place(line.split(" ")));
    test("keyspace notifications", async () => {
      const [writers, listeners] = [await connectBoth(), await connectBoth()];
      const heard = await Promise.all(
        writers.map((writer, i) => eventsByKey(writer, listeners[i]!, changes)),
      );
      for (const client of [...writers, ...listeners]) await client.close();
      expect(heard[1]).toEqual(heard[0]);
    });
  });

  test.skipIf(lacks(server))(`${name} as in Redis, called by a script`, async () => {
    const both = await connectBoth();
    await fc.assert(
      fc.property(fc.array(family.commands, { maxLength: 120, size: "max" }), async (generated) => {
        const commands = [...generated, ...KEYS.flatMap(family.state)];
        const [theirs, ours] = await Promise.all(
          both.map((client) => client.pipeline(["FLUSHALL"], inScript(commands, "2"))),
        );
        expect(ours![1]).toHaveLength(commands.length);
        expect(differences(commands, theirs![1] as Wire[], ours![1] as Wire[], family.comparable)).toEqual(
          [],
        );
      }),
      { ...tries(10), seed: 1 },
    );
    for (const client of both) await client.close();
  });
  return compare;
}

export async function eventsByKey(
  writer: TestClient,
  listener: TestClient,
  changes: readonly Command[],
): Promise<Record<string, string[]>> {
  // Shards report independently: each one's events end with those of a key that is written last.
  const ends = untagged(KEYS).map((each) => `end{${each}}`);
  await writer.pipeline(["FLUSHALL"], ["CONFIG", "SET", "notify-keyspace-events", "EA"]);
  await listener.call("PSUBSCRIBE", "__keyevent@0__:*");
  for (const words of [...changes, ...ends.map((end) => ["SET", end, "1"])]) await writer.call(...words);
  const events: Record<string, string[]> = {};
  while (!ends.every((end) => end in events)) {
    const [, , channel, changed] = (await listener.read()) as readonly string[];
    (events[changed!] ??= []).push(channel!);
  }
  return events;
}
