/** What commands say and do about replicas, shards and regions. */
import { Readable } from "node:stream";
import { afterEach, describe, expect, it } from "vitest";
import type { NodeId } from "../../../core/ids.ts";
import type { Move, Plan, Shortfall } from "../../../api/plan.ts";
import type { NodeStatus } from "../../../api/status.ts";
import { groupId } from "../../../core/ids.ts";
import { type FakeNode, fakePlacement } from "../../../server/http/fake-node.testkit.ts";
import { cleanUp, cluster } from "../../program.testkit.ts";
import { type FakeProcess, fakeProcess } from "../../shared/context.testkit.ts";

afterEach(cleanUp);

const COPY: Move = { group: groupId(1), keyspace: "default", shard: 0, role: "voter", from: null, to: "n2" };
const NO_ZONES: Shortfall = {
  keyspace: "default",
  problem: "survives",
  shards: 2,
  text: "default would not survive the loss of a zone.",
  advice: "Add nodes in other zones.",
};
const PLAN: Plan = {
  moves: [0, 1].map((shard) => ({ ...COPY, shard, group: groupId(shard + 1), reason: "replicas" })),
  shortfalls: [NO_ZONES],
  nodes: [{ node: "n2", weight: 2, before: 0, after: 2 }],
};

interface Asked {
  readonly node: FakeNode;
  readonly change: (changes: Partial<NodeStatus>) => void;
  readonly start: (line: string, process?: FakeProcess) => FakeProcess & { readonly exit: Promise<number> };
  readonly says: (line: string, process?: FakeProcess) => Promise<{ code: number; out: string; err: string }>;
}

async function plannedCluster(): Promise<Asked> {
  const { url, nodes } = await cluster();
  const node = nodes[0]!;
  const change: Asked["change"] = (changes) => void (node.state = { ...node.state, ...changes });
  change({ placement: fakePlacement() });
  node.adminResult = { ok: true, detail: "done", plan: PLAN };
  const start: Asked["start"] = (line, process = fakeProcess()) => ({
    ...process,
    exit: process.run(...line.split(" "), "--url", url),
  });
  const says: Asked["says"] = async (line, process) => {
    const { exit, out, err } = start(line, process);
    return { code: await exit, out: out(), err: err() };
  };
  return { node, change, start, says };
}

describe("kvorum keyspace create and alter", () => {
  it("send the placement options, and which of them are unset", async () => {
    const { node, says } = await plannedCluster();
    await says(
      "keyspace create a --survives region --leader-region eu --regions eu,us --read-replicas us=1,eu=2",
    );
    await says("keyspace alter a --replicas 5 --shards 4 --no-wait");
    await says("keyspace alter a --no-leader-region --no-regions --no-read-replicas --no-wait");
    const alter = { type: "keyspace-alter", name: "a", limits: {} };
    const locality = {
      survives: "region",
      leaderRegion: "eu",
      regions: ["eu", "us"],
      readReplicas: { us: 1, eu: 2 },
    };
    expect(node.adminRequests).toEqual([
      { type: "keyspace-create", spec: { name: "a", replication: "raft", ...locality } },
      { ...alter, replicas: 5, shards: 4 },
      { ...alter, leaderRegion: null, regions: [], readReplicas: {} },
    ]);
  });

  it("send only the limits that were given, whatever those of default are", async () => {
    const { node, change, says } = await plannedCluster();
    const cache = { maxBytes: 1000, eviction: "allkeys-lru" } as const;
    change({
      keyspaces: node.state.keyspaces.map((each) => ({ ...each, limits: { ...each.limits, ...cache } })),
    });
    await says("keyspace create a --max-value-bytes 1KiB");
    expect(node.adminRequests).toEqual([
      { type: "keyspace-create", spec: { name: "a", replication: "raft", limits: { maxValueBytes: 1024 } } },
    ]);
  });

  it.each([
    ["--survives planet", "Choose one of node, zone, region."],
    ["--regions=", "a region is missing"],
    ["--leader-region eu,us", "names several regions"],
    ["--read-replicas us", '"us" is not REGION=COUNT'],
    ["--read-replicas us=1,us=2", "us is named twice"],
    ["--replicas 3 --replication chain", "do not go together"],
    ["--replication chain --dry-run", "do not apply to a migration"],
  ])("refuse %s", async (flags, words) => {
    const { run, err } = fakeProcess();
    expect(await run("keyspace", "alter", "a", ...flags.split(" "), "--url", "127.0.0.1:2")).toBe(2);
    expect(err()).toContain(words);
  });

  it("wait until the node has heard of the change and the copies are complete", async () => {
    const { node, change, start, says } = await plannedCluster();
    node.adminResult = { ok: true, detail: "done", catalogVersion: 8 };
    change({ catalogVersion: 7 });
    for (const what of ["default --replicas 3", "default --r 1 --w 3", "(system) --replicas 3"])
      expect(await says(`keyspace alter ${what} --timeout 0`)).toMatchObject({
        code: 1,
        err: expect.stringContaining("not done in time: waiting for n1 to catch up"),
      });
    // Another operator has undone the change meanwhile.
    change({ catalogVersion: 9 });
    for (const flag of ["--replicas", "--shards"])
      expect(await says(`keyspace alter default ${flag} 5`)).toMatchObject({
        code: 1,
        err: expect.stringContaining("instead of 5"),
      });
    change({ placement: fakePlacement({ copies: 2, underReplicated: 1 }) });
    expect(await says("keyspace alter default --replicas 3")).toMatchObject({
      code: 1,
      err: expect.stringContaining("only 2 of its 3 replicas"),
    });
    const copying = fakePlacement({ copies: 1, underReplicated: 1, unsettled: 1 }, { moving: [COPY] });
    change({ placement: copying });
    const { exit, out, err } = start("keyspace alter default --replicas 3", fakeProcess({ isTTY: true }));
    await expect.poll(err).toMatch(/default: copying to n2 \(down: n3\) .* 50% {2}1 of 2 shards/);
    expect(out()).toBe("ok  done\n");
    change({ placement: fakePlacement({}, { shortfalls: [NO_ZONES] }) });
    expect(await exit).toBe(0);
    expect(out()).toContain("default has 2 shards, each with 3 replicas");
    expect(err()).toContain(`warning: ${NO_ZONES.text} ${NO_ZONES.advice}`);
  });
});

