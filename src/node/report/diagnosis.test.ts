import { describe, expect, test } from "vitest";
import type { NodeStatus } from "../../api/status.ts";
import { REPLICATIONS } from "../../core/replication/replications.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { internalCallOf } from "../../data/shard/internal-call.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { outagesOf } from "./availability.ts";
import { changesOf } from "./changes.ts";
import { assembleView, type ClusterView } from "./cluster-view.ts";
import { diagnose } from "./diagnosis.ts";
import { whyBehind, whyNeeded } from "./maintenance.ts";

/** From n1, whose own status is changed as given. */
function viewOf(story: Story, changes: Partial<NodeStatus> = {}): ClusterView {
  const own = { ...story.statusOf("n1"), ...changes };
  const nodes = own.nodes.map((info) => {
    const status = info.name === "n1" ? own : (story.host(info.name).node?.status() ?? null);
    return { info, status, problem: status === null ? "unreachable" : null };
  });
  return assembleView({ url: "", status: own }, nodes);
}

const texts = (view: ClusterView): string[] => diagnose(view).problems.map(({ text }) => text);

test("what will run out is a warning weeks before", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  story.pass(5000);
  const withDaysLeft = (cert: number, ca: number, lifetime = 825): ClusterView =>
    viewOf(story, {
      certificateMilliseconds: {
        cert: cert * 86_400_000,
        ca: ca * 86_400_000,
        lifetime: lifetime * 86_400_000,
      },
    });
  expect(texts(withDaysLeft(31, 3000))).toEqual([]);
  expect(texts(withDaysLeft(29, 3000))).toEqual(["The certificate of n1 expires in 29 days."]);
  expect(texts(withDaysLeft(10, 3000, 30))).toEqual([]);
  expect(texts(withDaysLeft(7, 3000, 30))).toEqual(["The certificate of n1 expires in 7 days."]);
  expect(diagnose(withDaysLeft(400, -1)).problems).toMatchObject([
    {
      severity: "warning",
      text: "The certificate authority of n1 has expired, so new connections fail.",
      advice: expect.stringContaining("certs rotate"),
    },
  ]);
  const withGiB = (free: number, used: number, perDay: number): ClusterView =>
    viewOf(story, {
      disk: { freeBytes: free * 2 ** 30, usedBytes: used * 2 ** 30, growthBytesPerDay: perDay * 2 ** 30 },
    });
  expect(texts(withGiB(1, 2, 0))).toEqual(["The volume of n1 has only 1 GiB free."]);
  expect(texts(withGiB(100, 20, 3))).toEqual([]);
  expect(texts(withGiB(100, 20, 4))).toEqual([
    "The volume of n1 has only 100 GiB free, and will be full in 25 days at 4 GiB a day.",
  ]);

  story
    .host("n1")
    .node!.backup!.ask(
      story.statusOf("n1").keyspaces[0]!.shardList[0]!.group,
      internalCallOf(".restore", [7 * 2 ** 48, ""]),
      () => undefined,
    );
  story.pass(5000);
  expect(texts(viewOf(story))).toEqual(["The cluster has used 87% of its versions and fencing tokens."]);
  expect(story.host("n1").node!.metrics().gauges).toMatchObject({ numbers_used_ratio: 0.875, ready: 1 });
});

test("clients are sent to other nodes only if one of those is ready", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  story.pass(5000);
  const view = viewOf(story, { ready: false, waiting: { reason: "a majority", milliseconds: 1000 } });
  const adviceOf = (nodes: ClusterView["nodes"]): string | undefined =>
    diagnose({ ...view, nodes }).problems.find(({ text }) => text.startsWith("n1 waits"))?.advice;
  expect(adviceOf(view.nodes)).toBe("Send clients to other nodes meanwhile.");
  const unready = view.nodes.map((node) => ({ ...node, status: { ...node.status!, ready: false } }));
  expect(adviceOf(unready)).toContain("clients have to wait");
});

