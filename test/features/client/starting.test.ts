/** Logins at a node that joins, and at one that restarts without its peer. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { connect as connectByWeb } from "../../../src/entries/browser.ts";
import { connect } from "../../../src/entries/client.ts";
import { defaultOptions, type ServerOptions } from "../../../src/server/options/table.ts";
import { memoryLog, TestClient } from "../../../src/server/resp/client.testkit.ts";
import { Passwords } from "../../../src/server/security/password.ts";
import { type RunningServer, startServer } from "../../../src/server/start-server.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

const PASSWORD = "a long password";
const BASIC = { authorization: `Basic ${btoa(`ada:${PASSWORD}`)}` };

const ready = ({ node }: RunningServer): Promise<void> => new Promise((done) => node.whenReady(done));

async function statusOf(
  { addresses }: RunningServer,
  path: string,
  headers = {},
  method = "GET",
): Promise<number> {
  const response = await fetch(`http://${addresses.http}${path}`, { headers, method });
  await response.arrayBuffer();
  return response.status;
}

async function replyOf({ addresses }: RunningServer, ...command: string[]): Promise<unknown> {
  const client = await TestClient.connect(addresses.resp!);
  return client.call(...command).finally(() => client.socket.destroy());
}

async function consoleAt({ addresses }: RunningServer): Promise<Record<string, string>> {
  const response = await fetch(`http://${addresses.http}/v1/console/login`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "ada", password: PASSWORD }),
  });
  return { "kvorum-console": ((await response.json()) as { token: string }).token };
}

test("a node without the current users admits nobody, and never calls a valid password wrong", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-starting-"));
  const servers: RunningServer[] = [];
  vi.stubGlobal("WebSocket", WebSocket);
  onTestFinished(async () => {
    vi.unstubAllGlobals();
    await Promise.all(servers.map((server) => server.close()));
    rmSync(directory, { recursive: true });
  });
  const start = async (name: string, more: Partial<ServerOptions> = {}): Promise<RunningServer> => {
    const options = {
      name,
      respPort: 0,
      httpPort: 0,
      peerPort: 0,
      dataDir: join(directory, name),
      defaultShards: 1,
      insecure: true,
      ...more,
    };
    servers.push(await startServer(defaultOptions(options), memoryLog().log, "test"));
    return servers.at(-1)!;
  };

  const founder = await start("n1");
  await ready(founder);
  const verifier = await new Passwords({ N: 16, r: 8, p: 1 }).verifierOf(Buffer.from(PASSWORD));
  const user = {
    type: "user-set",
    name: "ada",
    verifier,
    grants: [{ keyspace: "*", role: "admin" }],
  } as const;
  expect(await new Promise((done) => founder.node.admin(user, done))).toMatchObject({ ok: true });
  await expect.poll(() => readFileSync(join(directory, "n1/identity.json"), "utf8")).toContain("hasUsers");
  const clusterId = founder.node.status().cluster;
  await founder.close();

  const peer = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
  const joiner = await start("n2", { join: [peer] });
  for (const command of ["CONFIG SET notify-keyspace-events KEA", "GET a"])
    expect(await replyOf(joiner, ...command.split(" "))).toMatch(/^-CLUSTERDOWN .*is starting: waiting for/);
  expect(await replyOf(joiner, "INFO")).toMatch(/^# Persistence\r\nloading:1\r\n[^#]*$/);
  for (const command of ["SUBSCRIBE news", "PUBLISH news a"])
    await expect(replyOf(joiner, ...command.split(" "))).rejects.toThrow("the connection closed");
  expect(await statusOf(joiner, "/v1/users")).toBe(503);
  expect(await statusOf(joiner, "/v1/status")).toBe(200);
  const login = {
    user: "ada",
    password: PASSWORD,
    keyspaces: {},
    // These clients wait until the founder is back and the node has joined.
    openTimeout: WAIT_LIMIT_MS,
    connectTimeout: WAIT_LIMIT_MS,
  };
  const clients = Promise.all([
    connect(`kvorum://${joiner.addresses.resp}`, login),
    connectByWeb(`http://${joiner.addresses.http}`, login),
  ]);
  const [auth, hello] = await Promise.all([
    replyOf(joiner, "AUTH", "ada", PASSWORD),
    replyOf(joiner, "HELLO", "3", "AUTH", "ada", PASSWORD),
  ]);
  for (const reply of [auth, hello]) expect(reply).toMatch(/^-LOADING /);
  expect(await statusOf(joiner, "/v1/users", BASIC)).toBe(503);

  const restarted = await start("n1", { peerPort: peer.port, clusterId });
  expect(await replyOf(restarted, "PING")).toMatch(/^-NOAUTH/);
  await Promise.all([ready(restarted), ready(joiner)]);
  for (const client of await clients) await client.close();
  expect(await replyOf(joiner, "AUTH", "ada", "not the password")).toMatch(/^-WRONGPASS/);

  const tab = await consoleAt(restarted);
  await expect.poll(() => statusOf(joiner, "/v1/users", tab)).toBe(200);
  await statusOf(joiner, "/v1/console/logout", tab, "POST");
  await expect.poll(() => statusOf(restarted, "/v1/users", tab)).toBe(401);

  await Promise.all([restarted.close(), joiner.close()]);
  const alone = await start("n2", { join: [peer] });
  expect(await statusOf(alone, "/v1/status")).toBe(401);
  await expect.poll(() => replyOf(alone, "AUTH", "ada", PASSWORD)).toBe("+OK");
  expect(await statusOf(alone, "/v1/users", await consoleAt(alone))).toBe(200);
});
