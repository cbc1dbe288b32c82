import { expect, onTestFinished, test, vi } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { nodeId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { StoreSnapshotHandle } from "../../../io/storage/state/snapshot-export.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { PeerSnapshots } from "./peer-snapshots.ts";

const PROTOCOLS = (["raft", "primary", "chain"] as const).slice(0, extent({ gate: 1, soak: 3 }));

test.each(PROTOCOLS)(
  "a distant %s replica needs one snapshot, though the log fills meanwhile",
  (replication) => {
    const network = { delayMin: 75, delayMax: 80 };
    const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, network });
    story.createKeyspace({ name: "p", shards: 1, replication });
    story.pass(3000);
    const leader = story.leaderOf("p:0");
    const away = story.othersThan(leader)[0]!;
    const write = (count: number): void => {
      for (let i = 0; i < count; i++) {
        story.ask(leader.name, `set p:${i % 50} ${"x".repeat(3000)}`);
        story.pass(250);
      }
    };
    away.crash();
    write(60);
    const load = vi.spyOn(PeerSnapshots.prototype, "load");
    onTestFinished(() => load.mockRestore());
    away.start();
    write(80);
    expect(load.mock.calls.filter(([, snapshot]) => snapshot === null)).toHaveLength(1);
  },
);

test.each(["release", "releaseAll"] as const)("a snapshot that is ready only after %s is given up", (end) => {
  const story = new Story({ nodes: 1 });
  const { storage, context } = story.host("n1").node!.running!;
  const release = vi.spyOn(StoreSnapshotHandle.prototype, "release");
  onTestFinished(() => release.mockRestore());
  const snapshots = new PeerSnapshots(SYSTEM_GROUP, storage.state, context.clock, 1000, () => 0);
  const loaded = vi.fn<() => void>();
  snapshots.load(nodeId(2), null, new Uint8Array(), loaded);
  snapshots[end](nodeId(2));
  story.pass(1000);
  expect(release).toHaveBeenCalledOnce();
  expect(loaded).not.toHaveBeenCalled();
});
