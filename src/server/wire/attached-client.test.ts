import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { FrameStream } from "../../api/socket/frame-stream.ts";
import { decodeChannelNotice, encodeChannelRequest } from "../../api/wire/channel-messages.ts";
import {
  type ClientMessage,
  decodeNodeMessage,
  encodeClientMessage,
  type NodeMessage,
} from "../../api/wire/messages.ts";
import { joined } from "../../core/encoding/pieces.ts";
import type { GroupId } from "../../core/ids.ts";
import { SEEN_ELSEWHERE } from "../../core/replication/seen.ts";
import type { Failure } from "../../core/reply.ts";
import { call } from "../../data/data.testkit.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { MANY_VALUES, MAX_VALUES } from "../options/heap.ts";
import { memoryLog, type RunningServer, startServer } from "../resp/client.testkit.ts";
import { FakeNode } from "../resp/fake-node.testkit.ts";
import { quickPasswords, makeUser } from "../security/security.testkit.ts";
import { Security } from "../security/security.ts";
import { Throttle } from "../security/throttle.ts";
import { AttachedClient, type AttachedHost } from "./attached-client.ts";
import { unanswered } from "./counted-operation.ts";

const { log } = memoryLog();
let node: FakeNode;
let running: RunningServer;
let opened: Socket[] = [];

beforeEach(async () => {
  node = new FakeNode();
  running = await startServer({ node });
});

afterEach(async () => {
  vi.useRealTimers();
  for (const socket of opened) socket.destroy();
  opened = [];
  await running.close();
});

/** An attached client that sees messages. */
class Attached {
  readonly received: NodeMessage[] = [];
  readonly socket: Socket;
  readonly stream: FrameStream;
  closed = false;
  #waiting: (() => void)[] = [];

  constructor(socket: Socket) {
    this.socket = socket;
    this.stream = new FrameStream(socket, {
      onFrame: (frame) => {
        this.received.push(decodeNodeMessage(frame));
        this.#wake();
      },
      onDrain: () => undefined,
      onProblem: (problem) => {
        throw new Error(problem);
      },
      onClose: () => {
        this.closed = true;
        this.#wake();
      },
    });
  }

  send(message: ClientMessage): void {
    this.stream.send(encodeClientMessage(message));
  }