describe("the diagnosis", () => {
  test.each([3, 1])(
    "calls a shard of %i replicas unavailable exactly when clients fail, in every protocol",
    (replicas) => {
      const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
      for (const name of REPLICATIONS) story.createKeyspace({ name, replication: name, shards: 1, replicas });
      story.pass(5000);
      expect(diagnose(viewOf(story), { ignored: ["one-replica"] })).toMatchObject({
        health: "healthy",
        problems: [],
      });
      for (const victim of ["n3", "n2"]) {
        story.host(victim).crash();
        story.pass(10_000);
        const view = viewOf(story);
        const outages = outagesOf(view);
        const said = view.shards
          .slice(2)
          .filter(({ group }) => !outages.has(group))
          .map(({ keyspace }) => keyspace);
        const served = REPLICATIONS.filter(
          (name) =>
            story.do("n1", `set ${name}:k ${victim}`) === "OK" && story.do("n1", `get ${name}:k`) === victim,
        );
        expect(said.sort(), `without ${victim}`).toEqual(served.sort());
      }
    },
  );

  test("tells a node whose certificate is refused from one that is down", () => {
    const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
    story.host("n3").crash();
    story.pass(5000);
    const view = viewOf(story);
    const nodes = view.nodes.map((node) => ({ ...node, certificateRefused: true as const }));
    const codes = (each: ClusterView): string[] => diagnose(each).problems.map(({ code }) => code);
    expect(codes(view)).not.toContain("certificate-refused");
    expect(codes({ ...view, nodes })).toContain("certificate-refused");
  });

  test("finds no outage in names that only the asking program cannot resolve", () => {
    const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
    for (const name of REPLICATIONS)
      story.createKeyspace({ name, replication: name, shards: 1, replicas: 3 });
    story.pass(5000);
    for (const status of ["n1", "n2", "n3"].map((name) => story.statusOf(name))) {
      const nodes = status.nodes.map((info) =>
        info.id === status.id
          ? { info, status, problem: null }
          : { info, status: null, problem: "unknown host", unresolved: true as const },
      );
      const silent = { code: "node-silent", advice: expect.stringContaining("KVORUM_URL") };
      expect(diagnose(assembleView({ url: "", status }, nodes)).problems).toMatchObject([silent, silent]);
    }
  });

  test("accepts one copy on one node, and warns of too few among several until they are made", () => {
    const story = new Story({ nodes: 1, peerVersion: PEER_VERSION, defaultShards: 1 });
    story.createKeyspace({ name: "old", shards: 1, replicas: 1 });
    story.pass(1000);
    expect(diagnose(viewOf(story))).toMatchObject({
      health: "healthy",
      summary: expect.stringContaining("single copy"),
    });
    const codesAfter = (change: () => unknown): string[] => {
      change();
      story.pass(15_000);
      expect(story.statusOf("n1").ready).toBe(true);
      return diagnose(viewOf(story))
        .problems.map(({ code }) => code)
        .sort();
    };
    const join = (name: string) => () => story.cluster.addHost(name, ["n1"]).start();
    const alter = (replicas: number) => () =>
      story.admin("n1", { type: "keyspace-alter", name: "old", limits: {}, replicas });
    expect(codesAfter(join("n2"))).toEqual(["one-replica", "replicas-missing"]);
    expect(codesAfter(join("n3"))).toEqual(["one-replica"]);
    expect(diagnose(viewOf(story)).problems[0]!.advice).toContain("`kvorum keyspace alter old --replicas 3`");
    expect(codesAfter(alter(2))).toEqual(["two-replicas"]);
    expect(codesAfter(alter(3))).toEqual([]);
  });

  test("reports an unhealthy, changing shard until a view replaces a lost member", () => {
    const story = new Story({ nodes: 4, peerVersion: PEER_VERSION, defaultShards: 1 });
    story.createKeyspace({ name: "carts", replication: "primary", shards: 1 });
    const carts = () => story.statusOf("n1").keyspaces.at(-1)!.shardList[0]!;
    const victim = story
      .statusOf("n1")
      .nodes.find(({ id, name }) => name !== "n1" && carts().replicas.includes(id))!;
    story.host(victim.name).crash();
    story.pass(5000);
    expect(changesOf(story.statusOf("n1"))).toEqual([]);
    story.admin("n1", { type: "node-remove", node: victim.name });
    story.until("a replacement", () => !carts().replicas.includes(victim.id));
    const copying = story.statusOf("n1");
    expect(carts().inSync!.replicas).toHaveLength(2);
    expect(changesOf(copying)).toContainEqual(
      expect.objectContaining({
        keyspace: "carts",
        text: expect.stringMatching(/^copying to n\d$/) as string,
      }),
    );
    story.pass(15_000);
    expect(changesOf(story.statusOf("n1"))).toEqual([]);
    expect(diagnose(viewOf(story)).problems).toEqual([]);
    const keyspaces = copying.placement!.keyspaces.filter(({ keyspace }) => keyspace === "carts");
    const short = viewOf(story, { placement: { ...story.statusOf("n1").placement!, keyspaces } });
    expect(diagnose(short).problems).toMatchObject([{ code: "under-replicated" }]);
  });

  test("reports a change of R and W until the former ones no longer count", () => {
    const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
    story.createKeyspace({ name: "carts", replication: "quorum", shards: 1, quorum: { r: 1, w: 1 } });
    story.admin("n1", { type: "keyspace-alter", name: "carts", limits: {}, quorum: { r: 2, w: 2 } });
    story.until("n1 to hear of it", () => story.statusOf("n1").keyspaces.at(-1)!.quorum!.r === 2);
    expect(changesOf(story.statusOf("n1"))).toMatchObject([{ keyspace: "carts", text: "changing R and W" }]);
    story.pass(10_000);
    expect(changesOf(story.statusOf("n1"))).toEqual([]);
  });

  test("reports a problem of many shards once, and names the nodes to bring back", () => {
    const story = new Story();
    story.host("n3").crash();
    story.pass(5000);
    expect(diagnose(viewOf(story))).toMatchObject({
      health: "degraded",
      problems: [{ text: "n3 is unreachable." }],
    });
    story.host("n2").crash();
    expect(diagnose(viewOf(story)).problems[0]).toEqual({
      code: "no-majority",
      severity: "critical",
      text: "8 shards of default cannot be served: no majority of the replicas is available.",
      advice:
        "Bring back n2 and n3. If that is impossible, see `kvorum recover --help` and docs/operating/recovery.md.",
    });
  });

  test("names the problems of running nodes", () => {
    const story = new Story();
    story.pass(5000);
    const { nodes, replicas } = story.statusOf("n1");
    const said = (changes: Partial<NodeStatus>): string => texts(viewOf(story, changes)).join("\n");
    expect(said({ version: "9" })).toMatch(/different versions: 9 at n1; .* at n2 and n3/);
    expect(said({ loopLagMilliseconds: 900 })).toBe("The event loop of n1 runs 900 ms late.");
    expect(said({ obstacle: { problem: "disk-full", reason: "", milliseconds: 1 } })).toBe(
      "The disk of n1 is full.",
    );
    expect(said({ nodes: nodes.map((node) => ({ ...node, up: node.name !== "n2" })) })).toMatch(
      /^n1 cannot reach n2/,
    );
    expect(said({ replicas: replicas.map((replica) => ({ ...replica, lag: { 2: 5000, 3: 5 } })) })).toMatch(
      /of default: n2 is up to 5000 log entries behind\.$/,
    );
  });

  test("does not take an older node, which gives no report, for a missing one", () => {
    const view = viewOf(new Story());
    const nodes = view.nodes.map((node, index) => (index === 0 ? node : { ...node, status: null }));
    const { problems } = diagnose(assembleView({ url: "", status: nodes[0]!.status! }, nodes));
    expect(problems.map(({ code }) => code)).toEqual(["node-silent", "node-silent"]);
  });
});

