import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { CatchUpTracker } from "../http/health.ts";
import { StopClaim } from "../processes/stop-claim.ts";
import { type Scale, untilPodMayStop } from "./termination.ts";

const FOUNDERS = ["n1", "n2", "n3"];
const PROTOCOLS = ["raft", "primary", "chain", "active", "paxos", "gossip", "quorum"] as const;

/** The ordinals of simulated nodes begin at 1. */
const scaleOf = (pods: number): Scale => ({ type: "known", replicas: pods + 1 });

class Pods extends Story {
  scale = scaleOf(3);
  readonly #parts = new Map<string, { claim: StopClaim; catchUp: CatchUpTracker }>();

  constructor(protocols: readonly (typeof PROTOCOLS)[number][] = [], peerVersion = PEER_VERSION) {
    super({ peerVersion, defaultShards: 2, node: { rejoins: true } });
    for (const name of FOUNDERS) this.#serve(name);
    for (const replication of protocols) {
      this.createKeyspace({ name: replication, replication, shards: 2 });
      expect(this.do("n1", `set ${replication}:key kept`)).toBe("OK");
    }
    this.pass(2000);
  }

  #serve(name: string): void {
    const node = this.host(name).node!;
    const clock = this.host(name).clock!;
    const wait = (time: number): Promise<void> => new Promise((done) => clock.setTimer(time, done));
    const claim = new StopClaim(node, wait);
    claim.serve();
    node.inquiries.serve("status", () => node.status());
    this.#parts.set(name, { claim, catchUp: new CatchUpTracker(node, wait) });
  }

  start(...names: readonly string[]): void {
    for (const name of names) {
      if (!this.#parts.has(name)) this.cluster.addHost(name, FOUNDERS);
      this.host(name).start();
      this.until(`${name} to listen`, () => this.host(name).node !== null);
      this.#serve(name);
    }
  }

  terminate(...names: readonly string[]): void {
    for (const name of names) {
      const host = this.host(name);
      const note = (fields: object): void => void this.logged.push(JSON.stringify(fields));
      void untilPodMayStop({
        node: host.node!,
        claim: this.#parts.get(name)!.claim,
        isFounder: FOUNDERS.includes(name),
        clock: host.clock!,
        random: this.cluster.random,
        log: { debug: note, info: note, warn: note, error: note },
        readScale: async () => this.scale,
        hasFailed: () => false,
      }).then(() => host.stop(() => undefined));
    }
  }

  /** Lets time and promises advance, and returns the nodes that still run. */
  async after(milliseconds: number): Promise<string[]> {
    for (let passed = 0; passed < milliseconds; passed += 20) {
      this.pass(20);
      await nextTurn();
    }
    return this.cluster.hosts.filter(({ isUp }) => isUp).map(({ name }) => name);
  }

  /** Probes until the node has caught up, and returns what it waited for. */
  async caughtUp(name: string): Promise<string> {
    const reasons = new Set<string>();
    for (let probes = 0; probes < 1500; probes++) {
      const answers: (string | null)[] = [];
      void this.#parts
        .get(name)!
        .catchUp.waitsFor(this.statusOf(name))
        .then((reason) => answers.push(reason));
      while (answers.length === 0) await this.after(20);
      if (answers[0] === null) return [...reasons].join("\n");
      reasons.add(answers[0]!);
    }
    throw new Error(`${name} still waits for ${[...reasons].at(-1)}`);
  }

  async grow(): Promise<void> {
    this.scale = scaleOf(5);
    this.start("n4", "n5");
    await this.caughtUp("n4");
    await this.caughtUp("n5");
    await this.after(8000);
  }

  get members(): string[] {
    return this.statusOf("n1")
      .nodes.map(({ name }) => name)
      .sort();
  }
}

describe("a pod counts as caught up", () => {
  test("after the loss of its volume only once another node can fail", async () => {
    const pods = new Pods(PROTOCOLS);
    pods.host("n3").crash();
    pods.host("n3").wipe();
    pods.start("n3");
    expect(await pods.caughtUp("n3")).toMatch(/its replica of .* to catch up/);
    pods.host("n2").crash();
    pods.pass(8000);
    for (const name of PROTOCOLS) expect(pods.do("n3", `set ${name}:key new`)).toBe("OK");
  });

  test("after it was cut off only once it has what it missed, though no probe saw it fail", async () => {
    const pods = new Pods(["raft"]);
    const away = pods.othersThan(pods.leaderOf("raft:key"))[0]!;
    const other = pods.othersThan(away)[0]!;
    await pods.caughtUp(away.name);
    pods.isolate(away);
    pods.pass(3000);
    expect(pods.do(other.name, "set raft:key missed")).toBe("OK");
    away.disk.setDelay(1500);
    pods.cluster.network.heal();
    pods.until("its links", () => pods.statusOf(away.name).nodes.every(({ up }) => up));
    pods.cluster.scheduler.after(2000, () => away.disk.setDelay(0));
    expect(await pods.caughtUp(away.name)).toMatch(/its replica of .* to catch up/);
  });

  test("after a cold start of a bare majority", async () => {
    const pods = new Pods(PROTOCOLS);
    for (const name of FOUNDERS) pods.host(name).crash();
    pods.start("n2", "n3");
    await pods.caughtUp("n2");
    await pods.caughtUp("n3");
    expect(pods.do("n2", "get raft:key")).toBe("kept");
  });
});

