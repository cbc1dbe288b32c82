/** Presence, with real pages and gateways on whole nodes in virtual time. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { extent } from "../../../../test/extent.ts";
import { expectOutput } from "../../../../test/output.ts";
import {
  gatewaysChannel,
  type VisitorsAnswer,
  type VisitorsQuestion,
} from "../../../api/objects/visitors.ts";
import { Caller } from "../../../client/calls/caller.ts";
import { ChannelConnection } from "../../../client/channels/connection.ts";
import { binaryString } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import { channel, context, PublicError, replicated, served, type ServedOf } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { ACCESS, type Accessible, ForgottenCall, type ObjectAccess } from "../../classes/access.ts";
import { OwnedSet } from "../../classes/owned-set.ts";

class Room {
  log: string[] = [];

  enter(): void {
    const { id } = context().caller!;
    if (id === "eve") throw new PublicError("The room is full.");
    this.log.push(`+${id}`);
  }
  exit(): void {
    this.log.push(`-${context().caller!.id}`);
  }
  view(): string[] {
    return this.log;
  }
}

type Keyspaces = { rooms: ServedOf<Room> };

const accessOf = (db: { rooms: object }): ObjectAccess => (db.rooms as Accessible)[ACCESS]();

/** Ada is at the first gateway, and Bob at the second. */
async function meet(sim: Simulation<Keyspaces>, methods: { join?: "enter"; leave?: "exit" }) {
  if ("serve" in sim.db.rooms) await sim.db.rooms.serve();
  const start = (name: string) =>
    sim.spawn(name, (db) =>
      gateway(db, {
        authenticate: ({ token }) =>
          token === "nobody" ? null : { id: token, mail: `${token}@example.com` },
        objects: {
          rooms: {
            allow: () => true,
            view: "view",
            presence: { show: ({ id }) => ({ id }), state: z.number(), events: z.string(), ...methods },
          },
        },
      }),
    );
  const [first, second] = [start("first"), start("second")];
  const enter = async (token: string, ...at: (typeof first)[]) => {
    await at[0]!.ready();
    const visitor = sim.visit(token, at, { token });
    const room = visitor.page.rooms.get("lobby");
    const heard: string[] = [];
    room.onEvent((data, from) => heard.push(`${from?.visitor.id}: ${data}`));
    await room.read();
    const sees = (): string[] => room.present.map(({ visitor: { id }, state }) => id + (state ?? "")).sort();
    return { ...visitor, room, heard, sees };
  };
  const [ada, bob] = [await enter("ada", first), await enter("bob", second)];
  await sim.sleep(300);
  return { ...sim, start, first, second, enter, ada, bob };
}

const story =
  (
    play: (scene: Awaited<ReturnType<typeof meet>>) => Promise<void>,
    rooms: object = served(Room, { shards: 1 }),
    methods: Parameters<typeof meet>[1] = { join: "enter", leave: "exit" },
  ) =>
  () =>
    simulate(
      { keyspaces: { rooms } as Keyspaces, seed: 1, faults: [], nodes: 1, timeLimit: 900_000 },
      async (sim) => play(await meet(sim, methods)),
    );

test(
  "announced states and events reach other gateways without a write, and reveal only what show returns",
  story(async ({ ada, bob, sleep, enter, second }) => {
    const writes = vi.spyOn(Caller.prototype, "write");
    onTestFinished(() => writes.mockRestore());
    ada.room.announce(7);
    ada.room.emit("hello");
    await sleep(300);
    expect([bob.sees(), bob.heard, ada.heard]).toEqual([["ada7", "bob"], ["ada: hello"], []]);
    expect(writes).not.toHaveBeenCalled();
    const cy = await enter("cy", second);
    await sleep(300);
    expect([cy.sees(), cy.heard]).toEqual([["ada7", "bob", "cy"], []]);
    expect(cy.frames.join()).not.toContain("example.com");
    expect(cy.received.findLast(({ type }) => type === "present")).toEqual({
      type: "present",
      keyspace: "rooms",
      name: "lobby",
      value: cy.room.present,
    });
  }),
);

test(
  "a state that is lost between gateways arrives after the next heartbeat",
  story(async ({ ada, bob, sleep }) => {
    const { send } = ChannelConnection.prototype;
    const spy = vi.spyOn(ChannelConnection.prototype, "send").mockImplementation(function (
      this: ChannelConnection,
      request,
    ) {
      if (request.type === "publish")
        for (const each of request.publications)
          if (binaryString(each.message).includes('"set"')) each.channel.fill(0);
      send.call(this, request);
    });
    onTestFinished(() => spy.mockRestore());
    ada.room.announce(7);
    await sleep(200);
    spy.mockRestore();
    expect(bob.sees()).toEqual(["ada", "bob"]);
    await sleep(2_500);
    expect(bob.sees()).toEqual(["ada7", "bob"]);
  }),
);

