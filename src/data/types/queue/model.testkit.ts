/**
 * What docs/guides/queues.md promises, as a plain list of jobs: states are derived from it, and nothing is indexed
 * or lazy. Backoffs are zero.
 */
import { isFinished, type JobState } from "../../../api/types/queue/limits.ts";
import type { Enqueued, Rate } from "../../../api/types/queue/replies.ts";

export interface Given {
  readonly id: string | undefined;
  readonly group: string | undefined;
  readonly delay: number | undefined;
  readonly priority: number;
  readonly attempts: number;
  readonly keep: number;
}

export interface ModelJob {
  readonly given: Given;
  readonly number: number;
  id: string;
  data: string;
  phase: "open" | "active" | "completed" | "dead";
  dueAt: number;
  endsAt: number;
  attempt: number;
  expiries: number;
  receipt: string | null;
  parent: ModelJob | undefined;
  readonly optional: boolean;
  readonly isUnderGroup: boolean;
}

export class Model {
  jobs: ModelJob[] = [];
  now: number;
  paused = false;
  concurrency: number | null = null;
  rate: Rate | null = null;
  /** Jobs of all groups, in the order in which they lined up. */
  #line: ModelJob[] = [];
  readonly #starts: number[] = [];
  #added = 0;

  constructor(now: number) {
    this.now = now;
  }

  stateOf(job: ModelJob): JobState {
    if (job.phase !== "open") return job.phase;
    const { group } = job.given;
    const isBehind = group !== undefined && this.#line.find(({ given }) => given.group === group) !== job;
    const awaitsReplaced = this.jobs.some(
      (other) => other !== job && other.given.id === job.id && other.phase === "active",
    );
    if (isBehind || awaitsReplaced || this.#hasChildren(job)) return "blocked";
    return job.dueAt > this.now ? "delayed" : "waiting";
  }

  add(
    data: string,
    given: Given,
    replace: boolean,
    parent: ModelJob | undefined,
    optional: boolean,
  ): Enqueued | "refused" {
    const dueAt = this.now + (given.delay ?? 0);
    const old = this.jobs.find(({ id }) => id === given.id);
    const place = old?.given.group === undefined ? -1 : this.#line.indexOf(old);
    if (old !== undefined) {
      if (!replace) return { id: old.id, outcome: "duplicate" };
      if (place >= 0 && (given.group ?? old.given.group) !== old.given.group) return "refused";
      if (place >= 0) given = { ...given, group: old.given.group };
      if (old.receipt === null) {
        Object.assign(old, given.delay === undefined ? { data } : { data, dueAt });
        return { id: old.id, outcome: "replaced" };
      }
      if (old.parent !== undefined && this.unfinished.includes(old.parent)) ({ parent, optional } = old);
    }
    if (parent?.isUnderGroup && given.group !== undefined && place < 0) return "refused";
    if (old !== undefined) old.id = `@${old.number}`;
    if (old?.phase === "completed") this.remove(old);
    const number = ++this.#added;
    const id = given.id ?? `@${number}`;
    const fresh = { phase: "open", endsAt: 0, attempt: 0, expiries: 0, receipt: null } as const;
    const isUnderGroup = given.group !== undefined || parent?.isUnderGroup === true;
    const job = { ...fresh, given, number, id, data, dueAt, parent, optional, isUnderGroup };
    this.jobs.push(job);
    this.#line.splice(place < 0 ? Infinity : place + 1, 0, job);
    this.#tidy();
    return { id, outcome: "added" };
  }

  take(count: number, lease: number): ModelJob[] {
    const { rate, now } = this;
    const room = Math.min(
      this.paused ? 0 : count,
      (this.concurrency ?? Infinity) - this.in("active").length,
      rate === null ? Infinity : rate.max - this.#starts.filter((at) => at > now - rate.per).length,
    );
    const taken = this.in("waiting")
      .sort((a, b) => b.given.priority - a.given.priority || a.dueAt - b.dueAt)
      .slice(0, Math.max(0, room));
    for (const job of taken) {
      Object.assign(job, { phase: "active", endsAt: now + lease, attempt: job.attempt + 1 });
      this.#starts.push(now);
    }
    return taken;
  }

  in(state: JobState): ModelJob[] {
    return this.jobs.filter((job) => this.stateOf(job) === state);
  }

  change(job: ModelJob, changes: Partial<ModelJob>): void {
    Object.assign(job, changes);
    this.#tidy();
  }

  fail(job: ModelJob, dueAt: number): void {
    this.change(job, job.attempt < job.given.attempts ? { phase: "open", dueAt } : { phase: "dead" });
  }

  remove(job: ModelJob): void {
    this.jobs = this.jobs.filter((other) => other !== job);
    this.#tidy();
  }

  pass(ms: number): void {
    this.now += ms;
    for (const job of this.in("active").sort((a, b) => a.endsAt - b.endsAt))
      if (job.endsAt <= this.now) this.fail(job, job.expiries++ === 0 ? job.dueAt : job.endsAt);
    this.#tidy();
  }

  #hasChildren(job: ModelJob): boolean {
    return this.jobs.some(({ parent }) => parent === job);
  }

  #tidy(): void {
    const isReplaced = ({ id, given }: ModelJob): boolean => id !== (given.id ?? id);
    this.jobs = this.jobs.filter(
      (job) => !isReplaced(job) || job.phase === "active" || job.phase === "completed",
    );
    for (const job of this.jobs)
      if (job.phase === "completed" || (job.phase === "dead" && job.optional)) job.parent = undefined;
    this.jobs = this.jobs.filter(
      (job) => job.phase !== "completed" || job.endsAt + job.given.keep > this.now,
    );
    this.#line = this.#line.filter((job) => job.phase !== "completed" && this.jobs.includes(job));
  }

  get unfinished(): ModelJob[] {
    return this.jobs.filter((job) => !isFinished(this.stateOf(job)));
  }
}
