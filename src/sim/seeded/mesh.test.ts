/** Subsets, proxies and zones on whole nodes: stories, and seeded histories under faults. */
import { expect, test } from "vitest";
import { ClientTrial, keysOf } from "../../../experiments/client-trial.ts";
import { measure as measureMesh, render as renderMesh } from "../../../experiments/mesh.ts";
import { measure as measureRegions, Regions, render as renderRegions } from "../../../experiments/regions.ts";
import { extent, seeds } from "../../../test/extent.ts";
import { MESHES } from "../../core/replication/mesh.ts";
import { optionsOfSeed } from "../campaign/campaign.ts";
import { compareReplicas } from "../oracle/compare-replicas.ts";
import { Story } from "../stories.testkit.ts";
import { check } from "./seeded.testkit.ts";

const KINDS = [
  { replication: "raft", workload: "retries" },
  { replication: "raft", workload: "appends" },
  { replication: "chain", workload: "sessions" },
  { replication: "gossip", workload: "merging-sessions" },
] as const;

test.each(MESHES.flatMap((mesh) => seeds(extent({ gate: 1, soak: 4 })).map((seed) => [mesh, seed] as const)))(
  "mesh %s, seed %i",
  (mesh, seed) =>
    check(
      optionsOfSeed(seed, {
        mesh,
        mix: "everything",
        duration: 4000,
        shards: 2,
        clients: 6,
        ...KINDS[seed % KINDS.length]!,
      }),
    ),
);

test("a client keeps to its subset, leaves it only while all of it is down, and returns", () => {
  const trial = new ClientTrial({ seed: 1, nodes: 7 }, [{ name: "k", replicas: 5, shards: 4 }]);
  const client = trial.connect({ mesh: "subset", subsetSize: 2, clientIndex: 4 });
  const write = (): void => expect(trial.time(client, "write", keysOf("k", 20))).not.toContain(Infinity);
  const own = client.driver.nodes;
  write();
  expect(new Set(client.transport.connected)).toEqual(new Set(own));
  const hosts = trial.cluster.hosts.filter(({ node }) => own.includes(node!.status().id!));
  hosts[0]!.crash();
  trial.pass(4000);
  write();
  expect(client.driver.nodes).toEqual(own);
  // This call may be what ends the last one: nobody else gets it.
  trial.cluster.scheduler.after(0.5, () => hosts[1]!.crash());
  expect(trial.time(client, "write", ["k:0"])).toEqual([Infinity]);
  expect(client.transport.connected).toEqual([]);
  write();
  for (const host of hosts) host.start();
  trial.pass(3000);
  write();
  trial.pass(100);
  expect(client.driver.nodes).toEqual(own);
});

test("leaderless calls stay in their zone, also via a proxy; one call waits for a dead zone", () => {
  const regions = new Regions();
  for (const mesh of ["full", "subset", "proxy"] as const) {
    const client = regions.client({ zone: "West", mesh });
    expect(regions.mean(client, "raft", "sequential")).toBeLessThan(5);
    expect(regions.mean(client, "chain", "linearizable")).toBeLessThan(5);
    expect(regions.mean(client, "gossip", "write")).toBeLessThan(5);
  }
  expect(regions.mean(regions.client({ zone: null }), "raft", "sequential")).toBeGreaterThan(10);
  const times = regions.outage().map(([, time]) => time);
  expect(times).not.toContain(Infinity);
  expect(times.filter((time) => time > 200)).toHaveLength(1);
  expect(times.at(-1)).toBeLessThan(5);
});

test("a proxy gets no replicas, a node that becomes one loses none, and one that no longer is gets some", () => {
  const story = new Story({
    nodes: 4,
    siteOf: (host) => (host === "n1" ? { mesh: "proxy" } : {}),
  });
  const holders = (name: string): number => {
    story.admin("n1", { type: "keyspace-create", spec: { name, placement: "ring" } });
    story.pass(1000);
    const shards = story
      .host("n1")
      .node!.shards()
      .filter(({ keyspace }) => keyspace === name);
    return new Set(shards.flatMap(({ replicas }) => replicas)).size;
  };
  expect(holders("a")).toBe(3);
  expect(story.host("n1").node!.status().replicas).toMatchObject([{ group: 0, voters: [2, 3, 4] }]);
  expect(story.do("n1", "set a:1 x")).toBe("OK");
  expect(compareReplicas(story.cluster)).toEqual([]);
  for (const [name, site] of [
    ["n2", { mesh: "proxy" }],
    ["n1", {}],
  ] as const) {
    story.host(name).crash();
    story.host(name).site = site;
    story.host(name).start();
    story.pass(3000);
  }
  expect(holders("b")).toBe(4);
});

test("the experiments' pages have a figure in every cell", () => {
  const { page } = renderMesh(measureMesh(() => undefined, [10]));
  expect(page).toContain("| 10 | full | 9.0 (9) | 1.0 (1) |");
  expect(page + renderRegions(measureRegions(() => undefined)).page).not.toMatch(/NaN|Infinity|undefined/);
});
