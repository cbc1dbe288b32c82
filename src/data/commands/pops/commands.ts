/**
 * Descriptors of the pop commands in `forms.ts`, and of the attempts that replace a blocking pop (SPEC.md).
 */
import { notYetOf, type TurnReply } from "../../../api/types/list/turns.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure, NULL_ARRAY, OK } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { putBackCommand } from "./old-data/put-back.ts";
import { admitsArguments, failureOrNull, keyArg } from "../../engine/arguments/arguments.ts";
import { keepingLast } from "../../engine/arguments/last-result.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, Blocking, CommandSpec, Plan } from "../../engine/contract.ts";
import { writeCommand } from "../../engine/define.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { parseDouble } from "../../types/sorted-set/scores.ts";
import { Deliveries } from "./deliveries.ts";
import { type Form, FORMS } from "./forms.ts";
import { lineCommands } from "./line-commands.ts";
import { pipelineCommand } from "./pipeline.ts";
import { atOnce, carryOut, inTurn, type Otherwise, uncontended } from "./plans.ts";
import { NO_POP, type Pop, PUSHES, returnElements } from "./pop.ts";

/** Bounded because each attempt writes a wait-queue entry for every key. */
const MAX_KEYS = 1000;

const MOVES: ReadonlySet<string> = new Set(["blmove", "brpoplpush"]);

const NO_TIMEOUT = new Failure("ERR timeout is not a float or out of range");
const NEGATIVE_TIMEOUT = new Failure("ERR timeout is negative");
const TOO_MANY_KEYS = new Failure(`ERR a command can wait for at most ${MAX_KEYS} keys`);

/** A pop is parsed at each stage of its way, and workers keep to one timeout. */
const secondsOf = keepingLast(parseDouble);

function timeoutOf({ timeoutAt }: Form, args: Args): Millis | Failure {
  if (timeoutAt === null) return 0;
  const seconds = secondsOf(args.at(timeoutAt)!);
  if (seconds === undefined) return NO_TIMEOUT;
  const timeout = Math.ceil(seconds * 1000);
  // Redis 7.0 overflows here and returns the same error.
  return timeout < 0 || timeout >= 2 ** 63 ? NEGATIVE_TIMEOUT : timeout || Infinity;
}

function parse(form: Form, args: Args, apart: boolean): Pop | Failure {
  const pop = form.parse(args, apart);
  if (pop instanceof Failure || form.timeoutAt === null) return pop;
  return pop.sources.length > MAX_KEYS ? TOO_MANY_KEYS : (failureOrNull(timeoutOf(form, args)) ?? pop);
}

function blockingOf(form: Form, args: Args, newWaiter: () => string): Blocking | null {
  const pop = parse(form, args, false);
  if (pop instanceof Failure) return null;
  const name = newWaiter();
  const waiter = binaryBytes(name);
  const turn = [waiter, binaryBytes(form.name), ...args];
  return {
    timeout: timeoutOf(form, args) as Millis,
    keys: pop.sources,
    attempt: { name: ".in-turn", args: turn },
    waiter: name,
    offered:
      pop.wish === null
        ? undefined
        : { attempt: { name: ".wish-turn", args: turn }, last: { name: ".last-turn", args: turn } },
    undoable: MOVES.has(form.name)
      ? undefined
      : { attempt: { name: ".woken-turn", args: turn }, last: { name: ".late-turn", args: turn } },
    // Ranks are those at the first key, and cannot be compared with those at another.
    line: `${pop.kind} ${binaryString(pop.sources[0]!)}`,
    repeatable: false,
    notYet: notYetOf,
    answer: (reply) => (notYetOf(reply) === null ? (reply as TurnReply)[0] : NULL_ARRAY),
    undo(reply) {
      if (notYetOf(reply) !== null)
        return { name: ".line-leave", args: [binaryBytes(pop.kind), waiter, ...pop.sources] };
      const [taken, generation] = reply as TurnReply;
      const push = pop.putBack(taken);
      if (push === null || generation === undefined) return null;
      const words = [binaryBytes(push.name), ...push.args];
      return { name: ".undeliver", args: [binaryBytes(String(generation)), ...words] };
    },
  };
}

