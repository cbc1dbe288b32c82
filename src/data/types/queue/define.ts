/**
 * Descriptor helpers for queue commands. They parse the arguments, open the queue, and save it unless the
 * command fails.
 */
import { MAX_JOBS_PER_COMMAND } from "../../../api/types/queue/limits.ts";
import { tooLarge } from "../../../core/reasons.ts";
import type { RecordReader } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { parsed, parsedCommand, type ParsedDefinition } from "../../engine/arguments/argument-reader.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { findCollection } from "../../engine/keys/elements.ts";
import { failureOf, orFailure, refuse } from "../../engine/refusal.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { isWork, type Work } from "../../engine/work.ts";
import { settle, settleUnfinished } from "./due.ts";
import { QUEUE, Queue } from "./queue.ts";

/**
 * Due jobs of each kind that every write settles. Commands on many jobs settle that many more, so settling
 * keeps up.
 */
const ALWAYS_SETTLED = 16;

const CANNOT_MERGE = because("both sides of a partition would hand out the same job");

interface Definition<Request, Result> extends ParsedDefinition<Request> {
  readonly run: (queue: Queue, request: Request) => Result;
}

export function open(records: RecordReader, context: ShardContext, key: string, now: number): Queue {
  const header = findCollection(records, context, key, QUEUE);
  return header instanceof Failure ? refuse(header) : new Queue(records, context, header, now);
}

/** A `quiet` write changes nothing that clients wait for, and wakes them only if it finds a dead job. */
export function queueWrite<Request>(
  definition: Definition<Request, Reply | Work> & { readonly quiet?: true },
): CommandSpec {
  const { name, parse, run, quiet = false } = definition;
  return writeCommand({
    ...parsedCommand("queue", CANNOT_MERGE, definition),
    cost: { work: "page", written: "arguments", reply: "values" },
    event: `g ${name}`,
    *run(records, args, context): Work {
      try {
        const key = keyArg(args, 0);
        const request = parsed(parse, args, context.clusterVersion);
        const queue = open(records, context, key, context.time);
        const { dead } = queue.totals;
        settle(queue, ALWAYS_SETTLED);
        const result = run(queue, request);
        const reply = isWork(result) ? yield* result : result;
        queue.save(records, key, quiet && queue.totals.dead === dead);
        return reply;
      } catch (error) {
        return failureOf(error);
      }
    },
  });
}

/**
 * An `overview` settles leases and delays by the reader's clock on a discarded draft, because log time stands
 * still without writes. Other reads use only the log time, so a job that they report as dead cannot complete
 * later.
 */
export function queueRead<Request>(
  definition: Definition<Request, Reply> & { readonly overview?: true },
): CommandSpec {
  const { parse, run, overview = false } = definition;
  return readCommand({
    ...parsedCommand("queue", CANNOT_MERGE, definition),
    cost: { work: "page", written: "nothing", reply: "values" },
    run: (records, args, context) =>
      orFailure(() => {
        const now = overview ? Math.floor(context.clock) : context.time;
        const queue = open(records, context, keyArg(args, 0), now);
        if (overview) settleUnfinished(queue, MAX_JOBS_PER_COMMAND);
        return run(queue, parsed(parse, args, context.clusterVersion));
      }),
  });
}

/** Data and results are values like any other. */
export function checkSize({ context }: Queue, what: string, value: Uint8Array | null): void {
  if (value === null || value.length <= context.maxValueBytes) return;
  refuse(
    tooLarge("value", `: ${what} has ${value.length} bytes, and the keyspace takes ${context.maxValueBytes}`),
  );
}