describe("a terminating pod", () => {
  test("waits for a node that is down, but not for shards with one replica", async () => {
    const pods = new Pods();
    pods.createKeyspace({ name: "single", shards: 3, replicas: 1 });
    pods.host("n1").crash();
    pods.terminate("n3");
    expect(await pods.after(10_000)).toEqual(["n2", "n3"]);
    pods.start("n1");
    expect(await pods.after(10_000)).toEqual(["n1", "n2"]);
  });

  test("that is not ready waits while another node serves with its votes", async () => {
    const pods = new Pods();
    pods.createKeyspace({ name: "pairs", shards: 3, replicas: 2 });
    for (const name of ["n1", "n3"]) pods.host(name).crash();
    pods.start("n3");
    pods.pass(8000);
    expect(pods.statusOf("n3").ready).toBe(false);
    pods.terminate("n3");
    expect(await pods.after(5000)).toEqual(["n2", "n3"]);
    expect(pods.do("n2", "set key value")).toBe("OK");
    pods.host("n2").crash();
    expect(await pods.after(8000)).toEqual([]);
  });

  test("that has just started stops if the others can spare it", async () => {
    const pods = new Pods();
    pods.host("n3").crash();
    pods.start("n3");
    pods.terminate("n3");
    expect(await pods.after(3000)).toEqual(["n1", "n2"]);
  });

  test("does not stop together with another, until the set is scaled to 0", async () => {
    const pods = new Pods();
    pods.terminate(...FOUNDERS);
    expect(await pods.after(10_000)).toHaveLength(2);
    pods.scale = { type: "known", replicas: 0 };
    expect(await pods.after(5000)).toEqual([]);
  });

  test.each([
    ["denied", 0],
    ["unknown", 2],
  ] as const)("whose scale stays %s leaves %i of three nodes running", async (type, left) => {
    const pods = new Pods();
    pods.scale = { type, problem: "no scale" };
    pods.terminate(...FOUNDERS);
    expect(await pods.after(25_000)).toHaveLength(2);
    expect(await pods.after(10_000)).toHaveLength(left);
  });

  test("that may not read the StatefulSet's scale waits while a remaining pod needs it", async () => {
    const pods = new Pods();
    pods.scale = { type: "denied", problem: "HTTP 403" };
    pods.host("n1").crash();
    pods.terminate("n3");
    expect(await pods.after(35_000)).toEqual(["n2", "n3"]);
    pods.terminate("n2");
    expect(await pods.after(35_000)).toEqual([]);
  });

  test.each([[["n3"]], [FOUNDERS]])(
    "waits while reads need it, though the disks of %j are full",
    async (full) => {
      const pods = new Pods();
      pods.do("n1", "set key kept");
      for (const { disk } of full.map((name) => pods.host(name))) disk.setCapacity(disk.used() + 1_000_000);
      pods.host("n1").crash();
      pods.pass(5000);
      expect(pods.statusOf("n3").obstacle?.problem).toBe("disk-full");
      pods.terminate("n3");
      expect(await pods.after(5000)).toEqual(["n2", "n3"]);
      expect(pods.do("n2", "get key")).toBe("kept");
      pods.start("n1");
      expect(await pods.after(8000)).toEqual(["n1", "n2"]);
    },
  );

  test("whose disk is slow waits while a shard needs it", async () => {
    const pods = new Pods();
    await pods.grow();
    const { replicas } = pods.host("n1").node!.shards()[0]!;
    const [slow, down, other] = pods.statusOf("n1").nodes.filter(({ id }) => replicas.includes(id));
    pods.host(down!.name).crash();
    pods.host(slow!.name).disk.setDelay(300);
    for (let turn = 0; turn < 80; turn++) {
      pods.ask(other!.name, `set key${turn} value`);
      pods.pass(100);
    }
    expect(pods.statusOf(slow!.name).obstacle?.problem).toBe("disk-slow");
    pods.terminate(slow!.name);
    expect(await pods.after(8000)).toContain(slow!.name);
    pods.start(down!.name);
    expect(await pods.after(15_000)).not.toContain(slow!.name);
  });

  test.each([700, 1500, 2500])("stops alone when all disks take %i ms", async (delay) => {
    const pods = new Pods();
    pods.pass(3000);
    for (const name of FOUNDERS) pods.host(name).disk.setDelay(delay);
    for (let turn = 0; turn < 150; turn++) {
      pods.ask("n2", `set key${turn} value`);
      pods.pass(100);
    }
    pods.terminate(...FOUNDERS);
    expect(await pods.after(60_000)).toHaveLength(2);
  });

  test("stays a member if it is a founder or within the scale", async () => {
    const pods = new Pods();
    await pods.grow();
    pods.terminate("n5");
    expect(await pods.after(5000)).not.toContain("n5");
    pods.start("n5");
    pods.scale = scaleOf(2);
    pods.terminate("n3");
    expect(await pods.after(10_000)).not.toContain("n3");
    expect(pods.statusOf("n1").nodes.filter(({ leaving }) => !leaving)).toHaveLength(5);
  });
});

