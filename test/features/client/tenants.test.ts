/** Grants for channels and limits of users, at every endpoint of a real node. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import type { AdminRequest } from "../../../src/api/admin.ts";
import type { ChannelGrant, UserSet } from "../../../src/api/users.ts";
import { CLOSE_CODES, WEB_PATH, webProtocols } from "../../../src/api/wire/web.ts";
import { channel, connect, register } from "../../../src/entries/index.ts";
import { usersSchema } from "../../../src/server/backup/repository/manifest.ts";
import { defaultOptions } from "../../../src/server/options/table.ts";
import { memoryLog, TestClient } from "../../../src/server/resp/client.testkit.ts";
import { Passwords } from "../../../src/server/security/password.ts";
import { ADMIN } from "../../../src/server/security/security.testkit.ts";
import { type RunningServer, startServer } from "../../../src/server/start-server.ts";

const directory = mkdtempSync(join(tmpdir(), "kvorum-tenants-"));
const password = "secret";
const both = (pattern: string): ChannelGrant[] => [
  { pattern, role: "subscribe" },
  { pattern, role: "publish" },
];
let server: RunningServer;
let verifier: string;
let users = 0;

async function admin(request: AdminRequest): Promise<void> {
  expect(await new Promise((done) => server.node.admin(request, done))).toMatchObject({ ok: true });
}

/** Who may write the keyspace `a`. */
async function newUser(fields: Partial<UserSet>): Promise<string> {
  const name = `user${++users}`;
  await admin({ type: "user-set", name, verifier, grants: [{ keyspace: "a", role: "write" }], ...fields });
  return name;
}

async function redis(user?: string): Promise<TestClient> {
  const client = await TestClient.connect(server.addresses.resp!);
  onTestFinished(() => void client.close());
  if (user === undefined) return client;
  expect(await client.call("AUTH", user, password)).toBe("+OK");
  return client;
}

async function typed(user: string) {
  const keyspaces = {
    a: register<number>(),
    ours: channel<number>(),
    theirs: channel<number>(),
    events: channel<number>({ name: "__keyevent@0__" }),
  };
  const db = await connect(`kvorum://${server.addresses.resp}`, { user, password, keyspaces });
  onTestFinished(() => db.close());
  return db;
}

const http = (user: string, path: string, body?: object): Promise<Response> =>
  fetch(`http://${server.addresses.http}${path}`, {
    headers: { authorization: `Basic ${btoa(`${user}:${password}`)}`, "content-type": "application/json" },
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });

async function readUntil({ body }: Response, wanted: string): Promise<string> {
  let text = "";
  for await (const chunk of body!) if ((text += Buffer.from(chunk).toString()).includes(wanted)) break;
  return text;
}

async function metric(user: string, name: string): Promise<number> {
  const page = await (await http("root", "/metrics")).text();
  return Number(new RegExp(`kvorum_user_${name}\\{user="${user}"\\} (\\d+)`).exec(page)?.[1]);
}

beforeAll(async () => {
  const options = defaultOptions({ dataDir: join(directory, "n1"), respPort: 0, httpPort: 0, peerPort: 0 });
  server = await startServer(options, memoryLog().log, "0.0.0-test");
  await new Promise<void>((ready) => server.node.whenReady(ready));
  verifier = await new Passwords({ N: 16, r: 8, p: 1 }).verifierOf(Buffer.from(password));
  for (const name of ["a", "b"]) await admin({ type: "keyspace-create", spec: { name, shards: 1 } });
  await admin({ type: "user-set", name: "root", verifier, grants: ADMIN });
  await newUser({ name: "ann", channels: [...both("ours*"), { pattern: "news", role: "subscribe" }] });
});

afterAll(async () => {
  await server.close();
  rmSync(directory, { recursive: true });
});

