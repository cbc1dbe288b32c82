/** What nodes do for typed clients that know no resharding (src/data/shard/ranges/SPEC.md, R9 to R11). */
import { expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import type { WatchHandle } from "../../api/watch.ts";
import { binaryString } from "../../core/bytes.ts";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import { deliverableUpTo, MERGED_REVISIONS } from "../../core/replication/crossings.ts";
import { SEEN_ELSEWHERE } from "../../core/replication/seen.ts";
import { compareReplicas } from "../../sim/oracle/compare-replicas.ts";
import { type Asked, plain } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { Resharded } from "../moving/ranges/resharding.testkit.ts";
import { runClientRequest } from "../requests/client-request.ts";
import { Levels } from "./levels.ts";

const NODES = ["n1", "n2", "n3"];
const KEYS = Array.from({ length: 12 }, (_, i) => `k:${i}`);

/** Like a released client: one position for a home, from which it goes on at any node. */
class Watcher {
  readonly heard: string[] = [];
  position: number | undefined;
  started = false;
  end: { readonly error: string; readonly resumeFrom: number | null } | null = null;
  handle: WatchHandle | null = null;
  readonly #story: Resharded;
  readonly #home: GroupId;

  constructor(story: Resharded, home: number, from?: number) {
    this.#story = story;
    this.#home = story.keyspace.shardList[home]!.group;
    this.position = from;
  }

  at(host: string): this {
    this.handle?.close();
    this.end = null;
    const options = { asHome: true, ...(this.position !== undefined && { from: this.position }) } as const;
    this.handle = this.#story.host(host).node!.watch(this.#home, options, {
      onStart: (revision) => {
        this.started = true;
        this.position ??= revision;
      },
      onEvents: (events, upTo) => {
        for (const { revision, changes } of events) {
          expect(revision).toBeGreaterThan(this.position!);
          this.position = revision;
          for (const change of changes)
            this.heard.push(
              change.kind === "set"
                ? `${binaryString(change.key)}=${binaryString(change.value!)}`
                : change.kind,
            );
        }
        this.position = upTo;
      },
      onEnd: (error, _detail, resumeFrom) => void (this.end = { error, resumeFrom }),
    });
    return this;
  }
}

const heardBy = (watchers: readonly Watcher[]): string[] => watchers.flatMap(({ heard }) => heard);
const keysIn = (story: Resharded, shard: number): string[] =>
  KEYS.filter(
    (key) =>
      story.host("n1").node!.groupOfKey(Buffer.from(key), 0) === story.keyspace.shardList[shard]!.group,
  );

/** Returns a node that goes on reaching all shards, and hears nothing more of the catalog until `resume`. */
function outdate(story: Resharded): { readonly away: string; resume(): void } {
  const away = ["n2", "n3"].find(
    (name) => !story.host(name).node!.running!.replicas.ordered(SYSTEM_GROUP)!.isLeader,
  )!;
  const { replicas } = story.host(away).node!.running!;
  const deliver = replicas.deliver.bind(replicas);
  const spy = vi.spyOn(replicas, "deliver").mockImplementation((...message) => {
    if (message[1] !== SYSTEM_GROUP) deliver(...message);
  });
  return { away, resume: () => spy.mockRestore() };
}

test.each(seeds(extent({ gate: 1, soak: 6 })))(
  "watchers that roam and pause get each key's changes once and in order, while shards come and go, a node is cut off and one crashes (seed %i)",
  (seed) => {
    const story = new Resharded({ shards: 2 }, { seed });
    const random = story.cluster.random.fork("watchers");
    const watchers = [0, 1].map((home) => new Watcher(story, home).at("n2"));
    story.until("the start", () => watchers.every(({ started }) => started));
    const asked: Asked[] = [];
    let turns = 0;
    const meanwhile = (): void => {
      // The shards count at different speeds.
      asked.push(story.ask("n1", `incr ${random.chance(0.5) ? KEYS[0] : random.pick(KEYS)}`));
      const watcher = random.pick(watchers);
      expect(watcher.end?.error ?? "no-leader").toBe("no-leader");
      if (watcher.end !== null || random.chance(0.04)) watcher.at(random.pick(NODES));
      else if (random.chance(0.1)) watcher.handle!.pause();
      else watcher.handle!.resume();
      if (++turns === 60) story.isolate(story.host(random.pick(NODES.slice(1))));
      if (turns === 200) story.cluster.network.heal();
      if (turns === 30) {
        const host = story.host(random.pick(NODES.slice(1)));
        host.crash();
        host.start();
        for (const each of watchers) each.at("n1");
      }
    };
    for (const shards of extent({ gate: [3], soak: [5, 1, 3] })) story.reshard(shards, meanwhile);
    story.cluster.network.heal();
    story.answers(asked);
    for (const watcher of watchers) watcher.at("n1");
    const counts = (story.do("n1", `mget ${KEYS.join(" ")}`) as string[]).map(Number);
    story.pass(2000);

    for (const [i, key] of KEYS.entries())
      expect(heardBy(watchers).filter((change) => change.startsWith(`${key}=`))).toEqual(
        Array.from({ length: counts[i]! }, (_, n) => `${key}=${n + 1}`),
      );
    expect(compareReplicas(story.cluster)).toEqual([]);
  },
);

