/** The page's client against a scripted gateway, in virtual time. */
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { expectOutput } from "../../../test/output.ts";
import { useConnection, useView } from "../../entries/react.ts";
import type { GatewayMessage } from "../protocol/messages.ts";
import { toWire } from "../protocol/values.ts";
import { connectPage } from "./connect.ts";
import { type App, LIMITS, outcome, REFUSAL, scene, settle, view } from "./page.testkit.ts";

const ABORTED = { code: "aborted", definite: true };
const result = (sequence: number): GatewayMessage => ({ type: "result", sequence, value: sequence });

test("rendering on a server opens no connection and sets no timer", () => {
  const { page, sockets, timers } = scene();
  const List = (): string => `${useView(page.lists, "a").status} ${useConnection(page).pending}`;
  expect(renderToString(createElement(List))).toBe("connecting 0");
  expect([sockets.length, timers.size]).toEqual([0, 0]);
});

test("subscribers share one subscription, and the connection and timers end soon after the last unsubscribes", async () => {
  const { page, list, welcome, sent, pass, timers } = scene();
  list.subscribe(() => undefined)();
  const stop = page.lists.get("a").subscribe(() => undefined);
  await welcome();
  await pass(1000);
  expect([sent("open").length, sent("close").length]).toEqual([1, 0]);
  stop();
  await pass(12_000);
  expect([sent("close").length, timers.size]).toEqual([1, 0]);
});

test("unanswered calls are repeated with their identity and a new token, before those made offline", async () => {
  let tokens = 0;
  const { list, welcome, lose, sent, say } = scene({ token: () => `t${++tokens}` });
  const replies = [list.call.add("a"), list.call.add("b")];
  await welcome();
  const [hello] = sent("hello");
  await say(result(1));
  await lose();
  const item = ["c"];
  replies.push(list.call.add(item));
  item.pop();
  await welcome();
  expect(sent("hello")).toEqual([{ ...hello, token: "t2" }]);
  expect(sent("call")).toMatchObject([
    { sequence: 2, acknowledged: 2, stamp: 0, repeated: true },
    { sequence: 3, acknowledged: 2, stamp: 4000, args: [["c"]] },
  ]);
  await say(result(2), result(3), { type: "renew" });
  expect(await Promise.all(replies)).toEqual([1, 2, 3]);
  expect(sent("token")).toMatchObject([{ token: "t3" }]);
});

test("a silent gateway makes the view offline, and its unchanged parts keep their identity after the reconnect", async () => {
  const { list, welcome, say, pass } = scene();
  const statuses: string[] = [];
  list.subscribe(({ status }) => status === statuses.at(-1) || statuses.push(status));
  await welcome();
  await say(view(1, [{ n: 1 }]));
  const before = list.view!;
  await pass(15_000);
  expect(list.view).toBe(before);
  await welcome();
  await say(view(2, [{ n: 0 }, { n: 1 }]));
  expect(list.view![1]).toBe(before[0]);
  await say({ type: "current", id: 2, current: false });
  await say({ type: "closed", id: 2, error: REFUSAL, retry: false });
  expect(statuses).toEqual(["connecting", "live", "offline", "live", "offline", "closed"]);
  expect(list.view).toBeUndefined();
  await expect(list.read()).rejects.toMatchObject(REFUSAL);
});

test("the pause before connecting again is random, and doubles up to a limit", async () => {
  const { page, sockets, lose } = scene();
  page.subscribe(() => undefined);
  for (let i = 0; i < 6; i++) await lose();
  expect(sockets.map(({ at }) => at % 4000)).toEqual([0, 200, 400, 800, 1600, 2000, 2000]);
});

test("after a drain's goodbye, ten attempts are quick, unless a gateway refuses for another reason or takes the page", async () => {
  const { page, sockets, welcome, say, pass } = scene();
  const bye = (code: string) => say({ type: "bye", error: { ...REFUSAL, code }, retry: true });
  async function pauseAfter(end: () => unknown): Promise<number> {
    await end();
    let pause = 0;
    for (const count = sockets.length; sockets.length === count; pause += 12.5) await pass(12.5);
    return pause;
  }
  page.subscribe(() => undefined);
  await welcome();
  const pauses = [];
  // The same goodbye refuses the attempts, and must not renew them.
  while (pauses.length < 12) pauses.push(await pauseAfter(() => bye("closing")));
  expect(pauses).toEqual([...Array<number>(10).fill(12.5), 200, 400]);

  for (const end of [() => bye("overloaded"), () => welcome().then(() => sockets.at(-1)!.events.onClose())]) {
    await welcome();
    await pass(2000);
    expect([await pauseAfter(() => bye("closing")), await pauseAfter(end)]).toEqual([12.5, 200]);
  }
});

