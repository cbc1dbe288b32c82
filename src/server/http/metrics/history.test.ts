import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { MetricsHistory } from "../../history/series.ts";
import { defaultOptions } from "../../options/table.ts";
import { memoryLog, TestClient } from "../../resp/client.testkit.ts";
import { type RunningServer, startServer } from "../../start-server.ts";

const dataDir = mkdtempSync(join(tmpdir(), "kvorum-history-"));
let server: RunningServer;

beforeAll(async () => {
  const options = defaultOptions({ respPort: 0, httpPort: 0, peerPort: 0, dataDir });
  server = await startServer(options, memoryLog().log, "test");
  await new Promise<void>((resolve) => server.node.whenReady(resolve));
});

afterAll(async () => {
  await server.close();
  rmSync(dataDir, { recursive: true });
});

const ask = (path: string, init?: RequestInit): Promise<Response> =>
  fetch(`http://${server.addresses.http}${path}`, init);
const history = async (query: string): Promise<MetricsHistory> =>
  (await (await ask(`/v1/history?${query}`)).json()) as MetricsHistory;

test("requests over RESP and HTTP, and the resources of the process, are in the history", async () => {
  const client = await TestClient.connect(server.addresses.resp!);
  await client.call("SET", "a", "1");
  client.socket.destroy();
  await ask("/v1/keyspaces/default/keys/a");
  for (const metric of ["writeP50", "readP50", "reads", "cpu", "memory", "diskFree"] as const)
    await expect
      .poll(async () => (await history("range=1h")).total[metric].some(Boolean), { interval: 300 })
      .toBe(true);
});

test("sampling survives a process without file descriptors", async () => {
  const usage = vi.spyOn(process, "memoryUsage").mockImplementation(() => {
    throw new Error("EMFILE");
  });
  onTestFinished(() => usage.mockRestore());
  // An exception in the timer would fail the run.
  await expect.poll(() => usage.mock.calls.length).toBeGreaterThan(0);
});

test.each([
  ["", 1000, 300],
  ["range=15m&node=n1", 1000, 900],
  ["range=16m", 10_000, 96],
  ["range=1d", 60_000, 1440],
  ["step=1m", 60_000, 5],
  ["until=2020-01-31T12:00Z", 60_000, 5],
])("?%s has steps of %i ms", async (query, step, count) => {
  const answer = await history(query);
  expect([answer.step, answer.total.reads.length, answer.from % step]).toEqual([step, count, 0]);
});

test.each([
  ["history?range=25h", 400, "24h in steps of 1m"],
  ["history?range=1h&step=1s", 400, "15m in steps of 1s"],
  ["history?step=7s", 400, "steps of 10s"],
  ["history?until=1800000000", 400, "(not seconds) since 1970"],
  ["history?until=yesterday", 400, "(not seconds) since 1970"],
  ["history?node=n9", 404, "no node named"],
  ["live?topics=constructor", 400, "history-1s"],
])("%s is refused", async (path, status, words) => {
  const response = await ask(`/v1/${path}`);
  expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(words)]);
});

test("creating the first user ends the streams of anonymous clients", async () => {
  const stream = await ask("/v1/live?topics=history-1s");
  const user = {
    name: "root",
    password: "correct horse battery",
    grants: [{ keyspace: "*", role: "admin" }],
  };
  const body = JSON.stringify({ type: "user-put", ...user });
  const post = { method: "POST", headers: { "content-type": "application/json" }, body };
  await expect.poll(async () => (await ask("/v1/admin", post)).status).toBe(401);
  expect(await stream.text()).toMatch(/event: history-1s\n.*event: end\ndata: \{"code":"unauthenticated"/s);
  expect((await ask("/v1/history")).status).toBe(401);
});