describe("scaling", () => {
  test("down and up over old volumes keeps all data, and does not count as damage", async () => {
    const pods = new Pods(PROTOCOLS);
    await pods.grow();
    for (let round = 0; round < 3; round++) {
      pods.scale = scaleOf(3);
      pods.terminate("n4", "n5");
      expect(await pods.after(30_000)).toEqual(FOUNDERS);
      expect(pods.members).toEqual(FOUNDERS);
      await pods.grow();
      expect(pods.members).toHaveLength(5);
    }
    for (const name of PROTOCOLS) expect(pods.do("n5", `get ${name}:key`)).toBe("kept");
    expect(pods.statusOf("n5").storage.problem).toBeNull();
    expect(pods.cluster.violations()).toEqual([]);
  });

  test("up takes back a node that was killed while it left", async () => {
    const pods = new Pods();
    await pods.grow();
    const { id } = pods.statusOf("n5");
    pods.admin("n1", { type: "node-remove", node: "n5" });
    pods.host("n5").crash();
    pods.start("n5");
    await pods.after(20_000);
    expect(pods.statusOf("n5").id).toBeGreaterThan(id!);
    expect(pods.members).toHaveLength(5);
  });

  test("down completes although the machine of the leaving node is taken away", async () => {
    const pods = new Pods(PROTOCOLS);
    await pods.grow();
    pods.admin("n1", { type: "node-remove", node: "n5" });
    pods.host("n5").crash();
    // It counts as lost after five minutes.
    pods.pass(330_000);
    expect(pods.members).toEqual([...FOUNDERS, "n4"]);
    for (const name of PROTOCOLS) expect(pods.do("n4", `get ${name}:key`)).toBe("kept");
  });

  test("down removes a node that is just joining again", async () => {
    const pods = new Pods();
    await pods.grow();
    const { id } = pods.statusOf("n5");
    pods.host("n5").crash();
    pods.admin("n1", { type: "node-remove", node: "n5" });
    pods.start("n5");
    pods.until("n5 to be admitted", () =>
      pods.statusOf("n1").nodes.some((node) => node.name === "n5" && node.id !== id),
    );
    expect(pods.statusOf("n5").id).toBeNull();
    pods.scale = scaleOf(4);
    pods.terminate("n5");
    await nextTurn();
    expect(await pods.after(15_000)).not.toContain("n5");
    expect(pods.members).not.toContain("n5");
  });

  test("down removes a node that has only just joined, and it does not join again", async () => {
    const pods = new Pods();
    pods.start("n4");
    await pods.caughtUp("n4");
    const node = pods.host("n4").node!;
    pods.terminate("n4");
    expect(await pods.after(10_000)).toEqual(FOUNDERS);
    expect(node.inquiries.self).toBe(4);
  });

  test("up takes back a node that left before the upgrade was finished", async () => {
    const pods = new Pods([], 5);
    await pods.grow();
    pods.scale = scaleOf(4);
    pods.terminate("n5");
    expect(await pods.after(15_000)).not.toContain("n5");
    pods.start("n5");
    await pods.after(10_000);
    expect(pods.members).toContain("n5");
  });

  test("keeps the directory of a node that the cluster never knew, even if another with its id was removed", async () => {
    const pods = new Pods();
    const snapshots = FOUNDERS.map((name) => pods.host(name).copyDirectory());
    pods.start("n4");
    await pods.caughtUp("n4");
    for (const host of pods.cluster.hosts) host.crash();
    for (const restore of snapshots) restore();
    pods.start(...FOUNDERS, "n5");
    await pods.caughtUp("n5");
    expect(pods.statusOf("n5").id).toBe(4);
    pods.terminate("n5");
    expect(await pods.after(15_000)).toEqual(FOUNDERS);
    pods.start("n4");
    await pods.after(15_000);
    expect(pods.statusOf("n4")).toMatchObject({ id: 4, removed: true });
    expect(pods.members).toEqual(FOUNDERS);
  });

  test("does not take back a running node that an operator has removed", async () => {
    const pods = new Pods();
    await pods.grow();
    pods.admin("n1", { type: "node-remove", node: "n5" });
    await pods.after(20_000);
    expect(pods.statusOf("n5").removed).toBe(true);
    expect(pods.members).not.toContain("n5");
  });
});