/** A live page whose gateway has just said goodbye. Each token takes until it is given. */
async function drained() {
  const asked: ((token: string) => void)[] = [];
  const made = scene({ token: () => new Promise<string>((resolve) => void asked.push(resolve)) });
  const { page, sockets, welcome, say, pass, sent } = made;
  const bye = (code: string, retry = true) => say({ type: "bye", error: { ...REFUSAL, code }, retry });
  page.subscribe(() => undefined);
  sockets[0]!.events.onOpen();
  asked[0]!("first");
  await welcome();
  asked.length = 0;
  await bye("closing");
  /** Resolves to the token of the next attempt, which has to be a quick one. */
  async function attempt(): Promise<unknown> {
    const count = sockets.length;
    await pass(12.5);
    sockets[count]!.events.onOpen();
    await settle();
    return (sent("hello")[0] as { token: string } | undefined)?.token;
  }
  return { ...made, asked, bye, attempt };
}

test("quick attempts ask for one token, and use the last until that has come", async () => {
  const { asked, bye, attempt } = await drained();
  expect(await attempt()).toBe("first");
  await bye("closing");
  asked[0]!("second");
  expect(await attempt()).toBe("second");
  await bye("closing");
  expect([await attempt(), asked.length]).toEqual(["second", 1]);
});

test("a token that comes after the quick login renews it", async () => {
  const { asked, attempt, say, sent } = await drained();
  await attempt();
  const login = { visitor: "ada", byToken: true, key: "me" };
  await say({ type: "welcome", revision: 1, ...login, time: 0, heartbeat: 5000, limits: LIMITS });
  asked[0]!("second");
  await settle();
  expect([sent("token"), asked.length]).toEqual([[{ type: "token", token: "second" }], 1]);
});

test("the refusal of a reused token leads to a fresh one at once, whose refusal counts", async () => {
  const { page, asked, bye, attempt, sent } = await drained();
  await attempt();
  await bye("unauthenticated", false);
  expect([await attempt(), page.status]).toEqual([undefined, "offline"]);
  asked[1]!("fresh");
  await settle();
  expect(sent("hello")).toMatchObject([{ token: "fresh" }]);
  await bye("unauthenticated", false);
  expect(page.status).toBe("closed");
});

test("after reconnect, no token from before is used", async () => {
  const { page, asked, sockets, sent } = await drained();
  asked[0]!("second");
  page.reconnect();
  sockets.at(-1)!.events.onOpen();
  asked[1]!("bob");
  await settle();
  expect(sent("hello")).toMatchObject([{ token: "bob" }]);
});

test.each(["view", "result"])(
  "a predicted effect is shown exactly once if a new connection brings the %s first",
  async (first) => {
    const { list, welcome, say, lose } = scene();
    const shown = new Set<string | undefined>();
    list.subscribe((snapshot) => snapshot.pending + shown.size > 0 && shown.add(snapshot.view?.join()));
    await welcome();
    await say(view(1, []));
    void list.optimistic((items) => [...items, "a?"]).add("a");
    await say(view(1, ["x"]));
    await lose();
    await welcome();
    const answers = [view(2, ["x", "a"]), result(1)];
    for (const message of first === "view" ? answers : answers.reverse()) await say(message);
    expect([...shown]).toEqual(["a?", "x,a?", "x,a"]);
  },
);

test("a prediction is dropped when its call fails, or when it throws", async () => {
  const errors: unknown[] = [];
  const { list, welcome, say } = scene({ onError: (error) => errors.push(error) });
  list.subscribe(() => undefined);
  await welcome();
  await say(view(1, []));
  const refused = outcome(list.optimistic((items) => [...items, "a"]).add("a"));
  void list.optimistic(() => JSON.parse("")).add("b");
  void list.optimistic((items) => [...items, "c"]).add("c");
  expect(list.view).toEqual(["a", "c"]);
  await say({ type: "failed", sequence: 1, error: REFUSAL });
  expect([list.view, await refused, errors]).toMatchObject([["c"], REFUSAL, [{ name: "SyntaxError" }]]);
});

