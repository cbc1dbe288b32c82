/** Defines multi-key pops on lists and sorted sets in terms of single-key commands. */
import { entriesOf } from "../../../api/types/sorted-set/calls.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import { countArg, keyArg, optionName } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec, NamedCall, Acts, Plan, Words } from "../../engine/contract.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { withExpiry } from "../../engine/records/header.ts";
import { findKey, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { isWork, type Work } from "../../engine/work.ts";
import { moveApart, parseWay } from "../../types/list/ends.ts";
import type { Wish } from "./line.ts";
import type { Offer } from "./offers.ts";

export type Kind = "list" | "zset";
type End = Wish["end"];

export interface Pop {
  readonly kind: Kind;
  readonly sources: Args;
  /** Null if the shard cannot do this pop for a waiter. */
  readonly wish: Wish | null;
  /** The reply of a non-blocking pop when all keys are empty. */
  readonly nothing: Reply;
  /** Additional reads that `take` needs. */
  readonly asks: readonly Words[];
  take(source: Uint8Array, answers: readonly Reply[]): Acts;
  /** The call that undoes the pop with this reply. */
  putBack(reply: Reply): NamedCall | null;
}

const ENDS = {
  left: { kind: "list", pop: "lpop", push: "lpush" },
  right: { kind: "list", pop: "rpop", push: "rpush" },
  min: { kind: "zset", pop: "zpopmin", push: "zadd" },
  max: { kind: "zset", pop: "zpopmax", push: "zadd" },
} as const;

export const PUSHES: ReadonlySet<string> = new Set(Object.values(ENDS).map(({ push }) => push));

const BAD_KEY_COUNT = new Failure("ERR numkeys should be greater than 0");
const BAD_COUNT = new Failure("ERR count should be greater than 0");

/** The shard pops no more than this many elements for a waiter. */
const MAX_WISHED = 1000;

export const kindOf = (end: End): Kind => ENDS[end].kind;

/** The read that shows the elements which a pop with this count would take. */
export function peekOf(key: Uint8Array, end: End, count: number): Words {
  const range = end === "left" || end === "min" ? [0, count - 1] : [-count, -1];
  return [kindOf(end) === "list" ? "lrange" : "zrange", key, ...range.map((at) => binaryBytes(String(at)))];
}

export function returnOffer(
  { key, wish, expiry, taken }: Offer,
  named: (name: string) => CommandSpec,
  records: RecordWriter,
  context: ShardContext,
): Work<void> {
  const { name, args } = popFrom([key], wish.end, wish.count).putBack(taken)!;
  return returnElements(named(name), args, expiry, records, context);
}

/** Pushes popped elements back, unless their expiry has passed, as it has if their key was deleted or replaced. */
export function* returnElements(
  push: CommandSpec,
  args: Args,
  expiry: number,
  records: RecordWriter,
  context: ShardContext,
): Work<void> {
  if (context.isDue(expiry)) return;
  const key = keyArg(args, 0);
  const needsExpiry = expiry !== 0 && findKey(records, context, key) === undefined;
  context.shard.history.command = push.id;
  const pushed = push.run(records, args, context);
  if (isWork(pushed)) yield* pushed;
  const header = needsExpiry ? findKey(records, context, key) : undefined;
  if (header !== undefined)
    storeKey(records, context, key, header, withExpiry(header, context.version, expiry));
}

/** Without a count the reply is flat: the key, and the element or the member and its score. */
export const withKey = (key: Uint8Array, taken: Reply): Reply =>
  Array.isArray(taken) ? [key, ...(taken as readonly Reply[])] : [key, taken];

export function popFrom(sources: Args, end: End, count: number | null): Pop {
  const { kind, pop, push } = ENDS[end];
  return {
    kind,
    sources,
    wish: (count ?? 1) <= MAX_WISHED ? { end, count } : null,
    nothing: NULL_ARRAY,
    asks: [],
    take: (key) => ({
      commands: [count === null ? [pop, key] : [pop, key, binaryBytes(String(count))]],
      reply: ([taken]) => (count === null ? withKey(key, taken!) : [key, taken!]),
    }),
    putBack(reply) {
      const [key, ...rest] = reply as readonly [Uint8Array, ...Reply[]];
      if (kind === "list") return { name: push, args: [key, ...(rest.flat() as Uint8Array[]).reverse()] };
      const entries = entriesOf(count === null ? [rest] : rest[0]!);
      const scored = entries.flatMap(({ score, member }) => [binaryBytes(String(score)), member]);
      // A member that was added again meanwhile keeps its new score.
      return { name: push, args: [key, binaryBytes("nx"), ...scored] };
    },
  };
}

/** `numkeys key [key ...] end [COUNT count]` */
export function parseCounted(args: Args, ends: readonly End[]): Pop | Failure {
  const keyCount = countArg(args[0]!, BAD_KEY_COUNT) || BAD_KEY_COUNT;
  if (keyCount instanceof Failure) return keyCount;
  const options = args.slice(1 + keyCount);
  const [named, option] = options.slice(0, 2).map(optionName);
  const end = ends.find((each) => each === named);
  if (end === undefined) return SYNTAX_ERROR;
  const counts = option === "count" && options.length > 2;
  const count = counts ? countArg(options[2]!, BAD_COUNT) || BAD_COUNT : 1;
  if (count instanceof Failure) return count;
  return options.length > (counts ? 3 : 1) ? SYNTAX_ERROR : popFrom(args.slice(1, 1 + keyCount), end, count);
}

/** `source destination [from to]` */
export function parseMove(args: Args, apart: boolean): Pop | Failure {
  const way = parseWay(args);
  if (way instanceof Failure) return way;
  const whole: Words = [args.length === 2 ? "rpoplpush" : "lmove", ...args];
  const plan: Plan = apart
    ? moveApart(args, way)
    : { asks: [], acts: () => ({ commands: [whole], reply: ([element]) => element! }) };
  return {
    kind: "list",
    sources: args.slice(0, 1),
    // A move for a dead waiter could not be undone.
    wish: null,
    nothing: null,
    asks: plan.asks,
    take: (_source, answers) => plan.acts(answers),
    // The element is safe in the destination.
    putBack: () => null,
  };
}

export const NO_POP = new Failure("ERR that is no pop");
