import { describe, expect, test } from "vitest";
import { groupId } from "../../core/ids.ts";
import { REPLICATIONS, type Replication } from "../../core/replication/replications.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { link } from "../../sim/world/network-faults.ts";
import { observeProgress } from "./caught-up.ts";
import { assembleView, type ClusterView } from "./cluster-view.ts";
import { whyBehind, whyCatchingUp, whyNeeded } from "./maintenance.ts";

const VALUE = "x".repeat(1000);

/** Three nodes with one shard of "data". Its leader, if it has one, stays up unless a test says otherwise. */
class Restarts extends Story {
  readonly stays: string;
  readonly first: string;
  readonly second: string;

  constructor(replication: Replication, options: Partial<ClusterOptions> = {}) {
    super({ peerVersion: PEER_VERSION, defaultShards: 1, ...options });
    this.createKeyspace({ name: "data", replication, shards: 1 });
    this.pass(5000);
    const stays = this.findLeader("data:0") ?? this.host("n1");
    this.stays = stays.name;
    [this.first, this.second] = this.othersThan(stays).map(({ name }) => name) as [string, string];
  }

  fill(keys: number, value = VALUE): void {
    for (let key = 0; key < keys; key++) expect(this.do(this.stays, `set data:${key} ${value}`)).toBe("OK");
  }

  look(): ClusterView {
    const nodes = this.statusOf(this.cluster.hosts.find(({ node }) => node?.ready)!.name).nodes.map(
      (info) => {
        const status = this.host(info.name).node?.status() ?? null;
        return { info, status, problem: status === null ? "unreachable" : null };
      },
    );
    return assembleView({ url: "", status: nodes.find(({ status }) => status?.ready)!.status! }, nodes);
  }

  observe(): Promise<ClusterView> {
    return observeProgress(
      async () => this.look(),
      async (time) => this.pass(time),
    );
  }

  /** Returns how long it took until there was no objection. */
  async untilAgreed(objection: (view: ClusterView) => unknown): Promise<number> {
    const began = this.now;
    for (
      let found = objection(await this.observe());
      found !== null;
      found = objection(await this.observe())
    ) {
      if (this.now - began > 60_000) expect(found).toBe(null);
      this.pass(100);
    }
    return this.now - began;
  }

  /** Stops a node as SIGTERM does, and returns how long the next write takes. */
  stopAndWrite(name: string, through: string): number {
    this.host(name).stop(() => undefined);
    this.until(`${name} to stop`, () => !this.host(name).isUp);
    const began = this.now;
    expect(this.do(through, "set data:probe 1")).toBe("OK");
    return this.now - began;
  }

  restart(name: string): void {
    this.host(name).start();
    this.ready();
  }

  get now(): number {
    return this.cluster.scheduler.now();
  }
}

const QUESTIONS = {
  "ok-to-stop": (story: Restarts) => (view: ClusterView) => whyNeeded(view, story.second),
  caughtUp: (story: Restarts) => (view: ClusterView) => whyCatchingUp(view, story.statusOf(story.first)),
};

describe.each(REPLICATIONS)("%s", (replication) => {
  test.each(["ok-to-stop", "caughtUp"] as const)(
    "%s waits for a replica that needs a copy",
    async (question) => {
      const story = new Restarts(replication, { network: { delayMin: 20, delayMax: 22 } });
      story.host(story.first).crash();
      story.pass(8000);
      story.fill(150);
      story.pass(3000);
      story.restart(story.first);
      await story.untilAgreed(QUESTIONS[question](story));
      const own = story.statusOf(story.first).replicas.find(({ keyspace }) => keyspace === "data")!;
      const writes = replication === "paxos" ? (own.detail as { keys: number }).keys : own.appliedIndex;
      const hasAll = story.look().shards.at(-1)!.equal ?? writes >= 150;
      // Gossip needs only one replica, which the node that stays provides.
      expect(hasAll || (replication === "gossip" && question === "ok-to-stop")).toBe(true);
      expect(story.stopAndWrite(story.second, story.stays)).toBeLessThan(1000);
    },
  );

  test("a rolling restart under load neither waits long nor blocks writes", async () => {
    const story = new Restarts(replication, { network: { delayMin: 2, delayMax: 4 } });
    let count = 0;
    let through = story.stays;
    const write = (): void => {
      story.ask(through, `set data:${count % 50} ${count++}`);
      story.cluster.scheduler.after(12, write);
    };
    write();
    for (const name of [story.first, story.second, story.stays]) {
      if (name === story.stays) through = story.first;
      expect(await story.untilAgreed((view) => whyNeeded(view, name))).toBeLessThan(3000);
      expect(story.stopAndWrite(name, through)).toBeLessThan(1000);
      story.pass(1000);
      story.restart(name);
      expect(await story.untilAgreed((view) => whyBehind(view, name))).toBeLessThan(8000);
    }
  });

  test("an idle cluster is judged at one look", async () => {
    const story = new Restarts(replication);
    story.fill(3);
    story.pass(10_000);
    for (const name of ["n1", "n2", "n3"])
      expect(await story.untilAgreed((view) => whyNeeded(view, name) ?? whyBehind(view, name))).toBe(0);
  });
});

