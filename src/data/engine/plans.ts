/**
 * Splits a command whose keys are in several shards into single-key commands, which run as one transaction.
 */
import { Failure, OK, type Reply } from "../../core/reply.ts";
import type { Args, Words, Planned, Plan, Acts } from "./contract.ts";

export const answering = <Command extends Planned = Words>(
  reply: Reply,
  commands: readonly Command[] = [],
): Acts<Command> => ({
  commands,
  reply: () => reply,
});

const setEach = (pairs: Args): Words[] =>
  pairs.flatMap((key, i): Words[] => (i % 2 === 0 ? [["set", key, pairs[i + 1]!]] : []));

export const setAll = (pairs: Args): Plan => ({ asks: [], acts: () => answering(OK, setEach(pairs)) });

export const setAllIfAbsent = (pairs: Args): Plan => ({
  asks: setEach(pairs).map(([, key]) => ["exists", key!]),
  acts: (found) => (found.includes(1) ? answering(0) : answering(1, setEach(pairs))),
});

interface Transfer {
  readonly replaces: boolean;
  readonly keepsSource: boolean;
  /** The replies without a source, and when it is done. */
  readonly missing: Reply;
  readonly done: Reply;
  /** That of the destination, if it may differ from the source's. */
  readonly database?: number;
}

const within = (database: number | undefined, words: Words): Planned =>
  database === undefined ? words : { database, words };

export const transfer = (
  [from, to]: Args,
  { replaces, keepsSource, missing, done, database }: Transfer,
): Plan<Planned> => ({
  asks: [[".export", from!], within(database, ["exists", to!])],
  acts([value, taken]) {
    if (value === null) return answering(missing);
    if (taken === 1 && !replaces) return answering(0);
    if (value instanceof Failure) return answering(value);
    const store = within(database, [".import", to!, value as Uint8Array]);
    return { ...answering<Planned>(done, keepsSource ? [store] : [["del", from!], store]), asWhole: true };
  },
});

export const moveMember = ([from, to, member]: Args): Plan => ({
  asks: [
    ["scard", from!],
    ["scard", to!],
    ["sismember", from!, member!],
  ],
  acts(answers) {
    if (answers[0] === 0) return answering(0);
    const refusal = answers.find((answer) => answer instanceof Failure);
    if (refusal !== undefined || answers[2] === 0) return answering(refusal ?? 0);
    return answering(1, [
      ["srem", from!, member!],
      ["sadd", to!, member!],
    ]);
  },
});
