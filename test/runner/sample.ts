/** Which test files the gate runs, and which CI adds. */
import { importsOf } from "./imports.ts";
import { kindOf } from "./kinds.ts";

/** Set by scripts/test.mjs for `npm test` without arguments, and for CI's run of the gate. */
export const IS_GATE = process.env["TEST_GATE"] !== undefined;

/** What the gate runs besides all unit tests: the cheapest files of each layer, protocol and part of objects. */
export const SAMPLE: readonly string[] = [
  // Simulations: every protocol under faults, and the stories that cost next to nothing.
  "src/cli/admin/doctor/cluster-checks.test.ts",
  "src/client/streams/streams.test.ts",
  "src/node/compat/version-checks.test.ts",
  "src/node/cluster/manual-transfer.test.ts",
  "src/node/cluster/controller.test.ts",
  "src/node/cluster/loads.test.ts",
  "src/node/cluster/members.test.ts",
  "src/node/catalog/upgrade.test.ts",
  "src/node/moving/migration/requests.test.ts",
  "src/node/network/channels/rumors.test.ts",
  "src/node/wide-area.test.ts",
  "src/node/report/journal.test.ts",
  "src/node/requests/calls/meter.test.ts",
  "src/node/report/metrics.test.ts",
  "src/node/report/readiness.test.ts",
  "src/node/requests/router.test.ts",
  "src/node/requests/scripts.test.ts",
  "src/node/requests/watch-anew.test.ts",
  "src/node/requests/watches.test.ts",
  "src/node/cluster/views/chain.test.ts",
  "src/node/cluster/views/views.test.ts",
  "src/sim/playground/judge.test.ts",
  "src/protocols/active/fuzz.test.ts",
  "src/protocols/chain/fuzz.test.ts",
  "src/protocols/gossip/gossip.test.ts",
  "src/protocols/paxos/paxos.test.ts",
  "src/protocols/primary/fuzz.test.ts",
  "src/protocols/quorum/quorum.test.ts",
  "src/protocols/raft/fuzz.test.ts",
  "src/node/lifecycle/recovery/quarantined.test.ts",
  "src/node/replicas/merging/questions.test.ts",
  "src/node/replicas/storage-check.test.ts",
  "src/server/history/history.test.ts",
  "src/server/tracing/tracer.test.ts",
  "src/sim/checkers/features/ledgers.test.ts",
  "src/sim/stories/damage.test.ts",
  "experiments/quarantine.test.ts",
  "src/sim/stories/membership.test.ts",
  "src/sim/stories/merging-opening.test.ts",
  "src/sim/stories/merging-own-writes.test.ts",
  "src/sim/stories/mesh-transport.test.ts",
  "src/sim/testing/simulate.test.ts",
  "src/sim/campaign/shrink.test.ts",
  "src/sim/seeded/resharding.test.ts",
  "src/sim/seeded/starved.test.ts",
  "src/sim/seeded/workloads.test.ts",
  "test/correctness/costs/costs.test.ts",
  "test/correctness/planted/planted.test.ts",
  // Simulations of objects: one for each subject.
  "src/objects/classes/releases/releases.test.ts",
  "src/objects/compat/replicated/old-copies.test.ts",
  "src/objects/gateway/calls.test.ts",
  "src/objects/gateway/login.test.ts",
  "src/objects/gateway/mistakes.test.ts",
  "src/objects/gateway/named-views.test.ts",
  "src/objects/page/kept/outbox.test.ts",
  "src/objects/replicated/calls.test.ts",
  "src/objects/replicated/deploys.test.ts",
  "src/objects/served/host/live-object.test.ts",
  "src/objects/served/schedule/schedule.test.ts",
  "src/objects/served/streams/streams.test.ts",
  "src/objects/served/tables/tables.test.ts",
  "src/objects/state/originals/audit.test.ts",
  "src/cli/tools/transfer/objects/fitting.test.ts",
  // Alone.
  "test/cluster/defaults.test.ts",
  // Real processes.
  "src/cli/tools/sim/command.test.ts",
  "src/server/resp/clients.test.ts",
  "test/redis/differential/differential.test.ts",
  // Release.
  "test/cluster/upgrade.test.ts",
];

