/** People who try to get in over HTTP, and users who try to do more than they may. */
import { once } from "node:events";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { EMPTY_CATALOG } from "../../../node/catalog/state.ts";
import type { ReplicaStatus } from "../../../api/status.ts";
import type { Grant } from "../../../api/users.ts";
import { groupId, nodeId } from "../../../core/ids.ts";
import { memoryLog } from "../../resp/client.testkit.ts";
import type { Passwords } from "../../security/password.ts";
import { ADMIN, makeUser, quickPasswords } from "../../security/security.testkit.ts";
import { Security } from "../../security/security.ts";
import { newSecret, tokenOf } from "../../security/token.ts";
import { AdministeredNode } from "../administered-node.testkit.ts";
import { type HttpServer, startHttpServer } from "../http-server.ts";

const SECRET = "correct horse battery";

let node: AdministeredNode;
let passwords: Passwords;
let server: HttpServer;
let port: number;
const { log, lines } = memoryLog();

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  lines.length = 0;
  node = new AdministeredNode({ atOnce: true });
  passwords = quickPasswords().passwords;
  const security = new Security({ node, log, passwords });
  const options = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], security };
  server = await startHttpServer(node, options, log);
  port = server.address.port;
});

afterEach(async () => {
  await server.close();
  vi.useRealTimers();
});

/** How often the server checks that the user of an open request may still have its answer. */
const RECHECK_MS = 2000;

async function addUser(name: string, password: string, grants: readonly Grant[]): Promise<void> {
  node.userList = [...node.userList, await makeUser(passwords, name, password, grants)];
}

const basic = (name: string, password: string): string =>
  `Basic ${Buffer.from(`${name}:${password}`).toString("base64")}`;

const ROOT = basic("root", SECRET);
const ADA = basic("ada", "ada's password");

interface Answered {
  readonly status: number;
  readonly text: string;
  readonly headers: IncomingMessage["headers"];
}

/** The path is sent as it is written. */
async function ask(
  method: string,
  path: string,
  authorization?: string,
  body?: string | object,
): Promise<Answered> {
  const headers = {
    ...(authorization === undefined ? {} : { authorization }),
    ...(typeof body === "object" ? { "content-type": "application/json" } : {}),
  };
  const outgoing = httpRequest({ host: "127.0.0.1", port, method, path, headers });
  outgoing.end(typeof body === "object" ? JSON.stringify(body) : body);
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  let text = "";
  for await (const chunk of response) text += String(chunk);
  return { status: response.statusCode!, text, headers: response.headers };
}

const status = async (...args: Parameters<typeof ask>): Promise<number> => (await ask(...args)).status;

const replicaOf = (keyspace: string): ReplicaStatus => ({
  group: groupId(1),
  keyspace,
  shard: 0,
  role: "leader",
  term: 3,
  leader: nodeId(1),
  lastIndex: 9,
  commitIndex: 9,
  appliedIndex: 9,
  voters: [],
  learners: [],
  detail: null,
  lag: {},
  failed: null,
});

describe("a change that ends the caller's own access", () => {
  const put = { type: "user-put", name: "root", password: "another horse battery", grants: ADMIN };

  /** The periodic check of open requests falls between each change and its answer. */
  beforeEach(() => {
    const admin = node.admin.bind(node);
    node.admin = (request, done) =>
      admin(request, (result) => {
        vi.advanceTimersByTime(RECHECK_MS);
        setImmediate(done, result);
      });
  });

  test("is answered: the first user, a new password, and the deletion of one's own user", async () => {
    expect(await status("POST", "/v1/admin", undefined, { ...put, password: SECRET })).toBe(200);
    await addUser("ada", "ada's password", ADMIN);
    expect(await status("POST", "/v1/admin", ROOT, put)).toBe(200);
    expect(await status("POST", "/v1/admin", ADA, { type: "user-delete", name: "ada" })).toBe(200);
    expect(await status("GET", "/v1/status", ADA)).toBe(401);
  });

  test("is answered: a restore of users into an open cluster", async () => {
    const confirmCatalog = (done: (isCurrent: boolean) => void): void => done(true);
    Object.assign(node, { backup: { confirmCatalog, catalog: EMPTY_CATALOG } });
    const users = await Promise.all(["root", "ada"].map((name) => makeUser(passwords, name, SECRET, ADMIN)));
    expect(await ask("POST", "/v1/restore/users", undefined, users)).toMatchObject({
      text: '["root","ada"]',
    });
  });

  test("is refused if that access has ended before its body has arrived", async () => {
    const headers = { "content-type": "application/json", expect: "100-continue" };
    const outgoing = httpRequest({ host: "127.0.0.1", port, method: "POST", path: "/v1/admin", headers });
    await once(outgoing, "continue");
    await addUser("root", SECRET, ADMIN);
    outgoing.end(JSON.stringify(put));
    const [response] = (await once(outgoing, "response")) as [IncomingMessage];
    expect([response.resume().statusCode, node.requests]).toEqual([401, []]);
  });
});

