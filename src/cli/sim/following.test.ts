/** Follows a simulated cluster under load and faults, and compares the replayed log with a backup taken at the end. */
import { expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import type { AdminRequest } from "../../api/admin.ts";
import type { Replication } from "../../core/replications.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { Cutter } from "../../server/backup/cluster/cut.ts";
import type { BackupEndpoint } from "../../server/backup/endpoint.ts";
import { Follower } from "../../server/backup/follower.ts";
import type { Manifest } from "../../server/backup/repository/manifest.ts";
import { Repository, type Sink } from "../../server/backup/repository/repository.ts";
import { takeBackup } from "../../server/backup/take.ts";
import { withVirtualGlobals } from "../../sim/application/globals.ts";
import { Incarnation } from "../../sim/application/incarnation.ts";
import type { SimulationOptions } from "../../sim/simulate.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { Scene, sleep, until } from "../../sim/swarm/scene.ts";
import { withPoint } from "../backup/choose.ts";
import { simulatedEndpoints } from "./backups.ts";

class Followed extends Story {
  readonly #scene = new Scene(this.cluster, { swarm: [] } as unknown as SimulationOptions);
  readonly endpoints = simulatedEndpoints(this.#scene);
  readonly #chunks = new Map<string, Uint8Array>();
  readonly #frames: (Uint8Array | number)[] = [];
  readonly #sink: Sink = {
    key: null,
    put: async (hash, chunk) => this.#chunks.set(hash, Uint8Array.from(chunk)).size,
    async commit() {},
  };
  follower!: Follower;

  constructor(replication: Replication, seed = 1, peerVersion = PEER_VERSION) {
    super({ nodes: 3, defaultShards: 1, seed, peerVersion });
    this.createKeyspace({ name: "p", replication, shards: 1 });
  }

  async change(request: AdminRequest): Promise<void> {
    expect(await new Promise((done) => this.host("n2").node!.admin(request, done))).toMatchObject({
      ok: true,
    });
  }

  /** Throws if the follower ends first. */
  async moments(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const { reached, ended } = this.follower;
      const error = await Promise.race([ended, until(() => this.follower.reached > reached)]);
      if (error instanceof Error) throw error;
    }
  }

  /** Returns the last moment of the log, and a backup of the same state. */
  async through(faults: () => Promise<void>): Promise<[replayed: Manifest, taken: Manifest]> {
    const scene = this.#scene;
    let played!: Promise<[Manifest, Manifest]>;
    let hasEnded = false;
    await withVirtualGlobals(async () => {
      new Incarnation(scene.application, "operator", 0, "The operator").start(async () => {
        await Promise.allSettled([(played = scene.withTool(() => this.#play(faults)))]);
        hasEnded = true;
      });
      await scene.runUntil(() => hasEnded, scene.now + 120_000);
      scene.application.end();
    });
    expect([scene.application.failure, hasEnded]).toEqual([null, true]);
    const [manifest, taken] = await played;
    return Repository.temporary(async (repository) => {
      for (const chunk of this.#chunks) await repository.put(...chunk);
      const log = await repository.beginChanges(manifest.id);
      for (const frame of this.#frames)
        await (typeof frame === "number" ? log.moment(frame) : log.add(frame));
      await log.close();
      const point = { manifest, time: this.follower.reached };
      return withPoint(
        repository,
        point,
        this.endpoints.supervision,
        async (_, replayed): Promise<[Manifest, Manifest]> => [replayed, taken],
      );
    });
  }

  async #play(faults: () => Promise<void>): Promise<[Manifest, Manifest]> {
    const { backups, supervision } = this.endpoints;
    const endpoint: BackupEndpoint = {
      ...(backups as BackupEndpoint),
      changes: (...step) =>
        backups.changes(...step).catch((error: Error) => {
          supervision.onRetry(error.message);
          throw error;
        }),
    };
    const append = async (frame: Uint8Array | number): Promise<void> => void this.#frames.push(frame);
    let turn = 0;
    const load = setInterval(() => {
      const up = this.cluster.hosts.filter(({ node }) => node?.ready === true);
      for (const write of [`set k${++turn} v`, `sadd p:set ${turn}`])
        this.ask(up[turn % up.length]!.name, write);
    }, 150);
    const { manifest } = await takeBackup(backups, [], this.#sink, supervision, async (cut) => {
      this.follower = new Follower(endpoint, cut, { add: append, moment: append, async close() {} }, 500);
    });
    await this.moments(2);
    await faults();
    clearInterval(load);
    await this.moments(4);
    expect(await this.follower.stop()).toBeNull();
    return [manifest, (await takeBackup(backups, [], this.#sink, supervision)).manifest];
  }
}

const contentOf = ({ keyspaces }: Manifest, name?: string): unknown[] =>
  keyspaces.filter(({ spec }) => (name ?? spec.name) === spec.name).map(({ keys, shards }) => [keys, shards]);

const CASES = seeds(extent({ gate: 1, soak: 4 })).flatMap((seed) =>
  extent<Replication[]>({ gate: ["raft"], soak: ["raft", "chain", "active"] }).map(
    (replication) => [replication, seed] as const,
  ),
);

test.each(CASES)(
  "one log of %s outlives the loss of every node in turn (seed %i)",
  async (replication, seed) => {
    const story = new Followed(replication, seed);
    const random = story.cluster.random.fork("crashes");
    const [replayed, taken] = await story.through(async () => {
      for (const host of story.cluster.hosts) {
        await sleep(random.integer(300, 600));
        host.crash();
        await story.moments(2);
        host.start();
        await until(() => host.node?.ready === true);
        await story.moments(8);
      }
    });
    expect(replayed.keyspaces[0]!.keys).toBeGreaterThan(50);
    expect(contentOf(replayed)).toEqual(contentOf(taken));
  },
);

test("a log goes on when keyspaces are created and dropped, and says what it lacks", async () => {
  const story = new Followed("raft");
  const [replayed, taken] = await story.through(async () => {
    await story.change({ type: "keyspace-create", spec: { name: "q", shards: 1 } });
    await story.follower.outdated;
    await story.change({ type: "keyspace-drop", name: "p" });
  });
  expect(contentOf(replayed, "default")).toEqual(contentOf(taken, "default"));
  expect(contentOf(replayed, "p")).toEqual([[1, expect.anything()]]);
  expect(replayed.notes.join()).toMatch(/^q was created .*,p was dropped [^,]*$/);
  expect(story.follower.complete).toBeLessThan(story.follower.reached);
});

const REPLACED = [{ keyspace: "p", prefix: "", replacedWith: 1 }];

test.each([
  ["is unfinished", true],
  ["has ended", false],
  ["has ended with a drop", true],
] as const)("a moment at which a restore %s is noted as half restored: %s", async (fate, isNoted) => {
  const story = new Followed("raft");
  const [replayed] = await story.through(async () => {
    await story.endpoints.restores.close(REPLACED);
    await story.moments(2);
    if (fate === "has ended") await story.endpoints.restores.open(REPLACED);
    if (fate === "has ended with a drop") await story.change({ type: "keyspace-drop", name: "p" });
  });
  expect(replayed.notes.filter((note) => note.includes("restored"))).toEqual(
    isNoted ? ["p was being restored, and may lack keys"] : [],
  );
});

test("a backup and a moment are noted as half restored if a whole restore passes while they are taken", async () => {
  const story = new Followed("raft");
  const { backups, restores } = story.endpoints;
  const spies = [vi.spyOn(Cutter.prototype, "ordered"), vi.spyOn(Cutter.prototype, "moment")] as const;
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  const restore = (): Promise<void> => restores.close(REPLACED).then(() => restores.open(REPLACED));
  await story.through(async () => {
    await story.follower.stop();
    spies[0].mockImplementationOnce(function (this: Cutter, ...args) {
      return restore().then(() => this.ordered(...args));
    });
    const { feed, cursor, notes } = await backups.cut({ keyspaces: [], attempt: 1, follow: true });
    expect(notes).toEqual(["p was being restored, and may lack keys"]);
    const whole = await backups.changes(feed!, cursor);
    spies[1].mockImplementationOnce(function (this: Cutter, ...args) {
      return restore().then(() => this.moment(...args));
    });
    const half = await backups.changes(feed!, whole.cursor);
    expect([cursor, whole.cursor, half.cursor].map((each) => each!.halfRestored)).toEqual([["p"], [], ["p"]]);
  });
});

test("a log ends when a new keyspace takes keys out of default", async () => {
  const story = new Followed("raft");
  story.do("n1", "set q:a 1");
  const create = () => story.change({ type: "keyspace-create", spec: { name: "q", shards: 1 } });
  await expect(story.through(create)).rejects.toThrow("q has taken keys over");
});

test("a log has what the supplier of a gossip keyspace learns after a partition", async () => {
  const story = new Followed("gossip");
  const [replayed, taken] = await story.through(async () => {
    story.isolate(story.host("n3"));
    await story.moments(4);
    story.cluster.network.heal();
    await story.moments(20);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
});

test("without the supplier of a gossip keyspace, a log goes on for the others", async () => {
  const story = new Followed("gossip");
  const [replayed, taken] = await story.through(async () => story.host("n1").crash());
  expect(contentOf(replayed, "default")).toEqual(contentOf(taken, "default"));
  expect(replayed.notes.join()).toContain("p is as of");
});

test("a log ends with a primary that supplied it, whose last writes may be lost", async () => {
  const story = new Followed("primary");
  story.do("n1", "sadd p:set 0");
  const primary = story.leaderOf("p:set");
  for (let i = 0; story.cluster.hosts[i] !== primary; i++) story.endpoints.supervision.onRetry("");
  await expect(story.through(async () => primary.crash())).rejects.toThrow("no running replica of p/0");
});

test("a cursor enters a new history only once its supplier has", async () => {
  const story = new Followed("raft");
  const floors: number[] = [];
  await story.through(async () => {
    const { backups } = story.endpoints;
    const spec = { name: "q", replication: "primary", shards: 1 } as const;
    // A name that is used again gets a floor, as a failover does.
    await story.change({ type: "keyspace-create", spec });
    await story.change({ type: "keyspace-drop", name: "q" });
    await story.moments(2);
    await story.change({ type: "keyspace-create", spec });
    await story.moments(2);
    const { feed, cursor } = await backups.cut({ keyspaces: ["q"], attempt: 1, follow: true });
    for (const command of ["get q:a", "set q:a 1"]) {
      story.ask("n1", command);
      await story.moments(2);
      floors.push((await backups.changes(feed!, cursor)).cursor!.followed[0]!.shards[0]!.floor);
    }
  });
  expect(floors.map(Math.sign)).toEqual([0, 1]);
});

test.each([5, PEER_VERSION])(
  "a cluster of version %i is followed, and shows age and lag from version 6",
  async (version) => {
    const story = new Followed("raft", 1, version);
    const [replayed, taken] = await story.through(async () => {
      const { backups } = story.endpoints;
      const time = story.follower.reached;
      await backups.finished({
        keyspaces: [],
        time: time - 60_000,
        tested: true,
        follows: true,
        interval: 1000,
      });
      await story.moments(1);
      await backups.reached({ keyspaces: [], time });
    });
    expect(contentOf(replayed)).toEqual(contentOf(taken));
    const leads = story.statusOf("n3").backups?.map((each) => each.ageMilliseconds - each.lagMilliseconds!);
    expect(leads).toEqual(version === 5 ? undefined : [60_000]);
  },
);
