/** The typed client's leases, on whole nodes in virtual time. */
import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { counter, election, ephemeral, type Lock, lock } from "../../entries/client.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { passing } from "../cluster.testkit.ts";
import { ClientStory } from "../simulated.testkit.ts";

const keyspaces = {
  locks: lock({ ttl: 3000 }),
  leaders: election<string>({ ttl: 3000 }),
  services: ephemeral({ schema: z.int(), ttl: 3000 }),
  counts: counter(),
};

class Scene extends ClientStory {
  constructor() {
    super({ defaultShards: 1 });
    for (const name of Object.keys(keyspaces))
      this.admin("n1", { type: "keyspace-create", spec: { name, shards: 2 } });
    this.pass(1000);
  }

  async connect() {
    const { db, process } = await this.open({ keyspaces });
    return { ...db, process };
  }
}

type Client = Awaited<ReturnType<Scene["connect"]>>;

const told = (story: (ann: Client, bob: Client, scene: Scene) => Promise<void>) => (): Promise<void> => {
  const scene = new Scene();
  const tell = async (): Promise<void> => story(await scene.connect(), await scene.connect(), scene);
  return passing(scene.cluster, tell());
};

const codeOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.catch((error: { code: string }) => error.code);

/** Collects until the client is closed. */
function collected<T>(items: AsyncIterable<T>): { readonly seen: T[]; readonly end: Promise<unknown> } {
  const seen: T[] = [];
  const collect = async (): Promise<void> => {
    for await (const item of items) seen.push(item);
  };
  return { seen, end: codeOf(collect()) };
}

test(
  "a lock outlives its ttl and a failover, and is handed over at once",
  told(async (ann, bob, scene) => {
    const held = await ann.locks.acquire("report", { owner: "Änn" });
    expectTypeOf(held).toExtend<AsyncDisposable & { signal: AbortSignal }>();
    const waiting = bob.locks.acquire("report");
    await scene.sleep(900);
    scene.leaderOf("locks:report").crash();
    await scene.sleep(10_000);
    expect(held.signal.aborted).toBe(false);
    expect(await ann.locks.tryAcquire("report")).toBeNull();
    await expect(bob.locks.acquire("report", { timeout: 200 })).rejects.toMatchObject({
      code: "locked",
      message: expect.stringContaining('"locks:report" is held by "Änn#'),
      holder: { owner: held.owner, token: held.token },
    });
    await held[Symbol.asyncDispose]();
    expect(await scene.timed(waiting)).toBeLessThan(50);
    expect([held.signal.aborted, await held.release()]).toEqual([true, true]);
    expect(await ann.locks.inspect("report")).toMatchObject({
      holders: [{ token: (await waiting).token }],
      waiting: 0,
    });
  }),
);

test(
  "a paused owner sees its lock as lost before any timer fires, and its writes are fenced",
  told(async (ann, bob, scene) => {
    const stale = await ann.locks.acquire("report");
    ann.process.pause();
    const waiting = bob.locks.acquire("report");
    await scene.sleep(2750);
    expect(stale.signal.reason).toMatchObject({ code: "fenced" });
    expect(await scene.timed(waiting)).toBeGreaterThan(200);
    ann.process.resume();
    expect(await codeOf(ann.counts.increment("runs", 1, { fence: stale }))).toBe("fenced");
    expect(await stale.release()).toBe(false);
    expect(await bob.counts.increment("runs", 1, { fence: await waiting })).toBe(1);
  }),
);

test(
  "the signal aborts in time without a cluster, and soon after a revocation",
  told(async (ann, bob, scene) => {
    const [revoked, cutOff] = [(await ann.locks.acquire("a")).signal, (await ann.locks.acquire("b")).signal];
    expect(await bob.locks.revoke("a")).toBe(true);
    await scene.sleep(1000);
    expect([revoked.aborted, cutOff.aborted]).toEqual([true, false]);
    for (const host of scene.cluster.hosts) host.clock!.pause();
    await scene.sleep(2700);
    expect(cutOff.aborted).toBe(true);
    await expect(bob.locks.tryAcquire("c", { timeout: 1000 })).rejects.toMatchObject({ name: "KvorumError" });
  }),
);

test(
  "a semaphore admits up to its limit, and a handover costs few commands however many wait",
  told(async (ann, bob, scene) => {
    let [inside, most] = [0, 0];
    const work = async ({ locks }: Client): Promise<void> => {
      const permit = await locks.acquire("pool", { permits: 3, ttl: 60_000 });
      most = Math.max(most, ++inside);
      await scene.sleep(30);
      inside--;
      await permit.release();
    };
    await Promise.all(Array.from({ length: 100 }, (_, i) => work(i % 2 === 0 ? ann : bob)));
    expect(most).toBe(3);
    // A token counts the commands of its shard.
    expect((await ann.locks.acquire("pool", { shared: true })).token).toBeLessThan(100 * 6);
    expect(await bob.locks.tryAcquire("pool", { shared: true })).not.toBeNull();
  }),
);

test(
  "a wait that is aborted at any moment leaves no claim",
  told(async (ann, bob, scene) => {
    for (let delay = 0; delay < 40; delay += 2) {
      const held = await ann.locks.acquire("report");
      const abort = new AbortController();
      const waiting = codeOf(bob.locks.acquire("report", { signal: abort.signal }));
      void scene.sleep(10).then(held.release);
      await scene.sleep(delay);
      abort.abort();
      if ((await waiting) !== "aborted") await ((await waiting) as Lock).release();
      await scene.sleep(100);
      expect(await ann.locks.inspect("report")).toEqual({ holders: [], waiting: 0 });
    }
  }),
);