describe("without a login", () => {
  beforeEach(() => addUser("root", SECRET, ADMIN));

  test("only the health routes answer", async () => {
    for (const path of ["/health", "/health/live", "/health/ready"])
      expect([path, await status("GET", path)]).toEqual([path, 200]);
    for (const [method, path] of [
      ["GET", "/"],
      ["GET", "/metrics"],
      ["GET", "/v1/status"],
      ["GET", "/v1/members"],
      ["GET", "/v1/quarantine"],
      ["GET", "/v1/settings"],
      ["GET", "/v1/keyspaces"],
      ["GET", "/v1/users"],
      ["POST", "/v1/admin"],
      ["GET", "/v1/keyspaces/default/keys"],
      ["GET", "/v1/keyspaces/default/keys/x"],
      ["PUT", "/v1/keyspaces/default/keys/x"],
      ["DELETE", "/v1/keyspaces/default/keys/x"],
      ["POST", "/v1/keyspaces/default/batch"],
      ["GET", "/v1/keyspaces/nowhere/keys/x"],
      ["GET", "/nowhere"],
      ["OPTIONS", "/v1/admin"],
    ] as const)
      expect([method, path, await status(method, path)]).toEqual([method, path, 401]);
    const { text, headers } = await ask("GET", "/v1/status");
    expect(JSON.parse(text)).toMatchObject({ error: { code: "unauthenticated", definite: true } });
    expect(headers["www-authenticate"]).toBe('Basic realm="Kvorum", charset="UTF-8"');
    expect(node.requests).toEqual([]);
  });

  test("no spelling of a path bypasses authentication", async () => {
    for (const path of [
      "/%761/status",
      "/v1/%73tatus",
      "/v1/status/",
      "//v1/status",
      "/V1/STATUS",
      "/health/../v1/status",
      "/health/..%2fv1/status",
      "/health%2f..%2fv1%2fstatus",
      "/v1/status?x=/health",
      "/v1/status;/health",
      "http://127.0.0.1/v1/status",
      "/v1/keyspaces//keys/x",
      "/v1/keyspaces/%64efault/keys/x",
    ])
      expect([path, await status("GET", path)]).toEqual([path, 401]);
  });

  test("a request is refused without waiting for its body, however large", async () => {
    const socket = connect(port, "127.0.0.1");
    socket.write(
      `PUT /v1/keyspaces/default/keys/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10000000\r\n\r\n`,
    );
    const [chunk] = (await once(socket, "data")) as [Buffer];
    expect(chunk.toString()).toMatch(/^HTTP\/1.1 401 /);
    socket.destroy();
  });

  test("malformed credentials are refused", async () => {
    for (const header of [
      basic("root", "wrong"),
      basic("root", ""),
      basic("", ""),
      basic("nobody", SECRET),
      `Basic ${Buffer.from(`root${SECRET}`).toString("base64")}`,
      "Basic",
      "Basic !!!",
      `Bearer ${Buffer.from(`root:${SECRET}`).toString("base64")}`,
      `Bearer ${tokenOf("root", newSecret())}`,
      "Bearer ",
      `Digest username="root"`,
    ])
      expect([header, await status("GET", "/v1/status", header)]).toEqual([
        header,
        expect.toSatisfy((code) => code === 401 || code === 429),
      ]);
    expect(node.calls).toBe(0);
  });

  test("password guessing is throttled, and the answer says for how long", async () => {
    for (let i = 0; i < 5; i++)
      expect(await status("GET", "/v1/status", basic("root", `guess ${i}`))).toBe(401);
    const held = await ask("GET", "/v1/status", ROOT);
    expect([held.status, held.headers["retry-after"]]).toEqual([429, "1"]);
    expect(JSON.parse(held.text)).toMatchObject({ error: { code: "throttled", definite: true } });
  });
});

