/** What commands show and change of a cluster. */
import { afterEach, describe, expect, it } from "vitest";
import type { NodeStatus } from "../../../api/status.ts";
import { nodeId } from "../../../core/ids.ts";
import { noMembership } from "../../../node/cluster/members.ts";
import { fakeNode } from "../../../server/http/fake-node.testkit.ts";
import { cleanUp, cluster, http, LEADERSHIP, resp } from "../../program.testkit.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";

afterEach(cleanUp);

describe("kvorum status", () => {
  it("combines the status of every node, and names the one that is down", async () => {
    const { url } = await cluster();
    const { run, out } = fakeProcess();
    expect(await run("status", "--url", url)).toBe(0);
    const page = out().replaceAll(/127\.0\.0\.1:\d+/g, "ADDRESS");
    expect(page).toContain("cluster 00112233  2 of 3 nodes ready  kvorum 2.0.0");
    expect(page).toMatch(/^n1 +ready +alive +1 +3 +ADDRESS/m);
    expect(page).toMatch(/^n2 +ready +alive +1\+system +3 +ADDRESS/m);
    expect(page).toMatch(/^n3 +connection refused +suspect/m);
    expect(page).toMatch(/^\(system\) +0 +0 +n2 +2 +12 +n1 0 {2}n2\* {2}n3 \?$/m);
    expect(page).toMatch(/^default +0 +1 +n1 +2 +12 +n1\* {2}n2 0 {2}n3 \?$/m);
    expect(page).toMatch(/^default +1 +2 +n2 +2 +12 +n1 -3 {2}n2\* {2}n3 \?$/m);
  });

  it("shows the leader of the newest term, not a stale leader that was paused", async () => {
    const { url, nodes } = await cluster();
    const [system, first, second] = nodes[0]!.state.replicas;
    const stale = { ...second!, role: "leader", leader: nodeId(1), term: 1, lag: { "2": 0 } };
    nodes[0]!.state = { ...nodes[0]!.state, replicas: [system!, first!, stale] };
    const { run, out } = fakeProcess();
    await run("status", "--url", url);
    expect(out()).toMatch(/^default +1 +2 +n2 +2 +12 +n1 -3 {2}n2\*/m);
  });

  it("says what a node waits for, and which replica stopped itself", async () => {
    const node = fakeNode({
      ready: false,
      waiting: { reason: "a majority of the system group", milliseconds: 3_200 },
    });
    node.state = { ...node.state, replicas: [{ ...node.state.replicas[1]!, failed: "log: EIO" }] };
    const { run, out } = fakeProcess();
    await run("status", "--url", await http(node));
    expect(out()).toContain("n1 waits for a majority of the system group (3 s)");
    expect(out()).toContain("Shard 0 of default stopped at n1: log: EIO");
  });

  it("shows a node that belongs to no cluster yet", async () => {
    const waiting = { reason: "n2 and n3 to answer", milliseconds: 100 };
    const node = fakeNode({
      id: null,
      cluster: null,
      ready: false,
      waiting,
      nodes: [],
      keyspaces: [],
      replicas: [],
    });
    const { run, out } = fakeProcess();
    expect(await run("status", "--url", await http(node))).toBe(4);
    expect(out()).toContain("cluster (none yet)  0 of 1 nodes ready");
    expect(out()).toContain("n1 waits for n2 and n3 to answer");
  });

  it("is JSON for scripts", async () => {
    const { url } = await cluster();
    const { run, out } = fakeProcess();
    await run("status", "--url", url, "--json");
    const view = JSON.parse(out()) as { nodes: { status: unknown }[]; shards: { leader: string }[] };
    expect(view.nodes.map(({ status }) => status === null)).toEqual([false, false, true]);
    expect(view.shards.map(({ leader }) => leader)).toEqual(["n2", "n1", "n2"]);
  });

  it("exits with a distinct code when two of three nodes are down, also with --json", async () => {
    const { url, nodes } = await cluster();
    const alone = nodes[0]!.state;
    const replicas = alone.replicas.map((replica) => ({ ...replica, role: "candidate", leader: null }));
    nodes[0]!.state = { ...alone, replicas, nodes: alone.nodes.slice(0, 1) };
    const { run, out, err } = fakeProcess();
    expect(await run("status", "--url", url, "--json")).toBe(4);
    expect(JSON.parse(out())).toMatchObject({
      shards: [{ leader: null }, { leader: null }, { leader: null }],
    });
    expect(err()).toContain("Shards 0 and 1 of default cannot be served");
  });

  it("asks the next node when the first does not answer", async () => {
    const { url } = await cluster();
    const { run, out } = fakeProcess({ env: { KVORUM_URL: `http://127.0.0.1:2,${url}` } });
    expect(await run("status")).toBe(0);
    expect(out()).toContain("2 of 3 nodes ready");
  });

  it("exits with a distinct code when no node answers, or the server is not Kvorum", async () => {
    const nobody = fakeProcess();
    expect(await nobody.run("status", "--url", "127.0.0.1:2")).toBe(3);
    expect(nobody.err()).toMatch(
      /no node answers at http:\/\/127\.0\.0\.1:2 \(connection refused\)\n.*kvorum dev/,
    );
    const page = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\nhi";
    // For the probe of the port, and for the request.
    const other = await resp(page, page);
    const wrong = fakeProcess();
    expect(await wrong.run("status", "--url", other.address)).toBe(3);
    expect(wrong.err()).toContain("it is not a Kvorum node");
  });

  it("is shown again and again with --watch, until a signal", async () => {
    const { url } = await cluster();
    const terminal = fakeProcess();
    const done = terminal.run("status", "--url", url, "--watch", "0.1s");
    await terminal.printed(/nodes ready[^]*nodes ready/);
    terminal.signal("SIGINT");
    expect(await done).toBe(0);
  });
});