describe("--dry-run", () => {
  it.each([
    "keyspace create a",
    "keyspace alter default --replicas 2",
    "keyspace spread default",
    "node remove n3",
  ])("shows the plan of %s", async (line) => {
    const { node, says } = await plannedCluster();
    const { out } = await says(`${line} --dry-run`);
    expect(node.adminRequests).toMatchObject([{ dryRun: true }]);
    expect(out).toMatch(/^default +0-1 +add a replica at n2 +to have the replicas wanted$/m);
    expect(out).toMatch(/^n2 +2 +0 +2$/m);
    expect(out).toContain(NO_ZONES.text);
  });

  it("sends nothing to a node that cannot plan", async () => {
    const { url, nodes } = await cluster();
    const { run, err } = fakeProcess();
    expect(await run("node", "remove", "n3", "--dry-run", "--url", url)).toBe(1);
    expect(err()).toContain("n1 cannot plan yet");
    expect(nodes[0]!.adminRequests).toEqual([]);
  });
});

describe("kvorum node remove, below a keyspace's replicas,", () => {
  const typing = (text: string): FakeProcess =>
    fakeProcess({ isTTY: true, stdin: Object.assign(Readable.from([text]), { isTTY: true }) });

  it.each([
    ["warns a script if the node is down", "", fakeProcess, true],
    ["asks in a terminal, and takes yes", "", () => typing("y\n"), true],
    ["takes an empty line for no", "", () => typing("\n"), false],
    ["takes the end of the input for no", "", () => typing(""), false],
    ["does not ask with --yes", " --yes", () => typing(""), true],
  ])("%s", async (_, flags, process, isRemoved) => {
    const { node, says } = await plannedCluster();
    const { code, err } = await says(`node remove n3 --no-wait${flags}`, process());
    expect(err).toContain("warning: without n3: default will have 2 replicas, fewer than the 3 wanted");
    expect(err).toContain(`warning: without n3: ${NO_ZONES.text}`);
    expect(code).toBe(isRemoved ? 0 : 1);
    expect(node.adminRequests.filter((request) => !("dryRun" in request))).toHaveLength(isRemoved ? 1 : 0);
  });

  it("refuses a script without --yes if the node is up", async () => {
    const { node, change, says } = await plannedCluster();
    change({ nodes: node.state.nodes.map((info) => ({ ...info, up: true })) });
    expect((await says("node remove n3 --no-wait")).code).toBe(1);
    expect(node.adminRequests.filter((request) => !("dryRun" in request))).toEqual([]);
    expect((await says("node remove n3 --no-wait --yes")).code).toBe(0);
  });

  it("counts on no successor that is down", async () => {
    const { node, change, says } = await plannedCluster();
    const nodes = node.state.nodes.map((info) => ({ ...info, up: true }));
    change({ nodes: [...nodes, { ...nodes[0]!, id: 4 as NodeId, name: "n4", up: false }] });
    expect((await says("node remove n3 --no-wait")).err).toContain("default will have 2 replicas");
  });

  it("suggests no other node for one that has left", async () => {
    const { says } = await plannedCluster();
    expect((await says("node remove n4")).err).toMatch(/no node named n4\n.*it has left/);
  });
});