test(
  "closing a client gives up what it holds and waits for",
  told(async (ann, bob, scene) => {
    const { signal } = await ann.locks.acquire("report");
    const waiting = codeOf(ann.locks.acquire("report"));
    await ann.services.set("api/ann", 80);
    await scene.sleep(50);
    ann.close();
    expect([signal.aborted, await waiting, await codeOf(ann.locks.acquire("x"))]).toEqual([
      true,
      "aborted",
      "aborted",
    ]);
    expect(await scene.timed(bob.locks.acquire("report"))).toBeLessThan(100);
    expect(await bob.services.list()).toEqual(new Map());
  }),
);

test(
  "observers follow leaders and their values, also one that dies",
  told(async (ann, bob, scene) => {
    const observer = await scene.connect();
    const { seen, end } = collected(observer.leaders.observe("cron"));
    await scene.sleep(100);
    const first = await ann.leaders.campaign("cron", "ann");
    const second = bob.leaders.campaign("cron", "bob");
    await scene.sleep(5000);
    await first.proclaim("ann, ready");
    await scene.sleep(100);
    await first.release();
    expect(await ann.leaders.leader("cron")).toMatchObject({ value: "bob", token: (await second).token });
    expect(await codeOf(first.proclaim("ann again"))).toBe("fenced");
    bob.process.kill();
    await scene.sleep(3200);
    expect(seen.map((leader) => leader?.value)).toEqual([undefined, "ann", "ann, ready", "bob", undefined]);
    observer.close();
    expect(await end).toBe("aborted");
  }),
);

test(
  "observers and watchers outlast a lost majority, unless they require a leader",
  told(async (ann, bob, scene) => {
    const follow = (options: { requireLeader?: boolean }) =>
      [ann.leaders.observe("cron", options), ann.services.watch(options), ann.counts.watch(options)].map(
        collected<unknown>,
      );
    const waiting = follow({});
    const ending = follow({ requireLeader: true });
    await scene.sleep(500);
    const down = [scene.host("n2"), scene.host("n3")];
    for (const host of down) host.crash();
    await scene.sleep(30_000);
    for (const host of down) host.start();
    await scene.sleep(3000);
    await Promise.all([bob.leaders.campaign("cron", "bob"), bob.services.set("bob", 80)]);
    await bob.counts.set("visits", 1);
    await scene.sleep(3000);
    ann.close();
    expect(waiting.map(({ seen }) => seen.at(-1))).toMatchObject([
      { value: "bob" },
      { value: 80 },
      { value: 1 },
    ]);
    for (const { end } of ending) expect(await end).toBe("no-leader");
  }),
);

test(
  "an ephemeral key is removed when its client goes silent, and restored when it returns",
  told(async (ann, bob, scene) => {
    const lost: string[] = [];
    const onLost = ({ code }: { code: string }): void => void lost.push(code);
    await Promise.all([
      ann.services.set("api/a", 1, { onLost }),
      ann.services.set("api/a", 2),
      bob.services.set("db", 9),
    ]);
    expect([await codeOf(bob.services.set("api/a", 3)), await bob.services.delete("api/a")]).toEqual([
      "locked",
      false,
    ]);
    expect([...(await bob.services.list())].join(" ")).toBe("api/a,2 db,9");
    const { seen } = collected(bob.services.watch({ prefix: "api/" }));
    const news = async (within: number): Promise<unknown[]> => {
      await scene.sleep(within);
      return seen.splice(0).map((change) => (change.kind === "set" ? change.value : "gone"));
    };
    expect(await news(10_000)).toEqual([2]);
    ann.process.pause();
    expect(await news(3200)).toEqual(["gone"]);
    ann.process.resume();
    expect([await news(100), lost]).toEqual([[2], ["fenced"]]);
    const node = scene.host("n1").node!;
    for (const { group } of node.shards()) node.executeOn(group, commandCall(".flush"), {}, () => undefined);
    expect(await news(1500)).toEqual(["gone", 2]);
    const successor = bob.services.set("api/a", 3, { wait: 5000 });
    await scene.sleep(100);
    expect(await ann.services.delete("api/a")).toBe(true);
    await successor;
    expect([await news(5000), await ann.services.get("api/a")]).toEqual([[3], 3]);
  }),
);

test(
  "invalid arguments are refused at once",
  told(async (ann) => {
    await expect(ann.locks.acquire("a", { ttl: 30 })).rejects.toThrow("in milliseconds");
    await expect(ann.locks.acquire("a", { margin: 2000 })).rejects.toThrow("half of the ttl");
    await expect(ann.locks.acquire("a", { permits: 1.5 })).rejects.toThrow("from 1 to 1000");
    // @ts-expect-error: one mode at a time
    expect(await codeOf(ann.locks.acquire("a", { permits: 2, shared: true }))).toBe("contradiction");
    expect(await codeOf(ann.services.set("a", 0.5))).toBe("invalid-value");
    expect(await codeOf(ann.leaders.campaign("a", "x".repeat(9000)))).toBe("too-large");
    // @ts-expect-error: no order
    expect(() => lock({ replication: "gossip" })).toThrow("use raft");
  }),
);
