/** Which test files the gate runs, and which CI adds. */
import { importsOf } from "./imports.ts";
import { kindOf } from "./kinds.ts";

/** Set by scripts/test.mjs for `npm test` without arguments, and for CI's run of the gate. */
export const IS_GATE = process.env["TEST_GATE"] !== undefined;

/** What the gate runs besides unit tests: the cheapest files of each layer, protocol and part of objects. */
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
  "src/node/node.test.ts",
  "src/node/report/journal.test.ts",
  "src/node/requests/calls/meter.test.ts",
  "src/node/report/metrics.test.ts",
  "src/node/report/readiness.test.ts",
  "src/node/requests/router.test.ts",
  "src/node/requests/scripts.test.ts",
  "src/node/requests/watch-anew.test.ts",
  "src/node/requests/watches.test.ts",
  "src/node/cluster/views/chain.test.ts",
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
  "src/sim/seeded/starved.test.ts",
  "src/sim/seeded/workloads.test.ts",
  "test/correctness/costs/costs.test.ts",
  "test/correctness/planted/planted.test.ts",
  // Simulations of objects: one for each subject.
  "src/objects/classes/releases/releases.test.ts",
  "src/objects/compat/replicated/old-copies.test.ts",
  "src/objects/gateway/calls.test.ts",
  "src/objects/gateway/login.test.ts",
  "src/objects/page/kept/outbox.test.ts",
  "src/objects/replicated/calls.test.ts",
  "src/objects/replicated/deploys.test.ts",
  "src/objects/served/host/live-object.test.ts",
  "src/objects/served/streams/streams.test.ts",
  "src/objects/served/tables/tables.test.ts",
  "src/objects/state/originals/audit.test.ts",
  // Alone.
  "test/cluster/defaults.test.ts",
  // Real processes.
  "src/server/resp/clients.test.ts",
  "test/redis/differential/differential.test.ts",
  // Release.
  "test/cluster/upgrade.test.ts",
];

/** Unit tests that take seconds. The gate leaves them to CI, which runs them with every commit. */
export const LONG_UNIT_TESTS: readonly string[] = [
  "exercises/tests/exercises.test.ts",
  "src/cli/admin/cluster/cluster-commands.test.ts",
  "src/cli/admin/cluster/scaling.test.ts",
  "src/cli/run/init/command.test.ts",
  "src/data/commands/cost.test.ts",
  "src/data/engine/tree/tree.test.ts",
  "src/data/merging/convergence.test.ts",
  "src/data/scripts/long-scripts.test.ts",
  "src/data/types/directory/directory.test.ts",
  "src/data/types/queue/model.test.ts",
  "src/io/storage/leveldb/maintenance.test.ts",
  "src/io/storage/leveldb/split-keys.test.ts",
  "src/io/storage/state/store.test.ts",
  "src/io/storage/state/values/filed-store.test.ts",
  "src/io/storage/state/values/shared-files.test.ts",
  "src/io/transport/tcp-network.test.ts",
  "src/protocols/swim/codec.test.ts",
  "src/server/backup/storage/s3-client.test.ts",
  "src/server/http/data/locks.test.ts",
  "src/server/http/data/watch.test.ts",
  "src/server/http/upstash/routes.test.ts",
  "src/server/resp/cluster/cluster.test.ts",
  "src/server/resp/connection.test.ts",
  "src/sim/checkers/consistency/sequential.test.ts",
];

export const isInGate = (file: string): boolean =>
  kindOf(file) === "unit" ? !LONG_UNIT_TESTS.includes(file) : SAMPLE.includes(file);

/** Set by scripts/test.mjs for CI's run of the other files, between the gate and its share of the soak. */
export const IS_CI = process.env["TEST_CI"] !== undefined;

/** That run takes every third item of a list that rotates, by a number from the commit's hash. Other runs take all. */
export const hasTurn = (index: number): boolean => !IS_CI || index % 3 === Number(process.env["TEST_CI"]) % 3;

/** Long files that rotate in this way. Neighbours are of one kind and of similar length, so the thirds are even. */
export const ROTATING_TESTS: readonly string[] = [
  "src/sim/seeded/active.test.ts",
  "src/cli/tools/sim/following.test.ts",
  "src/client/transactions/turns.test.ts",
  "src/sim/seeded/faults.test.ts",
  "src/sim/seeded/primary.test.ts",
  "src/objects/gateway/transports.test.ts",
  "src/sim/stories/merging.test.ts",
  "src/node/replicas/storage/copies.test.ts",
  "src/sim/seeded/chain.test.ts",
  "src/server/kubernetes/pods.test.ts",
  "test/correctness/high-counters.test.ts",
  "src/sim/seeded/scaling.test.ts",
  "test/cluster/flips.test.ts",
  "test/features/objects/operating.test.ts",
  "src/cli/tools/transfer/objects/objects.test.ts",
  "test/features/postgres/effects.test.ts",
  "test/cluster/backup/s3.test.ts",
  "test/cluster/platform/windows.test.ts",
  "test/cluster/full-disk.test.ts",
  "test/cluster/scaling.test.ts",
  "test/release/monitoring/rules.test.ts",
  "test/cluster/backup/stopping.test.ts",
  "test/redis/differential/bits-and-sketches.test.ts",
  "test/cluster/chaos/power.test.ts",
  "test/cluster/upgrade-held.test.ts",
  "test/release/toolchains/toolchains.test.ts",
  "test/release/console/data.test.ts",
];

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

/** A test file imports this module in order to take fewer cases in the gate. */
export const runsWholeInGate = (file: string): boolean =>
  isInGate(file) && !importsOf(file).has("test/runner/sample.ts");

export const runsAfterGate = (file: string): boolean => !runsWholeInGate(file) && !(file in SLOW_TESTS);
