import { afterEach, beforeEach, expect, test } from "vitest";
import { MISSED } from "../../../node/network/channels/guarantees.ts";
import { FakeNode } from "../../resp/fake-node.testkit.ts";
import { TestEndpoint } from "../data/endpoint.testkit.ts";

let node: FakeNode;
let endpoint: TestEndpoint;
beforeEach(async () => {
  node = new FakeNode();
  endpoint = await TestEndpoint.open(node);
});
afterEach(() => endpoint.close());

const ask = (method: string, path: string, body?: object) =>
  endpoint.ask(method, `/../channels/${path}`, body);
const listen = (query: string) => fetch(`${endpoint.url}/v1/channels/listen?${query}`);

/** Ends the stream by closing the endpoint. */
async function heard(stream: Response): Promise<[string, unknown][]> {
  const [text] = await Promise.all([stream.text(), endpoint.close()]);
  return [...text.matchAll(/event: (\w+)\n(?:id: .*\n)?data: (.*)/g)].map(([, name, data]) => [
    name!,
    JSON.parse(data!),
  ]);
}

test("a pattern subscription receives messages of matching channels, binary ones too", async () => {
  const stream = await listen("pattern=news:*");
  const sent = { channel: "news:ä", message: { base64: "/wo=" } };
  expect((await ask("POST", "publish", sent)).json()).toEqual({ receivers: 1 });
  expect((await ask("POST", "publish", { channel: "b", message: "x".repeat(1e5) })).json()).toEqual({
    receivers: 0,
  });
  expect(await heard(stream)).toMatchObject([
    ["start", {}],
    ["message", sent],
    ["end", { code: "closing" }],
  ]);
});

test("messages over the rate limit are counted", async () => {
  const stream = await listen("channel=c&rate=1");
  for (const message of "abc") node.channels.tellHere(Buffer.from("c"), Buffer.from(message));
  expect((await heard(stream)).slice(1, -1)).toMatchObject([
    ["message", { message: "a" }],
    ["dropped", { count: 2 }],
    ["gap", { reason: "overflow" }],
  ]);
});

test("a listener of notifications is told when some were missed", async () => {
  const stream = await listen("channel=__keyevent@0__:set");
  node.channels.interruptHere("__keyevent@0__:", "notification");
  expect(await stream.text()).toContain("may have missed messages");
});

test("missed messages end the stream with a gap, and a client that reconnects is told again", async () => {
  const first = await listen("channel=c");
  node.channels.interruptHere("", MISSED);
  const text = await first.text();
  expect(text).toMatch(/event: gap\ndata: {"reason":"interrupted"}\n\nevent: end\n/);
  const headers = { "last-event-id": /^id: (.+)/m.exec(text)![1]! };
  const second = await fetch(`${endpoint.url}/v1/channels/listen?channel=c`, { headers });
  expect((await heard(second)).map(([name]) => name)).toEqual(["start", "gap", "end"]);
});

test("a reader gets several large messages in a row", async () => {
  const reader = (await listen("channel=c")).body!.getReader();
  const message = Buffer.alloc(9 << 20, "x");
  for (let i = 0; i < 3; i++) node.channels.tellHere(Buffer.from("c"), message);
  for (let bytes = 0; bytes < 3 * message.length;) {
    const chunk = Buffer.from((await reader.read()).value!);
    expect(chunk.includes("dropped")).toBe(false);
    bytes += chunk.length;
  }
  await reader.cancel();
});

test("a listener that leaves is unsubscribed, and one without a name is refused", async () => {
  const stream = await listen("channel=c");
  expect(node.channels.describe().channels).toBe(1);
  await stream.body!.cancel();
  await expect.poll(() => node.channels.describe().channels).toBe(0);
  for (const query of ["", "channel=a&pattern=b", "channel=a&rate=0"])
    expect((await ask("GET", `listen?${query}`)).status).toBe(400);
});

test("pages of subscriptions have each name with the prefix once, in order", async () => {
  const names = Array.from({ length: 50 }, (_, i) => `ä${(i * 37) % 50}`);
  const listener = { onMessage: () => undefined, onInterrupted: () => undefined };
  for (const name of [...names, "other"]) node.channels.subscribe(Buffer.from(name), listener);
  node.channels.subscribePattern(Buffer.from("ä*"), listener);
  const listed: unknown[] = [];
  for (let cursor: string | null = "e"; cursor !== null;) {
    const answer = await ask("GET", `subscriptions?prefix=ä&limit=4&cursor=${cursor}`);
    const page = answer.json() as { subscriptions: unknown[]; cursor: string | null };
    listed.push(...page.subscriptions);
    ({ cursor } = page);
  }
  expect(listed).toEqual([
    { name: "ä*", subscribers: 0, pattern: true },
    ...names.sort().map((name) => ({ name, subscribers: 1, pattern: false })),
  ]);
});