describe("maintenance", () => {
  function storyWith(replication: (typeof REPLICATIONS)[number], replicas: number): Story {
    const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
    story.createKeyspace({ name: "data", replication, shards: 3, replicas });
    story.pass(30_000);
    return story;
  }

  test.each(REPLICATIONS)("%s stays up when each node stops as soon as that is safe", (replication) => {
    const story = storyWith(replication, 3);
    for (const [name, other] of [
      ["n2", "n3"],
      ["n3", "n2"],
    ] as const) {
      for (let i = 0; i < 1000 && whyNeeded(viewOf(story), name) !== null; i++) story.pass(20);
      expect(whyNeeded(viewOf(story), name)).toBe(null);
      story.host(name).crash();
      story.pass(10_000);
      expect(story.do("n1", `set data:k ${name}`)).toBe("OK");
      expect(whyNeeded(viewOf(story), other)).toMatchObject({ isLasting: false });
      expect(whyBehind(viewOf(story), name)).toBe("it does not answer");
      story.host(name).start();
    }
    story.pass(30_000);
    for (const name of ["n1", "n2", "n3"]) expect(whyBehind(viewOf(story), name)).toBe(null);
  });

  test.each([
    ["raft", 2, true],
    ["paxos", 2, true],
    ["gossip", 1, true],
    ["gossip", 2, undefined],
    ["chain", 2, true],
    ["chain", 3, undefined],
  ] as const)("whether %s with %i replicas always needs each of them", (replication, replicas, isLasting) => {
    const view = viewOf(storyWith(replication, replicas));
    expect(whyNeeded(view, view.shards.at(-1)!.replicas[0]!.node)?.isLasting).toBe(isLasting);
  });

  test("former voters count until the change is finished", () => {
    const story = storyWith("raft", 3);
    story.host("n3").crash();
    story.pass(10_000);
    const view = viewOf(story);
    expect(outagesOf(view).size).toBe(0);
    const outgoing = view.nodes.slice(1).map(({ info }) => info.id);
    const nodes = view.nodes.map(({ status, ...node }) => ({
      ...node,
      status: status && { ...status, replicas: status.replicas.map((replica) => ({ ...replica, outgoing })) },
    }));
    expect(outagesOf(assembleView({ url: "", status: nodes[0]!.status! }, nodes)).get(0)).toBe("no-majority");
  });
});

test("a CPU limit and repeated restarts are notes, which leave the cluster healthy", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  story.pass(5000);
  const noted = (changes: Partial<NodeStatus>): string[] => {
    const { health, notes } = diagnose(viewOf(story, changes), { ignored: ["no-backup"] });
    expect(health).toBe("healthy");
    return notes.map(({ text }) => text);
  };
  expect(noted({ recentRestarts: 3 })).toEqual([]);
  expect(noted({ recentRestarts: 4, development: true })).toEqual([]);
  expect(noted({ cpuThrottledRatio: 0.9, recentRestarts: 4, memoryLimitBytes: 2 ** 27 })).toEqual([
    "The CPU limit of n1 stops it in 90% of the kernel's periods.",
    "n1 has restarted 4 times within an hour, under a memory limit of 128 MiB.",
  ]);
});