test.each([
  ["another login", "aborted"],
  ["a refused login", "forbidden"],
  ["the timeout", "unreachable"],
  ["close", "aborted"],
])("after %s, a call that was sent fails as unknown, and an unsent one as %s", async (end, code) => {
  const { page, list, welcome, lose, say, pass, sent } = scene({ timeout: 5000 });
  const replies = [outcome(list.call.add(1))];
  await welcome();
  await lose();
  replies.push(outcome(list.call.add(2)));
  if (end === "another login") await welcome("bob");
  else if (end === "a refused login") await say({ type: "bye", error: REFUSAL, retry: false });
  else if (end === "close") page.close();
  else await pass(5000);
  expect(await Promise.all(replies)).toMatchObject([
    { code: "unknown", definite: false },
    { code, definite: true },
  ]);
  expect([sent("call"), page.pending]).toEqual([[], 0]);
});

test("after reconnect, the next visitor makes calls and does not see the view of the last", async () => {
  const { page, list, welcome, say, sent } = scene();
  list.subscribe(() => undefined);
  await welcome();
  await say(view(1, ["secret"]));
  page.reconnect();
  void list.call.add(1);
  await welcome("bob");
  expect([list.view, page.visitor, sent("call").length]).toEqual([undefined, "bob", 1]);
});

test("a page sends nothing to a gateway that names no revision, and keeps its calls for another", async () => {
  const { page, list, welcome, sent, pass, sockets } = scene();
  void list.call.add(1);
  await settle();
  sockets[0]!.events.onMessage(JSON.stringify([{ type: "welcome", visitor: "ada", limits: LIMITS }]));
  await settle();
  expect([page.status, page.error?.code, sent("call")]).toEqual(["offline", "outdated", []]);
  await pass(1000);
  await welcome("ada", LIMITS, true);
  expect(sent("call")).toHaveLength(1);
});

test("queued calls are sent within the gateway's limits, and one that cannot be sent does not fail the others", async () => {
  const { list, welcome, say, sent, pass, sockets } = scene({ maxPending: 101 });
  const refused = [list.call.add(() => 1), list.call.add("é".repeat(500))];
  for (let i = 0; i < 100; i++) void list.call.add(i);
  const errors = Promise.all([...refused, list.call.add(1)].map(outcome));
  await welcome("ada", { ...LIMITS, rate: 10 });
  expect(await errors).toMatchObject([
    { code: "invalid-value" },
    { code: "too-large" },
    { code: "overloaded" },
  ]);
  expect(sent("call")).toHaveLength(16);
  for (let second = 0; second < 10; second++) {
    await say({ type: "ping", mark: 0, time: 1000 * second });
    await pass(1000);
  }
  expect(sent("call")).toHaveLength(64);
  expect(sockets[0]!.frames.filter(({ length }) => length > LIMITS.frameBytes)).toEqual([]);
});

test("a stream asks for more as it is read, is cancelled by break, and fails 10 s after its connection", async () => {
  const { list, welcome, say, sent, lose, pass } = scene();
  const [first, second] = [list.call.tell(), list.call.tell()];
  await welcome();
  for (const sequence of [1, 2])
    await say(...Array.from({ length: 32 }, (_, value) => ({ type: "item" as const, sequence, value })));
  for await (const item of first) if (item === 20) break;
  await settle();
  expect([sent("more"), sent("cancel")]).toMatchObject([[{ sequence: 1, count: 16 }], [{ sequence: 1 }]]);
  await lose();
  for (let value = 0; value < 32; value++) expect(await second.next()).toEqual({ done: false, value });
  await pass(10_000);
  await expect(second.next()).rejects.toMatchObject({ code: "unknown" });
});

test("the latest announced state is sent on each connection, and events only while connected", async () => {
  const { list, welcome, say, sent, lose } = scene();
  const heard: unknown[] = [];
  list.announce(1);
  list.onEvent((data, from) => heard.push([data, from?.visitor]));
  list.announce(2);
  for (const id of [1, 2]) {
    expect(list.emit("early")).toBe(false);
    await welcome();
    await say(view(id, []), { type: "present", id, delta: ["=", [{ key: "k", visitor: "bob" }]] });
    list.emit("hi");
    await say({ type: "event", id, from: "k", data: "ho" });
    expect([sent("announce"), sent("emit"), heard.pop()]).toMatchObject([
      [{ id, state: 2 }],
      [{ data: "hi" }],
      ["ho", "bob"],
    ]);
    await lose();
  }
});

