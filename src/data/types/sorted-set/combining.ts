/**
 * Union, intersection and difference. Scores are summed from the smallest operand to the largest, to match
 * Redis' rounding.
 */
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import {
  charge,
  expectWork,
  filteredByAll,
  inPieces,
  isPieceFull,
  PIECE,
  stepsOfName,
  type Work,
} from "../../engine/work.ts";
import type { Scored } from "./arguments.ts";
import type { Operand } from "./operands.ts";
import { Gathered } from "./sorted-set.ts";

type Aggregate = (sofar: number, next: number) => number;

export interface Weighing {
  /** For each operand; 1 where there is none. */
  weights: readonly number[];
  aggregate: Aggregate;
  /** AGGREGATE COUNT: every score is taken to be 1. */
  counts: boolean;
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
  *combine(operands, { weights, aggregate, counts }) {
    const byMember = new Map<string, { readonly member: Uint8Array; score: number }>();
    const all = new Gathered();
    // Each entry is read, and then looked up.
    expectWork(2 * operands.reduce((sum, { size }) => sum + size, 0));
    /** What the entries of an operand have become, for when it is named again. */
    const read = new Map<Operand, (readonly [score: number, sum: { score: number }])[]>();
    const hasRepeats = new Set(operands).size < operands.length;
    for (const { operand, weight } of bySize(operands, weights)) {
      const again = read.get(operand);
      if (again === undefined) {
        const entries = yield* operand.entries();
        if (entries instanceof Failure) return entries;
        if (hasRepeats) read.set(operand, []);
        yield* inPieces(entries, ({ member, score }) => {
          charge(stepsOfName(4 * member.length));
          const name = binaryString(member);
          const entry = { member, score: orZero(counts ? weight : score * weight) };
          const known = byMember.get(name);
          if (known !== undefined) known.score = aggregate(known.score, entry.score);
          else if (all.add(entry)) byMember.set(name, entry);
          read.get(operand)?.push([score, known ?? entry]);
        });
      } else {
        yield* inPieces(
          again,
          ([score, sum]) => (sum.score = aggregate(sum.score, orZero(counts ? weight : score * weight))),
        );
      }
      if (!all.fits) break;
      // Operands that are too small to pause add up too.
      charge(operand.size % PIECE);
      if (isPieceFull()) yield;
    }
    return all.result;
  },
};

export const intersection: Operation = {
  walked: (operands) => [bySize(operands, [])[0]!.operand],
  *combine(operands, { weights, aggregate, counts }) {
    const [smallest, ...others] = bySize(operands, weights);
    const candidates = yield* smallest!.operand.entries();
    if (candidates instanceof Failure) return candidates;
    const scored = candidates.map(({ member, score }) => ({
      member,
      score: orZero((counts ? 1 : score) * smallest!.weight),
    }));
    /** For each operand, the last entry that was looked up there: it may be named again. */
    const last = new Map<Operand, readonly [entry: Scored, score: number | undefined]>();
    return yield* filteredByAll(scored, others, (entry, { operand, weight }) => {
      if (last.get(operand)?.[0] === entry) charge(1);
      else last.set(operand, [entry, operand.score(entry.member)]);
      const next = last.get(operand)![1];
      if (next !== undefined) entry.score = aggregate(entry.score, counts ? weight : next * weight);
      return next !== undefined;
    });
  },
};

export const difference: Operation = {
  walked: (operands) => operands.slice(0, 1),
  *combine([first, ...others]) {
    const candidates = yield* first!.entries();
    if (candidates instanceof Failure) return candidates;
    return yield* filteredByAll(
      candidates,
      [...new Set(others)],
      ({ member }, other) => other.score(member) === undefined,
    );
  },
};
