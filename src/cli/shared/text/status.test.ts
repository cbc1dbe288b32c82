import { expect, it } from "vitest";
import type { NodeStatus } from "../../../api/status.ts";
import { groupId, nodeId } from "../../../core/ids.ts";
import { assembleView, type ClusterView } from "../../../node/report/cluster-view.ts";
import { fakePlacement, fakeStatus } from "../../../server/http/fake-node.testkit.ts";
import { type Screen, statusText } from "./status.ts";
import { createStyle } from "./style.ts";

/** Three nodes of which the first `up` run, and keyspaces of five shards. */
function clusterOf(keyspaceCount: number, up: number): ClusterView {
  const base = fakeStatus();
  const ids = [1, 2, 3].map(nodeId);
  const nodes = ids.map((id) => ({
    ...base.nodes[0]!,
    id,
    name: `n${id}`,
    up: id <= up,
    membership: id <= up ? ("alive" as const) : ("dead" as const),
  }));
  const keyspaces = Array.from({ length: keyspaceCount }, (_, at) => ({
    ...base.keyspaces[0]!,
    name: `k${at}`,
    shardList: [0, 1, 2, 3, 4].map((shard) => ({
      ...base.keyspaces[0]!.shardList[0]!,
      group: groupId(1 + 5 * at + shard),
      keyspace: `k${at}`,
      shard,
      replicas: ids,
    })),
  }));
  const groups = [
    { group: groupId(0), keyspace: "(system)", shard: 0 },
    ...keyspaces.flatMap(({ shardList }) => shardList),
  ];
  const statusOf = (id: number): NodeStatus => ({
    ...base,
    id: nodeId(id),
    name: `n${id}`,
    nodes,
    keyspaces,
    replicas: groups.map(({ group, keyspace, shard }) => ({
      ...base.replicas[0]!,
      group,
      keyspace,
      shard,
      voters: ids,
      lag: { "2": 0, "3": 0 },
      leader: up < 2 ? null : nodeId(1),
      role: up < 2 ? "candidate" : id === 1 ? "leader" : "follower",
    })),
  });
  const views = nodes.map((info) => ({
    info,
    status: info.up ? statusOf(info.id) : null,
    problem: info.up ? null : "connection refused",
  }));
  return assembleView({ url: "http://n1", status: statusOf(1) }, views);
}

const page = (view: ClusterView, screen: Partial<Screen> = {}): string =>
  statusText(view, createStyle(false), { rows: 23, columns: 80, shards: false, ...screen });

it.each([
  [3, /200 keyspaces, 1000 shards: healthy[^]*^n1 [^]*^k0 +raft +5 +healthy$[^]*more keyspaces/m],
  [2, /1000 shards: degraded[^]*n3 is unreachable[^]*^n3 [^]*^n1 [^]*^k0 +raft +5 +degraded \(n3\)$/m],
  [1, /1000 shards: unavailable[^]*of k0 cannot be served[^]*200\smore\slike\sit[^]*^NODE/m],
])("fits 200 keyspaces on a small screen, problems first, with %d of 3 nodes up", (up, expected) => {
  const text = page(clusterOf(200, up));
  expect(text).toMatch(expected);
  const lines = text.trimEnd().split("\n");
  expect(lines.length).toBeLessThanOrEqual(23);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it("counts no copy that it has not seen", () => {
  const placement = fakePlacement({ keyspace: "k0" });
  expect(page({ ...clusterOf(200, 2), placement })).toMatch(/^k0 +raft +5 +2 of 3 +degraded/m);
});

it("lists troubled shards where they fit, and healthy ones on request", () => {
  const shardRows = (text: string): number => text.match(/^k\d+ +\d +\d+ +n1 /gm)?.length ?? 0;
  expect(shardRows(page(clusterOf(1, 2)))).toBe(5);
  const healthy = clusterOf(17, 3);
  expect(shardRows(page(healthy))).toBe(0);
  expect(shardRows(page(healthy, { shards: true }))).toBe(85);
  expect(shardRows(page(healthy, { shards: "k3" }))).toBe(5);
});

it("leaves no problem out where there is no limit", () => {
  const text = page(clusterOf(30, 1), { rows: Infinity, columns: Infinity });
  expect(text.match(/cannot be served/g)).toHaveLength(30);
  expect(text).not.toContain("--all");
});
