/** The results of one state's computed methods. Each is dropped when something that it has read changes (SPEC.md). */
import type { Graph, Layout } from "../../state/graph.ts";
import type { Change } from "../../state/parts/part.ts";
import type { Pin } from "../../state/parts/pin.ts";
import { Slots } from "../../state/parts/slots.ts";
import type { TableReads } from "../tables/reads.ts";
import type { Revision } from "../tables/revisions.ts";

/** Each commit checks all results. */
const MAX_RESULTS = 1_000;
const MAX_WEIGHT = 8 * 2 ** 20;
/** In stored bytes, like the weight of an object. */
const RESULT_WEIGHT = 256;
const READ_WEIGHT = 16;
const MAX_DOUBTS = 16;

export interface ReadSet {
  readonly slots: Slots;
  /** Null for an object without tables. */
  readonly rows: TableReads | null;
}

export interface Result extends ReadSet {
  readonly text: string;
  readonly isAsync: boolean;
  /** That of the server's clock, when its run began. */
  readonly minute: number;
}

interface Kept extends Result {
  readonly weight: number;
  /** The versions of the fields that it was computed from and kept at. Those in between may have differed. */
  readonly computedAt: number;
  readonly keptAt: number;
  readonly revision: number;
}

const unsteadyByClass = new WeakMap<Layout, Set<string>>();

export class ComputedResults {
  weight = 0;
  /** Resolve when the runs that await have ended. */
  readonly running = new Map<string, Promise<unknown>>();
  readonly #graph: Graph;
  /** By method and arguments, least recently used first. */
  readonly #kept = new Map<string, Kept>();
  /** When the first run with each id began that met a date of the present. */
  readonly #metPresent = new Map<string, number>();
  #checkedRevision: number | undefined;

  static of(graph: Graph | undefined): ComputedResults | null {
    return (graph?.observer ?? null) as ComputedResults | null;
  }

  constructor(graph: Graph) {
    this.#graph = graph;
    graph.observer = this;
  }

  /** The methods that have given two results for the same fields, rows and arguments, at any object of this server. */
  get unsteadyMethods(): Set<string> {
    const { layout } = this.#graph;
    if (!unsteadyByClass.has(layout)) unsteadyByClass.set(layout, new Set());
    return unsteadyByClass.get(layout)!;
  }

  /** Whether a run on the same state has met an earlier present. Then it is a clock, and not a date that was just stored. */
  meetsPresentAgain(id: string, startMs: number): boolean {
    if (this.#metPresent.size >= MAX_DOUBTS) this.#metPresent.clear();
    if (!this.#metPresent.has(id)) this.#metPresent.set(id, startMs);
    return this.#metPresent.get(id) !== startMs;
  }

  /** The result for a caller that sees this version of the fields, and this revision of the tables. After `checkRows`. */
  find(key: string, version: number, revision: number): Result | null {
    const kept = this.#kept.get(key);
    if (kept === undefined || (version < kept.keptAt && version !== kept.computedAt)) return null;
    if (revision < kept.revision) return null;
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    return kept;
  }

  /** Keeps the result, unless calls have changed what it has read since `pin` and `revision`. */
  keep(key: string, result: Result, pin: Pin, revision: number): void {
    const { text, slots, rows } = result;
    const present = this.#graph.pin();
    const isStale = slots.differ(pin, present) || rows?.isStale() === true;
    this.#graph.release(present);
    const weight = RESULT_WEIGHT + key.length + text.length + READ_WEIGHT * (slots.size + (rows?.size ?? 0));
    if (isStale || weight > MAX_WEIGHT) return;
    this.#drop(key);
    this.#kept.set(key, { ...result, weight, computedAt: pin.version, keptAt: present.version, revision });
    this.weight += weight;
    while (this.#kept.size > MAX_RESULTS || this.weight > MAX_WEIGHT)
      this.#drop(this.#kept.keys().next().value!);
  }

  onChanged(changes: readonly Change[]): void {
    const changed = Slots.of(changes);
    for (const [key, { slots }] of this.#kept) if (slots.overlaps(changed)) this.#drop(key);
  }

  /** Drops the results whose rows have changed. Until then, a result keeps all later revisions in memory. */
  checkRows(latest: Revision | undefined): void {
    if (latest?.stored.revision === this.#checkedRevision) return;
    this.#checkedRevision = latest?.stored.revision;
    for (const [key, { rows }] of this.#kept) if (rows?.isStale() === true) this.#drop(key);
  }

  clear(): void {
    this.#kept.clear();
    this.weight = 0;
  }

  #drop(key: string): void {
    this.weight -= this.#kept.get(key)?.weight ?? 0;
    this.#kept.delete(key);
  }
}
