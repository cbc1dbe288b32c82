/** Counts which ingredients have met, from what happened in a run. */
import type { Millis } from "../../core/replication/machine.ts";
import { ACTIONS, type Ingredient, INGREDIENTS } from "./ingredients.ts";

/** An action that took effect, or the time from a feature's first success in a keyspace to its last. */
export interface Activity {
  readonly ingredient: Ingredient;
  readonly keyspace: string;
  readonly from: Millis;
  readonly until: Millis;
}

export type Pair = `${Ingredient}+${Ingredient}`;

const pairsWhere = (holds: (one: Ingredient, other: Ingredient) => boolean): readonly Pair[] =>
  INGREDIENTS.flatMap((one, at) =>
    INGREDIENTS.slice(at + 1)
      .filter((other) => holds(one, other))
      .map((other): Pair => `${one}+${other}`),
  );

/** Most actions exclude each other in time, so two meet if one works on what the other has left. */
const meet = (one: Activity, other: Activity): boolean =>
  one.keyspace === other.keyspace &&
  // An action tests pins only in the pinned keyspace.
  !(one.ingredient === "pins" && other.ingredient in ACTIONS && one.keyspace !== "a") &&
  ((one.ingredient in ACTIONS && other.ingredient in ACTIONS) ||
    (one.from < other.until && other.from < one.until));

export function pairsOf(activities: readonly Activity[]): readonly Pair[] {
  const of = (name: Ingredient): Activity[] => activities.filter(({ ingredient }) => ingredient === name);
  return pairsWhere((one, other) => of(one).some((a) => of(other).some((b) => meet(a, b))));
}

/** In how many runs each pair has met. */
export class PairCounts {
  readonly #counts = new Map<Pair, number>();

  add(pairs: readonly Pair[]): void {
    for (const pair of pairs) this.#counts.set(pair, (this.#counts.get(pair) ?? 0) + 1);
  }

  of(one: Ingredient, other: Ingredient): number {
    return this.#counts.get(`${one}+${other}`) ?? this.#counts.get(`${other}+${one}`) ?? 0;
  }

  missing(): readonly Pair[] {
    // Other actions often rule a split out, as an operator's number does.
    return pairsWhere((one, other) => this.of(one, other) === 0 && !(one in ACTIONS && other === "split"));
  }
}