describe("with a login", () => {
  beforeEach(() => addUser("root", SECRET, ADMIN));

  test("an administrator may use every route", async () => {
    expect(await status("GET", "/v1/status", ROOT)).toBe(200);
    expect(await status("GET", "/metrics", ROOT)).toBe(200);
    const byName = { path: "/metrics", headers: { host: "scraped.example", authorization: ROOT } };
    const [scraped] = await once(httpRequest({ host: "127.0.0.1", port, ...byName }).end(), "response");
    expect((scraped as IncomingMessage).resume().statusCode).toBe(200);
    expect(await status("PUT", "/v1/keyspaces/default/keys/x", ROOT, "1")).toBeLessThan(300);
    expect(await status("GET", "/v1/keyspaces/default/keys/x", ROOT)).toBe(200);
    expect(await status("POST", "/v1/admin", ROOT, { type: "keyspace-drop", name: "default" })).toBe(200);
    expect(await status("GET", "/nowhere", ROOT)).toBe(404);
  });

  test("a role in one keyspace grants nothing in another, or for the cluster", async () => {
    await addUser("ada", "ada's password", [{ keyspace: "other", role: "write" }]);
    expect(await status("PUT", "/v1/keyspaces/other/keys/x", ADA, "1")).toBeLessThan(300);
    expect(await status("GET", "/v1/keyspaces/other/keys/x", ADA)).toBe(200);
    expect(await status("GET", "/v1/status", ADA)).toBe(200);
    for (const path of [
      "/v1/keyspaces/default/keys/x",
      "/v1/keyspaces/default/keys",
      "/v1/keyspaces/%64efault/keys/x",
      "/v1/keyspaces/default%2Fkeys/keys/x",
      "/v1/users",
    ])
      expect([path, await status("GET", path, ADA)]).toEqual([path, 403]);
    expect(await status("GET", "/v1/keyspaces/other/../default/keys/x", ADA), "no route at all").toBe(404);
    expect(await status("GET", "/v1/keyspaces/other%2F..%2Fdefault/keys/x", ADA)).toBe(403);
    expect(await status("PUT", "/v1/keyspaces/default/keys/other:x", ADA, "1")).toBe(403);
    for (const request of [
      { type: "keyspace-drop", name: "default" },
      { type: "keyspace-drop", name: "other" },
      { type: "user-put", name: "ada", grants: ADMIN },
      { type: "user-put", name: "root", password: "mine from now on" },
      { type: "user-delete", name: "root" },
      { type: "node-remove", node: "n1" },
    ])
      expect([request, await status("POST", "/v1/admin", ADA, request)]).toEqual([request, 403]);
    expect(node.requests).toEqual([]);
  });

  test("a reader cannot write", async () => {
    await addUser("ada", "ada's password", [{ keyspace: "*", role: "read" }]);
    expect(await status("GET", "/v1/keyspaces/default/keys", ADA)).toBe(200);
    expect(await status("PUT", "/v1/keyspaces/default/keys/x", ADA, "1")).toBe(403);
    expect(await status("DELETE", "/v1/keyspaces/default/keys/x", ADA)).toBe(403);
    const batch = { operations: [{ op: "put", key: "x", value: "1" }] };
    expect(await status("POST", "/v1/keyspaces/default/batch", ADA, batch)).toBe(403);
  });

  test("keyspaces without a grant are hidden; the monitoring grant shows no data", async () => {
    await addUser("ada", "ada's password", [{ keyspace: "other", role: "read" }]);
    await addUser("monitor", SECRET, [{ keyspace: "_cluster", role: "read" }]);
    const state = node.status();
    const replicas = ["default", "other", "(system)"].map((keyspace) => replicaOf(keyspace));
    node.status = () => ({ ...state, replicas });
    const MONITOR = basic("monitor", SECRET);
    const told = async (path: string, user: string): Promise<string[]> => {
      const { text } = await ask("GET", path, user);
      return ["default", "other", "(system)"].filter((name) => text.includes(`"${name}"`));
    };
    const everything = ["default", "other", "(system)"];
    for (const path of ["/v1/status", "/metrics"])
      expect([path, await told(path, ADA), await told(path, MONITOR), await told(path, ROOT)]).toEqual([
        path,
        ["other"],
        everything,
        everything,
      ]);
    expect(await told("/v1/keyspaces", ADA)).toEqual(["other"]);
    expect(await told("/v1/keyspaces", MONITOR)).toEqual(["default", "other"]);
    const concurrent = await Promise.all([ROOT, ADA, ROOT].map((user) => told("/metrics", user)));
    expect(concurrent).toEqual([everything, ["other"], everything]);

    expect(await status("GET", "/v1/keyspaces/default/explain", ADA)).toBe(403);
    expect(await status("GET", "/v1/keyspaces/default/explain", MONITOR)).toBe(200);
    for (const path of ["keys", "keys/x", "counters/x", "watch"])
      expect([path, await status("GET", `/v1/keyspaces/default/${path}`, MONITOR)]).toEqual([path, 403]);
    expect(await status("GET", "/v1/users", MONITOR)).toBe(403);
  });

  test("a keyspace administrator administers only that keyspace", async () => {
    await addUser("ada", "ada's password", [{ keyspace: "shop-*", role: "admin" }]);
    const create = (name: string): Promise<number> =>
      status("POST", "/v1/admin", ADA, { type: "keyspace-create", spec: { name } });
    expect(await create("shop-carts")).toBe(200);
    expect(await create("bank")).toBe(403);
    expect(await status("POST", "/v1/admin", ADA, { type: "user-delete", name: "root" })).toBe(403);
  });

  test("a token acts as its own user, and stops working when that is deleted", async () => {
    const secret = newSecret();
    await addUser("front-end", secret, [{ keyspace: "other", role: "read" }]);
    const token = `Bearer ${tokenOf("front-end", secret)}`;
    expect(await status("GET", "/v1/keyspaces/other/keys", token)).toBe(200);
    expect(await status("GET", "/v1/keyspaces/default/keys", token)).toBe(403);
    node.userList = node.userList.filter(({ name }) => name !== "front-end");
    expect(await status("GET", "/v1/keyspaces/other/keys", token)).toBe(401);
  });

  test("a long-running response ends when its user is deleted", async () => {
    await addUser("ada", "ada's password", [{ keyspace: "other", role: "read" }]);
    expect(await status("GET", "/v1/status", ADA)).toBe(200);
    node.held = [];
    const ended = ask("GET", "/v1/keyspaces/other/keys/x", ADA).then(
      () => "answered",
      (error: Error) => error.message,
    );
    await expect.poll(() => node.held?.length).toBe(1);
    node.userList = node.userList.filter(({ name }) => name !== "ada");
    vi.advanceTimersByTime(RECHECK_MS);
    expect(await ended).toBe("socket hang up");
  });

  test("a watch says why it ends when its user may no longer read, or is gone", async () => {
    const grants: readonly Grant[] = [{ keyspace: "other", role: "read" }];
    for (const [code, after] of [
      ["forbidden", async () => addUser("ada", "ada's password", [])],
      ["unauthenticated", async () => undefined],
    ] as const) {
      await addUser("ada", "ada's password", grants);
      const ada = node.userList.at(-1)!;
      const url = `http://127.0.0.1:${port}/v1/keyspaces/other/watch`;
      const stream = await fetch(url, { headers: { authorization: ADA } });
      node.userList = node.userList.filter(({ name }) => name !== "ada");
      await after();
      node.userList = node.userList.map((user) =>
        user.name === "ada" ? { ...user, credential: ada.credential } : user,
      );
      vi.advanceTimersByTime(RECHECK_MS);
      expect(await stream.text()).toMatch(new RegExp(`event: end\nid: .*\ndata: \\{"code":"${code}".*\n\n$`));
      node.userList = node.userList.filter(({ name }) => name !== "ada");
    }
  });

  test("users are made, listed, changed and deleted, and no answer or audit line shows a secret", async () => {
    const texts: string[] = [];
    const admin = async (request: object): Promise<number> => {
      const { status, text } = await ask("POST", "/v1/admin", ROOT, request);
      texts.push(text);
      return status;
    };
    const grants = [{ keyspace: "other", role: "read" }];
    expect(await admin({ type: "user-put", name: "ada", password: "short", grants })).toBe(400);
    expect(await admin({ type: "user-put", name: "ada", grants })).toBe(400);
    expect(await admin({ type: "user-put", name: "ada", password: "ada's password", grants })).toBe(200);
    expect(await status("GET", "/v1/keyspaces/other/keys", ADA)).toBe(200);
    expect(await admin({ type: "user-put", name: "ada", password: "another password" })).toBe(200);
    expect(await status("GET", "/v1/keyspaces/other/keys", ADA), "the old password").toBe(401);
    const list = await ask("GET", "/v1/users", ROOT);
    expect(JSON.parse(list.text)).toEqual([
      { name: "root", grants: ADMIN },
      { name: "ada", grants },
    ]);
    expect(await admin({ type: "user-delete", name: "root" }), "nobody would be left").toBe(409);
    expect(await admin({ type: "user-delete", name: "ada" })).toBe(200);
    const verifiers = node.requests.flatMap((request) =>
      "verifier" in request && request.verifier !== undefined ? [request.verifier] : [],
    );
    expect(verifiers).toHaveLength(2);
    const said = JSON.stringify(lines) + texts.join("") + list.text;
    for (const secret of [SECRET, "ada's password", "another password", ...verifiers])
      expect(said).not.toContain(secret);
    expect(lines.filter(({ fields }) => (fields as { audit?: string }).audit === "change")).toHaveLength(5);
  });
});

