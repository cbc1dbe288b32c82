/** Holds the table of troubles in the guide to monitoring true: `kvorum doctor` names each, and its alert fires. */
import { readFileSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { sleep, type TestNode, until } from "../../cluster/cluster.testkit.ts";
import { whyNoControlGroups } from "../../control-group.testkit.ts";
import { lacks, missing } from "../../requirements.ts";
import { ROOT } from "../scripts/readme.testkit.ts";
import { canMount, WatchedCluster } from "./watched-cluster.testkit.ts";

const MIB = 2 ** 20;
/** Longer than the alerts wait that a busy cluster could fire wrongly. */
const MINUTES = 20;
/** The table's alerts wait for ten minutes at most. From then on, they must fire without a gap. */
const WAITING_MINUTES = 12;
const RESTARTS = 4;

/** Up to the troubles of queues, which `test/features/queues/operating.test.ts` brings about. */
const GUIDE = readFileSync(join(ROOT, "docs/operating/monitoring.md"), "utf8").split("### Queues")[0]!;
const TABLE = Array.from(
  GUIDE.matchAll(/^\| (.+) \| `([a-z-]+)`.* \| `(Kvorum\w+)` \|$/gm),
  ([, name, code, alert]) => ({
    name: name!,
    code: code!,
    alert: alert!,
  }),
);

const NEEDS = {
  Linux: () => process.platform === "linux",
  "the right to mount a volume": canMount,
  "the right to make control groups": () => whyNoControlGroups({ cores: 1, memoryBytes: 256 * MIB }) === null,
};

interface Trouble {
  readonly needs?: keyof typeof NEEDS;
  /** What the finding of `kvorum doctor` says. */
  readonly text: RegExp;
  /** The nodes for which the alert fires. By default, n1 alone. */
  readonly nodes?: readonly string[];
  /** For how long it is watched, if longer than `MINUTES`. */
  readonly minutes?: number;
  /** Starts the cluster, and brings the trouble about. */
  cause(watched: WatchedCluster): Promise<void>;
}

async function restartOften(watched: WatchedCluster, signal: NodeJS.Signals): Promise<void> {
  await watched.start();
  for (let restart = 0; restart < RESTARTS; restart++) {
    await watched.scrape();
    await watched.victim.signal(signal);
    await until(async () => !watched.victim.isRunning, "the node to end");
    watched.victim.start();
    await watched.cluster.untilReady();
  }
}

const withFault = (query: string) => async (watched: WatchedCluster) => {
  watched.prepareFault(query);
  await watched.start();
  await watched.victim.signal("SIGUSR2");
};

async function fillVolumes(watched: WatchedCluster, nodes: readonly TestNode[]): Promise<void> {
  watched.mountVolumes(nodes, "160m");
  await watched.start();
  for (const { directory } of nodes)
    expect(() => writeFileSync(join(directory, "filler"), new Uint8Array(160 * MIB))).toThrow("ENOSPC");
}

const TROUBLES: Readonly<Record<string, Trouble>> = {
  "a node is dead": {
    text: /n1 is unreachable/,
    async cause(watched) {
      await watched.start();
      await watched.victim.signal("SIGKILL");
    },
  },
  "a node restarts more than three times in an hour": {
    text: /n1 has restarted 4 times/,
    cause: (watched) => restartOften(watched, "SIGKILL"),
  },
  "a node keeps being killed at its memory limit": {
    needs: "the right to make control groups",
    text: /n1 has restarted 4 times .* memory limit of 256 MiB/,
    async cause(watched) {
      const group = watched.limit({ memoryBytes: 256 * MIB });
      watched.prepareFault("leak");
      await restartOften(watched, "SIGUSR2");
      expect(group.memoryKills).toBeGreaterThanOrEqual(RESTARTS);
    },
  },
  "a node's CPU limit is too low": {
    needs: "the right to make control groups",
    text: /CPU limit of n1/,
    async cause(watched) {
      const group = watched.limit({ cores: Infinity });
      await watched.start();
      group.limitCpu(0.05);
    },
  },
  "a node's process keeps standing still": {
    needs: "Linux",
    text: /n1 .* its process/,
    async cause(watched) {
      await watched.start();
      watched.repeat(async () => {
        await watched.victim.signal("SIGSTOP");
        await sleep(150);
        await watched.victim.signal("SIGCONT");
        await sleep(50);
      });
    },
  },
  "a disk is slow": { needs: "Linux", text: /n1 .* its disk/, cause: withFault("delay=100") },
  "a disk stalls now and then": {
    needs: "Linux",
    text: /n1 .* its disk/,
    minutes: 60,
    cause: withFault("delay=200&every=10"),
  },
  "a disk hangs": { needs: "Linux", text: /disk of n1 hangs/, cause: withFault("delay=3600000") },
  "a replica lags": {
    needs: "Linux",
    // The alert counts from 1,000 entries, while `doctor` names the replica of a slow node after two seconds.
    text: /n1 is up to [\d,]{4,} log entries behind/,
    cause: withFault("delay=3600000"),
  },
  "one disk is full": {
    needs: "the right to mount a volume",
    text: /disk of n1 is full/,
    cause: (watched) => fillVolumes(watched, [watched.victim]),
  },
  "all disks are full": {
    needs: "the right to mount a volume",
    text: /cannot be written: .* full disks/,
    nodes: ["n1", "n2", "n3"],
    cause: (watched) => fillVolumes(watched, watched.cluster.nodes),
  },
};

test("the guide lists the troubles that are tried here", () => {
  expect(TABLE.map(({ name }) => name)).toEqual(Object.keys(TROUBLES));
});

describe.skipIf(lacks("promtool"))("on real nodes", () => {
  test.for(TABLE)("$name: $code and $alert", async ({ name, code, alert }, context) => {
    const { needs, text, nodes = ["n1"], minutes = MINUTES, cause } = TROUBLES[name]!;
    if (needs !== undefined) context.skip(missing(needs, !NEEDS[needs]()), `needs ${needs}`);
    const watched = await WatchedCluster.create();
    await cause(watched);
    await expect
      .poll(() => watched.findings(), { interval: 1000 })
      .toContainEqual(expect.objectContaining({ code, text: expect.stringMatching(text) }));
    await watched.scrape(minutes);
    const fired = watched.firedAlerts(minutes - WAITING_MINUTES).filter((each) => each.startsWith(alert));
    expect(fired.toSorted()).toEqual(nodes.map((node) => `${alert} ${node}`));
  });

  test("a healthy busy cluster fires no alert, also in a rolling restart", async (context) => {
    const watched = await WatchedCluster.create();
    const { bavail, blocks } = statfsSync(tmpdir());
    // On a volume that is well filled, the alerts about disk space would be right.
    if (bavail < blocks / 2) {
      context.skip(missing("a half empty volume, or the right to mount one", !canMount()));
      watched.mountVolumes(watched.cluster.nodes, "2g");
    }
    await watched.start();
    expect((await watched.kvorum("backup", join(watched.folder, "backup"))).failure).toBeNull();
    await watched.scrape(MINUTES);
    for (const node of watched.cluster.nodes) {
      await node.signal("SIGTERM");
      await watched.scrape();
      node.start();
      await watched.cluster.untilWhole();
      await watched.scrape(2);
    }
    expect(watched.firedAlerts()).toEqual([]);
    await expect.poll(() => watched.findings(), { interval: 1000 }).toEqual([]);
  });
});