test(
  "a short disconnection does not end a visit, and a visitor who goes silent leaves within 30 s",
  story(async ({ ada, bob, sleep }) => {
    ada.disconnect();
    ada.restore();
    await sleep(3_000);
    expect([bob.room.view, bob.sees()]).toEqual([
      ["+ada", "+bob"],
      ["ada", "bob"],
    ]);
    ada.cutOff();
    await sleep(30_000);
    expect([bob.room.view, bob.sees()]).toEqual([["+ada", "+bob", "-ada"], ["bob"]]);
  }),
);

test(
  "gateways list an object's visitors on request, and a gateway that closes ends its visits at once",
  story(async ({ bob, connect, first, sleep }) => {
    const asked = channel<VisitorsQuestion | VisitorsAnswer>({ name: gatewaysChannel("rooms") });
    const { gateways } = await connect({ keyspaces: { gateways: asked } });
    const answers = gateways.topic("me").subscribe();
    await answers.started();
    await gateways.publish({ type: "visitors?", from: "me", object: "lobby" });
    const told = JSON.stringify([await answers.next(), await answers.next()]);
    expect(told.match(/"id":"\w+"/g)?.sort()).toEqual(['"id":"ada"', '"id":"bob"']);
    await first.value!.close();
    await sleep(300);
    expect([bob.room.view, bob.sees()]).toEqual([["+ada", "+bob", "-ada"], ["bob"]]);
  }),
);

test(
  "a drain ends as soon as its pages are at another gateway",
  story(async ({ ada, start, first, enter, sleep }) => {
    ada.page.close();
    const next = start("next");
    next.kill();
    await enter("cy", first, next);
    next.restore();
    await sleep(1_000);
    const began = Date.now();
    await first.value!.drain();
    expect(Date.now() - began).toBeLessThan(1_000);
  }),
);

test(
  "a simulated visitor records the error of a refused login",
  story(async ({ visit, first }) => {
    const { page, received } = visit("nobody", first, { token: "nobody" });
    await expect(page.rooms.get("lobby").read()).rejects.toThrow("refused");
    expect(received).toMatchObject([{ type: "error", keyspace: "", value: { code: "unauthenticated" } }]);
  }),
);

