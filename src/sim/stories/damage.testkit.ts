/** Stories of nodes with damaged data, for any seed: nothing may be lost, and no damaged replica may answer. */
import type { AdminResult } from "../../api/admin.ts";
import type { GroupId } from "../../core/ids.ts";
import type { Replication } from "../../core/replication/replications.ts";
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
  "old-volume": {
    meaning: "a node starts from a snapshot of its volume, while the only other node with a write is down",
    tell: (story: Story) => tellOldVolume(story, ["raft", "paxos"]),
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
  const group = story.host("n1").node!.groupOfKey(new TextEncoder().encode("set"), 0)!;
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
  // The answers alone would not show this, since the key that it lacks is closed.
  const { replicas } = story.host("n2").node!.status();
  if (replicas.find((each) => each.group === group)?.role !== "failed")
    return ["n2 is known to be wrong, and its replica still serves"];
  const answers = Array.from({ length: KEYS }, (_, i) =>
    story.do("n2", `get users:${i}`, { consistency: "stale" }),
  );
  const isClosed = (answer: unknown): boolean => String(answer).startsWith("DAMAGED");
  if (answers.filter(isClosed).length > 1) return ["more keys are closed than the one that n2 lacks"];
  return answers.flatMap((answer, i) =>
    answer === `${i}` || isClosed(answer)
      ? []
      : [`n2 is known to be wrong, and answers ${String(answer)} for key ${i}`],
  );
}

/** `copy` copies the directory of n2, and returns what restores it. */
export function tellOldVolume(
  story: Story,
  replications: readonly Replication[],
  copy = (): (() => void) => {
    const restore = story.host("n2").copyDirectory();
    story.do("n1", "set unrelated 1");
    story.pass(300);
    return restore;
  },
): readonly string[] {
  for (const replication of replications) story.createKeyspace({ name: replication, replication, shards: 1 });
  story.pass(1000);
  for (const name of replications) story.do("n1", `set ${name}:k old`);
  story.pass(1000);
  const restore = copy();
  story.host("n3").crash();
  story.pass(5000);
  const refused = replications.filter((name) => story.do("n1", `set ${name}:k new`) !== "OK");
  if (refused.length > 0) throw new Error(`two nodes of three take no write to ${refused.join(", ")}`);
  for (const name of ["n1", "n2"]) story.host(name).crash();
  restore();
  for (const name of ["n2", "n3"]) story.host(name).start();
  story.pass(15_000);
  const stale = replications.filter((name) => story.do("n3", `get ${name}:k`) === "old");
  if (stale.length > 0) return stale.map((name) => `an acknowledged write to ${name} is lost`);
  story.host("n1").start();
  story.ready();
  story.pass(3000);
  return replications
    .filter((name) => story.do("n2", `get ${name}:k`) !== "new")
    .map((name) => `n2 does not get the write to ${name} back`);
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
