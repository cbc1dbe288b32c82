/** Executes a batch of this replica's commands. */
import { invariant } from "../../core/assert.ts";
import type { RangeRequest } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import type { Batch, BatchObserver, Operation } from "../engine/batch.ts";
import { isWork } from "../engine/work.ts";
import { mergingCommand } from "./commands.ts";
import type { BatchDone } from "./contract.ts";
import { TOO_MANY_BYTES, type Writing } from "./look.ts";
import type { Steps } from "./steps.ts";

export function* batchSteps(batch: Batch, work: Writing, observer?: BatchObserver): Steps<BatchDone> {
  const { operations, seed } = batch;
  work.now = batch.time;
  work.maxValueBytes = batch.maxValueBytes;
  work.clusterVersion = batch.clusterVersion ?? 1;
  work.meta.observeReceived(batch.time);
  if (work.clusterVersion >= 5) work.meta.forgetLeaps(batch.time);
  work.begin();
  const replies: Reply[] = [];
  for (const operation of operations) {
    const { spec, args } = callOf(operation);
    const command = mergingCommand(spec.name);
    invariant(command !== undefined, "a command that cannot merge was ordered");
    work.seed(seed, replies.length);
    const requests = command.ranges?.(work, args) ?? NOTHING;
    let isCut = false;
    if (requests.length > 0) {
      yield* work.commit();
      // An entry from an earlier release must be replayed with the ranges that it loaded then.
      const asked: readonly RangeRequest[] =
        work.clusterVersion >= 4 ? requests : requests.map(({ whole: _whole, ...range }) => range);
      work.loaded = (yield asked) ?? NOTHING;
      isCut = asked.some(({ whole, limit }, at) => whole === true && work.loaded[at]!.entries.length < limit);
    }
    const result = isCut ? TOO_MANY_BYTES : command.run(work, args);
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
