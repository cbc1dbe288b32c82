/** Stories of nodes whose data directories are damaged, in virtual time. */
import { describe, expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { Story } from "../../sim/stories.testkit.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import type { DiskError } from "../../core/world.ts";
import { type DirectoryIdentity, writeIdentity } from "../../io/storage/identity.ts";
import type { Identity } from "./identity.ts";

/** Flips a bit of the first batch in the log, which others follow: it had been acknowledged. */
function damageLog(host: SimulatedHost): void {
  const segment = host.disk.paths().find((path) => path.startsWith("log/"))!;
  host.disk.flipBit(segment, 560, 3);
}

function replaceIdentity(host: SimulatedHost, story: Story, identity: DirectoryIdentity | null): void {
  let isDone = false;
  const done = (error: DiskError | null): void => {
    expect(error).toBeNull();
    isDone = true;
  };
  if (identity === null) host.disk.remove("identity.json", done);
  else writeIdentity(host.disk, identity, done);
  story.until("the identity to be replaced", () => isDone);
}

/** As the file was written when the node had its very first start. */
function unfounded(host: SimulatedHost, story: Story): void {
  const { instance } = JSON.parse(new TextDecoder().decode(host.disk.peek("identity.json"))) as Identity;
  const older: Identity = { name: "n2", instance, cluster: null, node: null, members: [], founding: false };
  replaceIdentity(host, story, older);
}

function remove(host: SimulatedHost, story: Story, folders: readonly string[]): void {
  let left = folders.length;
  for (const folder of folders) host.disk.removeFolder(folder, () => left--);
  story.until("the folders to be gone", () => left === 0);
}

function fill(story: Story): void {
  for (let i = 0; i < 40; i++) expect(story.do("n1", `set key-${i} ${i}`)).toBe("OK");
}

const isWhole = (host: SimulatedHost): boolean =>
  host.node?.ready === true &&
  !host.disk.paths().some((path) => path.startsWith("damaged/")) &&
  host.node.status().replicas.every(({ voters, failed }) => failed === null && voters.length === 3);

function expectAll(story: Story, host: string): void {
  for (let i = 0; i < 40; i++)
    expect(story.do(host, `get key-${i}`, { consistency: "sequential" })).toBe(`${i}`);
}

describe("a damaged directory, when the others have everything", () => {
  test.each([
    ["its log", damageLog],
    ["its identity", (host: SimulatedHost) => host.disk.flipBit("identity.json", 30, 1)],
    ["a lost identity", (host: SimulatedHost, story: Story) => replaceIdentity(host, story, null)],
    ["an identity from before it had a cluster", unfounded],
    ["a lost log", (host: SimulatedHost, story: Story) => remove(host, story, ["log"])],
    ["lost contents", (host: SimulatedHost, story: Story) => remove(host, story, ["log", "state"])],
    ["a missing segment", (host: SimulatedHost) => host.disk.poke("log/000001.log", 0, new Uint8Array(4096))],
  ])("%s: the node gets everything back under a new id, by itself", (_what, damage) => {
    const story = new Story();
    fill(story);
    const host = story.host("n2");
    host.crash("process");
    damage(host, story);
    host.start();
    story.until("n2 to be whole", () => isWhole(host), 60_000);
    expect(host.node!.status()).toMatchObject({ id: 4, storage: { healthy: true, problem: null } });
    // Whoever was there before takes part again: one of the others may fail.
    story.host("n1").crash();
    story.pass(3000);
    expectAll(story, "n2");
    expect(story.do("n2", "set after healing")).toBe("OK");
  });

  test("members that joined later count: without them there would be no majority of the system group", () => {
    const story = new Story();
    story.cluster.addHost("n4").start();
    story.until(
      "n4 to vote",
      () =>
        story
          .host("n1")
          .node?.status()
          .replicas.some(({ group, voters }) => group === 0 && voters.length === 4) === true,
    );
    const host = story.host("n2");
    host.crash("process");
    damageLog(host);
    host.start();
    story.until("n2 to be back", () => host.node?.ready === true, 60_000);
    expect(host.node!.status().id).toBe(5);
  });

  test("a copy of the directory that is too recent for marks: the node notices that it lacks what it had acknowledged", () => {
    const story = new Story();
    const host = story.host("n2");
    fill(story);
    const restore = host.copyDirectory();
    for (let i = 0; i < 5; i++) expect(story.do("n1", `set later-${i} 1`)).toBe("OK");
    host.crash("process");
    restore();
    host.start();
    story.until("n2 to be whole under a new id", () => isWhole(host) && host.node!.status().id === 4, 60_000);
    expect(story.logged.join("\n")).toMatch(/entry \d+ is missing, though this node had stored it/);
    expectAll(story, "n2");
  });

  test("healing resumes after a crash at any moment", () => {
    const unhealed: number[] = [];
    for (let moment = 1; moment <= 40; moment += extent({ gate: 10, soak: 5 })) {
      const story = new Story({ seed: moment });
      fill(story);
      const host = story.host("n3");
      host.crash("process");
      damageLog(host);
      let died = false;
      host.crashAt("boundary", moment, () => (died = true));
      host.start();
      story.until("the crash", () => died, 60_000);
      host.start();
      story.pass(30_000);
      if (!isWhole(host) || story.do("n3", "get key-7") !== "7") unhealed.push(moment);
    }
    expect(unhealed).toEqual([]);
  });
});

describe("a damaged directory that is still needed", () => {
  test("of two damaged nodes of three, neither gives its data up; each says what is wrong", () => {
    const story = new Story();
    fill(story);
    const hosts = ["n1", "n2"].map((name) => story.host(name));
    for (const host of hosts) host.crash("process");
    for (const host of hosts) damageLog(host);
    const before = hosts.map(({ disk }) => disk.peek("log/000001.log"));
    for (const host of hosts) host.start();
    story.pass(30_000);
    hosts.forEach((host, i) => {
      const { storage, waiting, ready } = host.node!.status();
      expect(ready).toBe(false);
      expect(storage.problem).toMatch(/^log\/000001\.log: segment 000001\.log offset 512: /);
      expect(waiting?.reason).toContain("the other nodes to hold everything that is damaged here");
      expect(host.disk.peek("log/000001.log")).toEqual(before[i]);
    });
    expect(story.do("n1", "get key-1")).toMatch(/^CLUSTERDOWN /);
  });

  test("while another node is down it waits, and heals when that is back", () => {
    const story = new Story();
    fill(story);
    const host = story.host("n2");
    for (const name of ["n2", "n3"]) story.host(name).crash("process");
    damageLog(host);
    host.start();
    story.pass(20_000);
    expect(host.node!.status().id).toBe(2);
    story.host("n3").start();
    story.until("n2 to be whole", () => isWhole(host), 60_000);
    expectAll(story, "n2");
  });

  test("a keyspace of which it has the only replica is not lost", () => {
    const story = new Story();
    expect(
      story.admin("n1", { type: "keyspace-create", spec: { name: "single", replicas: 1, shards: 3 } }),
    ).toMatchObject({ ok: true });
    const host = story.host("n2");
    host.crash("process");
    damageLog(host);
    host.start();
    story.pass(20_000);
    expect(host.node!.status().waiting?.reason).toContain("1 shard of single");
    expect(host.disk.paths().some((path) => path.startsWith("damaged/"))).toBe(false);
  });

  test("a node alone refuses to start, and says what to do", () => {
    const story = new Story({ nodes: 1 });
    fill(story);
    const host = story.host("n1");
    host.crash("process");
    damageLog(host);
    host.start();
    story.until("the refusal", () => host.refusal !== null);
    expect(host.refusal).toMatch(
      /^log\/000001\.log: segment .* had been acknowledged\. No other node has this data: restore/,
    );
  });

  test.each([
    ["its log", ["log"]],
    ["its log and its state", ["log", "state"]],
  ])("a node alone that lost %s does not start empty, also when it is tried again", (_what, folders) => {
    const story = new Story({ nodes: 1 });
    fill(story);
    const host = story.host("n1");
    for (let start = 0; start < 2; start++) {
      host.crash("process");
      if (start === 0) remove(host, story, folders);
      host.start();
      story.until("the refusal", () => host.refusal !== null);
      expect(host.refusal).toMatch(/^log: .*(gone|missing).* restore the directory.*start with an empty one/);
    }
  });

  test("a node alone that lost its state has it again from its log", () => {
    const story = new Story({ nodes: 1 });
    fill(story);
    const host = story.host("n1");
    host.crash("process");
    remove(host, story, ["state"]);
    host.start();
    story.until("the node to be ready", () => host.node?.ready === true);
    expect(host.refusal).toBeNull();
    expectAll(story, "n1");
  });

  test("a node alone whose data are damaged while it runs says so to its clients at once, with what to do", () => {
    const story = new Story({ nodes: 1 });
    fill(story);
    const host = story.host("n1");
    host.store.damage();
    story.until("n1 to notice it", () => host.node!.status().storage.problem !== null);
    const asked = story.cluster.scheduler.now();
    for (const command of ["get key-3", "set key-3 x"])
      expect(story.do("n1", command)).toMatch(/^CLUSTERDOWN .*checksum mismatch.*restore the directory/);
    expect(story.cluster.scheduler.now() - asked).toBeLessThan(100);
  });

  test("a node alone that lost its identity keeps its data for whoever can restore the file", () => {
    const story = new Story({ nodes: 1 });
    fill(story);
    const host = story.host("n1");
    host.crash("process");
    replaceIdentity(host, story, null);
    const before = host.disk.paths();
    host.start();
    story.until("the refusal", () => host.refusal !== null);
    expect(host.refusal).toMatch(/^identity\.json: the file is missing, though there is log\/.* restore the/);
    expect(host.disk.paths()).toEqual(before);
  });

  test("a node that was removed from the cluster does not rejoin by itself", () => {
    const story = new Story({ nodes: 4 });
    fill(story);
    const host = story.host("n4");
    host.crash("process");
    expect(story.admin("n1", { type: "node-remove", node: "n4" })).toMatchObject({ ok: true });
    const isGone = (): boolean =>
      story
        .host("n1")
        .node!.nodes()
        .every(({ name }) => name !== "n4");
    story.until("n4 to be gone", isGone, 60_000);
    damageLog(host);
    host.start();
    story.until("the refusal", () => host.refusal !== null);
    expect(host.refusal).toContain("n4 was removed");
  });
});

test("a repeatedly damaged node delays healing, and advises replacing its disk", () => {
  const story = new Story();
  fill(story);
  const host = story.host("n2");
  const hasRested = [1, 2, 3].map(() => {
    host.crash("process");
    damageLog(host);
    host.start();
    story.until("n2 to be whole", () => isWhole(host), 60_000);
    story.pass(100);
    return story.logged.some((line) => line.includes("the others to be spared until"));
  });
  expect(hasRested).toEqual([false, false, true]);
  const problem = expect.stringMatching(/^damaged 3 times within a week: replace its disk/);
  expect(host.node!.status()).toMatchObject({ ready: true, storage: { healthy: true, problem } });
  expectAll(story, "n2");
});

test("damage that is found while the node runs: it stops, heals by itself, and clients are served meanwhile", () => {
  const story = new Story();
  fill(story);
  const host = story.host("n2");
  host.store.damage();
  story.until("n2 to notice it", () => host.node!.status().storage.problem !== null);
  expect(story.do("n1", "get key-3")).toBe("3");
  story.until("n2 to be whole", () => isWhole(host), 60_000);
  expect(host.node!.status().id).toBe(4);
  expectAll(story, "n2");
});
