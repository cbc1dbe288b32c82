/** Stories of resharding that need a certain order, for any seed (src/data/shard/ranges/SPEC.md). */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import { binaryBytes } from "../../core/bytes.ts";
import { shardOfKey } from "../../core/placement/layout.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import type { CallOptions } from "../../node/api.ts";
import { type Asked, plain, Story } from "../stories.testkit.ts";
import { commandCall } from "../operations/workload.ts";

export type ReshardingStory = keyof typeof RESHARDING_STORIES;

export const RESHARDING_STORIES = {
  "keys-while-resharding": {
    meaning: "keys are created and deleted from the start of a resharding to its end",
    tell: tellKeysMeanwhile,
  },
  "repeated-after-resharding": {
    meaning: "writes in sessions and with idempotency keys are repeated after their keys have moved",
    tell: tellRepeated,
  },
  "pinned-before-split": {
    meaning: "an operator names the number of shards, and a leader that has not heard of it asks for more",
    tell: tellPinned,
  },
  "flush-planned-before-split": {
    meaning: "a transaction flushes the shards that its node knew before a resharding",
    tell: tellLateFlush,
  },
} as const satisfies Record<string, { readonly meaning: string; tell(story: Story): readonly string[] }>;

/** What went wrong, in sentences. */
export function tryReshardingStory(name: ReshardingStory, seed: number): readonly string[] {
  const story = new Story({ seed, defaultShards: 1 });
  story.pass(1500);
  story.createKeyspace({ name: "k", shards: 2 });
  story.pass(500);
  return RESHARDING_STORIES[name].tell(story).map((problem) => `story: ${name}: ${problem}`);
}

const MAX_RESHARDING_MS = 30_000;

const keyspaceOf = (story: Story): KeyspaceInfo =>
  story
    .host("n1")
    .node!.keyspaces()
    .find(({ name }) => name === "k")!;

/** `meanwhile` is called every two milliseconds. */
function reshard(story: Story, shards: number, meanwhile?: () => void): void {
  story.admin("n1", { type: "keyspace-alter", name: "k", limits: {}, shards });
  story.until("the catalog to show the number", () => keyspaceOf(story).shards === shards);
  for (let passed = 0; keyspaceOf(story).resharding !== undefined; passed += 2) {
    if (passed > MAX_RESHARDING_MS) throw new Error("resharding does not end");
    meanwhile?.();
    story.pass(2);
  }
  story.pass(100);
}

/** R2: some keys come and go after the index is complete, and before their slot is frozen. */
function tellKeysMeanwhile(story: Story): readonly string[] {
  const old = Array.from({ length: 100 }, (_, i) => `k:old${i}`);
  story.do("n1", `mset ${old.map((key) => `${key} v`).join(" ")}`);
  const wanted = new Map(old.map((key): [string, string | null] => [key, "v"]));
  const asked: Asked[] = [];
  reshard(story, 1, () => {
    const [created, deleted] = [`k:new${asked.length}`, old.pop()];
    asked.push(story.ask("n2", `set ${created} v`));
    wanted.set(created, "v");
    if (deleted === undefined) return;
    asked.push(story.ask("n3", `del ${deleted}`));
    wanted.set(deleted, null);
  });
  story.answers(asked);
  const found = story.do("n1", `mget ${[...wanted.keys()].join(" ")}`) as readonly (string | null)[];
  return [...wanted].flatMap(([key, value], i) =>
    found[i] === value ? [] : [`${key} is ${found[i]}, not ${value}`],
  );
}

/** S2. */
function tellPinned(story: Story): readonly string[] {
  story.createKeyspace({ name: "auto", shards: "auto" });
  story.pass(3000);
  const leader = story.leaderOf("auto:a");
  const other = story.othersThan(leader)[0]!.name;
  const request = { type: "keyspace-alter", name: "auto", limits: {}, shards: 1 } as const;
  story.admin(other, request);
  leader.node!.running!.context.change({ ...request, shards: 2, splitFor: "size" }, () => undefined);
  story.pass(1000);
  const { shards } = story.statusOf(other).keyspaces.find(({ name }) => name === "auto")!;
  return shards === 1 ? [] : [`the keyspace has ${shards} shards, although it is pinned to 1`];
}

/** R5: the flush reaches all keys, or none. */
function tellLateFlush(story: Story): readonly string[] {
  const keys = Array.from({ length: 40 }, (_, i) => `k:${i}`);
  const planFlush = (): DatabaseCall => {
    const keyspace = keyspaceOf(story);
    const ofShards = new Map(keys.map((key) => [shardOfKey(keyspace, binaryBytes(key)), key]));
    return commandCall(
      ".flush-shards",
      ...[...ofShards.values()].flatMap((key) => [key, `*${keyspace.layout!.step}`]),
    );
  };
  const countAfter = (flush: DatabaseCall): unknown => {
    const replies: unknown[] = [];
    story.host("n1").node!.transaction([flush], [], { timeout: 5000 }, (reply) => replies.push(reply));
    story.until("an answer", () => replies.length > 0);
    return story.do("n1", `exists ${keys.join(" ")}`);
  };
  story.do("n1", `mset ${keys.map((key) => `${key} v`).join(" ")}`);
  reshard(story, 3);
  const early = planFlush();
  // These are tried and aborted, which must not disturb the index of the keys that are leaving.
  const changed = [{ key: binaryBytes("other"), version: 2, database: 0 }];
  reshard(story, 4, () =>
    story.host("n2").node!.transaction([early], changed, { timeout: 20 }, () => undefined),
  );
  const left = [early, planFlush()].map(countAfter).join(" and ");
  return left === "40 and 0" ? [] : [`the old and the new flush leave ${left} of 40 keys`];
}

/** R3: a reply has one form, whether its home has run the command or has decided it as a transaction. */
function tellRepeated(story: Story): readonly string[] {
  const node = story.host("n1").node!;
  const { group: decider } = keyspaceOf(story).shardList[1]!;
  const key = ["k:a", "k:b", "k:c", "k:d"].find(
    (each) => node.groupOfKey(new TextEncoder().encode(each), 0) === decider,
  )!;
  story.do("n1", `rpush ${key} 1 2 3 4 5 6 7 8 9`);
  const tokens: unknown[] = [];
  node.executeOn(decider, commandCall(".session-open"), {}, (reply) => tokens.push(plain(reply)));
  story.until("a session", () => tokens.length > 0);
  const envelopes = (sequence: number): CallOptions[] => [
    { decider, envelope: { kind: "session", token: tokens[0] as number, acknowledged: 1, sequence } },
    { envelope: { kind: "idempotency", key: Uint8Array.of(sequence), lifetime: 600_000 } },
  ];
  const send = (sequence: number): unknown[] =>
    envelopes(sequence).map((options) => story.do("n2", `lpop ${key} 2`, options));
  const wanted = '[["1","2"],["3","4"],["5","6"],["7","8"]]';
  send(1);
  // The second writes are first sent while the home is retired, and repeated after the key has returned.
  return [1, 4, 2].flatMap((shards) => {
    reshard(story, shards);
    const replies = JSON.stringify([...send(1), ...send(2)]);
    return replies === wanted ? [] : [`with ${shards} shards the replies are ${replies}, not ${wanted}`];
  });
}