describe("before there are users", () => {
  test("localhost creates the first user, who must be an administrator; then login is required", async () => {
    expect(await status("GET", "/v1/status")).toBe(200);
    const root = { type: "user-put", name: "root", password: SECRET };
    expect(await status("POST", "/v1/admin", undefined, { ...root, grants: [] })).toBe(409);
    expect(await status("POST", "/v1/admin", undefined, { ...root, grants: ADMIN })).toBe(200);
    expect(node.requests.at(-1)).toMatchObject({ first: true });
    expect(await status("GET", "/v1/status")).toBe(401);
    expect(await status("GET", "/v1/status", ROOT)).toBe(200);
  });
});

test("a login says that there are no users yet, not that the password is wrong", async () => {
  await server.close();
  const security = new Security({ node, log, passwords, alwaysLogIn: true });
  // The wait for users takes two real seconds; security.test.ts goes through it.
  vi.spyOn(security, "awaitUsers").mockResolvedValue();
  const options = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], security };
  server = await startHttpServer(node, options, log);
  port = server.address.port;
  expect(await ask("GET", "/v1/status", ROOT)).toMatchObject({
    status: 503,
    text: expect.stringContaining("has not loaded the current users"),
  });
  await addUser("ada", "ada's password", []);
  expect((await ask("GET", "/v1/status", ROOT)).text).toContain("Wrong user name, password or token");
});