test("a watcher of an idle shard resumes, while that of a busy one is told compacted", () => {
  const story = new Resharded({ shards: 2 }, { limits: { watchHistoryChanges: 50 } });
  const watchers = [0, 1].map((home) => new Watcher(story, home).at("n2"));
  story.pass(100);
  for (const { handle } of watchers) handle!.close();
  const [idle, [busy]] = [keysIn(story, 0), keysIn(story, 1)];
  story.answers(Array.from({ length: 200 }, () => story.ask("n1", `incr ${busy}`)));
  story.reshard(1);
  story.reshard(4);
  for (const key of idle) story.do("n1", `set ${key} v`);
  for (const watcher of watchers) watcher.at("n3");
  story.pass(300);
  expect(watchers[0]!.heard.sort()).toEqual(idle.map((key) => `${key}=v`).sort());
  expect(watchers[1]!.end).toMatchObject({ error: "compacted" });

  story.do("n1", `set ${busy} later`);
  const resumed = new Watcher(story, 1, watchers[1]!.end!.resumeFrom!).at("n1");
  const foreign = new Watcher(story, 1, MERGED_REVISIONS + 1e9).at("n1");
  story.pass(300);
  expect(resumed.heard).toEqual([`${busy}=later`]);
  expect(foreign.end).toMatchObject({ error: "compacted" });
  expect(foreign.end!.resumeFrom).toBeLessThan(MERGED_REVISIONS + 1e6);
});

test("writes after a flush come after that of every shard, and an idle watch writes nothing", () => {
  const story = new Resharded();
  story.reshard(3);
  const watcher = new Watcher(story, 0).at("n2");
  story.until("the start", () => watcher.started);
  watcher.handle!.pause();
  story.answers(Array.from({ length: 100 }, () => story.ask("n1", `incr ${keysIn(story, 1)[0]}`)));
  expect(story.at(0, ".flush")).toBe("OK");
  story.do("n1", `set ${keysIn(story, 0)[0]} v`);
  watcher.handle!.resume();
  story.pass(300);
  expect(watcher.heard.at(-1)).toBe(`${keysIn(story, 0)[0]}=v`);
  expect(watcher.heard.filter((change) => change === "flush")).toHaveLength(3);
  new Watcher(story, 0).at("n3");
  story.pass(1500);
  const raise = vi.spyOn(Levels.prototype, "raise");
  onTestFinished(() => raise.mockRestore());
  story.pass(2500);
  expect(raise).not.toHaveBeenCalled();
});

test("idle watchers resume after all nodes have restarted, also that of a home without changes", () => {
  const story = new Resharded({ shards: 2 });
  const [[idle], [busy]] = [keysIn(story, 0), keysIn(story, 1)];
  story.reshard(3);
  const watchers = [0, 1].map((home) => new Watcher(story, home).at("n2"));
  story.until("the start", () => watchers.every(({ started }) => started));
  story.do("n1", `set ${busy} before`);
  story.pass(1500);
  for (const name of NODES) {
    const host = story.host(name);
    let stopped = false;
    host.stop(() => (stopped = true));
    story.until("the node to stop", () => stopped);
    host.start();
    story.ready();
  }
  for (const watcher of watchers) watcher.at("n1");
  story.pass(1000);
  for (const key of [idle, busy]) story.do("n1", `set ${key} after`);
  story.pass(300);
  expect(watchers.map(({ end }) => end)).toEqual([null, null]);
  expect(heardBy(watchers)).toEqual([`${idle}=after`, `${busy}=before`, `${busy}=after`]);
});

test("a node that is starting does not tell a watcher that its keyspace is gone", () => {
  const story = new Resharded();
  const watcher = new Watcher(story, 0, MERGED_REVISIONS);
  story.host("n2").crash();
  story.host("n2").start();
  story.until("the process", () => story.host("n2").node !== null);
  watcher.at("n2");
  story.until("the end", () => watcher.end !== null);
  expect(watcher.end).toMatchObject({ error: "no-leader" });
});

test("watching from a merged revision fails as compacted if there was no resharding", () => {
  const story = new Resharded();
  const watcher = new Watcher(story, 0, MERGED_REVISIONS + 5).at("n2");
  story.until("the end", () => watcher.end !== null);
  expect(watcher.end).toMatchObject({ error: "compacted" });
});