test("a follower that lacks a few entries counts only once it has stored them", async () => {
  const story = new Restarts("raft");
  story.host(story.first).disk.setDelay(2500);
  story.fill(2, VALUE.repeat(10));
  expect(whyNeeded(await story.observe(), story.second)?.reason).toMatch(
    `needs ${story.second} while ${story.first}`,
  );
  story.host(story.first).disk.setDelay(0);
  await story.untilAgreed(QUESTIONS["ok-to-stop"](story));
  expect(story.stopAndWrite(story.second, story.stays)).toBeLessThan(100);
});

test("a far follower counts, although steady writes keep it a second behind", async () => {
  const story = new Restarts("raft");
  const { network, scheduler } = story.cluster;
  for (const near of [story.stays, story.second]) {
    network.setDelay(near, story.first, { min: 500, max: 500 });
    network.setDelay(story.first, near, { min: 500, max: 500 });
  }
  const write = (): void => {
    story.ask(story.stays, "incr data:n");
    scheduler.after(100, write);
  };
  write();
  story.pass(10_000);
  expect(whyNeeded(story.look(), story.second)).not.toBe(null);
  expect(whyNeeded(await story.observe(), story.second)).toBe(null);
});

test("a follower that has stored its entries counts only once it has applied them", async () => {
  const story = new Restarts("raft");
  story.fill(1);
  const { group } = story.look().shards.at(-1)!;
  const replica = story.host(story.first).node!.running!.context.replicas.ordered(groupId(group))!;
  story.pass(100);
  let resume = (): void => undefined;
  replica.pauseAt(replica.appliedIndex + 1, (pause) => (resume = () => pause!.end((goOn) => goOn())));
  story.fill(3);
  expect(whyNeeded(await story.observe(), story.stays)?.reason).toMatch(`data/0 needs ${story.stays}`);
  resume();
  expect(whyNeeded(await story.observe(), story.stays)).toBe(null);
});

test("the system group needs a node while another lacks a change of the catalog", async () => {
  const story = new Restarts("gossip");
  const leader = story.look().shards[0]!.leader!;
  const [slow, other] = story.othersThan(story.host(leader));
  slow!.disk.setDelay(2500);
  story.admin(leader, { type: "keyspace-create", spec: { name: "more", shards: 1 } });
  expect(whyNeeded(await story.observe(), other!.name)?.reason).toMatch(/^the system group needs/);
});

test("a node is needed while the others of a quiesced group reach each other only through it", async () => {
  const story = new Restarts("raft");
  story.cluster.network.block([link(story.stays, story.first), link(story.first, story.stays)]);
  story.pass(15_000);
  expect(whyNeeded(await story.observe(), story.second)?.reason).toMatch(/cannot reach each other$/);
  expect(whyNeeded(await story.observe(), story.first)).toBe(null);
});

test("the only other gossip replica has to have what it missed", async () => {
  const story = new Restarts("raft", { network: { delayMin: 20, delayMax: 22 } });
  story.createKeyspace({ name: "pair", replication: "gossip", shards: 1, replicas: 2 });
  story.pass(3000);
  const [late, source] = story
    .look()
    .shards.at(-1)!
    .replicas.map(({ node }) => node) as [string, string];
  story.host(late).crash();
  story.pass(8000);
  for (let key = 0; key < 600; key++) story.do(source, `set pair:${key} ${VALUE}`);
  story.pass(30_000);
  story.restart(late);
  await story.untilAgreed((view) => whyNeeded(view, source));
  story.host(source).crash();
  expect(story.do(late, "strlen pair:599")).toBe(VALUE.length);
});

test("a gossip replica that was cut off counts only once it has what it missed", async () => {
  const story = new Restarts("gossip");
  story.isolate(story.host(story.first));
  story.pass(4000);
  story.fill(20);
  story.pass(10_000);
  story.cluster.network.heal();
  story.ready();
  story.until("its links", () => story.statusOf(story.first).nodes.every(({ up }) => up));
  await story.untilAgreed((view) => whyBehind(view, story.first));
  expect(story.look().shards.at(-1)!.equal).toBe(true);
});

test.each(["gossip", "quorum"] as const)(
  "under load, %s replicas catch up soon after an outage",
  async (kind) => {
    const story = new Restarts(kind, { network: { delayMin: 2, delayMax: 4 } });
    let count = 0;
    const write = (): void => {
      story.ask(count % 2 === 0 ? story.stays : story.first, `set data:${count % 50} ${count++}`);
      story.cluster.scheduler.after(4, write);
    };
    write();
    story.isolate(story.host(story.first));
    story.pass(8000);
    story.cluster.network.heal();
    story.until("its links", () => story.statusOf(story.first).nodes.every(({ up }) => up));
    expect(await story.untilAgreed((view) => whyBehind(view, story.first))).toBeLessThan(4000);
  },
);
