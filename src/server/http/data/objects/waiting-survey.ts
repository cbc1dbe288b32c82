/**
 * Sums up the waiting work of each keyspace, for the cluster's status and the metrics. Its reads are stale, so they
 * need no quorum and leave groups quiesced.
 */
import { incompleteLists, type IncompleteLists, type ReadKey } from "../../../../api/objects/lists.ts";
import { ALARMS_KEY, LISTS_KEY, wholeKey } from "../../../../api/objects/served.ts";
import type { WaitingSummary } from "../../../../api/objects/waiting.ts";
import type { NodeStatus } from "../../../../api/status.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import { countByScore } from "../../../../api/types/sorted-set/calls.ts";
import { isDatabase } from "../../../../core/keys/databases.ts";
import { promisesOf } from "../../../../core/replication/replications.ts";
import { Failure, type Reply } from "../../../../core/reply.ts";
import type { KvorumNode } from "../../../../node/api.ts";
import { HttpProblem } from "../../problems.ts";
import { commandOf, problemOf } from "../calls.ts";
import type { Keys } from "./summaries.ts";
import { pageOfPart, partsOfIndex, type Scores } from "./waiting-index.ts";
import { unlessMalformed, waitingAmong, type WaitingObject } from "./waiting.ts";

/** A shard that is stuck must not hold up the status that would tell so. */
const READ_TIMEOUT_MS = 500;
const MAX_NAMES = 200;
/** So many objects are read at a time. Once all of them wait, the others count by their index entries. */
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

/**
 * `names`: the first objects that count as waiting. `rest` counts those after them. `hiddenBy`: the refusal of a closed
 * object, if such objects have taken places among the first.
 */
async function surveyPart(keys: Keys, part: Scores, now: number) {
  const { names: unread, next } = await pageOfPart(keys, part, MAX_NAMES);
  const [listed, found] = [unread.length, [] as WaitingObject[]];
  let hiddenBy: HttpProblem | undefined;
  const onClosed = (refusal: HttpProblem): void => void (hiddenBy = next === null ? undefined : refusal);
  for (let some: WaitingObject[] = []; unread.length > 0 && some.length < SAMPLE; found.push(...some))
    some = await waitingAmong(keys, unread.splice(0, SAMPLE), now, { onClosed });
  const names = [...found.map(({ name }) => name), ...unread];
  const entries = next === null ? 0 : Math.max(0, (await keys(ALARMS_KEY)(countByScore(part))) - listed);
  // Not every entry stands for waiting work: a running timer has one too.
  const rest = unread.length > 0 ? entries : Math.round((entries * found.length) / MAX_NAMES);
  return { found, names, rest, hiddenBy };
}

/** Null if nothing waits. Throws if it cannot tell. */
export async function summaryOf(keys: Keys, now: number): Promise<Omit<WaitingSummary, "keyspace"> | null> {
  const parts = await Promise.all((await partsOfIndex(keys, now)).map((part) => surveyPart(keys, part, now)));
  const [first] = parts.flatMap(({ found }) => found).sort((a, b) => a.since - b.since);
  const hiddenBy = parts.find((part) => part.hiddenBy !== undefined)?.hiddenBy;
  if (first === undefined && hiddenBy !== undefined) throw hiddenBy;
  if (first === undefined) return null;
  const { what, reason, remedy } = first.work[0]!;
  // Not the sum, since a failing timer whose retry is late has entries in two parts.
  const counts = parts.map(({ names, rest }) => new Set(names).size + rest);
  return {
    objects: Math.max(new Set(parts.flatMap(({ names }) => names)).size, ...counts),
    oldest: { object: first.name, what, reason, remedy, ageMilliseconds: Math.max(0, now - first.since) },
  };
}

type WaitingSurvey = Pick<NodeStatus, "waitingWork" | "incompleteLists" | "waitingWorkUnknown">;

async function listsOf(node: SurveyedNode, keyspace: string): Promise<IncompleteLists | null> {
  // The keyspace of a former list may have been dropped. Only its token is read.
  const read: ReadKey = async (name, key, call) =>
    node.keyspaces().some((each) => each.name === name)
      ? staleKeys(node, name)(key)(call)
      : call.decode(null);
  // An absent key has an odd version, and this read of it does not count among the misses of a cache.
  const version = (await unlessMalformed(read(keyspace, LISTS_KEY, keyCalls.version()))) ?? 1;
  return version % 2 === 1 ? null : unlessMalformed(incompleteLists(read, keyspace));
}

/** Leaves out the keyspaces in which nothing waits. */
export async function surveyWaiting(node: SurveyedNode, only?: ReadonlySet<string>): Promise<WaitingSurvey> {
  const keyspaces = node
    .keyspaces()
    .filter(
      ({ name, replication }) =>
        promisesOf(replication).ordered && !isDatabase(name) && (only?.has(name) ?? true),
    )
    .map(({ name }) => name);
  // In its old data, all timers would seem overdue.
  if (node.isCutOff()) return { waitingWork: [], waitingWorkUnknown: keyspaces };
  const unknown: string[] = [];
  const lists: IncompleteLists[] = [];
  const surveys = keyspaces.map(async (keyspace): Promise<WaitingSummary[]> => {
    try {
      const [summary, found] = await Promise.all([
        summaryOf(staleKeys(node, keyspace), node.wall()),
        listsOf(node, keyspace),
      ]);
      if (found !== null) lists.push(found);
      return summary === null ? [] : [{ keyspace, ...summary }];
    } catch (error) {
      if (!(error instanceof HttpProblem)) throw error;
      unknown.push(keyspace);
      return [];
    }
  });
  const waitingWork = (await Promise.all(surveys)).flat();
  lists.sort((a, b) => (a.keyspace < b.keyspace ? -1 : 1));
  return {
    waitingWork,
    ...(lists.length > 0 && { incompleteLists: lists }),
    ...(unknown.length > 0 && { waitingWorkUnknown: unknown.sort() }),
  };
}