test.each([1, 2])("a node that still knows %i shards lets no watcher pass changes in a new one", (known) => {
  const story = new Resharded();
  if (known > 1) story.reshard(known);
  const { away, resume } = outdate(story);
  const early = new Watcher(story, 0).at(away);
  story.until("the start", () => early.started);
  story.reshard(3);
  const late = new Watcher(story, 0).at(away);
  const [[kept], [moved]] = [keysIn(story, 0), keysIn(story, 2)];
  story.pass(200);
  const hadStarted = late.started;
  story.do("n1", `set ${moved} v`);
  for (let i = 0; i < 20; i++) story.do("n1", `incr ${kept}`);
  story.pass(200);
  resume();
  for (const watcher of [early, late]) watcher.at("n1");
  story.pass(300);
  expect(early.heard).toContain(`${moved}=v`);
  expect(early.heard).toHaveLength(21);
  expect(hadStarted).toBe(false);
});

test("a node unaware of resharding gives no stale value to a client that saw newer", () => {
  const story = new Resharded();
  for (const key of KEYS) story.do("n1", `set ${key} old`);
  story.pass(100);
  const { group } = story.keyspace.shardList[0]!;
  const away = story.othersThan(story.leaderOf("k:0"), story.host("n1"))[0]!;
  story.isolate(away);
  story.pass(3000);
  story.reshard(2);
  const [moved] = keysIn(story, 1);
  story.do("n1", `set ${moved} new`);
  const replies: unknown[] = [];
  const read = (atLeast: number): void => {
    const operation = { kind: "command", ...commandCall("get", moved!) } as const;
    const rest = { write: false, maxStaleness: null, quorum: null, ack: null, timeout: 1000 };
    const request = { group, operation, consistency: "sequential", atLeast, ...rest } as const;
    runClientRequest(away.node!, request, (reply) => replies.push(plain(reply)));
    story.pass(1500);
  };
  read(0);
  read(SEEN_ELSEWHERE);
  story.cluster.network.heal();
  story.pass(5000);
  read(SEEN_ELSEWHERE);
  expect(replies).toEqual(["old", expect.stringContaining("It was not done"), "new"]);
});

test.each(["current", "outdated"])(
  "watchers of ranges follow a key through added shards, in order, from a node whose catalog is %s",
  (catalog) => {
    const story = new Resharded({ shards: 2, placement: "range" });
    const homes = story.keyspace.shardList.map(({ group }) => group);
    const lagging = catalog === "outdated" ? outdate(story) : null;
    const heard: number[] = [];
    let positions = story.at(0, ".range-revisions") as number[];
    const listen = (host: string, home: number): void => {
      const options = {
        asHome: true,
        crossings: true,
        from: positions[home]!,
        prefix: Buffer.from("k:z"),
      } as const;
      const handle = story.host(host).node!.watch(homes[home]!, options, {
        onStart: () => undefined,
        onEvents(events, upTo) {
          const end = deliverableUpTo(events, upTo, (group) => positions[homes.indexOf(group)]!);
          for (const change of events.flatMap(({ revision, changes }) => (revision <= end ? changes : [])))
            if (change.kind === "set") heard.push(Number(binaryString(change.value!)));
          positions[home] = end;
          if (end < upTo) handle.close();
        },
        onEnd: (error) => expect(error).toBe("no-leader"),
      });
      story.pass(150);
      handle.close();
    };
    const moveTo = (shard: number): void => {
      story.until("the last move", () => story.keyspace.layout!.move === null);
      expect(story.admin("n1", { type: "range-move", name: "k", key: "z", shard })).toMatchObject({
        ok: true,
      });
      story.pass(400);
      story.do("n1", "incr k:z");
      // The first home counts faster than the shard that it stands for.
      story.answers(Array.from({ length: 30 }, () => story.ask("n1", "incr k:a")));
      listen(lagging?.away ?? "n2", 0);
    };
    story.admin("n1", { type: "range-split", name: "k", key: "m", shard: 0 });
    moveTo(1);
    story.reshard(4);
    for (const shard of [2, 3, 0, 2]) moveTo(shard);
    for (const home of [0, 1, 0, 1, 0]) listen("n1", home);
    expect(heard.splice(0)).toEqual([1, 2, 3, 4, 5]);

    story.answers(Array.from({ length: 50 }, () => story.ask("n1", "incr k:z")));
    lagging?.resume();
    story.pass(1000);
    positions = story.at(0, ".range-revisions") as number[];
    story.do("n1", "incr k:z");
    listen("n1", 0);
    expect(heard).toEqual([56]);
  },
);
