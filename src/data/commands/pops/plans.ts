/** Expresses pops as plans, whether their keys are in one shard or in several. */
import type { TurnReply } from "../../../api/types/list/turns.ts";
import { TYPES } from "../../../api/types/table.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec, Acts, Plan, Words } from "../../engine/contract.ts";
import { headerType } from "../../engine/records/header.ts";
import { findKey } from "../../engine/keys/keys.ts";
import { answering } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { endsPiece, isWork, type Work } from "../../engine/work.ts";
import { TURN } from "./line-commands.ts";
import { hasLine } from "./line.ts";
import { Offers } from "./offers.ts";
import type { Pop } from "./pop.ts";

/** Pops what is available, ignoring waiters. */
export const atOnce = (pop: Pop): Plan => ({
  asks: [...pop.sources.map((key): Words => [pop.kind === "list" ? "llen" : "zcard", key]), ...pop.asks],
  acts(answers) {
    const at = pop.sources.findIndex((_, i) => answers[i] !== 0);
    if (typeof answers[at] !== "number") return answering(answers[at] ?? pop.nothing);
    return pop.take(pop.sources[at]!, answers.slice(pop.sources.length));
  },
});

/** What a waiter does if it gets nothing. With `wish` it joins, and asks the shard to pop for it. */
export type Otherwise = "join" | "wish" | "leave";

const NO_PLACE: TurnReply = [0, -1];

/** Collects an offer or pops, and then leaves all wait queues. `mayReturn`: the shard notes the delivery. */
export function inTurn(pop: Pop, waiter: Uint8Array, otherwise: Otherwise, mayReturn: boolean): Plan {
  const kind = binaryBytes(pop.kind);
  const atEach = (step: string): Words[] => pop.sources.map((key) => [step, kind, waiter, key]);
  const goOn = (): Acts => {
    if (otherwise === "leave") return answering(NO_PLACE, atEach(".line-leave"));
    if (otherwise === "join" || pop.wish === null) return { commands: atEach(".line-join"), reply: placeOf };
    const wish = [pop.wish.end, String(pop.wish.count ?? 0)].map(binaryBytes);
    return { commands: atEach(".line-wish").map((words): Words => [...words, ...wish]), reply: placeOf };
  };
  const deliver = (key: Uint8Array, taking: Acts, left: readonly Words[]): Acts =>
    mayReturn
      ? {
          commands: [[".line-deliver", kind, waiter, key], ...taking.commands, ...left],
          reply: ([generation, ...replies]): TurnReply => [taking.reply(replies), generation as number],
        }
      : { commands: [...taking.commands, ...left], reply: (replies): TurnReply => [taking.reply(replies)] };
  return {
    asks: [...atEach(".turn"), ...pop.asks],
    acts(answers) {
      const offering = pop.sources.find((_, i) => answers[i] === TURN.offered);
      if (offering !== undefined)
        return deliver(
          offering,
          { commands: [[".line-collect", kind, waiter, offering]], reply: ([taken]) => taken! },
          atEach(".line-leave").filter((words) => words[3] !== offering),
        );
      const at = pop.sources.findIndex((_, i) => answers[i] !== TURN.none);
      if (answers[at] instanceof Failure) return answering(answers[at]);
      if (answers[at] !== TURN.now) return goOn();
      const taking = pop.take(pop.sources[at]!, answers.slice(pop.sources.length));
      // No commands means that the pop was rejected because of its destination.
      if (taking.commands.length === 0) return taking;
      return deliver(pop.sources[at]!, taking, atEach(".line-leave"));
    },
  };
}

/** What `inTurn` comes to if its only key has elements and no line, and the waiter has no offer. Otherwise null. */
export function uncontended(
  pop: Pop,
  waiter: Uint8Array,
  records: RecordReader,
  context: ShardContext,
): Plan | null {
  if (pop.sources.length > 1 || pop.wish === null || context.clusterVersion < SINCE.popsWithoutLine)
    return null;
  const key = keyArg(pop.sources, 0);
  const header = findKey(records, context, key);
  if (header === undefined || headerType(header) !== TYPES[pop.kind].code) return null;
  if (hasLine(records, pop.kind, key) || new Offers(records).has(waiter)) return null;
  const taking = pop.take(pop.sources[0]!, []);
  return {
    asks: [],
    acts: () => ({ commands: taking.commands, reply: (replies): TurnReply => [taking.reply(replies)] }),
  };
}

function placeOf(replies: readonly Reply[]): TurnReply {
  const places = replies as readonly (readonly [rank: number, retryAfter: number])[];
  return [places[0]![0], places.find(([, retryAfter]) => retryAfter >= 0)?.[1] ?? -1];
}

/** Executes a plan within one shard. Only its first write can fail, so no rollback is needed. */
export function* carryOut(
  plan: Plan,
  named: (name: string) => CommandSpec,
  records: RecordWriter,
  context: ShardContext,
): Work {
  const start = (words: Words): Reply | Work => {
    const spec = named(words[0]);
    context.shard.history.command = spec.id;
    return spec.run(records, words.slice(1) as Args, context);
  };
  const answers: Reply[] = [];
  for (const words of plan.asks) {
    const result = start(words);
    if (endsPiece(answers.push(isWork(result) ? yield* result : result))) yield;
  }
  const acts = plan.acts(answers);
  const replies: Reply[] = [];
  for (const words of acts.commands) {
    const result = start(words);
    const reply = isWork(result) ? yield* result : result;
    if (reply instanceof Failure) return reply;
    if (endsPiece(replies.push(reply))) yield;
  }
  return acts.reply(replies);
}