test("channels take a role in every keyspace, and settling a transaction takes an administrator", async () => {
  await addUser("ada", "ada's password", [{ keyspace: "default", role: "admin" }]);
  await addUser("bob", SECRET, [{ keyspace: "*", role: "read" }]);
  const bob = basic("bob", SECRET);
  expect(await status("GET", "/v1/channels/listen?channel=c", ADA)).toBe(403);
  expect(await status("GET", "/v1/channels/subscriptions", ADA)).toBe(403);
  expect(await status("GET", "/v1/channels/subscriptions", bob)).toBe(200);
  expect(await status("POST", "/v1/channels/publish", bob, { channel: "c", message: "" })).toBe(403);
  expect(await status("POST", "/v1/admin", ADA, { type: "transaction-settle", group: 1, id: "1.1.1" })).toBe(
    403,
  );
});

test.each([
  [{ host: "localhost" }, 200],
  [{ "x-forwarded-for": "192.0.2.1" }, 401],
  [{ forwarded: "for=192.0.2.1" }, 401],
  [{ host: "192.0.2.2" }, 401],
])("a cluster without users answers a local request with the headers %j by %i", async (headers, status) => {
  const answer = await new Promise<IncomingMessage>((done) =>
    httpRequest({ host: "127.0.0.1", port, path: "/v1/status", headers }, done).end(),
  );
  expect(answer.resume().statusCode).toBe(status);
});
