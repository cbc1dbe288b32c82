/** Keyspaces are created over keys in use, and dropped, while faults strike. */
import { test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { check, raftOptions } from "./seeded.testkit.ts";

const MIXES = ["partitions", "crashes", "lasting-partitions", "blackouts", "lossy", "everything"] as const;

test.each(MIXES.slice(0, extent({ gate: 2, soak: MIXES.length })))(
  "under %s no write is lost and no key hidden",
  (mix) => {
    const seed = MIXES.indexOf(mix) + 1;
    // Existing clusters have several shards of `default`.
    check(
      raftOptions(seed, { workload: "prefixes", mix, shards: 1, cluster: { defaultShards: 1 + (seed % 2) } }),
    );
  },
);