export const isInGate = (file: string): boolean => kindOf(file) === "unit" || SAMPLE.includes(file);

/** Set by scripts/test.mjs for CI's run of the other files, between the gate and its share of the soak. */
export const IS_CI = process.env["TEST_CI"] !== undefined;

/** In that run: a number from the commit's hash, for what rotates between commits. */
export const CI_SHARE = Number(process.env["TEST_CI"]);

/**
 * Files that are slow even with their fewest cases, and the folders that they test. They drive the built program, so
 * their imports do not tell. CI runs one if its share of the soak has it, or if the commit touches such a folder.
 */
export const SLOW_TESTS: Readonly<Record<string, readonly string[]>> = {
  "test/cluster/backup/bank.test.ts": [
    "src/server/backup",
    "src/node/cluster/backup",
    "src/data/shard/backup",
  ],
  "test/cluster/backup/manual.test.ts": ["src/cli/admin/backup"],
  "test/cluster/chaos/changes.test.ts": ["src/node/moving/migration", "src/cli/tools/chaos"],
  "test/cluster/chaos/paxos-active.test.ts": [
    "src/protocols/paxos",
    "src/protocols/active",
    "src/node/replicas/per-key",
  ],
  "test/cluster/chaos/primary-chain.test.ts": [
    "src/protocols/primary",
    "src/protocols/chain",
    "src/node/cluster/views",
  ],
  "test/cluster/chaos/regions.test.ts": ["src/node/catalog/planner"],
  "test/cluster/cluster-clients.test.ts": ["src/server/resp/cluster"],
  "test/cluster/etcd/faults.test.ts": ["src/server/etcd"],
  "test/cluster/failures.test.ts": ["src/protocols/raft", "src/node/lifecycle"],
  "test/cluster/flips-running-log.test.ts": ["src/io/storage/log"],
  "test/cluster/flips-running-store.test.ts": ["src/io/storage/state", "src/io/storage/leveldb"],
  "test/cluster/quarantine.test.ts": ["src/node/replicas/quarantine"],
  "test/cluster/ranges.test.ts": ["src/node/moving/ranges"],
  "test/cluster/released-clients.test.ts": ["src/server/wire", "src/server/compat", "src/objects/compat"],
  "test/cluster/resharding.test.ts": ["src/node/moving"],
  "test/cluster/secured.test.ts": ["src/server/security", "src/io/transport"],
  "test/cluster/transfer/copy.test.ts": ["src/cli/tools/transfer"],
  "test/correctness/models/models.test.ts": ["test/correctness/models"],
  "test/features/client/exactly-once.test.ts": ["src/client/calls", "src/data/engine/sessions"],
  "test/features/client/transfers.test.ts": ["src/client/transactions", "src/node/requests/transactions"],
  "test/features/ledger/damage.test.ts": ["src/data/types/ledger"],
  "test/features/postgres/outbox.test.ts": ["src/client/postgres"],
  "test/features/queues/exactly-once.test.ts": ["src/client/queues", "src/data/types/queue"],
  "test/redis/differential/shards.test.ts": ["src/data/commands"],
  "test/redis/ecosystem/ecosystem.test.ts": ["src/server/resp", "src/data/scripts"],
  "test/release/console/coordination.test.ts": ["src/client/locks", "src/data/types/directory"],
  "test/release/console/playground.test.ts": ["console/src/playground", "src/sim/playground"],
  "test/release/examples/example.test.ts": ["examples"],
  "test/release/package/deploying.test.ts": ["starter", "docs/operating/deploying.md"],
  "test/release/package/next.test.ts": ["starter", "src/objects/react"],
};

/** CI runs a file of the gate again only if it imports this module, by which it takes fewer cases in the gate. */
export const runsAfterGate = (file: string): boolean =>
  isInGate(file) ? importsOf(file).has("test/runner/sample.ts") : !(file in SLOW_TESTS);
