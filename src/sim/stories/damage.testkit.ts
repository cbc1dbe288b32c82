/** Stories of nodes with damaged data, for any seed: nothing may be lost, and no damaged replica may answer. */
import type { GroupId } from "../../core/ids.ts";
import type { AdminResult } from "../../api/admin.ts";
import { Story } from "../stories.testkit.ts";

const KEYS = 40;

export type DamageStory = keyof typeof DAMAGE_STORIES;

export const DAMAGE_STORIES = {
  "two-damaged": {
    meaning: "the logs of two nodes of three are damaged at the same time: neither may give up what it has",
    tell: tellTwoDamaged,
  },
  "lost-member": {
    meaning: "a replica has lost one member of a set, and replicas are compared",
    tell: tellLostMember,
  },
  "still-needed": {
    meaning: "a replica that has lost a key cannot heal, as its node has the only replica of something else",
    tell: tellStillNeeded,
  },
} as const satisfies Record<string, { readonly meaning: string; tell(story: Story): readonly string[] }>;

/** What went wrong, in sentences. */
export function tryDamageStory(name: DamageStory, seed: number): readonly string[] {
  const story = new Story({ seed, integrity: { compareEvery: 0 } });
  return DAMAGE_STORIES[name].tell(story).map((problem) => `damage: ${problem}`);
}

function tellTwoDamaged(story: Story): readonly string[] {
  for (let i = 0; i < KEYS; i++) story.do("n1", `set key-${i} ${i}`);
  const hosts = ["n1", "n2"].map((name) => story.host(name));
  for (const host of hosts) host.crash("process");
  for (const { disk } of hosts) disk.flipBit("log/000001.log", 560, 3);
  for (const host of hosts) host.start();
  story.pass(20_000);
  return hosts
    .filter(({ disk }) => !disk.paths().includes("log/000001.log"))
    .map(({ name }) => `${name} has given up data of which no majority is left`);
}

function tellLostMember(story: Story): readonly string[] {
  for (let i = 0; i < KEYS; i++) story.do("n1", `sadd set ${i}`);
  const group = story.host("n1").node!.groupOfKey(new TextEncoder().encode("set"))!;
  loseRecord(story, group, 0.99);
  const wrong = compare(story, group);
  return wrong.includes("n2") ? [] : ["n2 lacks a member of a set, and was not found to differ"];
}

function tellStillNeeded(story: Story): readonly string[] {
  story.admin("n1", { type: "keyspace-create", spec: { name: "single", replicas: 1, shards: 3 } });
  story.admin("n1", { type: "keyspace-create", spec: { name: "users", shards: 1 } });
  story.pass(2000);
  for (let i = 0; i < KEYS; i++) story.do("n1", `set users:${i} ${i}`);
  const { group } = story
    .host("n1")
    .node!.shards()
    .find(({ keyspace }) => keyspace === "users")!;
  loseRecord(story, group, 0.5);
  if (!compare(story, group).includes("n2")) return ["n2 lacks a key, and was not found to differ"];
  story.pass(5000);
  const answers = Array.from({ length: KEYS }, (_, i) =>
    story.do("n2", `get users:${i}`, { consistency: "stale" }),
  );
  return answers.flatMap((answer, i) =>
    answer === `${i}` ? [] : [`n2 is known to be wrong, and answers ${String(answer)} for key ${i}`],
  );
}

/** While n2 is off, its store loses a record of the group, which no checksum detects. */
function loseRecord(story: Story, group: GroupId, where: number): void {
  story.pass(3000);
  const host = story.host("n2");
  host.crash("process");
  host.store.loseRecord(group, where);
  host.start();
  story.ready();
  story.pass(2000);
}

/** The nodes whose replicas are found to be wrong. */
function compare(story: Story, group: GroupId): readonly string[] {
  const result: AdminResult = story.admin("n1", { type: "verify", group });
  const replicas = (result.ok ? result.verification?.replicas : null) ?? [];
  return replicas.filter(({ state }) => state === "wrong").map(({ node }) => node);
}
