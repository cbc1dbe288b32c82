/**
 * The hooks of views, rendered by React against a scripted gateway. The components draw nothing, so they need no DOM.
 */
import { act, Activity, Component, createElement, type ReactNode, Suspense } from "react";
import { createRoot } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { connectPage } from "../../entries/page.ts";
import { useSuspenseView, useView, useViews } from "../../entries/react.ts";
import type { AppType } from "../protocol/app.ts";
import type { GatewayMessage, PageMessage } from "../protocol/messages.ts";
import type { SocketEvents } from "../page/options.ts";

type App = AppType<{
  rooms: {
    view: string;
    views: {
      count: { view: number; args: undefined; isList: false };
      search: { view: readonly string[]; args: { word: string }; isList: true };
    };
    methods: { add(): void };
    visitor: string;
    state: never;
    event: never;
  };
}>;

const limits = { frameBytes: 1000, openCalls: 64, rate: 200 };
const WELCOME = {
  type: "welcome",
  revision: 1,
  visitor: "ada",
  byToken: false,
  key: "k",
  time: 0,
  heartbeat: 5000,
  limits,
} as const;
const FORBIDDEN = { code: "forbidden", message: "No.", definite: true };

function scene() {
  vi.stubGlobal("IS_REACT_ACT_ENVIRONMENT", true);
  vi.stubGlobal("window", { HTMLIFrameElement: Array });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const sent: PageMessage[] = [];
  let gateway!: SocketEvents;
  const page = connectPage<App>("/kvorum", {
    socket(_url, events) {
      gateway = events;
      queueMicrotask(() => events.onOpen());
      return {
        send: (frame) => void sent.push(...(JSON.parse(frame) as PageMessage[])),
        close: () => undefined,
      };
    },
  });
  const document = { nodeType: 9, addEventListener: () => undefined, documentElement: null };
  const container = { nodeType: 1, tagName: "P", ownerDocument: document, addEventListener: () => undefined };
  const root = createRoot(container as never, { onCaughtError: () => undefined });
  onTestFinished(async () => {
    await act(async () => root.unmount());
    page.close();
    vi.useRealTimers();
    vi.unstubAllGlobals();
  });
  return {
    page,
    render: (node: ReactNode) => act(async () => root.render(node)),
    say: (...messages: GatewayMessage[]) => act(async () => gateway.onMessage(JSON.stringify(messages))),
    async pass(duration: number) {
      for (let left = duration; left > 0; left -= 250) await act(() => vi.advanceTimersByTimeAsync(250));
    },
    sent: (type: string) => sent.filter((message) => message.type === type),
  };
}

test("a view is skipped without a name, and keeps its subscription while its arguments are equal", async () => {
  const { page, render, say, sent } = scene();
  let used!: { view: unknown; hasMore?: boolean | undefined; loadMore(): void };
  const Search = ({ name, word }: { name: string | null; word: string }): null => {
    used = useView(page.rooms, name, "search", { args: { word } });
    return null;
  };
  await render(createElement(Search, { name: null, word: "a" }));
  expect(page.status).toBe("connecting");
  await render(createElement(Search, { name: "hall", word: "a" }));
  await say(WELCOME);
  await say({ type: "view", id: 1, delta: ["=", ["aa", "ab"]] }, { type: "list", id: 1, hasMore: true });
  const { loadMore } = used;
  await render(createElement(Search, { name: "hall", word: "a" }));
  expect(used).toMatchObject({ view: ["aa", "ab"], hasMore: true, loadMore });
  await act(async () => loadMore());
  await render(createElement(Search, { name: "hall", word: "b" }));
  expect(used.view).toBeUndefined();
  expect(sent("extend")).toEqual([{ type: "extend", id: 1, previous: false }]);
  expect(sent("watch")).toMatchObject([
    { name: "hall", input: { word: "a" } },
    { name: "hall", input: { word: "b" } },
  ]);
});

test("an initial view shows on the server and until the first, and does not come back after a logout", async () => {
  const { page, render, say } = scene();
  const shown = new Set<unknown>();
  const Count = (): null => {
    shown.add(useView(page.rooms, "hall", "count", { initial: 1 }).view);
    return null;
  };
  const Single = (): string => useSuspenseView(page.rooms, "hall", { initial: "from the server" }).view;
  expect(renderToString(createElement(Single))).toBe("from the server");
  await render(createElement(Count));
  await say(WELCOME);
  await say({ type: "view", id: 1, delta: 2 });
  await act(async () => page.reconnect());
  expect([...shown]).toEqual([1, 2, undefined]);
});

