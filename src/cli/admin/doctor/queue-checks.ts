/** Queues whose groups or schedules wait for an operator. Read from a node's metrics, which need no right to see data. */
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { type Problem, warning } from "../../../node/report/diagnosis.ts";

/** As in the alert `KvorumJobHangs`. */
const HANGS_AFTER_SECONDS = 900;

const samplesOf = (metrics: string, name: string): (readonly [queue: string, value: number])[] =>
  Array.from(
    metrics.matchAll(new RegExp(`^kvorum_queue_${name}\\{keyspace="[^"]*",queue=(".*")\\} (\\S+)$`, "gm")),
    ([, queue, value]) => [queue!, Number(value)],
  );

export function* queueProblems(metrics: string): Iterable<Problem> {
  for (const [queue, groups] of samplesOf(metrics, "held_groups"))
    if (groups > 0)
      yield warning(
        "group-held",
        `Dead letters hold ${plural(groups, "group")} of the queue ${queue}`,
        "`kvorum queue peek QUEUE --state dead` shows them. Retry or remove them.",
      );
  for (const [queue, seconds] of samplesOf(metrics, "oldest_active_age_seconds"))
    if (seconds > HANGS_AFTER_SECONDS)
      yield warning(
        "job-hangs",
        `A job of the queue ${queue} has been running for ${formatDuration(seconds * 1000)}`,
        "`kvorum queue peek QUEUE` names it. If its handler hangs, restart the worker, and give it a `timeLimit`.",
      );
}
