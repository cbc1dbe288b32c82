/** `kvorum verify` against a real HTTP endpoint. */
import { Socket } from "node:net";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { Verification } from "../../../api/admin.ts";
import { groupId } from "../../../core/ids.ts";
import { type FakeNode, fakeNode } from "../../../server/http/fake-node.testkit.ts";
import { type HttpServer, startHttpServer } from "../../../server/http/http-server.ts";
import { memoryLog } from "../../../server/resp/client.testkit.ts";
import { Security } from "../../../server/security/security.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";

let node: FakeNode;
let server: HttpServer;

beforeEach(async () => {
  node = fakeNode();
  const { log } = memoryLog();
  const security = new Security({ node, log });
  const options = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], security };
  server = await startHttpServer(node, options, log);
});

afterEach(() => server.close());

async function verify(
  replicas: Verification["replicas"],
  ...args: string[]
): Promise<{ code: number; out: string; err: string }> {
  const equal = replicas.every(({ state }) => state === "equal");
  const verification = { group: groupId(1), equal, replicas };
  node.adminResult = { ok: true, detail: "compared", verification };
  const { run, out, err } = fakeProcess();
  const code = await run("verify", ...args, "--url", `http://127.0.0.1:${server.address.port}`);
  return { code, out: out(), err: err() };
}

const EQUAL = { state: "equal", records: 7, detail: null } as const;

test("a line for each shard, and exit code 0, when all replicas are equal", async () => {
  const { code, out } = await verify([
    { node: "n1", ...EQUAL },
    { node: "n2", ...EQUAL },
  ]);
  const groups = node.state.keyspaces.flatMap(({ shardList }) => shardList.map(({ group }) => group));
  expect(node.adminRequests).toEqual([...groups, 0].map((group) => ({ type: "verify", group })));
  expect(out.trim().split("\n")).toEqual(
    groups.map((_, shard) => `default/${shard}  equal  n1 n2  7 records`),
  );
  expect(code).toBe(0);
});

test("a replica that is wrong, or was not compared, is named, and the exit code says so", async () => {
  const wrong = await verify([
    { node: "n1", ...EQUAL },
    { node: "n2", state: "wrong", records: 6, detail: null },
    { node: "n3", state: "unknown", records: null, detail: "it did not answer" },
  ]);
  expect(wrong.out).toContain("default/0  n1 equal  n2 wrong  n3 unknown (it did not answer)");
  expect(wrong.err).toContain("default/0");
  expect(wrong.code).toBe(1);
});

test("a long comparison is not cut off as an idle connection", async () => {
  const limits = vi.spyOn(Socket.prototype, "setTimeout");
  onTestFinished(() => limits.mockRestore());
  const admin = node.admin.bind(node);
  const timeouts: (number | undefined)[] = [];
  vi.spyOn(node, "admin").mockImplementation((request, done) => {
    const sockets = limits.mock.contexts as Socket[];
    timeouts.push(sockets.findLast(({ localPort }) => localPort === server.address.port)?.timeout);
    admin(request, done);
  });
  await verify([{ node: "n1", ...EQUAL }]);
  expect(new Set(timeouts)).toEqual(new Set([0]));
});

test("an election is waited for", async () => {
  const running = verify([{ node: "n1", ...EQUAL }]);
  const equal = node.adminResult;
  node.adminResult = { ok: false, code: "no-leader", message: "it has no leader" };
  await expect.poll(() => node.adminRequests.length).toBeGreaterThan(0);
  node.adminResult = equal;
  expect(await running).toMatchObject({ code: 0, err: "" });
});

test("a repair goes on under a new leader, and names what it has repaired before", async () => {
  const keys = [
    { key: "a", state: "repaired" },
    { key: "b", state: "differs" },
  ] as const;
  const attempts = [{ remains: true, isInterrupted: true, keys, notes: [] }];
  vi.spyOn(node, "admin").mockImplementation((_, done) => {
    const damage = attempts.pop() ?? { remains: false, keys: [], notes: [] };
    done({ ok: true, detail: "", verification: { group: groupId(1), equal: true, replicas: [], damage } });
  });
  expect(await verify([], "--repair")).toMatchObject({
    code: 0,
    err: expect.stringMatching(/^  "a"  repaired.*\n$/),
  });
});

test("a keyspace that does not exist is refused", async () => {
  const { code, err } = await verify([], "nowhere");
  expect([code, node.adminRequests]).toEqual([2, []]);
  expect(err).toContain('no keyspace "nowhere"');
});

test.each([
  ["damaged", [], undefined, 1],
  ["recounted", ["--repair", "--prefer", "n1"], { prefer: ["n1"] }, 0],
] as const)("a %s key of equal replicas is named on standard error", async (state, flags, repair, code) => {
  const damage = { remains: code === 1, keys: [{ key: "cart:7", state }], notes: [] };
  const verification = { group: groupId(1), equal: true, replicas: [{ node: "n1", ...EQUAL }], damage };
  const running = verify([], ...flags);
  node.adminResult = { ok: true, detail: "compared", verification };
  const result = await running;
  expect(result.code).toBe(code);
  expect(result.err).toContain(`"cart:7"  ${state}`);
  expect(result.out).not.toContain("cart:7");
  expect(node.adminRequests[0]).toEqual({ type: "verify", group: expect.any(Number), repair });
});

test("--prefer is refused without --repair, and for an unknown node", async () => {
  expect((await verify([], "--prefer", "n1")).err).toContain("--prefer needs --repair");
  expect((await verify([], "--repair", "--prefer", "n9")).err).toContain('there is no node "n9"');
  expect(node.adminRequests).toEqual([]);
});

test("a catalog that was not compared on all nodes fails the command", async () => {
  vi.spyOn(node, "admin").mockImplementation((request, done) => {
    const { group } = request as Extract<typeof request, { type: "verify" }>;
    done({ ok: true, detail: "", verification: { group, equal: group !== 0, replicas: [] } });
  });
  expect(await verify([])).toMatchObject({ code: 1, err: expect.stringContaining("when all nodes are up") });
});

test("a node that has not started does not say that nothing is quarantined", async () => {
  const { run, out } = fakeProcess();
  const code = await run("quarantine", "--url", `http://127.0.0.1:${server.address.port}`);
  expect([node.status().quarantine, code, out()]).toEqual([undefined, 1, ""]);
});
