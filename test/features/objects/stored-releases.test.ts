/** Timers, messages and background work in a deploy and in a rollback. */
import { expect, test } from "vitest";
import { served, servedContext } from "../../../src/entries/client.ts";
import { simulate, type Simulation } from "../../../src/entries/testing.ts";

function build(release: string) {
  class Room {
    marks = "";

    tell(): void {
      const { send, db } = servedContext();
      send((db as Simulation<ReturnType<typeof build>>["db"]).rooms, "b").mark();
    }
    plan(): void {
      servedContext().timers.set("mark", { after: 5000 });
      servedContext().start("_work");
    }
    async *_work(): AsyncGenerator<void> {
      yield await new Promise<void>((resolve) => setTimeout(resolve, 5000));
      this.mark();
    }
    mark(): void {
      this.marks += release;
    }
    all(): string {
      return this.marks;
    }
  }
  return { rooms: served(Room, { shards: 1, release }) };
}

test("without arguments, they move their object to their release if that is up, and otherwise run", () =>
  simulate({ keyspaces: build("1"), nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const serve = async (release: string) => {
      const server = sim.spawn(`server ${release}`, (db) => db.rooms.serve(), { keyspaces: build(release) });
      await server.ready();
      return server;
    };
    const marksOf = (name: string) => sim.sleep(15_000).then(() => sim.db.rooms.get(name).call.all());
    await serve("1");
    await sim.db.rooms.get("b").call.all();
    const next = await serve("2");
    const { call } = (await sim.connect({ keyspaces: build("2") })).rooms.get("a");
    await call.tell();
    expect(await marksOf("b")).toBe("2");
    await call.plan();
    next.kill();
    expect(await marksOf("a")).toBe("11");
  }));

test("work that moves its object begins at once, although the next server gives up idle objects before their wake", () =>
  simulate({ keyspaces: build("1"), nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const done: string[] = [];
    class Room {
      plan(): void {
        servedContext().start("_work", "with an argument, so that it waits for its release");
      }
      async *_work(_text: string): AsyncGenerator<void> {
        yield await sim.sleep(1000);
        done.push(servedContext().name);
      }
    }
    const of = (release: string) => ({ keyspaces: { rooms: served(Room, { shards: 1, release }) } });
    const serve = (release: string) =>
      sim.spawn(
        `server ${release}`,
        (db) => db.rooms.serve({ idle: 300, onError: () => undefined }),
        of(release),
      );
    await serve("1").ready();
    const next = serve("2");
    await next.ready();
    const { rooms } = await sim.connect(of("2"));
    const names = [..."abcdefgh"];
    await Promise.all(names.map((name) => rooms.get(name).call.plan()));
    next.kill();
    await sim.sleep(15_000);
    expect(done).toEqual([]);
    next.restore();
    await sim.sleep(25_000);
    expect(done.toSorted()).toEqual(names);
  }));
