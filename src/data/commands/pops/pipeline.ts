/**
 * `.pop-pipeline key [command count [argument ...]] ...` runs the pushes and blocking pops that a client has
 * pipelined for one key, up to the first pop that would wait. It answers with their replies (SPEC.md).
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { countArg, keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, Blocking, CommandCall, CommandSpec } from "../../engine/contract.ts";
import { writeCommand } from "../../engine/define.ts";
import { refuseDamaged } from "../../engine/keys/damage.ts";
import { sizeOfReply } from "../../engine/limits/meter.ts";
import { refuseMalformed } from "../../engine/malformed.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { atOnce, isWork } from "../../engine/work.ts";
import { type End, List, openList } from "../../types/list/list.ts";
import type { OperationContext } from "../operation-context.ts";
import { hasLine } from "./line.ts";
import { PUSHES, withKey } from "./pop.ts";

/** The pop that each blocking one does if the key has an element. */
const POPS: ReadonlyMap<string, string> = new Map([
  ["blpop", "lpop"],
  ["brpop", "rpop"],
  ["bzpopmin", "zpopmin"],
  ["bzpopmax", "zpopmax"],
]);

/** A pipeline runs without a pause, so it has at most so many arguments. */
export const MAX_PIPELINE_ARGUMENTS = 512;
/** Its arguments have at most this size, and it ends once its replies do. */
export const MAX_PIPELINE_BYTES = 64 * 1024;

/** One attempt, which the node repeats in a session until it knows the outcome. */
const NO_WAIT: Blocking = { timeout: 0, line: null, repeatable: false, notYet: () => null };

/** The arguments that stand for the call in a pipeline of its first key; null if it cannot be in one. */
export function inPipeline(call: CommandCall): Args | null {
  const { spec, args } = call;
  const isPop = POPS.has(spec.name) && args.length === 2;
  if (!(isPop || PUSHES.has(spec.name)) || refuseMalformed(call) !== null) return null;
  const rest = isPop ? [] : args.slice(1);
  return [binaryBytes(spec.name), binaryBytes(String(rest.length)), ...rest];
}

const isNothing = (popped: Reply): boolean =>
  popped === null || (Array.isArray(popped) && popped.length === 0);

export const pipelineCommand = (named: (name: string) => CommandSpec): CommandSpec =>
  writeCommand({
    id: 876,
    name: ".pop-pipeline",
    cost: { work: "linear", written: "arguments", reply: "values" },
    arity: -4,
    peerVersion: SINCE.popPipelines,
    cannotMerge: because("both sides of a partition would take the same element"),
    blocking: () => NO_WAIT,
    run(records, args, context) {
      const key = args[0]!;
      const replies: Reply[] = [];
      // Waiters go first, and are served between one command and the next.
      if (hasLine(records, "list", keyArg(args, 0)) || hasLine(records, "zset", keyArg(args, 0)))
        return replies;
      const target = new PipelinedKey(records, context, key);
      for (let at = 1, bytes = 0; at + 1 < args.length && bytes < MAX_PIPELINE_BYTES;) {
        const name = keyArg(args, at);
        const pop = POPS.get(name);
        const count = countArg(args[at + 1]!);
        if (count instanceof Failure || (pop === undefined && !PUSHES.has(name))) break;
        if (at > 1) (context as OperationContext).beginNextRevision();
        const spec = named(pop ?? name);
        context.shard.history.command = spec.id;
        const reply = target.run(spec, args.slice(at + 2, at + 2 + count));
        if (pop !== undefined && isNothing(reply)) break;
        replies.push(pop === undefined || reply instanceof Failure ? reply : withKey(key, reply));
        bytes += sizeOfReply(replies.at(-1)!);
        at += 2 + count;
      }
      target.close();
      return replies;
    },
  });

interface Change {
  readonly end: End;
  readonly pushes: boolean;
}

const CHANGES: ReadonlyMap<string, Change> = new Map([
  ["lpush", { end: "left", pushes: true }],
  ["rpush", { end: "right", pushes: true }],
  ["lpop", { end: "left", pushes: false }],
  ["rpop", { end: "right", pushes: false }],
]);

/**
 * The key of a pipeline. A list stays open from one command to the next, so that its pages are read, copied and
 * written once. Whatever creates it, empties it or may fail runs as the ordinary command.
 */
class PipelinedKey {
  readonly #records: RecordWriter;
  readonly #context: ShardContext;
  readonly #key: Uint8Array;
  #list: List | Failure | undefined;
  /** After one ordinary command more are likely, and opening the list for each would be wasted. */
  #staysClosed = false;
  /** The changes of the open list so far. */
  readonly #done: (readonly [Change, Args])[] = [];

  constructor(records: RecordWriter, context: ShardContext, key: Uint8Array) {
    this.#records = records;
    this.#context = context;
    this.#key = key;
  }

  /** `rest`: the arguments after the key. */
  run(spec: CommandSpec, rest: Args): Reply {
    try {
      return this.#run(spec, rest);
    } catch (error) {
      const refusal = refuseDamaged(this.#context, error, [binaryString(this.#key)]);
      this.#undoHalfChange();
      this.close();
      return refusal;
    }
  }

  #undoHalfChange(): void {
    if (!(this.#list instanceof List)) return;
    const list = (this.#list = this.#list.reopened(this.#records, this.#context));
    for (const [change, rest] of this.#done) this.#change(list, change, rest);
  }

  #run(spec: CommandSpec, rest: Args): Reply {
    const change = this.#staysClosed ? undefined : CHANGES.get(spec.name);
    const reply = change && this.#onOpenList(change, rest);
    if (reply !== undefined) return reply;
    this.close();
    const result = spec.run(this.#records, [this.#key, ...rest], this.#context);
    return isWork(result) ? atOnce(result) : result;
  }

  /** Must follow the last command. */
  close(): void {
    if (!(this.#list instanceof Failure)) this.#list?.saveElements(this.#records);
    this.#list = undefined;
    this.#staysClosed = true;
  }

  /** Undefined: nothing was done. */
  #onOpenList(change: Change, rest: Args): Reply | undefined {
    const list = (this.#list ??= openList(this.#records, this.#context, this.#key));
    if (list instanceof Failure) return undefined;
    const reply = this.#change(list, change, rest);
    if (reply === undefined) return undefined;
    list.saveHeader(this.#records, this.#context);
    this.#done.push([change, rest]);
    return reply;
  }

  #change(list: List, { end, pushes }: Change, rest: Args): Reply | undefined {
    return pushes ? this.#push(list, end, rest) : pop(list, end, rest);
  }

  #push(list: List, end: End, elements: Args): number | undefined {
    const { maxValueBytes } = this.#context;
    if (list.size === 0 || elements.some(({ length }) => length > maxValueBytes)) return undefined;
    for (const element of elements) list.push(end, element);
    return list.size;
  }
}

function pop(list: List, end: End, rest: Args): Uint8Array | undefined {
  if (list.size < 2 || rest.length > 0) return undefined;
  const taken = atOnce(list.pop(end, 1));
  return taken instanceof Failure ? undefined : taken[0];
}