test("predictions apply to an initial view", async () => {
  const { page, render } = scene();
  let shown: unknown;
  const Hall = (): null => ((shown = useView(page.rooms, "hall", { initial: "a" }).view), null);
  await render(createElement(Hall));
  await act(
    async () =>
      void page.rooms
        .get("hall")
        .optimistic((view) => `${view}b`)
        .add()
        .catch(() => undefined),
  );
  expect(shown).toBe("ab");
});

test.each(["unmounted", "hidden"])(
  "a component that was %s comes back with its last view, unless the login has changed",
  async (how) => {
    const { page, render, say, pass } = scene();
    const initial = ["old"];
    let shown: unknown;
    const Search = (): null => {
      shown = useView(page.rooms, "hall", "search", { args: { word: "" }, initial }).view;
      return null;
    };
    const show = (mode: "visible" | "hidden") =>
      render(createElement(Activity, { mode } as never, createElement(Search)));
    const hide = () => (how === "hidden" ? show("hidden") : render(null));
    await show("visible");
    await say(WELCOME);
    await say({ type: "view", id: 1, delta: ["=", ["new"]] });
    await hide();
    await pass(2000);
    await show("visible");
    expect(shown).toEqual(["new"]);
    await hide();
    page.reconnect();
    await show("visible");
    expect(shown).toBe(how === "hidden" ? undefined : initial);
  },
);

test("only the suspended renders that React still wants keep their objects open", async () => {
  const { page, render, say, sent, pass } = scene();
  const Room = ({ name }: { name: string }): null => (useSuspenseView(page.rooms, name), null);
  for (const names of [["passed"], ["quick", "slow"]])
    await render(
      createElement(
        Suspense,
        null,
        names.map((name) => createElement(Room, { name, key: name })),
      ),
    );
  await pass(2000);
  await say(WELCOME);
  await say({ type: "view", id: 1, delta: "" });
  await pass(4000);
  await say({ type: "view", id: 2, delta: "" });
  expect([sent("open"), sent("close")]).toMatchObject([[{ name: "quick" }, { name: "slow" }], []]);
  await render(null);
  await pass(1500);
  expect(sent("close")).toHaveLength(2);
});

test("useViews follows a list of names, and keeps the snapshots that have not changed", async () => {
  const { page, render, say, sent } = scene();
  let used!: readonly { name: string; view: number | undefined }[];
  const Counts = ({ names }: { names: string[] }): null => {
    used = useViews(page.rooms, names, "count");
    return null;
  };
  await render(createElement(Counts, { names: ["a", "b"] }));
  await say(WELCOME);
  await say({ type: "view", id: 1, delta: 10 }, { type: "view", id: 2, delta: 20 });
  const [first] = used;
  await say({ type: "view", id: 2, delta: 21 });
  expect(used[0]).toBe(first);
  await render(createElement(Counts, { names: ["b", "c"] }));
  expect(used.map(({ name, view }) => [name, view])).toEqual([
    ["b", 21],
    ["c", undefined],
  ]);
  expect(sent("watch")).toMatchObject([{ name: "a" }, { name: "b" }, { name: "c" }]);
});

test("useSuspenseView suspends until the first view, and throws a refusal to the error boundary", async () => {
  const { page, render, say } = scene();
  const shown: unknown[] = [];
  const Shown = ({ value }: { value: unknown }): null => {
    if (shown.at(-1) !== value) shown.push(value);
    return null;
  };
  const Count = (): ReactNode =>
    createElement(Shown, { value: useSuspenseView(page.rooms, "hall", "count").view });
  class Boundary extends Component<{ children: ReactNode }> {
    override state: { code?: string } = {};
    static getDerivedStateFromError = ({ code }: { code: string }) => ({ code });
    override render = () =>
      this.state.code ? createElement(Shown, { value: this.state.code }) : this.props.children;
  }
  const fallback = createElement(Shown, { value: "waiting" });
  await render(createElement(Boundary, null, createElement(Suspense, { fallback }, createElement(Count))));
  await say(WELCOME);
  await say({ type: "view", id: 1, delta: 0 });
  await say({ type: "closed", id: 1, error: FORBIDDEN, retry: false, waits: true });
  expect(shown).toEqual(["waiting", 0, "forbidden"]);
});
