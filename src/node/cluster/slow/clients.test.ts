/** Typed clients and the links of objects, while the node of their zone is slow. */
import { expect, test, vi } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import type { ReachOptions } from "../../../client/machine/reach.ts";
import { ClientStory } from "../../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { register, served } from "../../../entries/client.ts";

class Tally {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

const LEADERLESS = ["paxos", "quorum", "gossip"] as const;
const keyspaces = {
  paxos: register<number>({ replication: "paxos" }),
  quorum: register<number>({ replication: "quorum" }),
  gossip: register<number>({ replication: "gossip" }),
  tallies: served(Tally),
};

class Stalling extends ClientStory {
  isSlow = false;

  constructor() {
    super({ defaultShards: 1, peerVersion: PEER_VERSION, siteOf: (zone) => ({ zone }) });
    for (const name of LEADERLESS) this.createKeyspace({ name, replication: name, shards: 1, replicas: 3 });
    this.createKeyspace({ name: "tallies", shards: 1 });
    this.#stall();
  }

  #stall(): void {
    const clock = this.isSlow ? this.host("n1").clock : null;
    clock?.pause();
    this.cluster.scheduler.after(270, () => clock?.resume());
    this.cluster.scheduler.after(300, () => this.#stall());
  }

  async begin(options: ReachOptions, blocked: readonly string[] = []) {
    const server = await this.open({ keyspaces, zone: "n1" });
    const { db, transport } = await this.open({ keyspaces, zone: "n1", ...options });
    for (const host of blocked) transport.block(host);
    const sent = vi.spyOn(transport, "send");
    const links = [transport, server.transport].map((each) => vi.spyOn(each, "relay"));
    await server.db.tallies.serve();
    const { call } = db.tallies.get("votes");
    let count = 0;
    const turns = [
      async () => expect(await Promise.all([call.add(), call.add()])).toEqual([++count, ++count]),
      ...LEADERLESS.map((name) => async () => {
        const value = this.cluster.scheduler.now();
        await db[name].set("key", value);
        expect(await db[name].get("key")).toBe(value);
      }),
    ];
    /** Resolves to the longest turn. */
    const work = async (milliseconds: number): Promise<number> => {
      const end = this.cluster.scheduler.now() + milliseconds;
      const times: number[] = [];
      sent.mockClear();
      const repeat = async (turn: () => Promise<void>): Promise<void> => {
        for (; this.cluster.scheduler.now() < end; await this.sleep(50)) times.push(await this.timed(turn()));
      };
      await Promise.all(turns.map(repeat));
      return Math.max(...times);
    };
    await work(1000);
    return { work, sent, links };
  }
}

test.each<ReachOptions>([{}, { mesh: "subset", subsetSize: 2 }])(
  "a client with %o and a server leave the slow node, keep their order and their writes, and return",
  async (options) => {
    const story = new Stalling();
    const tell = async (): Promise<void> => {
      const { work, sent, links } = await story.begin(options);
      story.isSlow = true;
      await work(5000);
      expect(await work(3000)).toBeLessThan(100);
      story.isSlow = false;
      await work(10_000);
      await work(500);
      const used = [...sent.mock.calls, ...links.map(({ mock }) => mock.lastCall!)];
      expect(new Set(used.map(([node]) => node))).toEqual(new Set([story.statusOf("n1").id]));
      expect(story.logged.filter((line) => line.includes("ending the lease"))).toEqual([]);
    };
    await passing(story.cluster, tell());
  },
);

test("a client that reaches only the slow node stays with it", async () => {
  const story = new Stalling();
  const tell = async (): Promise<void> => {
    const { work, sent, links } = await story.begin({}, ["n2", "n3"]);
    story.isSlow = true;
    await work(5000);
    await work(3000);
    const { id } = story.statusOf("n1");
    const elsewhere = sent.mock.calls.filter(([node]) => node !== id);
    expect(elsewhere).not.toEqual([]);
    for (const [, { operation }] of elsewhere) expect(operation).toMatchObject({ name: "exists" });
    expect(links[0]!.mock.calls.filter(([node]) => node === id)).toHaveLength(1);
  };
  await passing(story.cluster, tell());
});
