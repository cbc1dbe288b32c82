import { expect, test } from "vitest";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeStatus, RecentCommands } from "../../../api/status.ts";
import { reshardingWarnings } from "./resharding-warnings.ts";

const recentCommands: readonly RecentCommands[] = [
  { keyspace: "k", keyGroups: [0, 0], isScript: false, count: 2 },
  { keyspace: "k", keyGroups: [0, 7], isScript: false, count: 1 },
  { keyspace: "k", keyGroups: [0, 3], isScript: true, count: 1 },
];

test.each([
  [2, false, /25% .* would cross shards\. Another 25% are scripts.*pipelines.*DBSIZE/],
  [4, false, /50% .* 25% would fail/],
  ["auto", false, /key groups at once/],
  [1, true, /^$/],
] as const)("--shards %s, with key groups %s, says %s", (shards, hasKeyGroups, said) => {
  const keyspace = { name: "k", shards: 1, hasKeyGroups } as KeyspaceInfo;
  const status = { recentCommands } as NodeStatus;
  expect(reshardingWarnings(keyspace, shards, [status]).join(" ")).toMatch(said);
});
