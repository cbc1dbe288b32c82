/** Transactions that want the same keys, on whole nodes in virtual time. */
import { expect, test } from "vitest";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { counter, type TransactionOptions } from "../../entries/client.ts";
import { passing } from "../cluster.testkit.ts";
import { ClientStory } from "../simulated.testkit.ts";

type Client = Awaited<ReturnType<Shop["connect"]>>;

/** The keyspaces `stock` and `sold` have one shard each. */
class Shop extends ClientStory {
  runs = 0;
  readonly #choice: Pick<KeyspaceDeclaration, "replication">;

  constructor(choice: Pick<KeyspaceDeclaration, "replication"> = {}) {
    super({ defaultShards: 1 });
    this.#choice = choice;
    for (const name of ["stock", "sold"])
      this.admin("n1", { type: "keyspace-create", spec: { name, shards: 1, ...choice } });
    this.pass(1000);
  }

  get now(): number {
    return this.cluster.scheduler.now();
  }

  async connect() {
    const keyspaces = { stock: counter(this.#choice as object), sold: counter(this.#choice as object) };
    const { db, process } = await this.open({ keyspaces });
    return { ...db, process };
  }

  /** Answers whether there was stock. `meanwhile` is called between the reads and the writes of each run. */
  sell(
    db: Client,
    options: TransactionOptions = {},
    meanwhile = async (_run: number) => {},
  ): Promise<boolean> {
    let run = 0;
    return db.transaction(async (tx) => {
      this.runs++;
      const [stock, sold] = await Promise.all([tx.stock.get("tea"), tx.sold.get("tea")]);
      await meanwhile(++run);
      if (stock === 0) return false;
      tx.stock.set("tea", stock - 1);
      tx.sold.set("tea", sold + 1);
      return true;
    }, options);
  }

  /** `count` sales at once, spread over the clients. */
  async rush(clients: number, count: number, stock = count): Promise<{ sold: number; took: number }> {
    const all = await Promise.all(Array.from({ length: clients }, () => this.connect()));
    await all[0]!.stock.set("tea", stock);
    const began = this.now;
    const sales = await Promise.all(Array.from({ length: count }, (_, i) => this.sell(all[i % clients]!)));
    const [sold, took] = [sales.filter(Boolean).length, this.now - began];
    expect([await all[0]!.stock.get("tea"), await all[0]!.sold.get("tea")]).toEqual([stock - sold, sold]);
    return { sold, took };
  }

  /** Starts a sale that meets a conflict, and stays in its second run. */
  async holdTurn(db: Client, rival: Client): Promise<void> {
    await db.stock.set("tea", 100);
    await new Promise<void>((inTurn) => {
      const meanwhile = async (run: number): Promise<void> => {
        if (run === 1) return void (await rival.stock.increment("tea"));
        await rival.sold.increment("tea", 0);
        inTurn();
        return new Promise(() => {});
      };
      void this.sell(db, {}, meanwhile);
    });
  }
}

test.each([
  ["raft", 1, 100],
  ["raft", 20, 40],
  ["primary", 3, 30],
  ["chain", 3, 30],
  ["active", 3, 30],
] as const)(
  "in %s, with %i clients, %i at once all commit in about two runs each",
  async (replication, clients, count) => {
    const shop = new Shop({ replication });
    const { sold, took } = await passing(shop.cluster, shop.rush(clients, count));
    expect(sold).toBe(count);
    expect(shop.runs).toBeLessThanOrEqual(2 * count + 5);
    expect(took / count).toBeLessThan(50);
  },
);

test("conflicting first attempts fail together, not one log round after another", async () => {
  const shop = new Shop();
  const story = async (): Promise<void> => {
    const db = await shop.connect();
    await db.stock.set("tea", 100);
    const began = shop.now;
    const sales = await Promise.allSettled(Array.from({ length: 100 }, () => shop.sell(db, { attempts: 1 })));
    expect(sales.filter(({ status }) => status === "fulfilled")).toHaveLength(1);
    expect(shop.now - began).toBeLessThan(60);
  };
  await passing(shop.cluster, story());
});

test("queued transactions that write nothing finish as quickly as those that write", async () => {
  const shop = new Shop();
  const { sold, took } = await passing(shop.cluster, shop.rush(4, 40, 3));
  expect(sold).toBe(3);
  expect(took / 40).toBeLessThan(50);
});

test("a client that commits in a loop does not starve a slower one", async () => {
  const shop = new Shop();
  const story = async (): Promise<void> => {
    const [quick, slow] = [await shop.connect(), await shop.connect()];
    await quick.stock.set("tea", 10_000);
    const done = new AbortController();
    const loop = (async () => {
      while (!done.signal.aborted) await shop.sell(quick);
    })();
    expect(await shop.sell(slow, { attempts: 4 }, () => shop.sleep(100))).toBe(true);
    done.abort();
    await loop;
  };
  await passing(shop.cluster, story());
});

test.each([
  ["is killed", 3000, (db: Client) => db.process.pause()],
  ["closes", 100, (db: Client) => db.close()],
])("when a client %s in its turn, the next transaction runs within %i ms", async (_how, limit, end) => {
  const shop = new Shop();
  const story = async (): Promise<void> => {
    const [ann, bob] = [await shop.connect(), await shop.connect()];
    await shop.holdTurn(ann, bob);
    end(ann);
    const began = shop.now;
    expect(await shop.sell(bob)).toBe(true);
    expect(shop.now - began).toBeLessThan(limit);
  };
  await passing(shop.cluster, story());
});

test("a run with no time left for a retry commits without waiting for its turn", async () => {
  const shop = new Shop();
  const story = async (): Promise<void> => {
    const [ann, bob] = [await shop.connect(), await shop.connect()];
    await shop.holdTurn(ann, bob);
    ann.process.pause();
    expect(await shop.sell(bob, { timeout: 1000 }, () => shop.sleep(400))).toBe(true);
  };
  await passing(shop.cluster, story());
});

test("a turn holds up no plain write and no last attempt; waiting for it ends by timeout or signal", async () => {
  const shop = new Shop();
  const story = async (): Promise<void> => {
    const [ann, bob] = [await shop.connect(), await shop.connect()];
    await shop.holdTurn(ann, bob);
    const began = shop.now;
    await bob.stock.increment("tea");
    expect(await shop.sell(bob, { attempts: 1 })).toBe(true);
    expect(shop.now - began).toBeLessThan(100);
    await expect(shop.sell(bob, { timeout: 300 })).rejects.toMatchObject({
      code: "conflict",
      definite: true,
    });
    const stop = new AbortController();
    void shop.sleep(100).then(() => stop.abort());
    const { signal } = stop;
    await expect(shop.sell(bob, { signal })).rejects.toMatchObject({ code: "aborted", definite: true });
  };
  await passing(shop.cluster, story());
});

test("the queue of conflicting transactions survives the loss of the leader", async () => {
  const shop = new Shop();
  const leads = (name: string): boolean =>
    shop
      .host(name)
      .node!.status()
      .replicas.some(({ keyspace, role }) => keyspace === "stock" && role === "leader");
  shop.cluster.scheduler.after(150, () => shop.host(["n1", "n2", "n3"].find(leads)!).crash("process"));
  const { sold } = await passing(shop.cluster, shop.rush(3, 60));
  expect(sold).toBe(60);
  expect(shop.runs).toBeLessThanOrEqual(130);
});
