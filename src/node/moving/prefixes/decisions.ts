/** Whether other keyspaces still need the decisions that a keyspace holds (H8 of the hand-overs' SPEC.md). */
import type { GroupId } from "../../../core/ids.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { AttemptId } from "../../../data/engine/log/transaction-steps.ts";
import type { Position } from "../../../data/shard/backup/commands.ts";
import { preparedOf } from "../../../data/shard/transactions/in-doubt.ts";
import type { Refusal } from "../../catalog/refusal.ts";
import { type CatalogKeyspace, DEFAULT_KEYSPACE } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import { type BackgroundTask, runBackgroundTask, sleep } from "../ranges/background-task.ts";
import { askAll, question, Stalled, titleOf } from "./asking.ts";

/** A shard that is silent for longer than a failover takes counts as unavailable. */
const ASK_MS = 2000;
const ASK_ROUND_TRIPS = 8;
/** Long enough for a participant to give up on its coordinator. */
const WAIT_MS = 3000;
const POLL_MS = 50;
const PAGE_PARTS = 1000;

const ADVICE =
  "Bring the missing nodes back. If they are lost, --force drops it and aborts what other keyspaces have not finished.";

const isOrdered = ({ replication }: CatalogKeyspace): boolean => promisesOf(replication).ordered;

/**
 * Waits briefly until other keyspaces have finished what this one has decided so far. Returns why that is not
 * certain, or null.
 */
export function* whyStillDeciding(
  node: NodeContext,
  keyspace: CatalogKeyspace,
): BackgroundTask<string | null> {
  if (!isOrdered(keyspace)) return null;
  const { groups: deciders, name } = keyspace;
  try {
    let open = yield* preparedAt(node, yield* participantsOf(node, keyspace), deciders);
    for (const deadline = node.clock.now() + WAIT_MS; open.length > 0;) {
      if (node.clock.now() >= deadline)
        return `${titleOf(node, open[0]!.group)} waits for the outcome of a transaction, which only "${name}" knows.`;
      yield* sleep(POLL_MS);
      const awaited = new Set(open.map(({ id }) => id));
      const left = yield* preparedAt(node, [...new Set(open.map(({ group }) => group))], deciders);
      open = left.filter(({ id }) => awaited.has(id));
    }
    return null;
  } catch (error) {
    if (!(error instanceof Stalled)) throw error;
    return `Another keyspace may wait for the outcome of a transaction, which only "${name}" knows. ${error.message}`;
  }
}

/** The shards of other keyspaces that its decisions name; all of them, if one of its own does not tell. */
function* participantsOf(node: NodeContext, { name, groups }: CatalogKeyspace): BackgroundTask<GroupId[]> {
  const others = (): GroupId[] =>
    node
      .table()
      .catalog.keyspaces.flatMap((other) => (other.name !== name && isOrdered(other) ? other.groups : []));
  const questions = groups.map((group) => question(group, ".position", []));
  try {
    const answers = yield* askAll<Position>(node, questions, { limit: limitAt(node) });
    const named = new Set(answers.flatMap(({ reply }) => reply[2] ?? others()));
    return others().filter((group) => named.has(group));
  } catch (error) {
    if (!(error instanceof Stalled)) throw error;
    return others();
  }
}

const limitAt = ({ roundTrips }: NodeContext): number => ASK_MS + ASK_ROUND_TRIPS * roundTrips.farthest;

interface Part {
  readonly group: GroupId;
  readonly id: AttemptId;
}

function* preparedAt(
  node: NodeContext,
  groups: readonly GroupId[],
  deciders: readonly GroupId[],
): BackgroundTask<Part[]> {
  const found: Part[] = [];
  let questions = groups.map((group) => question(group, ".prepared", ["", PAGE_PARTS]));
  while (questions.length > 0) {
    const answers = yield* askAll(node, questions, { limit: limitAt(node) });
    questions = questions.flatMap(({ group }, at) => {
      const parts = preparedOf(answers[at]!.reply);
      for (const { id, decider } of parts) if (deciders.includes(decider)) found.push({ group, id });
      return parts.length < PAGE_PARTS
        ? []
        : question(group, ".prepared", [`${parts.at(-1)!.id}\0`, PAGE_PARTS]);
    });
  }
  return found;
}

/** Asked before a drop is proposed, so that a refusal changes nothing. Null: it may go ahead. */
export function refuseDrop(node: NodeContext, name: string, done: (refusal: Refusal | null) => void): void {
  const keyspace = node.table().keyspace(name);
  if (keyspace === undefined || name === DEFAULT_KEYSPACE) return done(null);
  let refusal: Refusal | null = { code: "closing", message: "The node is shutting down." };
  function* check(dropped: CatalogKeyspace): BackgroundTask {
    const why = yield* whyStillDeciding(node, dropped);
    refusal =
      why === null ? null : { code: "contended", message: `"${name}" was not dropped. ${why} ${ADVICE}` };
  }
  return runBackgroundTask(
    node,
    check(keyspace),
    () => !node.isStopped(),
    () => done(refusal),
  );
}
