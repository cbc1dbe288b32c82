/** SENTINEL, ACL, CLIENT PAUSE and WAITAOF, over sockets. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { NodeInfo } from "../../api/status.ts";
import { nodeId } from "../../core/ids.ts";
import { SINCE } from "../../core/versions.ts";
import { HOME_KEY } from "../../data/engine/state/scope.ts";
import { ADMIN, makeUser, quickPasswords } from "../security/security.testkit.ts";
import { Security } from "../security/security.ts";
import { memoryLog, type RunningServer, startServer, type TestClient } from "./client.testkit.ts";
import { FakeNode } from "./fake-node.testkit.ts";
import type { RespOptions } from "../options/resp-limits.ts";

let node: FakeNode;
let running: RunningServer;
let root: TestClient;

async function logIn(name: string): Promise<TestClient> {
  const client = await running.connect();
  expect(await client.call("AUTH", name, "secret")).toBe("+OK");
  return client;
}

async function start(options: Partial<RespOptions> = {}): Promise<void> {
  const { passwords } = quickPasswords();
  node.userList = [
    await makeUser(passwords, "root", "secret", ADMIN),
    await makeUser(passwords, "reader", "secret", [{ keyspace: "other", role: "read" }]),
  ];
  const security = new Security({ node, log: memoryLog().log, passwords });
  running = await startServer({ node, security, options });
  root = await logIn("root");
}

beforeEach(() => {
  node = new FakeNode({ shards: 1 });
  return start();
});

afterEach(() => running.close());

describe("SENTINEL", () => {
  const member = (id: number, up: boolean): NodeInfo => ({
    ...node.nodes()[0]!,
    id: nodeId(id),
    resp: `n${id}.example:7410`,
    up,
  });
  const lead = (id: number): unknown => node.leaders.set(node.groupOfKey(HOME_KEY, 0)!, nodeId(id));
  const follow = (): void => running.server.shared.failovers.follow(running.server.clients.values());
  const address = (): Promise<unknown> => root.call("SENTINEL", "get-master-addr-by-name", "any");

  beforeEach(() => {
    node.addresses = { ...node.addresses, resp: "n1.example:7410" };
    node.others = [member(2, true), member(3, true)];
    lead(2);
  });

  test("names the leader, else this node, and nobody while it is cut off", async () => {
    expect(await address()).toEqual(["n2.example", "7410"]);
    expect(await root.call("SENTINEL", "MASTERS")).toEqual([
      expect.arrayContaining(["mymaster", "n2.example", "master"]),
    ]);
    node.others = [member(2, false), member(3, true)];
    expect(await address()).toEqual(["n1.example", "7410"]);
    expect(await root.call("SENTINEL", "REPLICAS", "any")).toEqual([
      expect.arrayContaining(["n2.example", "s_down,slave,disconnected"]),
      expect.arrayContaining(["n3.example", "slave"]),
    ]);
    node.others = [member(2, false), member(3, false)];
    expect(await address()).toEqual(expect.not.arrayContaining(["n1.example"]));
    expect(await root.call("SENTINEL", "MASTER", "any")).toMatch(/^-NOQUORUM/);
    expect(await root.call("SENTINEL", "CKQUORUM", "any")).toMatch(/^-NOQUORUM/);
  });

  test("names a master while its shard has a majority, however many other nodes are down", async () => {
    node.others = [member(2, true), ...[3, 4, 5].map((id) => member(id, false))];
    expect(await address()).toEqual(["n2.example", "7410"]);
  });

  test("announces a master's death to any user, but not a change of leader", async () => {
    const [listener, spy] = [await logIn("reader"), await logIn("root")];
    expect(await listener.call("SUBSCRIBE", "+switch-master", "news")).toMatch(/^-NOPERM/);
    await listener.call("SUBSCRIBE", "+switch-master");
    await listener.call("PSUBSCRIBE", "[-+]sdown");
    await spy.call("PSUBSCRIBE", "*");
    follow();
    lead(3);
    follow();
    expect(await listener.call("PING")).toEqual(["pong", ""]);
    node.others = [member(2, false), member(3, true)];
    follow();
    follow();
    expect(await listener.readMany(2)).toEqual([
      ["pmessage", "[-+]sdown", "+sdown", "master mymaster n2.example 7410"],
      ["message", "+switch-master", "mymaster n2.example 7410 n3.example 7410"],
    ]);
    for (const client of [listener, spy]) expect(await client.call("PING")).toEqual(["pong", ""]);
  });

  const setSlow = (slow: number, ...faster: number[]): void => {
    Object.assign(node, { fasterNodes: { [slow]: faster } });
    follow();
    follow();
  };

  test("by default, keeps clients at a master that gives way", async () => {
    const listener = await logIn("reader");
    await listener.call("SUBSCRIBE", "+switch-master");
    follow();
    setSlow(2, 1, 3);
    expect(await listener.call("PING")).toEqual(["pong", ""]);
    expect(await address()).toEqual(["n2.example", "7410"]);
  });

  test("on request, announces once that a master gives way, and names no slow node while a faster one is up", async () => {
    await running.close();
    await start({ sentinelAvoidsSlowNodes: true });
    const listener = await logIn("reader");
    await listener.call("SUBSCRIBE", "+switch-master");
    setSlow(3, 1, 2);
    expect(await listener.call("PING")).toEqual(["pong", ""]);
    setSlow(2, 1, 3);
    expect(await listener.readMany(1)).toEqual([
      ["message", "+switch-master", "mymaster n2.example 7410 n1.example 7410"],
    ]);
    expect(await listener.call("PING")).toEqual(["pong", ""]);
    lead(1);
    setSlow(1, 3);
    expect(await address()).not.toContain("n1.example");
    node.others = [member(2, true), member(3, false)];
    expect(await address()).toEqual(["n1.example", "7410"]);
  });
});

test("ACL shows roles as rules, to administrators", async () => {
  expect(await root.call("ACL", "LIST")).toEqual([
    "user root on ~* &* +@all",
    "user reader on %R~other:* resetchannels +@all -@admin -@write",
  ]);
  expect(await root.call("ACL", "GETUSER", "reader")).toEqual(expect.arrayContaining(["%R~other:*", []]));
  expect(await root.call("ACL", "GETUSER", "nobody")).toBeNull();
  expect(await root.call("ACL", "DRYRUN", "reader", "GET", "other:a")).toBe("+OK");
  expect(await root.call("ACL", "DRYRUN", "reader", "SET", "other:a", 1)).toMatch(/^This user .* 'set'/);
  expect(await root.call("ACL", "CAT", "admin")).toEqual(expect.arrayContaining(["client|pause", "monitor"]));
  expect(await root.call("ACL", "GENPASS", 5)).toMatch(/^[0-9a-f]{2}$/);
  const reader = await logIn("reader");
  for (const words of ["ACL LIST", "ACL GETUSER root", "ACL DRYRUN root PING", "CLIENT PAUSE 1"])
    expect(await reader.call(...words.split(" "))).toMatch(/^-NOPERM/);
});

test("CLIENT PAUSE WRITE holds writes and what follows them until CLIENT UNPAUSE", async () => {
  const [writer, queued] = [await logIn("root"), await logIn("root")];
  await queued.pipeline(["MULTI"], ["INCR", "b"]);
  const reader = await logIn("reader");
  expect(await reader.call("CLIENT", "UNPAUSE")).toBe("+OK");
  expect(await root.call("CLIENT", "PAUSE", 3_600_000, "WRITE")).toBe("+OK");
  expect(await reader.call("CLIENT", "UNPAUSE")).toMatch(/^-NOPERM/);
  const replies = Promise.all([writer.pipeline(["INCR", "a"], ["GET", "a"]), queued.call("EXEC")]);
  await expect.poll(() => root.call("INFO", "clients")).toContain("blocked_clients:2");
  expect(await root.call("MGET", "a", "b")).toEqual([null, null]);
  expect(await root.call("CLIENT", "UNPAUSE")).toBe("+OK");
  expect(await replies).toEqual([[1, "1"], [1]]);
});

test("CLIENT PAUSE ALL holds reads too, and ends by itself", async () => {
  const replies = root.pipeline(["CLIENT", "PAUSE", 20], ["PING"]);
  expect(await replies).toEqual(["+OK", "+PONG"]);
  expect(running.server.shared.pause.mode).toBeNull();
});

test("CLIENT LIST fails if a node that is up does not answer, but not for a client that it has found", async () => {
  Object.assign(node, { clusterVersion: SINCE.allClients });
  const others = (up: boolean): NodeInfo[] =>
    [2, 3].map((id) => ({ ...node.nodes()[0]!, id: nodeId(id), name: `n${id}`, up: up || id === 2 }));
  vi.spyOn(node.inquiries, "ask").mockImplementation((id, _topic, _question, done) =>
    done(id === 2 ? ["id=2\n"] : null),
  );
  node.others = others(false);
  expect(await root.call("CLIENT", "LIST")).toMatch(/^id=\d+ .*\nid=2\n$/);
  node.others = others(true);
  expect(await root.call("CLIENT", "LIST")).toMatch(/^-TRYAGAIN The node n3 did not answer/);
  expect(await root.call("CLIENT", "KILL", "ID", 2)).toBe(1);
});

test("commands without keys have no effect in a transaction that aborts", async () => {
  const changes = [
    ["CLIENT", "SETNAME", "a"],
    ["CONFIG", "SET", "timeout", 9],
    ["SELECT", 1],
  ];
  const state = [
    ["CLIENT", "GETNAME"],
    ["CONFIG", "GET", "timeout"],
    ["CLIENT", "INFO"],
  ];
  const after = async (...first: string[][]): Promise<unknown> =>
    (await root.pipeline(...first, ["MULTI"], ...changes, ["EXEC"], ...state)).slice(-4);
  expect(await after(["WATCH", "k"], ["SET", "k", "v"])).toEqual([
    "*-1",
    null,
    ["timeout", "0"],
    expect.stringContaining(" db=0 "),
  ]);
  expect(await after(["WATCH", "k"])).toEqual([
    ["+OK", "+OK", "+OK"],
    "a",
    ["timeout", "9"],
    expect.stringContaining(" db=1 "),
  ]);
});

test("a gossip keyspace lowers WAIT only for a connection that has written to one", async () => {
  const [first] = node.keyspaces();
  vi.spyOn(node, "keyspaces").mockReturnValue([first!, { ...first!, name: "likes", replication: "gossip" }]);
  await root.call("SET", "a", 1);
  expect(await root.call("WAIT", 1, 0)).toBe(1);
  node.lastOptions.positions!.hasMergingWrites = true;
  expect(await root.call("WAIT", 1, 0)).toBe(0);
});

test("WAITAOF counts the disks of a majority, and CLIENT KILL MAXAGE spares young clients", async () => {
  expect(await root.call("WAITAOF", 1, 2, 0)).toEqual([1, 1]);
  expect(await root.call("WAITAOF", 2, 0, 0)).toMatch(/^-ERR value is out of range/);
  await logIn("reader");
  await logIn("reader");
  Object.assign([...running.server.clients.values()].at(-1)!, { connectedAt: 0 });
  expect(await root.call("CLIENT", "KILL", "MAXAGE", 3600)).toBe(1);
});