it("node add tells a lone node to take its cluster's id first", async () => {
  const { node, change, says } = await plannedCluster();
  expect((await says("node add n4")).out).not.toContain("--cluster-id");
  change({ nodes: node.state.nodes.slice(0, 1) });
  expect((await says("node add n4")).out).toContain(`--cluster-id ${node.state.cluster}`);
});

it("resharding shows in status, explain and a dry run, and is waited for", async () => {
  const { node, change, says } = await plannedCluster();
  const resharding = { from: 1, to: 2, unit: "slot", moved: 4096, total: 8192 } as const;
  change({ keyspaces: node.state.keyspaces.map((each) => ({ ...each, resharding })) });
  node.adminResult = { ok: true, detail: "done", plan: { ...PLAN, resharding } };
  expect((await says("status")).out).toContain("default: going from 1 to 2 shards (4096 of 8192 slots done)");
  for (const line of ["explain default", "keyspace alter default --shards 2 --dry-run"])
    expect((await says(line)).out).toContain(
      "From 1 to 2 shards: 4096 slots to move, about 25% of the keys.",
    );
  expect((await says("keyspace alter default --shards 2 --timeout 0")).err).toContain("going from 1 to 2");
});

it("the first resharding warns of what stops working, also in a dry run", async () => {
  const { node, change, says } = await plannedCluster();
  const warning = "Across shards, scripts fail";
  const alter = async (flags: string) => (await says(`keyspace alter default ${flags}`)).err;
  change({
    keyspaces: node.state.keyspaces.map((each) => ({
      ...each,
      shards: 1,
      shardList: each.shardList.slice(0, 1),
    })),
  });
  for (const flag of ["--dry-run", "--no-wait"]) expect(await alter(`--shards 2 ${flag}`)).toContain(warning);
  expect(await alter("--shards 1 --no-wait")).not.toContain(warning);
});

it("kvorum keyspace spread ends when the replicas have moved", async () => {
  const { change, start } = await plannedCluster();
  change({ placement: fakePlacement({ unsettled: 1 }, { moving: [COPY] }) });
  const { exit, err } = start("keyspace spread default", fakeProcess({ isTTY: true }));
  await expect.poll(err).toContain("copying to n2");
  change({ placement: fakePlacement() });
  expect(await exit).toBe(0);
});

it("kvorum status --wait also waits for the voters of the system group", async () => {
  const { change, says } = await plannedCluster();
  expect((await says("status --wait 0")).code).toBe(0);
  change({ placement: fakePlacement({}, { systemVoters: ["n1"] }) });
  expect((await says("status --wait 0")).err).toContain("changing the voters of the system group");
});

it("status, members and explain show regions, weights and what moves", async () => {
  const { node, change, says } = await plannedCluster();
  change({
    nodes: node.state.nodes.map((info) => ({
      ...info,
      ...(info.id === 3 && { region: "eu", weight: 4, leaving: true }),
    })),
    placement: fakePlacement(
      { copies: 2, underReplicated: 1, unsettled: 2 },
      { moving: [COPY], next: PLAN.moves.slice(1), waiting: 1, shortfalls: [NO_ZONES] },
    ),
  });
  const status = await says("status --all");
  expect(status.code).toBe(0);
  expect(status.out).toMatch(/^n3 +eu +4 +connection refused, leaving/m);
  expect(status.out).toContain("default: copying to n2 (0 of 2 shards done)");
  expect(status.out).toContain("1 shard of default has fewer than the 3 copies that it wants");
  expect(status.out).toContain(NO_ZONES.text);
  expect((await says("status --wait 0")).err).toContain("not done in time: moving replicas");
  expect((await says("members")).out).toMatch(/^n3 +eu +4 +3 +suspect/m);
  const { out } = await says("explain default");
  expect(out).toMatch(/^copies +It wants 3 of each shard, and some have 2\./m);
  expect(out).toMatch(/^plan +Now, shard 0: add a replica at n2\.\n +Next, shard 1: add a replica at n2/m);
  expect(out).toMatch(/^unmet +default would not survive/m);
});
