/** A command that may wait. Nothing passes it, so a pop takes the pops and pushes behind it along to its shard. */
import { performance } from "node:perf_hooks";
import { sameBytes } from "../../core/bytes.ts";
import { isDefinite, mayPass } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { inPipeline, MAX_PIPELINE_ARGUMENTS, MAX_PIPELINE_BYTES } from "../../data/commands/pops/pipeline.ts";
import type { Args } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import type { CallOptions } from "../../node/api.ts";
import type { DataCommand } from "./command-facts.ts";
import { DataOperation, type OperationClient, RunningCommand } from "./operations.ts";
import { dataCall } from "./session.ts";
import { callOptionsFor } from "./session/call-options.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";

const PIPELINE = commandNamed(".pop-pipeline");

interface Pipeline {
  readonly operations: readonly RunningCommand[];
  readonly call: DatabaseCall;
}

export class BlockingOperation extends RunningCommand {
  readonly options: CallOptions;

  constructor(connection: OperationClient, command: DataCommand, args: Args, bytes: number) {
    super(connection, command, args, bytes);
    this.options = callOptionsFor(connection, dataCall(command, args, this.database));
  }

  protected execute(): void {
    const pipeline = this.sentAhead === null ? pipelineFrom(this) : null;
    if (pipeline === null) this.#wait();
    else this.#send(pipeline);
  }

  #wait(): void {
    const { connection, command, args } = this;
    const refusal = (): Failure | null => connection.forbidden(command, args, this.database);
    const options = { refusal, ...this.options };
    const cancel = connection.server.node.block(this.calls()[0]!, options, (reply) => this.#end(reply));
    if (!this.answered) connection.blocked.set(cancel);
  }

  #send({ operations, call }: Pipeline): void {
    const { blocked, server } = this.connection;
    const { spec, args } = this.calls()[0]!;
    const options = { callerTimeout: spec.blocking!(args, () => "")!.timeout, ...this.options };
    let isCancelled = false;
    const cancel = server.node.block(call, options, (outcome) => {
      const replies = repliesOf(outcome, operations.length);
      for (const [at, operation] of operations.entries()) operation.sentAhead = { reply: replies[at] };
      if (replies.length > 0) return this.#end(replies[0]!);
      // Another attempt might take an element for a client that has left.
      if (isCancelled && wouldWait(outcome)) return this.#end(failureReply("closing"));
      this.#wait();
      if (isCancelled && !this.answered) blocked.cancel();
    });
    if (this.sentAhead !== null) return;
    blocked.set(() => {
      isCancelled = true;
      cancel();
    });
  }

  #end(reply: Reply): void {
    const { connection } = this;
    // Time spent blocked does not count as latency, as in Redis' SLOWLOG.
    this.startedAt = performance.now();
    const told = connection.blocked.end(reply);
    if (connection.blocked.isAbandoned(told)) connection.cutOffAt(this);
    else connection.answer(this, told);
  }
}

/** For a pipeline that did nothing: whether its first pop would have had to wait, for an element or for the shard. */
const wouldWait = (outcome: Reply): boolean =>
  !(outcome instanceof Failure) || (outcome.code !== null && mayPass(outcome.code));

/** The replies of the commands that were done, or may have been. */
function repliesOf(outcome: Reply, count: number): readonly Reply[] {
  if (!(outcome instanceof Failure)) return outcome as readonly Reply[];
  return isDefinite(outcome) ? [] : Array.from({ length: count }, () => outcome);
}

/** Null if nothing can go along with this command. */
function pipelineFrom(first: BlockingOperation): Pipeline | null {
  const { connection, options, database } = first;
  const { order, tracker } = connection;
  // Tracking tells a client's own writes from others by when they start.
  if (order.waiting(0) === undefined || tracker !== null) return null;
  // The client may be gone, which shows only once a reply is sent.
  if (connection.isLeaving) return null;
  const key = first.args[0]!;
  const operations: RunningCommand[] = [];
  const args = [key];
  for (let bytes = 0; ;) {
    const next = operations.length === 0 ? first : order.waiting(operations.length - 1);
    if (!(next instanceof BlockingOperation || next instanceof DataOperation)) break;
    bytes += next.bytes;
    const words = bytes > MAX_PIPELINE_BYTES ? null : inPipeline(next.calls()[0]!);
    if (words === null || args.length + words.length > MAX_PIPELINE_ARGUMENTS) break;
    if (!sameBytes(next.args[0]!, key) || next.database !== database) break;
    if (next.options.ack !== options.ack || connection.forbidden(next.command, next.args, database) !== null)
      break;
    operations.push(next);
    args.push(...words);
  }
  return operations.length > 1 ? { operations, call: { spec: PIPELINE, args, database } } : null;
}
