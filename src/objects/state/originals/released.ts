/**
 * Finds the changes that methods make to rows and originals which no run can store any more (../SPEC.md, T9). Such an
 * object may belong to the program, so it is left as it is, and compared whenever a method goes on and off the stack.
 */
import { builtin } from "../../../client/process/modules.ts";
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import { KvorumError } from "../../../core/errors.ts";
import { Following } from "../calls/following.ts";
import type { Scope } from "../calls/scope.ts";
import { reportLateChange } from "../calls/warnings.ts";
import { refusal } from "../errors.ts";
import { Part, partOf } from "../parts/part.ts";
import { pathTo } from "../patches/walks.ts";
import { hasChanged, type Noted, noteOf, restore } from "./contents.ts";
import { isReachable } from "./relinking.ts";

export interface RowHome {
  readonly name: string;
  readonly key: string;
  /** Whether no code but a method has a reason to change its objects, as when Kvorum has decoded them. */
  readonly isOwn: boolean;
}

interface Entry {
  /** Where a change of the object would have to be stored. */
  home: Part | RowHome;
  noted: Noted;
  readonly owner: Released;
}

interface Class {
  readonly dependencies: readonly unknown[];
  readonly report: ((error: unknown) => void) | undefined;
}

const MAX_OBJECTS = 20_000;

// Costs are counted in comparisons of a small object, which take about 200 ns.
const CREDIT_PER_MS = 50;
const MAX_CREDIT = 400_000;
const COST_OF_WATCH = 40;
/** With the work of the garbage collector. */
const COST_OF_ENTRY = 15;
const COST_OF_CALLBACK = 2;
const CALLBACKS_PER_CHARGE = 256;

/** Taken beforehand, so that a computed method is not found to read a clock. */
const { now } = Date;

/** What one method of a class may spend on comparing. */
class Budget {
  /** A method that has lost a change once is watched in each call. */
  isSuspect = false;
  #credit = MAX_CREDIT;
  #at = now();

  /** Half is kept back, so that a call that is watched can be watched to its end. */
  admits(): boolean {
    if (this.isSuspect) this.#credit = MAX_CREDIT;
    return this.#has(MAX_CREDIT / 2);
  }

  /** Returns whether anything is left. */
  spend(cost: number): boolean {
    this.#credit -= cost;
    return this.#has(1);
  }

  #has(credit: number): boolean {
    if (this.#credit >= credit) return true;
    const [before, at] = [this.#at, (this.#at = now())];
    this.#credit = Math.min(MAX_CREDIT, this.#credit + Math.max(0, at - before) * CREDIT_PER_MS);
    return this.#credit >= credit;
  }
}

interface Watch {
  readonly released: Released;
  readonly scope: Scope;
  readonly budget: Budget;
}

/** By method. That of `NOTING` is for taking objects in, whichever method has released them. */
const budgets = new WeakMap<Class, Map<string | undefined, Budget>>();
const NOTING = "\0";
/** Each lives as long as its object. Most are never used again. */
const entries = new WeakMap<object, Entry>();
let callbacks = 0;

const methods = /* @__PURE__ */ new Following<Watch>(
  (from, to) => {
    from?.released.collect(from, true);
    if (to !== undefined && !to.budget.spend(to.released.refresh())) methods.end(to);
  },
  () => {
    if (++callbacks % CALLBACKS_PER_CHARGE > 0) return;
    for (const watch of methods.open)
      if (!watch.budget.spend(CALLBACKS_PER_CHARGE * COST_OF_CALLBACK)) methods.end(watch);
  },
);

/** For Kvorum's own work on behalf of a method, each of whose awaits would cost a comparison. */
export const uncompared = <R>(body: () => R): R => methods.under(undefined, body);

/** The instance that the constructor had is the original of the root. */
const isOwn = ({ home }: Entry): boolean => (home instanceof Part ? home.id === 0 : home.isOwn);

const costOf = ({ kind, object, slots }: Noted): number =>
  1 + (kind === "bytes" ? (object as Uint8Array).byteLength / 256 : slots.length / 8);

export class Released {
  readonly #class: Class;
  readonly #root: Part;
  readonly #budgets: Map<string | undefined, Budget>;
  /** Oldest first. */
  #refs: WeakRef<Entry>[] = [];
  /** What the code of each scope has changed, with the former contents if these may be put back. */
  #changes: WeakMap<Scope, Map<Entry, Noted | null>> | undefined;
  /** Those of the methods that have run without a watch since the last comparison. */
  #unwatched: Set<Budget> | undefined;

  constructor(layout: Class, root: Part) {
    this.#class = layout;
    this.#root = root;
    if (!budgets.has(layout)) budgets.set(layout, new Map());
    this.#budgets = budgets.get(layout)!;
  }

