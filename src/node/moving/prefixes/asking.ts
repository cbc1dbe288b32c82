/** Sends a hand-over's commands to shards: many at once, with retries where those are safe. */
import { delayAfter } from "../../../core/algorithms/backoff.ts";
import { ERRORS, type ErrorCode, mayPass } from "../../../core/errors.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Seen } from "../../../core/replication/seen.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { type CallWord, internalCallOf } from "../../../data/shard/internal-call.ts";
import type { CallOptions } from "../../api.ts";
import type { NodeContext } from "../../context.ts";
import { onEach } from "../../calls/on-each.ts";
import { awaited, type BackgroundTask, sleep, BACKOFF } from "../ranges/background-task.ts";

export interface Question {
  readonly group: GroupId;
  readonly call: CommandCall;
}

export interface Answer<T = Reply> {
  readonly reply: T;
  readonly seen: Seen | null;
}

export interface Asking {
  /** How long questions are repeated. */
  readonly limit?: Millis;
  /** Writes that nothing fences: one with an unknown outcome may still take effect, and ends the attempt. */
  readonly unfenced?: boolean;
  /** A permanent refusal is returned like any other answer. */
  readonly refusable?: boolean;
  readonly options?: CallOptions;
}

/** The attempt cannot go on. */
export class Stalled extends Error {
  readonly code: ErrorCode;
  /** Another attempt may succeed at once. */
  readonly restarts: boolean;

  constructor(code: ErrorCode, message: string, restarts = false) {
    super(message);
    this.code = code;
    this.restarts = restarts;
  }
}

/** Longer than a failover takes. */
export const STALL_LIMIT_MS = 10_000;

export const question = (group: GroupId, name: string, words: readonly CallWord[]): Question => ({
  group,
  call: internalCallOf(name, words),
});

/** A shard's display name, without the suffix of a shadow. */
export function titleOf(node: NodeContext, id: GroupId): string {
  const group = node.table().group(id);
  return group === undefined ? `group ${id}` : `${group.keyspace.split(":")[0]}/${group.shard}`;
}

/** Returns the answers in the order of the questions. Throws `Stalled`. */
export function* askAll<T = Reply>(
  node: NodeContext,
  questions: readonly Question[],
  { limit = STALL_LIMIT_MS, unfenced = false, refusable = false, options = {} }: Asking = {},
): BackgroundTask<Answer<T>[]> {
  const answers: Answer[] = [];
  const deadline = node.clock.now() + limit;
  const isOpen = (at: number): boolean => {
    const { reply } = answers[at]!;
    if (!(reply instanceof Failure)) return false;
    const { group, call } = questions[at]!;
    const { code } = reply;
    if (code !== null && mayPass(code)) return true;
    const isUnknown = code !== null && !ERRORS[code].definite;
    if (isUnknown && !(unfenced && call.spec.access === "write")) return true;
    const restarts = isUnknown || code === "wrong-shard";
    if (refusable && !restarts) return false;
    throw new Stalled(
      restarts ? "no-leader" : "contradiction",
      `${titleOf(node, group)}: ${reply.message}`,
      restarts,
    );
  };
  let open = [...questions.keys()];
  for (let failures = 1; ; failures++) {
    // Half of the time, so that a question to a lost leader can be repeated.
    const timeout = limit / 2;
    const askOne = (at: number, done: (reply: Reply) => void): void =>
      node.askShard(questions[at]!.group, questions[at]!.call, { ...options, timeout }, (reply, seen) => {
        answers[at] = { reply, seen };
        done(null);
      });
    yield* awaited((_, done) => onEach(open, askOne, done));
    open = open.filter(isOpen);
    if (open.length === 0) return answers as Answer<T>[];
    if (node.clock.now() >= deadline) {
      const { code, message } = answers[open[0]!]!.reply as Failure;
      const title = titleOf(node, questions[open[0]!]!.group);
      throw new Stalled(code === "disk-full" ? code : "no-leader", `${title} is not available: ${message}`);
    }
    yield* sleep(delayAfter(failures, BACKOFF));
  }
}

export function* askOne<T = Reply>(node: NodeContext, asked: Question, how?: Asking): BackgroundTask<T> {
  return (yield* askAll<T>(node, [asked], how))[0]!.reply;
}
