/**
 * Multi-key commands across shards create tokens and move them: strings between slots, members between sets.
 */
import * as setCalls from "../../api/types/set/calls.ts";
import type { Reply } from "../../core/reply.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import { checkTokens } from "../checkers/features/conservation.ts";
import {
  commandCall,
  Generations,
  type MakeWorkload,
  numberedKeys,
  pick,
  pickSeveral,
  type PlannedOperation,
  textOf,
  commandOf,
  operationOf,
} from "../operations/workload.ts";

type Words = readonly [name: string, ...args: string[]];

const slotsOf = (generation: string): readonly string[] => numberedKeys(`${generation}slot.`, 7);
const setsOf = (generation: string): readonly string[] => numberedKeys(`${generation}set.`, 3);

const mint = (key: string, tokens: readonly number[], call: DatabaseCall): PlannedOperation =>
  operationOf("mint", key, tokens, call, (reply) => reply === 1);

/** A move conserves all tokens, whatever its reply and even if a source is missing. */
const move = (key: string, ...commands: readonly Words[]): PlannedOperation => ({
  f: "move",
  key,
  value: commands,
  calls: commands.map((words) => commandCall(...words)),
  output: () => null,
});

const audit = (key: string): PlannedOperation => ({
  f: "audit",
  key,
  value: null,
  calls: [
    commandCall("mget", ...slotsOf(key)),
    ...setsOf(key).map((set) => commandCall("srandmember", set, "1000")),
  ],
  output: (replies) =>
    (replies as readonly Reply[][]).flat().flatMap((token) => (token === null ? [] : Number(textOf(token)))),
});

export const moves: MakeWorkload = (prefix) => {
  const generations = new Generations(prefix);
  let member = "";
  return {
    name: "moves",
    model: null,
    keys: generations.prefixes,
    pause: 20,
    plan(random, unique) {
      const key = generations.prefixOf(unique);
      const [x, y] = pickSeveral(random, slotsOf(key), 2) as [string, string];
      const [a, b, c] = pickSeveral(random, setsOf(key), 3) as [string, string, string];
      const spare = `${key}spare`;
      const swap = (one: string, other: string): PlannedOperation =>
        move(key, ["rename", one, spare], ["rename", other, one], ["rename", spare, other]);
      return pick(random, [
        () => mint(key, [unique, -unique], commandCall("msetnx", x, String(unique), y, String(-unique))),
        () => mint(key, [unique], commandOf(a, setCalls.add([(member = String(unique))]))),
        () => move(key, ["renamenx", x, y]),
        () => move(key, ["smove", a, b, member]),
        () => move(key, ["smove", a, b, member], ["smove", b, c, member]),
        () => move(key, ["sunionstore", a, a, b], ["del", b]),
        () => (random.next() < 0.5 ? swap(x, y) : swap(a, b)),
        () => audit(key),
      ])();
    },
    lastRead: (generation) => audit(String(generation)),
    verdicts: (operations) => [checkTokens(operations)],
  };
};