test.each([
  ["a token", (user: string) => user, true],
  ["a token that takes a while", (user: string) => Promise.resolve(user), true],
  ["cookies", () => undefined, false],
])("with %s, a queued call never runs as the visitor who logs in next", async (_login, tokenOf, byToken) => {
  for (const before of ["never connected", "idle"])
    for (const reconnects of [true, false]) {
      let user = "ada";
      const { page, list, welcome, lose, pass, sent } = scene({ token: () => tokenOf(user) });
      if (before === "idle") {
        const stop = page.subscribe(() => undefined);
        await welcome("ada", LIMITS, byToken);
        stop();
        await pass(11_000);
      }
      const first = outcome(list.call.add(1));
      await lose();
      const second = outcome(list.call.add(2));
      await pass(1);
      user = "bob";
      if (reconnects) page.reconnect();
      await welcome("bob", LIMITS, byToken);
      expect(await Promise.all([first, second])).toMatchObject([ABORTED, ABORTED]);
      expect(sent("call")).toEqual([]);
    }
});

test.each([
  ["its token is unchanged", { token: "t" }, true],
  ["the gateway reads no credentials", {}, true],
  ["the option visitor names them", { visitor: () => "ada" }, false],
])(
  "a call made before the first login outlasts failed attempts to connect: %s",
  async (_case, options, byToken) => {
    const { list, welcome, lose, sent } = scene(options);
    void outcome(list.call.add(1));
    await lose();
    void outcome(list.call.add(2));
    await lose();
    await welcome("ada", LIMITS, byToken);
    expect(sent("call")).toHaveLength(2);
  },
);

test.each([{}, { token: "t" }])(
  "with a cookie and the options %j, a call before the first login belongs to the attempt that is under way, and to no later one",
  async (options) => {
    const [lucky, unlucky] = [scene(options), scene(options)];
    void outcome(lucky.list.call.add(1));
    await lucky.welcome("ada", LIMITS, false);
    expect(lucky.sent("call")).toHaveLength(1);
    const reply = outcome(unlucky.list.call.add(1));
    await unlucky.lose();
    await unlucky.welcome("bob", LIMITS, false);
    expect([await reply, unlucky.sent("call")]).toMatchObject([ABORTED, []]);
  },
);

test("a sent call is not repeated as another visitor who now has the same token", async () => {
  const { list, welcome, lose, sent } = scene({ token: "t" });
  const reply = outcome(list.call.add(1));
  await welcome("guest 1", LIMITS, true);
  await lose();
  await welcome("guest 2", LIMITS, true);
  expect([await reply, sent("call")]).toMatchObject([{ code: "unknown" }, []]);
});

test("a call made for a visitor other than the connection's causes a new login", async () => {
  let user = "ada";
  const { page, list, welcome, sent, sockets } = scene({ visitor: () => user });
  page.subscribe(() => undefined);
  await welcome();
  user = "bob";
  void list.call.add(1);
  await welcome("bob");
  expect(JSON.stringify(sockets[0]!.frames)).not.toContain("call");
  expect(sent("call")).toHaveLength(1);
});

test("a logout drops views, predictions and unread items at once, and the announced state is not sent for the next visitor", async () => {
  const { page, list, welcome, say, sent, lose } = scene();
  list.subscribe(() => undefined);
  list.announce(1);
  const stream = list.call.tell();
  await welcome();
  await say(view(1, ["secret"]), { type: "item", sequence: 1, value: 1 });
  await say({ type: "present", id: 1, delta: ["=", [{ key: "k" }]] });
  void outcome(list.optimistic((items) => [...items, "predicted"]).add(1));
  expectOutput(/The login may have changed/);
  page.reconnect();
  expect([list.view, list.present]).toEqual([undefined, []]);
  await expect(stream.next()).rejects.toMatchObject({ code: "unknown" });
  await lose();
  await welcome("bob");
  await say(view(2, []));
  expect([list.view, sent("announce"), sent("call")]).toEqual([[], [], []]);
});

