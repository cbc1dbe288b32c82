/**
 * A node that answers what a test tells it to: for the endpoints and the command line, which need no cluster to be
 * tested.
 */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { KeyspaceProgress, PlacementStatus } from "../../api/plan.ts";
import type { LeadershipInfo, NodeStatus } from "../../api/status.ts";
import { groupId, nodeId } from "../../core/ids.ts";
import { OK } from "../../core/reply.ts";
import type { KvorumNode, NodeMetrics, ReplyCallback } from "../../node/api.ts";
import { currentCatalog } from "../../node/requests/catalog-reader.testkit.ts";
import type { CatalogUser } from "../../node/catalog/state.ts";
import { noMembership } from "../../node/cluster/members.ts";
import { channelsAlone } from "../../node/network/channels/alone.testkit.ts";
import { Inquiries } from "../../node/network/peers/inquiries.ts";
import type { LostFiles } from "../../node/replicas/log/lost-files.ts";
import { lostFilesIn } from "../diagnostics/lost-folder.ts";

export interface FakeNode extends KvorumNode {
  lost: LostFiles;
  /** May be changed at any time. */
  state: NodeStatus;
  numbers: NodeMetrics;
  adminResult: AdminResult | null;
  userList: readonly CatalogUser[];
  leading: readonly LeadershipInfo[];
  readonly adminRequests: AdminRequest[];
}

export function fakeStatus(changes: Partial<NodeStatus> = {}): NodeStatus {
  const keyspace = {
    name: "default",
    replication: "raft",
    replicas: 3,
    shards: 2,
    limits: { maxKeyBytes: 65_536, maxValueBytes: 16_777_216 },
    quorum: null,
    conflicts: null,
    placement: "spread",
  } as const;
  const replicas = [nodeId(1), nodeId(2), nodeId(3)];
  const replica = {
    keyspace: "default",
    term: 2,
    lastIndex: 12,
    commitIndex: 12,
    appliedIndex: 11,
    voters: replicas,
    learners: [],
    failed: null,
    detail: null,
  };
  return {
    version: "2.0.0",
    cluster: "00112233445566778899aabbccddeeff",
    id: nodeId(1),
    name: "n1",
    obstacle: null,
    waiting: null,
    ready: true,
    uptimeMilliseconds: 61_000,
    nodes: [1, 2, 3].map((number) => ({
      id: nodeId(number),
      name: `n${number}`,
      resp: `127.0.0.1:${7400 + number * 10}`,
      http: `127.0.0.1:${7401 + number * 10}`,
      peer: `127.0.0.1:${7402 + number * 10}`,
      up: number !== 3,
      membership: number === 3 ? "suspect" : "alive",
    })),
    keyspaces: [
      {
        ...keyspace,
        shardList: [
          { group: groupId(1), keyspace: "default", shard: 0, replicas, leader: nodeId(1) },
          { group: groupId(2), keyspace: "default", shard: 1, replicas, leader: nodeId(2) },
        ],
      },
    ],
    replicas: [
      {
        ...replica,
        group: groupId(0),
        keyspace: "system",
        shard: 0,
        role: "follower",
        leader: nodeId(2),
        lag: {},
      },
      { ...replica, group: groupId(1), shard: 0, role: "leader", leader: nodeId(1), lag: { "2": 0, "3": 7 } },
      { ...replica, group: groupId(2), shard: 1, role: "follower", leader: nodeId(2), lag: {} },
    ],
    storage: { healthy: true, problem: null, logBytes: 1024, overlayBytes: 12 },
    loopLagMilliseconds: 1.5,
    ...changes,
  };
}

/** For `fakeStatus`, in which all is in its place unless `progress` or `changes` say otherwise. */
export function fakePlacement(
  progress: Partial<KeyspaceProgress> = {},
  changes: Partial<PlacementStatus> = {},
): PlacementStatus {
  const settled = { keyspace: "default", wanted: 3, copies: 3, underReplicated: 0, unsettled: 0, shards: 2 };
  return {
    moving: [],
    waiting: 0,
    next: [],
    systemVoters: ["n1", "n2", "n3"],
    keyspaces: [{ ...settled, ...progress }],
    shortfalls: [],
    nodes: [],
    ...changes,
  };
}

const MEMBER = {
  id: nodeId(3),
  name: "n3",
  peer: "127.0.0.1:7432",
  state: "suspect",
  incarnation: 2,
  milliseconds: 1500,
  suspectedBy: nodeId(2),
} as const;

export function fakeNode(changes: Partial<NodeStatus> = {}): FakeNode {
  const answer = (done: ReplyCallback) => setImmediate(done, OK, null);
  const node: FakeNode = {
    state: fakeStatus(changes),
    numbers: { counters: { commands: 41, syncs_total: 7 }, gauges: { connections: 3 } },
    adminResult: { ok: true, detail: "done" },
    adminRequests: [],
    userList: [],
    leading: [],
    keyspaceOfKey: () => "default",
    keyspaceSpec: () => node.state.keyspaces[0] ?? null,
    users: () => node.userList,
    execute: (_call, _options, done) => answer(done),
    block(_call, _options, done) {
      answer(done);
      return () => undefined;
    },
    tellWatchers: () => undefined,
    executeOn: (_group, { spec }, _options, done) =>
      [".queues", ".ledgers", ".directories"].includes(spec.name) ? done([null, []], null) : answer(done),
    transaction: (_calls, _watched, _options, done) => answer(done),
    isHandingOver: false,
    logsMessagesAt: () => false,
    groupOfKey: () => groupId(1),
    leaderOf: () => null,
    redirect: () => null,
    hasMovingSlots: () => false,
    shards: () => node.state.keyspaces.flatMap((keyspace) => keyspace.shardList),
    keyspaces: () => node.state.keyspaces,
    status: () => node.state,
    isCutOff: () => false,
    nodes: () => node.state.nodes,
    members: () => ({ ...noMembership("n1"), enabled: true, members: [MEMBER] }),
    measuredLegs: () => null,
    leaderships: (_groups, done) => setImmediate(done, node.leading),
    timesAlone: (_groups, done) => setImmediate(done, []),
    metrics: () => node.numbers,
    channels: channelsAlone(),
    get relay(): never {
      throw new Error("The fake node relays no calls.");
    },
    backup: null,
    wall: () => Date.now(),
    inquiries: new Inquiries({ self: () => nodeId(1), peers: () => null }),
    lost: lostFilesIn("/does/not/exist"),
    admin(request, done) {
      node.adminRequests.push(request);
      if (node.adminResult !== null) setImmediate(done, node.adminResult);
    },
    watch(_group, _options, listener) {
      setImmediate(() => listener.onEnd("no-leader", "", null));
      return { pause: () => undefined, resume: () => undefined, close: () => undefined };
    },
    catalog: currentCatalog(),
    whenReady: (callback) => callback(),
    close: (done) => setImmediate(done),
  };
  return node;
}