describe("kvorum members", () => {
  it("lists the live members as the answering node sees them", async () => {
    const { run, out } = fakeProcess();
    expect(await run("members", "--url", await http(fakeNode()))).toBe(0);
    expect(out()).toContain("as n1 knows it  0 of 1 alive");
    expect(out()).toMatch(/^n3 +3 +suspect +1\.5 s +2 +127\.0\.0\.1:7432 +#2$/m);
    expect(out()).toContain("n1: well; 0 probes");
    const json = fakeProcess();
    await json.run("members", "--json", "--url", await http(fakeNode()));
    expect(JSON.parse(json.out())).toMatchObject({ name: "n1", members: [{ name: "n3" }] });
  });

  it("fails with a message if the node keeps no membership", async () => {
    const node = fakeNode();
    node.members = () => noMembership("n1");
    const { run, err } = fakeProcess();
    expect(await run("members", "--url", await http(node))).toBe(1);
    expect(err()).toContain("n1 keeps no membership");
  });
});

it("kvorum status --watch redraws in place on a terminal, and never more than fits", async () => {
  const { url } = await cluster();
  const terminal = fakeProcess({ isTTY: true });
  const done = terminal.run("status", "--url", url, "--watch", "0.1s");
  await terminal.printed(/more: make the window taller[^]*more: make the window taller/);
  terminal.signal("SIGINT");
  await done;
  const pages = terminal.out().split("\u001b[H").slice(1);
  expect(pages.length).toBeGreaterThan(1);
  expect(pages.every((page) => page.split("\n").length - 1 === 7 && page.endsWith("\u001b[J"))).toBe(true);
});

/** As if the keyspace had been created with `--replication quorum`. */
const merging = (state: NodeStatus): NodeStatus => ({
  ...state,
  keyspaces: state.keyspaces.map((keyspace) => ({
    ...keyspace,
    replication: "quorum",
    quorum: { r: 1, w: 2, sloppy: true },
    conflicts: "latest",
    shardList: keyspace.shardList.map((shard) => ({ ...shard, leader: null })),
  })),
  replicas: state.replicas.map((replica) =>
    replica.keyspace === "default"
      ? {
          ...replica,
          leader: null,
          role: state.id === 2 ? "catching up" : "holder",
          merging: {
            root: state.id === 2 && replica.shard === 1 ? "00ff" : "00aa",
            exchanges: state.id === 1 ? [] : [{ node: nodeId(1), milliseconds: 7000 }],
            synced: [nodeId(1), nodeId(2), nodeId(3)],
          },
        }
      : replica,
  ),
});

describe("kvorum keyspace", () => {
  it("create uses defaults for omitted options", async () => {
    const { url, nodes } = await cluster();
    const { run, out } = fakeProcess();
    expect(
      await run("keyspace", "create", "carts", "--shards", "4", "--max-value-bytes", "1MiB", "--url", url),
    ).toBe(0);
    expect(out()).toBe("ok  done\n");
    expect(nodes[0]!.adminRequests).toEqual([
      {
        type: "keyspace-create",
        spec: {
          name: "carts",
          replication: "raft",
          shards: 4,
          limits: { maxValueBytes: 1_048_576 },
        },
      },
    ]);
  });

  it("create sends the options of a merging keyspace, and lets the cluster validate them", async () => {
    const { url, nodes } = await cluster();
    const created = async (line: string) => {
      const { run, err } = fakeProcess();
      const code = await run("keyspace", "create", "likes", ...line.split(" "), "--url", url);
      return code === 0 ? nodes[0]!.adminRequests.at(-1) : err();
    };
    expect(await created("--replication quorum --n 3 --r 1 --w 2 --strict --conflicts siblings")).toEqual({
      type: "keyspace-create",
      spec: {
        name: "likes",
        replication: "quorum",
        replicas: 3,
        quorum: { r: 1, w: 2, sloppy: false },
        conflicts: "siblings",
      },
    });
    expect(await created("--replication quorum --sloppy")).toMatchObject({
      spec: { quorum: { sloppy: true } },
    });
    expect(await created("--w 1")).toMatchObject({ spec: { replication: "raft", quorum: { w: 1 } } });
    expect(await created("--placement ring")).toMatchObject({ spec: { placement: "ring" } });
    expect(await created("--placement here")).toContain("one of spread, ring, rendezvous");
    expect(await created("--replication hope")).toContain(
      "Choose one of raft, primary, chain, active, gossip, quorum, paxos, etcd.",
    );
    expect(await created("--replication gossip --conflicts first")).toContain("one of latest, siblings");
    expect(await created("--replication gossip --gossip-mode both --stop-rule coin:4:blind")).toMatchObject({
      spec: { gossip: { mode: "both", stop: "coin", k: 4, feedback: false } },
    });
    expect(await created("--replication gossip --stop-rule coin")).toContain('"coin" is no rule');
    expect(await created("--n 3 --replicas 3")).toContain("--n and --replicas say the same");
  });

  it("explain prints the guarantees of a keyspace", async () => {
    const { url, nodes } = await cluster();
    nodes[0]!.leading = [LEADERSHIP];
    const ordered = fakeProcess();
    expect(await ordered.run("explain", "default", "--url", url)).toBe(0);
    expect(ordered.out()).toMatch(/^default +ordered: raft, 3 replicas, 2 shards$/m);
    expect(ordered.out()).toMatch(/^a read +Reads are linearizable/m);
    expect(ordered.out()).toMatch(/^leaders +Shard 0: n1\. Few requests \(0\.4 a second\): the/m);
    expect(ordered.out()).toMatch(/^ +Shard 1: n2\. The leader did not answer when asked for the reason\.$/m);
    const narrowed = fakeProcess();
    await narrowed.run("explain", "default", "--key", "a", "--url", url);
    expect(narrowed.out()).toMatch(/^leaders +Shard 1: n2/m);
    expect(narrowed.out()).not.toContain("Shard 0");
    nodes[0]!.state = merging(nodes[0]!.state);
    const text = fakeProcess();
    await text.run("explain", "default", "--url", url);
    expect(text.out()).toMatch(/^default +merging: quorum \(r 1, w 2, sloppy\)/m);
    expect(text.out()).toMatch(/^staleness +Not measured yet/m);
    expect(text.out()).toMatch(/^refused +linearizable and sequential reads: /m);
    expect(
      Math.max(
        ...text
          .out()
          .split("\n")
          .map((line) => line.length),
      ),
    ).toBeLessThanOrEqual(100);
    const json = fakeProcess();
    await json.run("explain", "default", "--json", "--url", url);
    expect(JSON.parse(json.out())).toMatchObject({ kind: "merging", quorum: { readsSeeNewest: false } });
    const missing = fakeProcess();
    expect(await missing.run("explain", "defualt", "--url", url)).toBe(1);
    expect(missing.err()).toContain("Did you mean default?");
  });

  it("describe shows a merging keyspace's replicas and if they agree, but no leader or term", async () => {
    const { url, nodes } = await cluster();
    for (const node of nodes) node.state = merging(node.state);
    const described = fakeProcess();
    await described.run("keyspace", "describe", "default", "--url", url);
    expect(described.out()).toMatch(/^ +0 +1 +n1  n2 catching up  n3 unreachable +- +- +7 s  -$/m);
    expect(described.out()).toMatch(/^ +1 +2 +n1  n2 catching up  n3 unreachable +differ/m);
    const status = fakeProcess();
    await status.run("status", "--url", url);
    expect(status.out()).not.toContain("without a leader");
    expect(status.out()).toMatch(/^default +0 +1 +- +- +- +n1  n2 catching up  n3 \?$/m);
  });

  it("lists and describes", async () => {
    const { url } = await cluster();
    const list = fakeProcess();
    await list.run("keyspace", "list", "--url", url);
    expect(list.out()).toMatch(/^default +raft +3 +2 +16 MiB +64 KiB$/m);
    const describe_ = fakeProcess();
    await describe_.run("keyspace", "describe", "default", "--url", url);
    expect(describe_.out()).toContain("A write is acknowledged once 2 of 3 replicas have it on disk.");
    expect(describe_.out()).toMatch(/^ +1 +2 +n2 +n1 n2 n3 +12$/m);
    const missing = fakeProcess();
    expect(await missing.run("keyspace", "describe", "defualt", "--url", url)).toBe(1);
    expect(missing.err()).toContain("there is no keyspace defualt. Did you mean default?");
  });

  it("drop needs --yes, and says how much data it would delete", async () => {
    const { url, nodes } = await cluster();
    const asked = fakeProcess();
    expect(await asked.run("keyspace", "drop", "default", "--url", url)).toBe(2);
    expect(asked.err()).toMatch(/all data of keyspace default \(2 shards on 3 nodes\)[^]*add --yes/);
    expect(nodes[0]!.adminRequests).toEqual([]);
    const sure = fakeProcess();
    expect(await sure.run("keyspace", "drop", "default", "--yes", "--url", url)).toBe(0);
    expect(nodes[0]!.adminRequests).toEqual([{ type: "keyspace-drop", name: "default" }]);
  });

  it("reports the cluster's error, and whether it is definite", async () => {
    const { url, nodes } = await cluster();
    nodes[0]!.adminResult = { ok: false, code: "exists", message: "There is a keyspace carts." };
    const refused = fakeProcess();
    expect(await refused.run("keyspace", "create", "carts", "--url", url)).toBe(1);
    expect(refused.err()).toBe(
      "error: There is a keyspace carts.\n       Choose another name, or change the existing one.\n",
    );
    nodes[0]!.adminResult = { ok: false, code: "timeout", message: "No answer." };
    const unsure = fakeProcess();
    await unsure.run("keyspace", "alter", "carts", "--max-value-bytes", "9", "--url", url);
    expect(unsure.err()).toContain("No answer. (it may have been done all the same)");
  });
});

describe("kvorum node", () => {
  it("lists, and tells how a node is added", async () => {
    const { url } = await cluster();
    const list = fakeProcess();
    await list.run("node", "list", "--url", url);
    expect(list.out()).toMatch(/^n3 +3 +down/m);
    const add = fakeProcess();
    await add.run("node", "add", "n4", "--url", url);
    expect(add.out()).toContain(
      "kvorum serve --name n4 --data-dir n4-data --join 127.0.0.1:7412,127.0.0.1:7422,127.0.0.1:7432",
    );
    const twice = fakeProcess();
    expect(await twice.run("node", "add", "n2", "--url", url)).toBe(1);
    expect(twice.err()).toContain("has a node named n2 already");
  });

  it("removes a node that exists", async () => {
    const { url, nodes } = await cluster();
    const wrong = fakeProcess();
    expect(await wrong.run("node", "remove", "n9", "--url", url)).toBe(2);
    expect(wrong.err()).toMatch(/no node named n9[^]*n1, n2 and n3/);
    const right = fakeProcess();
    expect(await right.run("node", "remove", "n3", "--no-wait", "--url", url)).toBe(0);
    expect(nodes[0]!.adminRequests).toEqual([{ type: "node-remove", node: "n3" }]);
  });

  it("says that a removed node may be stopped only when no group needs its vote", async () => {
    const { url, nodes } = await cluster();
    const impatient = fakeProcess();
    expect(await impatient.run("node", "remove", "n3", "--timeout", "0", "--url", url)).toBe(1);
    expect(impatient.err()).toContain("do not stop n3 yet");

    const { run, out, err, printed } = fakeProcess({ isTTY: true });
    const exit = run("node", "remove", "n3", "--url", url);
    await printed(/ok/);
    const { state } = nodes[0]!;
    const system = { ...state.replicas[0]!, voters: [nodeId(1), nodeId(2)] };
    const left = { ...state, nodes: state.nodes.slice(0, 2) };
    nodes[0]!.state = { ...left, replicas: [{ ...system, outgoing: [nodeId(1), nodeId(3)] }] };
    await expect.poll(err).toContain("at least 1 group");
    expect(out()).not.toContain("may be stopped");
    nodes[0]!.state = { ...left, replicas: [system] };
    expect(await exit).toBe(0);
    expect(out()).toContain("n3 has left the cluster: it may be stopped");
  });

  it("moves the leadership of one group, of the system group, of all", async () => {
    const { url, nodes } = await cluster();
    for (const group of ["2", "system", "all"]) {
      expect(await fakeProcess().run("node", "transfer-leader", group, "--to", "n1", "--url", url)).toBe(0);
    }
    expect(
      nodes[0]!.adminRequests.map(
        (request) => request.type === "transfer-leader" && [request.group, request.to],
      ),
    ).toEqual([
      [2, "n1"],
      [0, "n1"],
      [0, "n1"],
      [2, "n1"],
    ]);
    const already = fakeProcess();
    expect(await already.run("node", "transfer-leader", "1", "--to", "n1", "--url", url)).toBe(0);
    expect(already.out()).toContain("n1 leads group 1 already");
    const unknown = fakeProcess();
    expect(await unknown.run("node", "transfer-leader", "77", "--to", "n1", "--url", url)).toBe(2);
    expect(unknown.err()).toContain("there is no group 77");
  });

  it("says which groups did not move", async () => {
    const { url, nodes } = await cluster();
    nodes[0]!.adminResult = { ok: false, code: "no-leader", message: "No leader." };
    const terminal = fakeProcess();
    expect(await terminal.run("node", "transfer-leader", "all", "--to", "n1", "--url", url)).toBe(1);
    expect(terminal.out()).toContain("no  system group: No leader.\nno  default/1: No leader.\n");
    expect(terminal.err()).toContain("2 groups of 2 did not move");
  });
});