test("a change to any part of a view is gone in the next view, which shares the untouched parts", async () => {
  const { list, welcome, say } = scene();
  const parts = [[2, 1], new Map([[1, { n: 1 }]]), new Set([1]), new Date(0)] as [
    number[],
    Map<number, { n: number }>,
    Set<number>,
    Date,
  ];
  list.subscribe(() => undefined);
  await welcome();
  await say(view(1, toWire([parts, ["untouched"], -1])), {
    type: "present",
    id: 1,
    delta: ["=", [{ key: "k" }]],
  });
  const changes: ((all: typeof parts) => unknown)[] = [
    (all) => all[0].sort(),
    (all) => all.reverse(),
    (all) => all[1].get(1)!.n++,
    (all) => all[1].delete(1),
    (all) => all[2].add(2),
    (all) => all[3].setHours(5),
    (all) => all.pop(),
  ];
  const untouched = list.view![1];
  for (const [step, change] of changes.entries()) {
    change(list.view![0] as typeof parts);
    expect(list.view![0]).not.toEqual(parts);
    expect((await list.read())[0]).toEqual(parts);
    await say({ type: "view", id: 1, delta: { 2: step } });
    expect(list.view).toEqual([parts, untouched, step]);
    expect(list.view![1]).toBe(untouched);
  }
  (list.present as unknown[]).pop();
  await say({ type: "present", id: 1, delta: { 0: { 1: "l" } } });
  expect(list.present).toEqual([{ key: "l" }]);
});

test("a list that the page has sorted follows its object into that order, and out of it", async () => {
  const { list, welcome, say } = scene();
  list.subscribe(() => undefined);
  await welcome();
  for (const numbers of [
    [2, 1],
    [1, 2],
    [2, 1],
  ]) {
    await say(view(1, numbers));
    expect(list.view).toEqual(numbers);
    (list.view as number[]).sort();
  }
});

test("a difference applies to the bytes that were sent, also after they were changed or transferred", async () => {
  const { list, welcome, say } = scene();
  list.subscribe(() => undefined);
  await welcome();
  await say(view(1, toWire([Uint8Array.of(1, 2, 3)])));
  const append = { type: "view", id: 1, delta: { 0: { 1: ["+", 4, 0, btoa("\x04")] } } } as const;
  for (const change of [
    (bytes: Uint8Array) => bytes.reverse(),
    ({ buffer }: Uint8Array) => structuredClone(buffer, { transfer: [buffer as ArrayBuffer] }),
  ]) {
    change(list.view![0] as Uint8Array);
    await say(append);
    expect([list.status, list.view]).toEqual(["live", [Uint8Array.of(1, 2, 3, 4)]]);
  }
});

test("a prediction may change its view in place, and what it adds stays the application's own", async () => {
  const errors: unknown[] = [];
  const { list, welcome, say } = scene({ onError: (error) => errors.push(error) });
  list.subscribe(() => undefined);
  await welcome();
  await say(view(1, [0]));
  const draft = { text: "a" };
  void list.optimistic((items) => [...items, draft]).add(draft);
  void list.optimistic((items) => (items as unknown[]).reverse()).add(1);
  await say(view(1, [0, { text: "a" }]), result(1));
  draft.text = "";
  expect([list.view, errors]).toEqual([[{ text: "a" }, 0], []]);
  await say(view(1, [0, { text: "a" }]), result(2));
  expect(list.view).toEqual([0, { text: "a" }]);
});

test("without crypto, every call fails and says why", async () => {
  vi.stubGlobal("crypto", undefined);
  onTestFinished(() => void vi.unstubAllGlobals());
  const { call } = connectPage<App>("http://app.test/kvorum", {
    socket: () => expect.unreachable(),
  }).lists.get("a");
  for (const item of [1, 2]) await expect(call.add(item)).rejects.toThrow(/getRandomValues/);
});

test.each([
  [401, false],
  [200, true],
])(
  "a login in front of the gateway is reported as such: status %i, redirected: %s",
  async (status, value) => {
    const fetch = async () =>
      Object.defineProperty(new Response("<html>", { status }), "redirected", { value });
    const page = connectPage<App>("http://app.test/kvorum", { transport: "http", fetch });
    onTestFinished(page.close);
    await new Promise((resolve) => page.subscribe(resolve));
    expect(page.error?.code).toBe("unauthenticated");
  },
);

