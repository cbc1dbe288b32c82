/**
 * Sums up the waiting work of each keyspace, for the cluster's status and the metrics. Its reads are stale, so they
 * need no quorum and leave groups quiesced.
 */
import { wholeKey } from "../../../../api/objects/served.ts";
import type { WaitingSummary } from "../../../../api/objects/waiting.ts";
import { isDatabase } from "../../../../core/keys/databases.ts";
import { promisesOf } from "../../../../core/replication/replications.ts";
import { Failure, type Reply } from "../../../../core/reply.ts";
import type { KvorumNode } from "../../../../node/api.ts";
import { HttpProblem } from "../../problems.ts";
import { commandOf, problemOf } from "../calls.ts";
import type { Keys } from "./summaries.ts";
import { candidates, waitingAmong } from "./waiting.ts";

/** A shard that is stuck must not hold up the status that would tell so. */
const READ_TIMEOUT_MS = 500;
const MAX_NAMES = 200;
/** So many objects are read at a time. The others count by their index entries. */
const SAMPLE = 10;

type SurveyedNode = Pick<KvorumNode, "execute" | "keyspaces" | "wall" | "isCutOff">;

const staleKeys =
  (node: SurveyedNode, keyspace: string): Keys =>
  (key) =>
  async (sent) => {
    const call = commandOf(Buffer.concat([wholeKey(keyspace, ""), Buffer.from(key)]), sent);
    const options = { keyspace, consistency: "stale", timeout: READ_TIMEOUT_MS, unmetered: true } as const;
    const reply = await new Promise<Reply>((done) => node.execute({ ...call, database: 0 }, options, done));
    if (reply instanceof Failure) throw problemOf(reply);
    return sent.decode(reply);
  };

async function summaryOf(node: SurveyedNode, keyspace: string): Promise<WaitingSummary[]> {
  const [keys, now] = [staleKeys(node, keyspace), node.wall()];
  try {
    const { names, rest } = await candidates(keys, now, 0, MAX_NAMES);
    while (names.length > 0) {
      const found = await waitingAmong(keys, names.splice(0, SAMPLE), now);
      if (found.length === 0) continue;
      const { name: object, since, work } = found[0]!;
      const { what, reason, remedy } = work[0]!;
      const oldest = { object, what, reason, remedy, ageMilliseconds: Math.max(0, now - since) };
      return [{ keyspace, objects: found.length + names.length + rest, oldest }];
    }
  } catch (error) {
    // A keyspace that cannot be read is a problem of its own in the status.
    if (!(error instanceof HttpProblem)) throw error;
  }
  return [];
}

/** Leaves out the keyspaces in which nothing waits. */
export async function surveyWaiting(
  node: SurveyedNode,
  only?: ReadonlySet<string>,
): Promise<WaitingSummary[]> {
  // In its old data, all timers would seem overdue.
  if (node.isCutOff()) return [];
  const keyspaces = node
    .keyspaces()
    .filter(
      ({ name, replication }) =>
        promisesOf(replication).ordered && !isDatabase(name) && (only?.has(name) ?? true),
    );
  return (await Promise.all(keyspaces.map(({ name }) => summaryOf(node, name)))).flat();
}