  command(id: number, group: GroupId, ...words: [string, ...string[]]): void {
    const { spec, args } = call(...words);
    const operation: Operation = { kind: "command", spec, args };
    const write = spec.access === "write";
    const request = {
      id,
      group,
      write,
      consistency: "linearizable",
      atLeast: 0,
      maxStaleness: null,
      quorum: null,
      ack: null,
      timeout: 5000,
      operation,
    } as const;
    this.send({ type: "request", request });
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      if (this.closed) throw new Error("the node closed the connection");
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

async function greet(...lines: string[]): Promise<{ socket: Socket; answer: string; rest: Buffer }> {
  const [host, port] = running.server.address!.split(":");
  const socket = connect({ host: host!, port: Number(port) });
  opened.push(socket);
  socket.write(lines.map((line) => `${line}\r\n`).join(""));
  let answer = "";
  while (answer.split("\r\n").length <= lines.length) {
    answer += await new Promise<string>((resolve) =>
      socket.once("data", (chunk) => resolve(chunk.toString("latin1"))),
    );
  }
  const end = answer.lastIndexOf("\r\n") + 2;
  return { socket, answer: answer.slice(0, end), rest: Buffer.from(answer.slice(end), "latin1") };
}

async function attach(...before: string[]): Promise<Attached> {
  const { socket, rest } = await greet(...before, "KVORUM ATTACH 1");
  const client = new Attached(socket);
  socket.emit("data", rest);
  return client;
}

const replies = ({ received }: Attached) => received.flatMap((m) => (m.type === "reply" ? [m] : []));

test("earlier RESP commands are answered in RESP, then the connection switches to frames", async () => {
  const { socket, answer, rest } = await greet("SET a 1", "INCR a", "KVORUM ATTACH 1");
  expect(answer).toBe("+OK\r\n:2\r\n+OK\r\n");
  const client = new Attached(socket);
  socket.emit("data", rest);
  client.command(1, node.groupOf("a"), "get", "a");
  await client.until(() => client.received.length > 0);
  expect(replies(client)).toMatchObject([{ id: 1, reply: Uint8Array.of(50), seen: 7 }]);
});

test("an answer without a position in the named shard says so where slots move", async () => {
  const client = await attach();
  vi.spyOn(node, "execute").mockImplementation((_call, _options, done) => done(null, null));
  vi.spyOn(node, "hasMovingSlots").mockReturnValueOnce(false).mockReturnValueOnce(true);
  for (const id of [1, 2]) client.command(id, node.groupOf("a"), "get", "a");
  await client.until(() => replies(client).length === 2);
  expect(replies(client).map(({ seen }) => seen)).toEqual([0, SEEN_ELSEWHERE]);
});

test("requests are answered out of order, so a blocked one delays no other", async () => {
  const client = await attach();
  node.held = [];
  client.command(1, node.groupOf("a"), "get", "a");
  await expect.poll(() => node.held!.length).toBe(1);
  const [waits] = node.held;
  node.held = null;
  client.command(2, node.groupOf("b"), "incr", "b");
  await client.until(() => client.received.length > 0);
  expect(replies(client)).toMatchObject([{ id: 2, reply: 1 }]);
  waits!();
  await client.until(() => client.received.length > 1);
  expect(replies(client)[1]).toMatchObject({ id: 1, reply: null });
});

test("a node that starts tells no topology before it knows the catalog; calls are answered meanwhile", async () => {
  const waiting: (() => void)[] = [];
  node.whenReady = (callback) => void waiting.push(callback);
  const client = await attach();
  const { group } = node.shards()[0]!;
  client.send({ type: "topology" });
  client.command(7, group, "get", "a");
  await client.until(() => client.received.length > 0);
  expect(client.received.map(({ type }) => type)).toEqual(["reply"]);
  for (const callback of waiting) callback();
  await client.until(() => client.received.length > 1);
  expect(client.received[1]).toMatchObject({ type: "topology" });
});

test("the topology says where the nodes and the shards are", async () => {
  const client = await attach();
  client.send({ type: "topology" });
  await client.until(() => client.received.length > 0);
  const [message] = client.received;
  const expected = { nodes: [expect.objectContaining({ resp: expect.any(String) })] };
  expect(message).toMatchObject({ type: "topology", topology: expected });
  const keyspaces = message?.type === "topology" ? message.topology.keyspaces : [];
  expect(keyspaces.map(({ name, shardList }) => [name, shardList.length])).toEqual([
    ["default", 4],
    ["other", 2],
  ]);
});

test("a watch sends pages of changes between replies, and ends when the server closes", async () => {
  const client = await attach();
  const group = node.groupOf("a");
  client.send({ type: "watch", number: 7, group, from: null, prefix: new Uint8Array(0) });
  await client.until(() => client.received.length === 1);
  client.command(1, group, "set", "a", "1");
  client.command(2, group, "set", "a", "2");
  await client.until(() => client.received.length >= 4);
  client.send({ type: "watch-more", number: 7 });
  await running.close();
  await expect.poll(() => client.closed).toBe(true);
  const told = client.received.filter(({ type }) => type.startsWith("watch-"));
  expect(told.at(0)).toMatchObject({ type: "watch-start", number: 7 });
  expect(told.at(1)).toMatchObject({ type: "watch-events", number: 7 });
  expect(told.at(-1)).toMatchObject({ type: "watch-end", code: "closing" });
  expect(node.watches.count).toBe(0);
});

test("a reply too large for a frame becomes an error, and the connection stays open", async () => {
  const client = await attach();
  const group = node.groupOf("{h}1");
  const size = 1024 * 1024;
  client.command(1, group, "set", "{h}1", "x".repeat(size));
  await client.until(() => client.received.length === 1);
  client.command(9, group, "mget", ...Array.from({ length: 56 }, () => "{h}1"));
  client.command(10, group, "strlen", "{h}1");
  await client.until(() => client.received.length === 3);
  const byId = new Map(replies(client).map((reply) => [reply.id, reply.reply]));
  expect((byId.get(9) as Failure).code).toBe("too-large");
  expect(byId.get(10)).toBe(size);
});

test.for(["reads", "leaves"])(
  "a large read is refused while replies fill the room, until their client %s",
  async (how) => {
    await running.close();
    running = await startServer({ node, options: { maxBufferedBytes: 16 << 20 } });
    const room = running.server.shared.transfers.replies;
    const [slow, other] = [await attach(), await attach()];
    const [group, size] = [node.groupOf("{h}1"), 1 << 20];
    const ask = async (...words: [string, ...string[]]): Promise<unknown> => {
      const id = replies(other).length + 1;
      other.command(id, group, ...words);
      await other.until(() => replies(other).length === id);
      return replies(other).at(-1)!.reply;
    };
    await ask("set", "{h}1", "x".repeat(size));
    slow.stream.pause();
    slow.command(1, group, "mget", ...Array<string>(40).fill("{h}1"));
    await expect.poll(() => room.fits(size)).toBe(false);
    expect(await ask("get", "{h}1")).toMatchObject({ code: "overloaded" });
    expect(await ask("strlen", "{h}1")).toBe(size);
    expect(await ask("getset", "{h}1", "y".repeat(size))).toHaveLength(size);
    if (how === "reads") slow.stream.resume();
    else slow.socket.resetAndDestroy();
    await expect.poll(() => room.fits(Infinity)).toBe(true);
    expect(await ask("get", "{h}1")).toHaveLength(size);
  },
);

test("a malformed frame closes only the sender's connection", async () => {
  const client = await attach();
  client.stream.send(Uint8Array.of(99, 1, 2));
  await expect.poll(() => client.closed).toBe(true);
  expect(running.server.stats.protocolErrors).toBe(1);
});

test("an administrative request of over 64 KiB is not parsed", async () => {
  const client = await attach();
  client.send({ type: "admin", id: 1, request: Array<string>(30_000).fill("") });
  await expect.poll(() => client.closed).toBe(true);
});

test("a large request is refused while those of other clients fill the heap", async () => {
  const [first, second] = [await attach(), await attach()];
  const large = ["exists", ...Array<string>(MANY_VALUES).fill("a")] as const;
  const elsewhere = MAX_VALUES - 2 * MANY_VALUES;
  unanswered.values += elsewhere;
  node.held = [];
  first.command(1, node.groupOf("a"), ...large);
  await expect.poll(() => node.held).toHaveLength(1);
  second.command(1, node.groupOf("a"), "exists", "a");
  second.command(2, node.groupOf("a"), ...large);
  await expect.poll(() => replies(second)).toMatchObject([{ id: 2, reply: { code: "overloaded" } }]);
  node.release();
  await second.until(() => replies(second).length === 2);
  expect((unanswered.values -= elsewhere)).toBe(0);
});

test("another protocol version is refused, and the connection stays in RESP", async () => {
  const { answer } = await greet("KVORUM ATTACH 99", "PING");
  expect(answer).toMatch(/^-ERR this node speaks version 1[^\r]*\r\n\+PONG\r\n$/);
});

test("attaching needs a login, and every later request is authorized", async () => {
  const { passwords } = quickPasswords();
  await running.close();
  running = await startServer({ node, security: new Security({ node, log, passwords }) });
  node.userList = [
    await makeUser(passwords, "ada", "a good password", [{ keyspace: "other", role: "write" }]),
  ];
  const stranger = await greet("KVORUM ATTACH 1");
  expect(stranger.answer).toMatch(/^-NOAUTH/);

  const client = await attach('AUTH ada "a good password"');
  client.command(1, node.groupOf("other:a"), "set", "other:a", "1");
  client.command(2, node.groupOf("a"), "set", "a", "1");
  client.send({ type: "admin", id: 3, request: { type: "keyspace-create", spec: { name: "mine" } } });
  await client.until(() => client.received.length === 3);
  const byId = new Map(client.received.map((m) => ["id" in m ? m.id : 0, m]));
  expect(byId.get(2)).toMatchObject({ reply: { code: "forbidden" } });
  expect(byId.get(3)).toMatchObject({ result: { ok: false, code: "forbidden" } });
  expect(byId.get(1)).toMatchObject({ reply: { text: "OK" } });

  client.send({ type: "topology" });
  await client.until(() => client.received.length === 4);
  const told = client.received.pop()!;
  expect(told.type === "topology" && told.topology.keyspaces.map(({ name }) => name)).toEqual(["other"]);

  const taken = { type: "user-put", name: "ada", password: "mine from now on" };
  client.send({ type: "admin", id: 5, request: taken });
  await client.until(() => client.received.length === 4);
  expect(client.received[3]).toMatchObject({ id: 5, result: { ok: false, code: "forbidden" } });

  node.userList = [];
  node.userList = [await makeUser(passwords, "bob", "another password", [])];
  client.command(4, node.groupOf("other:a"), "get", "other:a");
  await client.until(() => client.received.length === 5);
  expect(client.received[4]).toMatchObject({ reply: { code: "unauthenticated" } });
  client.send({ type: "topology" });
  await expect.poll(() => client.closed).toBe(true);
});

test("a server that closes answers what is under way, and nothing more", async () => {
  const client = await attach();
  node.held = [];
  client.command(1, node.groupOf("a"), "incr", "a");
  await expect.poll(() => node.held!.length).toBe(1);
  const stopped = running.close();
  client.command(2, node.groupOf("a"), "incr", "a");
  node.release();
  await stopped;
  await expect.poll(() => client.closed).toBe(true);
  expect(replies(client).map(({ id }) => id)).toEqual([1]);
});

test("the node closes its end of the connection when a client has closed its own", async () => {
  const [host, port] = running.server.address!.split(":");
  const socket = connect({ host: host!, port: Number(port), allowHalfOpen: true });
  opened.push(socket);
  socket.write("KVORUM ATTACH 1\r\n");
  await once(socket, "data");
  socket.end().resume();
  await once(socket, "close");
  expect(running.server.stats.connections).toBe(0);
});

test("the first topology waits for a current catalog, but precedes the replies to later requests", async () => {
  const catchUp = vi.spyOn(node.catalog, "catchUp").mockReturnValue();
  const client = await attach();
  client.send({ type: "topology" });
  await vi.waitUntil(() => catchUp.mock.calls.length > 0, { interval: 1 });
  client.command(1, node.groupOf("k"), "get", "k");
  await client.until(() => client.received.some(({ type }) => type === "reply"));
  expect(client.received.map(({ type }) => type)).toEqual(["topology", "reply"]);
});

test("a client is told once that a node gives way, and once that it has returned", async () => {
  const client = await attach();
  const verdicts = [{ 1: [2, 3] }, {}];
  let id = 0;
  for (const fasterNodes of [undefined, verdicts[0], verdicts[0], verdicts[1], verdicts[1]]) {
    Object.assign(node, { fasterNodes });
    client.command(++id, node.groupOf("k"), "get", "k");
    await client.until(() => client.received.filter(({ type }) => type === "reply").length === id);
  }
  const told = client.received.filter((message) => message.type === "topology");
  expect(told.map(({ topology }) => topology.fasterNodes)).toEqual(verdicts);
});

test("a large request without a turn is refused, and holds up nothing behind it", async () => {
  const end = vi.fn<() => void>();
  const tryJoin = vi
    .spyOn(running.server.shared.transfers.typedUploads, "tryJoin")
    .mockReturnValueOnce(null)
    .mockReturnValue({ isWaiting: false, end });
  const client = await attach();
  const group = node.groupOf("k");
  client.command(300, group, "set", "k", "v".repeat(600_000));
  client.command(301, group, "append", "k", "v".repeat(100_000));
  client.command(302, group, "append", "k", "v".repeat(200_000));
  await client.until(() => replies(client).length === 3);
  expect(replies(client)).toMatchObject([
    { id: 300, reply: { code: "overloaded" } },
    { id: 301, reply: 100_000 },
    { id: 302, reply: 300_000 },
  ]);
  expect(tryJoin).toHaveBeenCalledTimes(2);
  expect(end).toHaveBeenCalledOnce();
});

test("a throttled client gets a heartbeat every second, which does not count against its rate", () => {
  vi.useFakeTimers();
  const throttle = new Throttle();
  throttle.configure({ requestsPerSecond: 1 });
  throttle.charge(8, 0);
  const sent: NodeMessage[] = [];
  const ignore = (): void => undefined;
  const host = { node, log, limits: {}, stats: { commands: 0 } } as unknown as AttachedHost;
  const client = new AttachedClient(host, { peer: "", address: "", access: () => null, throttle }, () => ({
    unsentBytes: 0,
    takenBytes: 0,
    send: (frame) => void sent.push(decodeNodeMessage(joined(frame))),
    pause: ignore,
    resume: ignore,
    close: ignore,
    destroy: ignore,
  }));
  const frame = encodeClientMessage({ type: "unwatch", number: 1 });
  client.onFrame(frame);
  vi.advanceTimersByTime(20_000);
  expect(sent).toMatchObject(Array.from({ length: 7 }, () => ({ type: "admin-result", id: 0 })));
  expect(throttle.totals.bytes).toBe(frame.length);
});

test("messages far over a user's rate end its typed and Redis subscriptions, but not its requests", async () => {
  const { passwords } = quickPasswords();
  const ada = await makeUser(passwords, "ada", "secret", [{ keyspace: "*", role: "write" }]);
  node.userList = [
    { ...ada, limits: { bytesPerSecond: 10_000 } },
    { ...ada, name: "bob" },
  ];
  await running.close();
  running = await startServer({ node, security: new Security({ node, log, passwords }) });
  const [subscriber, publisher] = [await running.connect(), await running.connect()];
  await subscriber.pipeline(["AUTH", "ada", "secret"], ["SUBSCRIBE", "news"]);
  const client = await attach("AUTH ada secret");
  const body = encodeChannelRequest({
    type: "subscribe",
    id: 1,
    name: Buffer.from("news"),
    isPattern: false,
  });
  client.send({ type: "channels", body });
  await client.until(() => client.received.length === 1);
  await publisher.pipeline(["AUTH", "bob", "secret"], ["PUBLISH", "news", "x".repeat(300_000)]);
  await publisher.call("PUBLISH", "news", "more");
  client.command(1, node.groupOf("a"), "set", "a", "1");
  await client.until(() => client.received.some(({ type }) => type === "reply"));
  const notices = client.received.flatMap((it) =>
    it.type === "channels" ? [decodeChannelNotice(it.body)] : [],
  );
  expect(notices.at(-1)).toMatchObject({ type: "ended", code: "overloaded" });
  expect(running.server.stats.slowSubscribersClosed).toBe(1);
});

test("a client that reads gets large messages in a row, each as it was", async () => {
  const client = await attach();
  const name = Buffer.from("news");
  const body = encodeChannelRequest({ type: "subscribe", id: 300, name, isPattern: false });
  client.send({ type: "channels", body });
  await client.until(() => client.received.length === 1);
  const messages = [1, 2, 3].map((fill) => Buffer.alloc(16 << 20, fill));
  for (const message of messages) node.channels.tellHere(name, message);
  const isSame = (received: NodeMessage, at: number): boolean => {
    const notice = received.type === "channels" ? decodeChannelNotice(received.body) : null;
    return notice?.type === "message" && notice.id === 300 && messages[at]!.equals(notice.message);
  };
  await client.until(() => client.received.length >= 3);
  expect(client.received.slice(1, 3).map(isSame)).toEqual([true, true]);
  await client.until(() => client.received.length === 4);
  expect(isSame(client.received[3]!, 2)).toBe(true);
});