test("read rejects if the view throws", async () => {
  const { list, welcome, say } = scene();
  const read = outcome(list.read());
  await welcome();
  await say({ type: "closed", id: 1, error: { ...REFUSAL, code: "internal" }, retry: true });
  expect(await read).toMatchObject({ code: "internal" });
});

test("a token function that throws an unprintable value takes the page offline", async () => {
  const { page, sockets } = scene({ token: () => Promise.reject(Object.create(null)) });
  page.subscribe(() => undefined);
  sockets.at(-1)!.events.onOpen();
  await settle();
  expect([page.status, page.error?.message]).toEqual(["offline", "No token could be had"]);
});

test("a call is not sent as another visitor if the option visitor changes during the login", async () => {
  let user = "ada";
  const { page, list, welcome, sent } = scene({ visitor: () => user });
  const reply = outcome(list.call.add(1));
  user = "bob";
  await welcome("ada");
  page.reconnect();
  await welcome("bob");
  expect(sent("call")).toEqual([]);
  expect(await reply).toMatchObject({ code: "unknown" });
});

test.each([
  ["is sent again with a later token", "first", 1, []],
  ["is reported once if the token has changed by then", "other", 0, [ABORTED]],
])("an announcement from before the first login %s", async (_case, next, announcements, reported) => {
  let token = "first";
  const errors: unknown[] = [];
  const { list, welcome, lose, say, sent } = scene({
    token: () => token,
    onError: (error) => errors.push(error),
  });
  list.subscribe(() => undefined);
  list.announce(1);
  token = next;
  for (const id of [1, 2]) {
    await lose();
    await welcome("ada", LIMITS, true);
    await say(view(id, []));
    expect(sent("announce")).toHaveLength(announcements);
    token = "second";
  }
  expect(errors).toMatchObject(reported);
});

test.each(["call", "prediction", "two predictions"])("a listener's %s is made once", async (kind) => {
  const { list, welcome, say, sent } = scene();
  const shown: unknown[] = [];
  list.subscribe(({ view }) => shown.push(view));
  const answer = (): void => {
    if (list.view?.[0] !== "offer") return;
    void (kind === "call" ? list.call : list.optimistic((items) => [...items, "seen"])).add("seen");
  };
  const listeners = kind === "two predictions" ? [answer, answer] : [answer];
  for (const listener of listeners) list.subscribe(listener);
  await welcome();
  shown.length = 0;
  await say(view(1, toWire(["offer"])));
  expect(shown.at(-1)).toEqual(["offer", ...(kind === "call" ? [] : listeners.map(() => "seen"))]);
  await say(view(1, toWire([])), ...listeners.map((_, at) => result(at + 1)));
  expect([sent("call").length, shown.at(-1)]).toEqual([listeners.length, []]);
});

test("pending runs the listeners of the connection, unless they have called, and not those of an object", async () => {
  const { page, list, welcome, say, sent } = scene();
  const counts: number[] = [];
  const listener = vi.fn<() => void>();
  list.subscribe(listener);
  page.subscribe(({ pending }) => counts.push(pending));
  page.subscribe(({ status }) => status === "live" && [list.call.add(1), list.call.add(2)]);
  await welcome();
  listener.mockClear();
  await say(result(1));
  await say(result(2));
  expect([sent("call").length, counts.slice(-3), listener.mock.calls]).toEqual([2, [2, 1, 0], []]);
});

test("a listener of the connection hears of pending again once its own call has ended", async () => {
  const { page, list, welcome, say } = scene();
  const counts: number[] = [];
  let hasCalled = false;
  page.subscribe(({ status, pending }) => {
    counts.push(pending);
    if (status === "live" && !hasCalled) hasCalled = Boolean(list.call.add(1));
  });
  await welcome();
  await say(result(1));
  void list.call.add(2);
  await say(result(2));
  expect(counts.slice(-2)).toEqual([1, 0]);
});

test("the listeners of many objects call one after another", async () => {
  const { page, welcome, say } = scene();
  const ids = Array.from({ length: 20 }, (_, at) => at + 1);
  let [depth, deepest] = [0, 0];
  for (const list of ids.map((id) => page.lists.get(`${id}`)))
    list.subscribe((snapshot) => {
      deepest = Math.max(deepest, ++depth);
      if (snapshot.view) void list.call.add(1);
      depth--;
    });
  await welcome();
  await say(...ids.map((id) => view(id, toWire([]))));
  expect([page.pending, deepest]).toEqual([20, 1]);
});
