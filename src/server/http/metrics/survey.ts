/**
 * Collects, for a scrape, the queues, ledgers or directories in the shards that this node leads. It reads
 * local replicas directly, which needs no quorum and leaves groups quiesced.
 */
import { pageOf } from "../../../api/types/key/calls.ts";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ReplicaStatus } from "../../../api/status.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import { headOf } from "../../../api/types/ledger/replies.ts";
import { statsOf } from "../../../api/types/queue/replies.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { commandCall } from "../data/calls.ts";

export const SURVEY_LIMITS = { keys: 500, milliseconds: 2000 };

/** A shard that is stuck leaves time for the others. */
const READ_TIMEOUT_MS = 500;
/** Clients are served after so much work. Yielding after each read would starve the survey on a busy node. */
const SLICE_MS = 10;

interface Surveyed<Stats> {
  readonly keyspace: string;
  readonly key: Uint8Array;
  readonly stats: Stats;
}

export interface Survey<Stats> {
  readonly keys: readonly Surveyed<Stats>[];
  /** Keyspaces of which keys may be missing. */
  readonly incomplete: ReadonlySet<string>;
}

interface Kind<Stats> {
  /** The commands that list the keys of a shard, and that describe one of them. */
  readonly list: string;
  readonly describe: string;
  readonly decode: (reply: Reply) => Stats;
}

export const QUEUES = { list: ".queues", describe: "queue.stats", decode: statsOf };
export const DIRECTORIES = {
  list: ".directories",
  describe: "directory.info",
  decode: directoryCalls.info().decode,
};
export const LEDGERS = { list: ".ledgers", describe: "ledger.head", decode: headOf };

export async function survey<Stats>(
  kind: Kind<Stats>,
  node: Pick<KvorumNode, "status" | "executeOn">,
  limits = SURVEY_LIMITS,
): Promise<Survey<Stats>> {
  const incomplete = new Set<string>();
  const failed = new Set<ReplicaStatus>();
  let sliceStart = performance.now();
  const deadline = sliceStart + limits.milliseconds;

  async function read(shard: ReplicaStatus, ...call: Parameters<typeof commandCall>): Promise<Reply> {
    if (performance.now() > sliceStart + SLICE_MS) {
      await nextTurn();
      sliceStart = performance.now();
    }
    const timeout = Math.min(READ_TIMEOUT_MS, deadline - performance.now());
    if (timeout > 0 && !failed.has(shard)) {
      const reply = await new Promise<Reply>((done) =>
        node.executeOn(
          shard.group,
          commandCall(...call),
          { consistency: "stale", timeout, unmetered: true },
          done,
        ),
      );
      if (!(reply instanceof Failure)) return reply;
      // The key has become something else.
      if (reply.code === null) return null;
    }
    failed.add(shard);
    incomplete.add(shard.keyspace);
    return null;
  }

  const led = node.status().replicas.filter(({ group, role }) => group !== 0 && role === "leader");
  // Visit shards round-robin, so that a shard with many keys does not displace the others.
  const rounds: (readonly [ReplicaStatus, Uint8Array])[][] = [];
  await Promise.all(
    led.map(async (shard) => {
      const reply = await read(shard, kind.list, "", limits.keys + 1);
      if (reply !== null) pageOf(reply).elements.forEach((key, i) => (rounds[i] ??= []).push([shard, key]));
    }),
  );
  const found = rounds.flatMap((round) => round.sort(([a], [b]) => a.group - b.group));
  for (const [{ keyspace }] of found.splice(limits.keys)) incomplete.add(keyspace);
  const keys: Surveyed<Stats>[] = [];
  for (const [shard, key] of found) {
    const reply = await read(shard, kind.describe, key);
    if (reply !== null) keys.push({ keyspace: shard.keyspace, key, stats: kind.decode(reply) });
  }
  return { keys, incomplete };
}