describe.each([
  ["served", served(Room, { shards: 1 })],
  ["replicated", replicated(Room, { shards: 1 })],
])("a %s class", (_kind, rooms) => {
  test(
    "refuses a page if join throws, and leave is then not called",
    story(async ({ bob, enter, first, sleep }) => {
      await expect(enter("eve", first)).rejects.toThrow("The room is full.");
      await sleep(3_000);
      expect(bob.frames.join()).not.toMatch(/\beve\b/);
    }, rooms),
  );

  test(
    "has its join repeated after the error unknown, so that leave never runs without it",
    story(async ({ db, bob, enter, first, sleep }) => {
      onTestFinished(() => void vi.restoreAllMocks());
      vi.spyOn(Object.getPrototypeOf(accessOf(db)) as ObjectAccess, "call").mockRejectedValueOnce(
        new KvorumError("unknown", "The call may have run. The object is overloaded."),
      );
      (await enter("cy", first)).page.close();
      await sleep(3_000);
      expect(bob.room.view).toEqual(["+ada", "+bob", "+cy", "-cy"]);
    }, rooms),
  );

  test.for<Parameters<typeof meet>[1]>([{ join: "enter", leave: "exit" }, { leave: "exit" }, {}])(
    "sees nothing of a drain, and neither do the pages, except that a visitor who goes meanwhile leaves: %o",
    (methods) =>
      story(
        async ({ ada, bob, start, first, enter, sleep }) => {
          const next = start("next");
          next.kill();
          const cy = await enter("cy", first, next);
          cy.room.announce(7);
          next.restore();
          await sleep(3_000);
          const before = [...bob.room.view!];
          const seen = new Set<string>();
          for (const { room, sees } of [bob, cy]) room.subscribe(() => seen.add(sees().join()));
          ada.cutOff();
          const drained = first.value!.drain();
          await sleep(4_000);
          expect([cy.room.status, [...seen]]).toEqual(["live", ["ada,bob,cy7"]]);
          await drained;
          await sleep(20_000);
          expect([bob.room.view, bob.sees()]).toEqual([
            [...before, ...(methods.leave ? ["-ada"] : [])],
            ["bob", "cy7"],
          ]);
          cy.page.close();
          await sleep(500);
          expect(bob.room.view!.slice(before.length)).toEqual(methods.leave ? ["-ada", "-cy"] : []);
        },
        rooms,
        methods,
      )(),
  );

  test(
    "has leave called by another gateway if the one that has sent the page away dies",
    story(async ({ ada, bob, first, sleep }) => {
      ada.cutOff();
      void first.value!.drain();
      await sleep(500);
      first.kill();
      await sleep(25_000);
      expect(bob.room.view).toEqual(["+ada", "+bob", "-ada"]);
    }, rooms),
  );

  test(
    "has leave called once without a join method, though its gateway dies at once and the next comes much later",
    story(
      async ({ ada, bob, first, second, sleep, fastForward, enter, db }) => {
        onTestFinished(() => void vi.restoreAllMocks());
        vi.spyOn(OwnedSet.prototype, "remove").mockReturnValueOnce(new Promise(() => undefined));
        ada.page.close();
        await sleep(500);
        for (const process of [first, second]) process.kill();
        bob.page.close();
        if ("serve" in db.rooms) expectOutput(/lease .* was not renewed/);
        // The object forgets old outcomes when it stores a new one.
        await fastForward(11 * 60_000);
        const id = { origin: "other", sequence: 1, acknowledged: 1, stamp: Date.now() };
        await accessOf(db).call({
          name: "lobby",
          method: "enter",
          args: "[]",
          caller: '{"id":"cy"}',
          id,
          timeout: 5_000,
        });
        first.restore();
        const dan = await enter("dan", first);
        await sleep(20_000);
        expect(dan.room.view).toEqual(["-ada", "+cy", "-bob"]);
      },
      rooms,
      { leave: "exit" },
    ),
  );

  test(
    "rejects a call that is too old with ForgottenCall",
    story(async ({ db }) => {
      // A served call takes the stamp 0 for none, and a new replicated object has forgotten no later one.
      const id = { origin: "visit.old", sequence: 1, acknowledged: 1, stamp: "serve" in db.rooms ? 1 : 0 };
      const call = { name: "lobby", method: "exit", args: "[]", caller: '{"id":"cy"}', id, timeout: 5_000 };
      await expect(accessOf(db).call(call)).rejects.toBeInstanceOf(ForgottenCall);
    }, rooms),
  );

  test.for(extent<number[]>({ gate: [], soak: [11] }))(
    "has leave called once for each visit that had joined, after %i minutes without a gateway",
    (minutes) =>
      story(async ({ ada, bob, first, second, sleep, visit, enter }) => {
        // The gateways die after Ada's leave, and before Cy's join, with both records stored.
        const never = new Promise<void>(() => undefined);
        const { add } = OwnedSet.prototype;
        onTestFinished(() => void vi.restoreAllMocks());
        vi.spyOn(OwnedSet.prototype, "remove").mockReturnValueOnce(never);
        vi.spyOn(OwnedSet.prototype, "add").mockImplementationOnce(function (this: OwnedSet, ...args) {
          return add.apply(this, args).then(() => never);
        });
        const cy = visit("cy", first, { token: "cy" });
        cy.page.rooms.get("lobby").subscribe(() => undefined);
        await sleep(500);
        ada.page.close();
        await sleep(500);
        for (const process of [first, second]) process.kill();
        for (const { page } of [bob, cy]) page.close();
        await sleep(minutes * 60_000);
        first.restore();
        const dan = await enter("dan", first);
        await sleep(20_000);
        const log = dan.room.view!;
        expect(log.filter((line) => !line.endsWith("cy"))).toEqual(["+ada", "+bob", "-ada", "+dan", "-bob"]);
        expect(["", "+cy,-cy"]).toContain(log.filter((line) => line.endsWith("cy")).join());
      }, rooms)(),
  );

  test(
    "has leave called once while the visitor's gateway is paused, and join again when it resumes",
    story(async ({ bob, first, sleep, until }) => {
      const began = Date.now();
      first.pause();
      await until("ada has left", () => bob.room.view!.length === 3);
      expect(Date.now() - began).toBeLessThan(20_000);
      expect(bob.sees()).toEqual(["bob"]);
      first.restore();
      await sleep(12_000);
      expect([bob.room.view, bob.sees()]).toEqual([
        ["+ada", "+bob", "-ada", "+ada"],
        ["ada", "bob"],
      ]);
    }, rooms),
  );
});
