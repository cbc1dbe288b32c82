/** Union, intersection and difference. Scores are added from the smallest operand to the largest, which gives Redis' rounding. */
import { binaryString } from "../../core/bytes.ts";
import { Failure } from "../../core/reply.ts";
import { filtered, inPieces, type Work } from "../work.ts";
import type { Scored } from "./arguments.ts";
import type { Operand } from "./operands.ts";
import { Gathered } from "./sorted-set.ts";

type Aggregate = (sofar: number, next: number) => number;

export interface Weighing {
  /** For each operand; 1 where there is none. */
  weights: readonly number[];
  aggregate: Aggregate;
}

export interface Operation {
  /** The operands that it reads whole. Members are looked up in the others. */
  readonly walked: (operands: readonly Operand[]) => readonly Operand[];
  /** In any order. */
  combine(operands: readonly Operand[], weighing: Weighing): Work<readonly Scored[] | Failure>;
}

const orZero = (score: number): number => (Number.isNaN(score) ? 0 : score);

export const AGGREGATES: ReadonlyMap<string, Aggregate> = new Map<string, Aggregate>([
  ["sum", (sofar, next) => orZero(sofar + next)],
  ["min", (sofar, next) => (next < sofar ? next : sofar)],
  ["max", (sofar, next) => (next > sofar ? next : sofar)],
]);

const bySize = (
  operands: readonly Operand[],
  weights: readonly number[],
): { operand: Operand; weight: number }[] =>
  operands
    .map((operand, i) => ({ operand, weight: weights[i] ?? 1 }))
    .sort((a, b) => a.operand.size - b.operand.size);

export const union: Operation = {
  walked: (operands) => operands,
  *combine(operands, { weights, aggregate }) {
    const byMember = new Map<string, { readonly member: Uint8Array; score: number }>();
    const all = new Gathered();
    for (const { operand, weight } of bySize(operands, weights)) {
      const entries = yield* operand.entries();
      if (entries instanceof Failure) return entries;
      yield* inPieces(entries, ({ member, score }) => {
        const name = binaryString(member);
        const entry = { member, score: orZero(score * weight) };
        const known = byMember.get(name);
        if (known !== undefined) known.score = aggregate(known.score, entry.score);
        else if (all.add(entry)) byMember.set(name, entry);
      });
      if (!all.fits) break;
    }
    return all.result;
  },
};

export const intersection: Operation = {
  walked: (operands) => [bySize(operands, [])[0]!.operand],
  *combine(operands, { weights, aggregate }) {
    const [smallest, ...others] = bySize(operands, weights);
    const candidates = yield* smallest!.operand.entries();
    if (candidates instanceof Failure) return candidates;
    const common: Scored[] = [];
    yield* inPieces(candidates, ({ member, score: first }) => {
      let score = orZero(first * smallest!.weight);
      for (const { operand, weight } of others) {
        const next = operand.score(member);
        if (next === undefined) return;
        score = aggregate(score, next * weight);
      }
      common.push({ member, score });
    });
    return common;
  },
};

export const difference: Operation = {
  walked: (operands) => operands.slice(0, 1),
  *combine([first, ...others]) {
    const candidates = yield* first!.entries();
    if (candidates instanceof Failure) return candidates;
    return yield* filtered(candidates, ({ member }) =>
      others.every((other) => other.score(member) === undefined),
    );
  },
};