/** Finds the pop form in the arguments of `.in-turn waiter command [argument ...]`. */
function formIn(args: Args): Form | undefined {
  const named = keyArg(args, 1);
  return FORMS.find(({ name, arity }) => name === named && admitsArguments(arity, args.length - 2));
}

/**
 * `.undeliver generation push key argument ...` returns what a waiter took before it left. A full shard takes it too.
 */
const undeliverCommand = (named: (name: string) => CommandSpec): CommandSpec =>
  writeCommand({
    id: 880,
    name: ".undeliver",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    arity: -5,
    keys: () => [2],
    frees: true,
    peerVersion: SINCE.deliveries,
    *run(records, [generation, name, ...args], context) {
      if (!PUSHES.has(binaryString(name!))) return NO_POP;
      const expiry = new Deliveries(records, context).expiryOf(
        keyArg(args, 0),
        Number(binaryString(generation!)),
      );
      if (expiry !== null) yield* returnElements(named(binaryString(name!)), args, expiry, records, context);
      return OK;
    },
  });

export function firstPopCommands(named: (name: string) => CommandSpec): readonly CommandSpec[] {
  const planned = (popOf: Form["parse"], planOf: (pop: Pop, args: Args, apart: boolean) => Plan) => ({
    keyFlags: ["RW access delete"] as const,
    frees: true,
    validate: (args: Args) => failureOrNull(popOf(args, false)),
    apart: (args: Args) => planOf(popOf(args, true) as Pop, args, true),
    run(records: RecordWriter, args: Args, context: ShardContext) {
      const pop = popOf(args, false);
      return pop instanceof Failure ? pop : carryOut(planOf(pop, args, false), named, records, context);
    },
  });
  const commandOf = (form: Form): CommandSpec =>
    writeCommand({
      ...planned((args, apart) => parse(form, args, apart), atOnce),
      ...form,
      cost: { work: "linear", written: MOVES.has(form.name) ? "value" : "arguments", reply: "values" },
      blocking: form.timeoutAt === null ? undefined : (args, newWaiter) => blockingOf(form, args, newWaiter),
    });
  const parseInner: Form["parse"] = (args, apart) => {
    const form = formIn(args);
    return form === undefined ? NO_POP : parse(form, args.slice(2), apart);
  };
  const attempt = (id: number, name: string, otherwise: Otherwise, mayReturn = false): CommandSpec =>
    writeCommand({
      // Several shards would each pop for the waiter, and hide elements that it does not take.
      ...planned(parseInner, (pop, [waiter], apart) =>
        inTurn(pop, waiter!, apart && otherwise === "wish" ? "join" : otherwise, mayReturn),
      ),
      run(records, args, context) {
        const pop = parseInner(args, false);
        if (pop instanceof Failure) return pop;
        const waiter = args[0]!;
        const shortcut = mayReturn ? null : uncontended(pop, waiter, records, context);
        const plan = shortcut ?? inTurn(pop, waiter, otherwise, mayReturn);
        return carryOut(plan, named, records, context);
      },
      id,
      name,
      cost: { work: "linear", written: "value", reply: "values" },
      arity: -5,
      keys: (args) => (formIn(args)?.keys(args.slice(2)) ?? []).map((at) => at + 2),
      cannotMerge: because("both sides of a partition would take the same element"),
      forClients: otherwise === "join",
      peerVersion: mayReturn ? SINCE.deliveries : otherwise === "join" ? 1 : SINCE.offers,
    });
  return [
    ...FORMS.map(commandOf),
    ...lineCommands(named),
    attempt(241, ".in-turn", "join"),
    attempt(870, ".wish-turn", "wish"),
    attempt(871, ".last-turn", "leave"),
    attempt(878, ".woken-turn", "wish", true),
    attempt(879, ".late-turn", "leave", true),
    undeliverCommand(named),
    putBackCommand(named),
    pipelineCommand(named),
  ];
}
