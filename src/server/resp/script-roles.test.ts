/** Roles hold for whatever a script does, and for tracking. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { AdminRequest } from "../../node/api.ts";
import { defaultOptions } from "../options.ts";
import { Passwords } from "../security/password.ts";
import { ADMIN } from "../security/security.testkit.ts";
import { type RunningServer, startServer } from "../start-server.ts";
import { memoryLog, TestClient } from "./client.testkit.ts";

const directory = mkdtempSync(join(tmpdir(), "kvorum-script-roles-"));
const PUBLISH = ["EVAL", "return redis.call('publish', 'c', 'm')", "1", "own:k"];
let server: RunningServer;
let ann: TestClient;

beforeAll(async () => {
  const options = defaultOptions({ dataDir: join(directory, "n1"), respPort: 0, httpPort: 0, peerPort: 0 });
  server = await startServer(options, memoryLog().log, "0.0.0-test");
  await new Promise<void>((ready) => server.node.whenReady(ready));
  const verifier = await new Passwords().verifierOf(Buffer.from("secret"));
  const requests: AdminRequest[] = [
    { type: "keyspace-create", spec: { name: "own", shards: 1 } },
    { type: "keyspace-create", spec: { name: "seen", shards: 1 } },
    { type: "user-set", name: "root", verifier, grants: ADMIN },
    {
      type: "user-set",
      name: "ann",
      verifier,
      grants: [
        { keyspace: "own", role: "write" },
        { keyspace: "seen", role: "read" },
      ],
    },
  ];
  for (const request of requests)
    expect(await new Promise((done) => server.node.admin(request, done))).toMatchObject({ ok: true });
  ann = await TestClient.connect(server.addresses.resp!);
  await ann.call("AUTH", "ann", "secret");
});

afterAll(async () => {
  await ann.close();
  await server.close();
  rmSync(directory, { recursive: true });
});

test.each([
  [["EVAL", "return redis.call('set', 'own:other', 1)", "1", "own:k"], /^\+OK/],
  [["EVAL", "return redis.call('get', 'secret')", "1", "own:k"], /non local key/],
  [["EVAL", "return 'ran'", "1", "seen:k"], /^-NOPERM/],
  [["EVAL_RO", "return 'ran'", "1", "seen:k"], /^ran/],
  [["EVAL_RO", "return redis.call('del', KEYS[1])", "1", "seen:k"], /read-only/],
  [["EVAL_RO", "return redis.call('get', 'secret')", "0"], /^-NOPERM/],
  [PUBLISH, /can't publish/],
  [["EVAL", "return redis.call('spublish', 'c', 'm')", "1", "own:k"], /can't publish/],
  [["MONITOR"], /^-NOPERM/],
  [["SCRIPT", "FLUSH"], /^-NOPERM/],
  [["FUNCTION", "LIST"], /^-NOPERM/],
  [["FUNCTION", "FLUSH"], /^-NOPERM/],
])("%j", async (command, reply) => {
  expect(await ann.call(...command)).toMatch(reply);
});

test("tracking tells only of keys that the user may read, and only that user", async () => {
  const connect = (): Promise<TestClient> => TestClient.connect(server.addresses.resp!);
  const [root, cache] = [await connect(), await connect()];
  const [, id] = await root.pipeline(
    ["AUTH", "root", "secret"],
    ["CLIENT", "ID"],
    ["MGET", "secret", "own:k", "seen:k"],
  );
  await cache.call("HELLO", 3, "AUTH", "ann", "secret");
  expect(await cache.call("CLIENT", "TRACKING", "ON", "REDIRECT", id as number)).toMatch(/^-NOPERM/);
  await cache.call("CLIENT", "TRACKING", "ON", "BCAST");
  for (const key of ["secret", "seen:k"]) await root.call("SET", key, 1);
  expect(await cache.read()).toEqual({ push: ["invalidate", ["seen:k"]] });
  await Promise.all([root.close(), cache.close()]);
});

test("within MULTI too", async () => {
  expect((await ann.pipeline(["MULTI"], PUBLISH, ["EXEC"]))[2]).toEqual([
    expect.stringContaining("can't publish"),
  ]);
});

test("patterns of SORT do not leave the keyspace", async () => {
  await ann.pipeline(["RPUSH", "own:ids", "1"], ["SET", "own:name1", "one"]);
  expect(await ann.call("SORT", "own:ids", "GET", "own:name*")).toEqual(["one"]);
  expect(await ann.call("SORT", "own:ids", "GET", "secret*")).toMatch(/^-ERR SORT cannot read .secret1/);
});