  add(object: object, home: Entry["home"]): void {
    // A proxy sees its writes itself, and would count a comparison as a use.
    if (partOf(object) !== undefined || isProxy(object)) return;
    const known = entries.get(object);
    if (known?.owner === this) return void Object.assign(known, { home, noted: noteOf(object) });
    const budget = getOrInsert(this.#budgets, NOTING, newBudget);
    if (!budget.admits()) return;
    budget.spend(COST_OF_ENTRY);
    const entry = { home, noted: noteOf(object), owner: this };
    entries.set(object, entry);
    if (this.#refs.push(new WeakRef(entry)) === 2 * MAX_OBJECTS)
      this.#refs = this.#refs.filter((ref) => ref.deref() !== undefined).slice(-MAX_OBJECTS);
  }

  /** Runs code of the class, and notes what it changes until its result has settled. */
  watching<R>(scope: Scope, body: () => R): R {
    const budget = getOrInsert(this.#budgets, scope.method, newBudget);
    if (!budget.admits()) {
      (this.#unwatched ??= new Set()).add(budget);
      return uncompared(body);
    }
    budget.spend(COST_OF_WATCH);
    const watch = { released: this, scope, budget };
    const isFollowed = methods.begin(watch);
    let result: R | undefined;
    try {
      return (result = methods.under(watch, body));
    } finally {
      const end = (): void => {
        if (!isFollowed || !methods.open.has(watch)) this.collect(watch, false);
        methods.end(watch);
      };
      if (result instanceof Promise) result.then(end, end);
      else methods.end(watch);
    }
  }

  /** Accepts what other code has changed. That may be the rest of a method, or one that was not watched. Returns the cost. */
  refresh(): number {
    const unwatched = this.#unwatched;
    this.#unwatched = undefined;
    return this.#compare((entry) => {
      const { home, noted } = entry;
      if (home instanceof Part && home.id !== 0 && home.references === 0) return true;
      if (isOwn(entry) || !isReachable(noted.object, this.#class.dependencies)) {
        reportLateChange(this.#class, this.#nameOf(entry));
        for (const budget of unwatched ?? []) budget.isSuspect = true;
      }
      return true;
    });
  }

  /** Unless it `isAlone`, other code has run too, whose changes must neither be blamed on the method nor taken back. */
  collect({ scope, budget }: Watch, isAlone: boolean): void {
    const cost = this.#compare((entry) => {
      if (!isAlone && !isOwn(entry)) return false;
      const changes = (this.#changes ??= new WeakMap()).get(scope) ?? new Map<Entry, Noted | null>();
      this.#changes.set(scope, changes);
      if (!changes.has(entry)) changes.set(entry, isAlone ? entry.noted : null);
      return true;
    });
    budget.spend(cost);
  }

  /** Takes back the changes that the scope has noted and its call does not store, and returns their refusal. */
  takeRefusal(scope: Scope): KvorumError | undefined {
    if (methods.current?.scope === scope) this.collect(methods.current, true);
    const changes = this.#changes?.get(scope);
    if (changes === undefined) return undefined;
    this.#changes!.delete(scope);
    const lost = [...changes].filter(([entry]) => this.#isLost(entry, scope));
    if (lost.length === 0) return undefined;
    // Or the call would find nothing to change when it is repeated, and succeed.
    for (const [entry, before] of lost)
      if (before !== null && Object.isExtensible(before.object)) restore([(entry.noted = before)]);
    for (const key of [scope.method, NOTING]) getOrInsert(this.#budgets, key, newBudget).isSuspect = true;
    const problem =
      `A write to ${this.#nameOf(lost[0]![0])} would be lost. It was made in read-only code, ` +
      "or to an object that an earlier call has stored or read, or that a generator has let go.";
    const hint = "Look it up again through this, in a method that may write, or change a copy.";
    return refusal(new KvorumError("bad-request", problem, hint));
  }

  #isLost(entry: Entry, { context }: Scope): boolean {
    const { home, noted } = entry;
    if (home instanceof Part ? home.references === 0 : context.storesRow?.(home, noted.object) === true)
      return false;
    if (isOwn(entry) || !isReachable(noted.object, this.#class.dependencies)) return true;
    // A part of a dependency, which methods may change.
    this.#forget(entry);
    return false;
  }

  #forget(entry: Entry): void {
    this.#refs = this.#refs.filter((ref) => ref.deref() !== entry);
    entries.delete(entry.noted.object);
  }

  #nameOf({ home }: Entry): string {
    return home instanceof Part
      ? ["this", ...pathTo(this.#root, home)].map(String).join(".")
      : `the row ${JSON.stringify(home.key)} of ${home.name}`;
  }

  /** Notes each changed object anew, if `accepts` its change. Returns the cost. */
  #compare(accepts: (entry: Entry) => boolean): number {
    let cost = 0;
    this.#refs = this.#refs.filter((ref) => {
      const entry = ref.deref();
      if (entry === undefined) return false;
      cost += costOf(entry.noted);
      try {
        if (hasChanged([entry.noted]) && accepts(entry)) entry.noted = noteOf(entry.noted.object);
        return true;
      } catch {
        // It has got a getter that throws, or its buffer was transferred, so nothing can store it any more.
        return false;
      }
    });
    return cost;
  }
}

const newBudget = (): Budget => new Budget();

let types: { isProxy(value: unknown): boolean } | undefined;
const isProxy = (object: object): boolean =>
  (types ??= (builtin("node:util") as { types: typeof types } | undefined)?.types)?.isProxy(object) === true;
