/** The chat through its gateways, on a simulated cluster. example.test.ts has it in a browser. */
import { expect, test } from "vitest";
import { keyspaces } from "../../../examples/chat/chat.ts";
import { serve } from "../../../examples/chat/server.ts";
import { simulate, type Simulation } from "../../../src/entries/testing.ts";

function sceneOf({ spawn, visit, until }: Simulation<typeof keyspaces>) {
  const errors: unknown[] = [];
  const servers = ["first", "second"].map((name) =>
    spawn(name, (db) => serve(db, (error) => errors.push(error))),
  );
  const pageOf = (name: string) => visit(`page of ${name}`, servers, { token: name }).page;
  const shows = async <View>(
    handle: { readonly view: View | undefined; subscribe(listener: () => void): () => void },
    expected: unknown,
    part: (view: View) => unknown = (view) => view,
  ): Promise<void> => {
    const [unsubscribe, text] = [handle.subscribe(() => undefined), JSON.stringify(expected)];
    await until(
      `a view is ${text}`,
      () => handle.view !== undefined && JSON.stringify(part(handle.view)) === text,
    );
    unsubscribe();
  };
  return { servers, errors, ada: pageOf("ada"), bob: pageOf("bob"), shows };
}

test("under faults, members get their channels, unread counts and answers, and a deleted user leaves nothing", () =>
  simulate({ keyspaces, seeds: 2 }, async (sim) => {
    const { ada, bob, shows } = sceneOf(sim);
    for (const { channels } of [ada, bob])
      for (const name of ["news", "old"]) await channels.get(name).call.join();
    const [news, old] = [ada.channels.get("news").call, ada.channels.get("old").call];
    await Promise.all(Array.from({ length: 110 }, (_, at) => old.post(`post ${at}`)));
    await old.leave();
    await shows(ada.users.get("ada", "myChannels"), ["news"]);
    await shows(bob.channels.get("old", "unread"), 100);

    const history = bob.channels.get("news", "history");
    await history.call.markRead(await history.call.post("hello"));
    await news.ask("who is there");
    await shows(bob.channels.get("news", "unread"), 1);
    await shows(history, "I only count words, and your question has 3. ", (rows) => rows[1]?.value.answer);

    // She is deleted during an answer, and before her object may have heard of her last channel.
    await bob.channels.get("late").call.join();
    const late = ada.channels.get("late").call;
    await Promise.all([news.ask("and now"), late.join(), late.post("bye")]);
    await ada.users.get("ada").call.deleteAccount();
    await shows(history, ["hello"], (rows) => rows.map(({ value }) => value.text));
    for (const name of ["old", "late"]) await shows(bob.channels.get(name, "history"), []);
    await shows(ada.users.get("ada", "myChannels"), null);
    await expect(news.post("again")).rejects.toMatchObject({ code: "forbidden" });
  }));

test.each(["drain", "kill"])("two answers at once grow at all pages, and outlast a %s", (fault) =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, async (sim) => {
    const { ada, bob, shows, errors, servers } = sceneOf(sim);
    const [owner, other] = [servers[0]!, servers[1]!];
    const app = await owner.ready();
    await (await other.ready()).handOver();
    const calls = [ada, bob].map(({ channels }) => channels.get("news").call);
    for (const call of calls) await call.join();
    await sim.spawn("third", (db) => serve(db, (error) => errors.push(error))).ready();
    const drafts = bob.channels.get("news", "answering");
    const lengths: number[] = [];
    drafts.subscribe(() => {
      const texts = Object.values(drafts.view ?? {});
      if (texts.length === 2) lengths.push(texts.join("").length);
    });
    await Promise.all([calls[0]!.ask("why"), calls[1]!.ask("why not")]);
    await shows(drafts, [true, true], (view) => Object.values(view).map((text) => text.includes("words,")));
    if (fault === "kill") owner.kill();
    else await app.handOver();
    await shows(
      ada.channels.get("news", "history"),
      [
        "ada: I only count words, and your question has 1. ",
        "bob: I only count words, and your question has 2. ",
      ],
      (rows) => rows.map(({ value }) => `${value.author}: ${value.answer}`).sort(),
    );
    await shows(drafts, {});
    const beganAgain = lengths.some((length, at) => length < (lengths[at - 1] ?? 0));
    expect([beganAgain, errors]).toEqual([fault === "kill", []]);
  }),
);

test("only members read and write, no page calls the trigger, and deleting a channel unlists it", () =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, async (sim) => {
    const { ada, bob, shows, errors } = sceneOf(sim);
    const { call } = ada.channels.get("news");
    await call.join();
    for (const refused of [
      () => bob.channels.get("news").call.post("hello"),
      () => bob.channels.get("news", "history").read(),
      () => bob.users.get("ada").call.deleteAccount(),
      () =>
        (call as unknown as { _onMember(user: string, read: string): Promise<void> })._onMember("bob", ""),
    ])
      await expect(refused()).rejects.toMatchObject({ code: "forbidden" });
    for (let asked = 0; asked < 5; asked++) await call.ask("why");
    await expect(call.ask("why")).rejects.toMatchObject({ code: "throttled" });
    await shows(ada.users.get("ada", "myChannels"), ["news"]);
    await sim.db.channels.delete("news");
    await shows(ada.users.get("ada", "myChannels"), []);
    expect(errors).toEqual([]);
  }));
