/** Requests of followers that stay open for several updates, in virtual time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { ACCESS } from "../../classes/access.ts";
import { encodeValue } from "../../classes/encoding.ts";
import { RequestSender } from "../caller/requests.ts";
import { ServerHost } from "../host/host.ts";
import { play, type Room } from "../room.testkit.ts";

type Scene = Parameters<Parameters<typeof play>[0]>[0];

async function following({ db, serve, until }: Scene) {
  await serve();
  const { call } = db.rooms.get("room");
  const follower = db.rooms[ACCESS]().follow("room", () => undefined);
  await until("it is loaded", () => follower.isCurrent);
  await call.say("first");
  await until("it has the first", () => follower.position === 1);
  return { call, follower, texts: () => (follower.state as Room).texts() };
}

/** The answer to a call comes just before its update. */
function loseNextUpdate(): void {
  const original = Reflect.get(ServerHost.prototype, "answer");
  const answer = vi.spyOn(ServerHost.prototype, "answer");
  onTestFinished(() => answer.mockRestore());
  answer.mockImplementationOnce(original).mockImplementationOnce(() => undefined);
}

test(
  "a follower asks once for 32 updates",
  play(async (scene) => {
    const { call, texts } = await following(scene);
    const send = vi.spyOn(RequestSender.prototype, "send");
    onTestFinished(() => send.mockRestore());
    for (let count = 0; count < 70; count++) await call.say("a");
    await scene.until("it has all", () => texts().length === 71);
    expect(send.mock.calls.filter(([{ kind }]) => kind === "follow")).toHaveLength(2);
  }),
);

test.each([
  { revealedBy: "the next one", later: ["b"], wait: 100 },
  { revealedBy: "the repeated request", later: [], wait: 800 },
])("a lost update is revealed by $revealedBy", ({ later, wait }) =>
  play(async (scene) => {
    const { call, follower, texts } = await following(scene);
    loseNextUpdate();
    await call.say("a");
    await scene.sleep(50);
    expect(texts()).toEqual(["first"]);
    for (const text of later) await call.say(text);
    await scene.sleep(wait);
    expect([texts(), follower.error]).toEqual([["first", "a", ...later], null]);
  })(),
);

test(
  "servers, callers and followers forget the callers and objects that have not come again",
  play(async (scene) => {
    const set = vi.spyOn(RecentMap.prototype, "set");
    onTestFinished(() => set.mockRestore());
    // Each leap of the clocks ends the server's lease.
    await following({ ...scene, serve: () => scene.serve({ onError: () => undefined }) });
    const [visitor, args] = [encodeValue({ id: "ada" }), encodeValue([])];
    const view = { name: "room", method: "texts", visitor, args, allow: undefined, rows: undefined };
    const watch = scene.db.rooms[ACCESS]().watch!(
      { ...view, previousRows: 0, maxBytes: 1e6 },
      () => undefined,
    );
    await scene.until("the view is loaded", () => watch.isCurrent);
    const visit = async (name: string): Promise<void> => {
      await scene.db.rooms.get(name).call.say("hello");
      const caller = scene.spawn(name, (db) => db.rooms.get("room").call.say("hello"));
      await caller.ready();
      caller.kill();
      await scene.sleep(500);
    };
    set.mockClear();
    await visit("once");
    const noted = set.mock.calls.map(([key], at) => ({
      key,
      map: set.mock.contexts[at] as RecentMap<unknown, unknown>,
    }));
    for (let visits = 0; visits < 3; visits++) {
      await scene.fastForward(MAX_TIMEOUT_MS + 1000);
      set.mockClear();
      await visit(`later ${visits}`);
    }
    const notAgain = noted.filter(({ key }) => !set.mock.calls.some(([later]) => later === key));
    expect(notAgain.length).toBeGreaterThan(5);
    // Operators can still look up the object's recent calls.
    expect(notAgain.flatMap(({ key, map }) => map.peek(key) ?? [])).toMatchObject([{ method: "say" }]);
  }),
);
