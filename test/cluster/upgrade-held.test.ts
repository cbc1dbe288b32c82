/** The way back from an upgrade that is held, to each release that links with this one. */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { REPLICATIONS } from "../../src/core/replication/replications.ts";
import { OLDEST_PEER_VERSION, PEER_VERSION } from "../../src/core/world.ts";
import { extent } from "../extent.ts";
import { missing } from "../requirements.ts";
import { MAIN } from "../runner/bundle.ts";
import { TestCluster, type TestNode } from "./cluster.testkit.ts";
import { hasRelease, mainOf, RELEASE_IN_HISTORY, releasesFrom } from "./released.testkit.ts";
import {
  answers,
  expectWhole,
  filesOf,
  Load,
  scratchFolder,
  succeeds,
  switching,
  urlOf,
} from "./upgrade.testkit.ts";

const REWRITES = ["incr c", "del c", "incr c", "expire c 9000", "expire c 8000", "hincrby h f 1", "hdel h f"];

/** It builds a release, and restarts nodes nine times under load. On a slow machine that takes 40 s, and 10 s each. */
const LIMIT = { timeout: 600_000 };

/** While the releases share today's cluster version, a hold is one of the next upgrade. */
const HELD = PEER_VERSION > OLDEST_PEER_VERSION ? "held" : "next-held";

for (const [version, commit] of releasesFrom("1.3.0").slice(extent({ gate: -1, soak: 0 })))
  test(
    `a held upgrade of ${version} goes back from all nodes, and is finished the second time`,
    LIMIT,
    async ({ skip }) => {
      skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
      const older = mainOf(commit);
      const cluster = await TestCluster.create(3, { shards: 2 });
      onTestFinished(() => cluster.end());
      const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
      for (const node of cluster.nodes) node.main = older;
      cluster.start();
      await cluster.untilReady();
      for (const name of REPLICATIONS)
        await succeeds(n1, "keyspace", "create", name, "--replication", name, "--shards", "1");
      const load = new Load([n1, n2, n3], REPLICATIONS);
      onTestFinished(() => load.stop());
      const switchTo = switching(cluster, load);
      const files = filesOf(n2);

      await switchTo(MAIN, n1);
      await succeeds(n1, "upgrade", "hold");
      await switchTo(MAIN, n2, "SIGKILL");
      // The last node is replaced, so the release will get a directory that it has not made.
      await succeeds(n3, "node", "ok-to-stop", "n3", "--timeout", "0");
      await n3.signal("SIGTERM");
      rmSync(n3.directory, { recursive: true });
      n3.main = MAIN;
      n3.start();
      await cluster.untilReady();
      await cluster.untilWhole();

      await succeeds(n2, "keyspace", "create", "held", "--shards", "2", "--max-bytes", "10MB");
      for (const keyspace of ["held", "gossip", "quorum"])
        for (const [at, line] of REWRITES.entries()) {
          const [name, key, ...args] = line.split(" ");
          await answers(cluster.nodes[at % 3]!, [name!, `${keyspace}:${key}`, ...args], /^\d+$/);
        }
      const backup = join(scratchFolder(), "backup");
      await succeeds(n2, "backup", backup);
      await succeeds(n2, "keyspace", "drop", "held", "--yes");
      expect((await n3.status())?.upgrade).toMatchObject({ state: HELD, waitsFor: [], committed: [] });
      expect(await (await fetch(`${urlOf(n2)}/metrics`)).text()).toMatch(
        new RegExp(`upgrade_state\\{state="${HELD}".*\\} 1`),
      );
      expect(filesOf(n2)).toEqual(files);

      await switchTo(older, n3);
      await switchTo(older, n2, "SIGKILL");
      await switchTo(older, n1);
      await load.expectAllAt(n3);
      const restore = [older, "restore", backup, "--keyspace", "held", "--url", urlOf(n1)];
      await promisify(execFile)(process.execPath, restore);
      await answers(n1, ["get", "held:c"], /^1$/);

      for (const node of cluster.nodes) await switchTo(MAIN, node);
      expect((await n1.status())?.upgrade?.state).toBe(HELD);
      await succeeds(n1, "upgrade", "finish");
      expect((await n1.status())?.upgrade?.state).toBe("none");
      expect(await n1.metric("cluster_version")).toBe(PEER_VERSION);
      await load.progress();
      await expectWhole(cluster, load);
    },
  );
