/** A batch of commands of this replica being done. */
import { invariant } from "../../core/assert.ts";
import type { Reply } from "../../core/reply.ts";
import type { Batch, BatchObserver, Operation } from "../batch.ts";
import { isWork } from "../work.ts";
import { mergingCommand } from "./commands.ts";
import type { BatchDone } from "./contract.ts";
import type { Writing } from "./look.ts";
import type { Steps } from "./steps.ts";

export function* batchSteps(batch: Batch, work: Writing, observer?: BatchObserver): Steps<BatchDone> {
  const { operations, seed } = batch;
  work.now = batch.time;
  work.maxValueBytes = batch.maxValueBytes;
  work.upgraded = batch.upgraded === true;
  work.meta.observeReceived(batch.time);
  work.begin();
  const replies: Reply[] = [];
  for (const operation of operations) {
    const { spec, args } = callOf(operation);
    const command = mergingCommand(spec.name);
    invariant(command !== undefined, "a command that cannot merge was ordered");
    work.seed(seed, replies.length);
    const requests = command.ranges?.(work, args) ?? NOTHING;
    if (requests.length > 0) {
      yield* work.commit();
      work.loaded = (yield requests) ?? NOTHING;
    }
    const result = command.run(work, args);
    replies.push(isWork(result) ? yield* result : result);
    work.loaded = NOTHING;
    observer?.onOperationDone();
  }
  return { type: "done", replies, delta: yield* work.finish() };
}

const NOTHING: readonly never[] = [];

/** Transactions and envelopes are refused before they come here. */
function callOf(operation: Operation): Extract<Operation, { kind: "command" }> {
  invariant(
    operation.kind === "command" && operation.envelope === undefined,
    "a transaction or an envelope came to a merging keyspace",
  );
  return operation;
}
