/** Presence through named views, from the class to the page's real client. */
import { describe, expect, test } from "vitest";
import { z } from "zod";
import { context, PublicError, served } from "../../../entries/client.ts";
import { gateway, type Visitor } from "../../../entries/gateway.ts";
import { sitesOf } from "../views.testkit.ts";

class Room {
  seats = new Map<string, string>();
  refusals = new Set<string>();

  allow({ id }: Visitor): boolean {
    return !this.refusals.has(`allow ${id}`);
  }
  toggle(refusal: string): void {
    if (!this.refusals.delete(refusal)) this.refusals.add(refusal);
  }
  enter(visit: string): void {
    if (this.seats.size === 2) throw new PublicError("Full.");
    this.seats.set(visit, context().caller!.id);
  }
  exit(visit: string): void {
    this.seats.delete(visit);
  }
  seat({ id }: Visitor): number {
    if (!this.seated().includes(id)) throw new Error("The view has run before the join.");
    return this.seated().indexOf(id);
  }
  echo({ id }: Visitor, text: string): string {
    if (this.refusals.has(`view ${id}`)) throw new PublicError("Hidden.");
    return text;
  }
  seated(): string[] {
    return [...this.seats.values()];
  }
}

const authenticate = ({ token }: { token: string }) => ({ id: token });
const views = { seat: true, echo: z.string(), seated: true } as const;
const presence = {
  views: ["seat", "echo"],
  show: ({ id }: Visitor) => ({ id }),
  state: z.string(),
  events: z.string(),
  join: "enter",
  leave: "exit",
} as const;

describe.each(["method", "function"])("with a %s as allow", (kind) => {
  const allow = kind === "method" ? "allow" : () => true;
  const site = sitesOf({
    keyspaces: { rooms: served(Room, { shards: 1 }) },
    serve: (db) => db.rooms.serve(),
    gateway: (db, onError) =>
      gateway(db, { authenticate, objects: { rooms: { allow, views, presence } }, onError }),
  });

  test("the listed views of a page share one visit, and other views join nothing", () =>
    site(async ({ sim, db, visit, opened, apps, errors }) => {
      const [{ page }, other] = [visit("ada"), visit("cy").page.rooms];
      const sidebar = await opened(other.get("a", "seated"));
      const ada = await opened(page.rooms.get("a", "seat"));
      page.rooms.get("a", "echo", "x").subscribe(() => undefined)();
      const bob = await opened(visit("bob", apps.slice(1)).page.rooms.get("a", "echo", "x"));
      const heard: unknown[] = [];
      bob.onEvent((data, from) => heard.push(data, from?.visitor.id, from?.state));
      ada.announce("typing");
      await sim.sleep(3_000);
      ada.emit("hi");
      sidebar.emit("unheard");
      await sim.sleep(500);
      expect([ada.view, sidebar.view, sidebar.present, heard]).toEqual([
        0,
        ["ada", "bob"],
        [],
        ["hi", "ada", "typing"],
      ]);
      await expect(other.get("a", "echo", "x").read()).rejects.toThrow("Full.");
      page.close();
      await sim.until("she has left", () => bob.present.length === 1 && sidebar.view!.length === 1);
      expect(errors).toEqual(["The gateway's presence.views lacks this view."]);
      expect(() => gateway(db, { authenticate, objects: { rooms: { allow, presence } } })).toThrow(
        /presence.views/,
      );
    }));

  test.each([false, true])(
    "the last state of any view goes to the next gateway (that view closes: %s)",
    (closes) =>
      site(async ({ sim, visit, opened, apps }) => {
        const bob = await opened(visit("bob", apps.slice(1)).page.rooms.get("a", "seat"));
        const { page, network } = visit("ada");
        const first = page.rooms.get("a", "echo", "first");
        const close = first.subscribe(() => undefined);
        (await opened(page.rooms.get("a", "echo", "second"))).announce("typing");
        await sim.sleep(500);
        first.announce("idle");
        if (closes) close();
        await sim.sleep(2_000);
        for (const app of apps) network.silent.add(app);
        await sim.until("she has left", () => bob.present.length === 1);
        network.silent.clear();
        await sim.until("she is back", () => bob.present.length === 2);
        await sim.sleep(2_000);
        expect(bob.present.map(({ state }) => state)).toEqual([undefined, "idle"]);
      }),
  );

  test("the state outlasts a change of view while the page is offline", () =>
    site(async ({ sim, visit, opened, apps, errors }) => {
      const bob = await opened(visit("bob", apps.slice(1)).page.rooms.get("a", "seat"));
      const { page, network } = visit("ada");
      const first = page.rooms.get("a", "echo", "first");
      const close = first.subscribe(() => undefined);
      first.announce("away");
      await opened(page.rooms.get("a", "seated"));
      await sim.until("she has come", () => bob.present.length === 2);
      for (const app of apps) network.silent.add(app);
      await sim.until("she has left", () => bob.present.length === 1);
      close();
      page.rooms.get("a", "echo", "second").subscribe(() => undefined);
      await sim.sleep(2_000);
      network.silent.clear();
      await sim.until("she is back", () => bob.present.length === 2);
      await sim.sleep(2_000);
      expect([bob.present[1]!.state, errors]).toEqual(["away", []]);
    }));

  test.each(kind === "method" ? ["allow", "view"] : ["view"])(
    "a visitor whom %s refuses is absent, and hears nothing",
    (by) =>
      site(async ({ sim, db, visit, opened, errors }) => {
        const toggle = () => db.rooms.get("a").call.toggle(`${by} eve`);
        await toggle();
        const ada = await opened(visit("ada").page.rooms.get("a", "seat"));
        const eve = await opened(visit("eve").page.rooms.get("a", "echo", "x"));
        const heard: string[] = [];
        eve.onEvent((data) => heard.push(data));
        for (const expected of ["closed 0 1", "live 2 2", "closed 0 1", "live 2 2"]) {
          await sim.sleep(4_000);
          expect(`${eve.status} ${eve.present.length} ${ada.present.length}`).toBe(expected);
          ada.emit(eve.status);
          await sim.sleep(200).then(toggle);
        }
        expect([heard, errors]).toEqual([["live", "live"], []]);
      }),
  );
});