test.each([
  ["PUBLISH ours:1 m", /^0/],
  ["PUBLISH news m", /NOPERM.*channels/],
  ["SPUBLISH ours:1 m", /^0/],
  ["SPUBLISH theirs m", /NOPERM/],
  ["SUBSCRIBE news", /^subscribe/],
  ["SUBSCRIBE news theirs", /NOPERM/],
  ["SSUBSCRIBE theirs", /NOPERM/],
  ["PSUBSCRIBE ours:x*", /^psubscribe/],
  ["PSUBSCRIBE *", /NOPERM/],
  ["UNSUBSCRIBE theirs", /^unsubscribe/],
  ["EVAL return(redis.call('spublish','theirs','m')) 1 a:k", /can't publish/],
  ["EVAL return(redis.call('pubsub','channels')) 1 a:k", /can't run/],
])("with grants for some channels, %s answers %s", async (line, reply) => {
  expect(String(await (await redis("ann")).call(...line.split(" ")))).toMatch(reply);
});

test("MULTI and scripts publish to granted channels, and EXEC checks the grants again", async () => {
  const name = await newUser({ channels: both("m") });
  const [listener, client] = [await redis(name), await redis(name)];
  await listener.call("SSUBSCRIBE", "m");
  const script = ["EVAL", "return redis.call('spublish', 'm', '1')", 1, "a:k"];
  expect((await client.pipeline(["MULTI"], script, ["SPUBLISH", "m", "2"], ["EXEC"])).at(-1)).toEqual([1, 1]);
  expect((await listener.readMany(2)).join(" ")).toBe("smessage,m,1 smessage,m,2");
  await client.pipeline(["MULTI"], ["PUBLISH", "m", "3"]);
  await admin({ type: "user-set", name, channels: both("other") });
  expect(String(await client.call("EXEC"))).toContain("NOPERM");
});

test("listings leave out the channels of others", async () => {
  const name = await newUser({ channels: both("listed") });
  await (await redis("root")).call("SUBSCRIBE", "listed", "theirs");
  expect(await (await redis(name)).pipeline(["PUBSUB", "CHANNELS"], ["PUBSUB", "NUMSUB", "theirs"])).toEqual([
    ["listed"],
    ["theirs", 0],
  ]);
  expect(await (await http(name, "/v1/channels/subscriptions")).json()).toMatchObject({
    subscriptions: [{ name: "listed" }],
  });
});

test("HTTP and the typed client refuse other channels, without failing messages of the same batch", async () => {
  const publish = (to: string): Promise<Response> =>
    http("ann", "/v1/channels/publish", { channel: to, message: "" });
  const answers = [
    await publish("ours"),
    await publish("news"),
    await http("ann", "/v1/channels/listen?pattern=*"),
  ];
  expect(answers.map(({ status }) => status)).toEqual([200, 403, 403]);
  const db = await typed("ann");
  await expect(db.theirs.subscribe().started()).rejects.toMatchObject({ code: "forbidden" });
  expect(
    await Promise.allSettled([db.ours.publish(0), db.theirs.publish(1), db.ours.publish(2)]),
  ).toMatchObject([{ value: 0 }, { reason: { code: "forbidden" } }, { value: 0 }]);
});

test("a grant for all channels reveals neither the keys nor the gateways of others", async () => {
  const name = await newUser({ channels: both("*") });
  const listener = await redis(name);
  await listener.call("PSUBSCRIBE", "*");
  const stream = await http(name, "/v1/channels/listen?pattern=*");
  const tell = (to: string, text: string): void =>
    server.node.channels.tellHere(Buffer.from(to), Buffer.from(text));
  const events = (await typed(name)).events.topic("del").subscribe();
  await events.started();
  tell("__keyspace@0__:b:hidden", "set");
  tell("__keyevent@0__:set", "b:hidden");
  tell("__keyevent@1__:set", "a:hidden");
  tell("kvorum:keyspace:b:presence", "hidden");
  tell("__keyevent@0__:del", "1");
  tell("__keyevent@0__:set", "a:own");
  expect(await listener.read()).toEqual(["pmessage", "*", "__keyevent@0__:set", "a:own"]);
  expect((await readUntil(stream, "a:own")).match(/event: message/g)).toHaveLength(1);
  await admin({ type: "user-set", name, grants: [{ keyspace: "default", role: "read" }] });
  tell("__keyevent@0__:del", "2");
  expect((await events[Symbol.asyncIterator]().next()).value).toMatchObject({ value: 2 });
});

test("after a revocation, open subscriptions get no message, and those still granted go on", async () => {
  const name = await newUser({ channels: [...both("ours"), ...both("kept")] });
  const [revoked, kept, root] = [await redis(name), await redis(name), await redis("root")];
  await revoked.call("SUBSCRIBE", "ours");
  await kept.call("SUBSCRIBE", "kept");
  const stream = await http(name, "/v1/channels/listen?channel=ours");
  const subscription = (await typed(name)).ours.subscribe();
  await subscription.started();
  await admin({ type: "user-set", name, channels: both("kept") });
  await root.pipeline(["PUBLISH", "ours", "1"], ["PUBLISH", "kept", "2"]);
  expect(await revoked.closed).toEqual([]);
  expect(await kept.read()).toEqual(["message", "kept", "2"]);
  await expect(subscription[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: "forbidden" });
  expect(await readUntil(stream, "forbidden")).not.toContain("event: message");
});

test("all endpoints share the limit of connections, and a closed one makes room", async () => {
  const user = await newUser({ limits: { connections: 1 } });
  const db = await typed(user);
  const page = new WebSocket(`ws://${server.addresses.http}${WEB_PATH}`, webProtocols({ user, password }));
  const [[code], { status }, reply] = await Promise.all([
    once(page, "close"),
    http(user, "/v1/status"),
    redis().then((client) => client.call("AUTH", user, password)),
  ]);
  expect([code, status, reply]).toEqual([
    CLOSE_CODES.throttled,
    429,
    expect.stringContaining("max number of clients"),
  ]);
  expect(await metric(user, "refused_connections_total")).toBe(3);
  db.close();
  expect((await http(user, "/v1/status")).status).toBe(200);
  await (await redis(user)).call("AUTH", "ann", password);
  expect(await metric(user, "connections")).toBe(0);
});

test("a new rate holds back open connections at every endpoint, but no other user, and loses nothing", async () => {
  const name = await newUser({});
  const [client, db] = [await redis(name), await typed(name)];
  await admin({ type: "user-set", name, limits: { bytesPerSecond: 1 } });
  await client.call("SET", "a:counted", "0");
  const numbers = Array.from({ length: 200 }, (_, i) => i + 1);
  const waiting = Promise.all([
    client.pipeline(...numbers.map(() => ["INCR", "a:counted"])),
    http(
      name,
      "/v1/redis/pipeline",
      numbers.map((i) => ["ECHO", i]),
    ).then((response) => response.json()),
    Promise.all(numbers.map((i) => db.a.set(`k${i}`, i))),
  ]);
  await expect.poll(() => metric(name, "waiting_connections"), { timeout: 4000 }).toBe(3);
  expect(await (await redis("ann")).call("MGET", "a:counted", "a:k1")).toEqual(["0", null]);
  expect(await (await http("ann", "/metrics")).text()).not.toContain(name);
  await admin({ type: "user-set", name, limits: { requestsPerSecond: 4000 } });
  const [counted, echoed] = await waiting;
  expect([counted, echoed]).toEqual([numbers, numbers.map((i) => ({ result: String(i) }))]);
  expect(await metric(name, "requests_total")).toBeGreaterThan(600);
});

test("a user is restored with the channels and limits of its backup", async () => {
  const fields = { channels: both("x"), limits: { connections: 3 } };
  const name = `${await newUser(fields)}-restored`;
  const saved = usersSchema.parse([{ ...server.node.users().at(-1), name }]);
  expect((await http("root", "/v1/restore/users", saved)).status).toBe(200);
  expect(server.node.users().at(-1)).toMatchObject({ name, ...fields });
});
