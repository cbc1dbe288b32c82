/** The way back from an upgrade that is held, to each release that has one. */
import { execFile } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { REPLICATIONS } from "../../src/core/replication/replications.ts";
import { PEER_VERSION } from "../../src/core/world.ts";
import { extent } from "../extent.ts";
import { missing } from "../requirements.ts";
import { MAIN } from "../runner/bundle.ts";
import { TestCluster, type TestNode } from "./cluster.testkit.ts";
import { hasRelease, mainOf, RELEASE_IN_HISTORY, releasesFrom } from "./released.testkit.ts";
import { answers, expectWhole, Load, scratchFolder, succeeds, switching, urlOf } from "./upgrade.testkit.ts";

/** Their stored form changes with cluster version 6. */
const REWRITES = ["incr c", "del c", "incr c", "expire c 9000", "expire c 8000", "hincrby h f 1", "hdel h f"];

/** It builds a release, and restarts nodes nine times under load. On a slow machine that takes 40 s, and 10 s each. */
const LIMIT = { timeout: 600_000 };

/** 1.3.0 has today's cluster version, so an upgrade from it has nothing to hold. */
const EARLIER = releasesFrom("0.3.0").filter(([version]) => version !== "1.3.0" || PEER_VERSION > 12);

for (const [version, commit] of EARLIER.slice(extent({ gate: -1, soak: 0 })))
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
      const files = readdirSync(n2.directory);

      await switchTo(MAIN, n1);
      await succeeds(n1, "upgrade", "hold");
      expect(await n1.admin({ type: "upgrade-finish" })).not.toMatchObject({ ok: true });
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
      expect((await n3.status())?.upgrade).toMatchObject({ state: "held", waitsFor: [], committed: [] });
      expect(await (await fetch(`${urlOf(n2)}/metrics`)).text()).toMatch(/upgrade_state\{state="held".*\} 1/);
      // Earlier releases ignore the list of recent starts.
      expect(readdirSync(n2.directory).filter((file) => file !== "starts.json")).toEqual(files);

      await switchTo(older, n3);
      await switchTo(older, n2, "SIGKILL");
      await switchTo(older, n1);
      await load.expectAllAt(n3);
      const restore = [older, "restore", backup, "--keyspace", "held", "--url", urlOf(n1)];
      await promisify(execFile)(process.execPath, restore);
      await answers(n1, ["get", "held:c"], /^1$/);

      for (const node of cluster.nodes) await switchTo(MAIN, node);
      expect((await n1.status())?.upgrade?.state).toBe("held");
      await succeeds(n1, "upgrade", "finish");
      expect(await n1.metric("cluster_version")).toBe(PEER_VERSION);
      await load.progress();
      await expectWhole(cluster, load);
    },
  );
