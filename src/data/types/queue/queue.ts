/**
 * One command's view of a queue: its records (RECORDS.md), decoded on demand. The rules are in
 * `lifecycle.ts`.
 *
 * - An error is stored with its `cause` and `errors`, up to 12 in total. Stacks are truncated before messages.
 * - Every new or completed job wakes each idle worker process for one take.
 * - Leases, delays and retention follow the shard's log time, and each incoming command processes a limited number
 *   of them. When thousands of jobs become due at once, priorities and counts take a few commands to catch up. An
 *   unused queue keeps its completed jobs on disk.
 * - A command reads about as many records in a long queue as in a short one. However, a long queue is read from
 *   disk, which makes the storage engine compact its tables more often, in another thread.
 */
import { type JobState, type Total, TOTALS } from "../../../api/types/queue/limits.ts";
import { TYPES } from "../../../api/types/table.ts";
import { asDamage, MissingRecord } from "../../engine/keys/damage.ts";
import { ByteReader, CodecError } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { draftOf } from "../../engine/keys/elements.ts";
import { type Header, withCount } from "../../engine/records/header.ts";
import { findKeyToWrite, storeCollection, storeKeyQuietly } from "../../engine/keys/keys.ts";
import { numberedId } from "../../engine/records/record-ids.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { isGeneratedId, Job, writer } from "./job.ts";
import { JobTree } from "./tree.ts";

export const QUEUE = TYPES.queue.code;

const SUMMARY = "m";
const FORMAT = 1;

const jobId = (number: number): string => numberedId("j", number);
export const dataId = (job: Job): string => numberedId("d", job.number);
export const resultId = (job: Job): string => numberedId("r", job.number);
export const childId = (parent: Job, position: number): string => numberedId("c", parent.number) + position;
/** The runs of a schedule without a group form one of their own. Empty: the job has none. */
export const groupId = ({ settings, schedule }: Pick<Job, "settings" | "schedule">): string =>
  settings.group !== "" ? `g${settings.group}` : schedule !== "" ? `l${schedule}` : "";
export const replacedId = (name: string): string => `w${name}`;
const nameId = (name: string): string => `i${name}`;

export class Queue {
  readonly draft: Draft;
  readonly context: ShardContext;
  /** The time that decides which jobs are due. */
  readonly now: number;
  readonly trees: Readonly<Record<JobState, JobTree>>;
  /** When jobs were started, as far back as the rate limit looks. */
  readonly starts: JobTree;
  readonly schedules: JobTree;
  /** Active jobs that are `isLong`, by their start. Short attempts are spared the cost of a second tree. */
  readonly long: JobTree;
  readonly totals: Record<Total, number> = {
    added: 0,
    started: 0,
    completed: 0,
    failed: 0,
    expired: 0,
    dead: 0,
  };
  paused = false;
  /** Limits; 0: none. */
  concurrency = 0;
  rate = 0;
  per = 0;
  lastToken = 0;
  lastSchedule = 0;
  /** Stalled jobs that hold their group. */
  heldGroups = 0;
  /** Jobs that have a `formerId`. */
  replaced = 0;
  /** Tells the idempotency keys of this queue from those of others. */
  readonly salt: number;
  readonly #header: Header | undefined;
  readonly #jobs = new Map<number, Job>();
  #touched = false;

  constructor(records: RecordReader, context: ShardContext, header: Header | undefined, now: number) {
    const draft = draftOf(records, context, header);
    this.draft = draft;
    this.context = context;
    this.now = now;
    this.#header = header;
    const reader = header === undefined ? undefined : new ByteReader(draft.get(SUMMARY));
    const format = reader?.u8() ?? FORMAT;
    if (format !== FORMAT) throw new CodecError(`a queue has format ${format}, this version knows ${FORMAT}`);
    try {
      this.trees = {
        waiting: new JobTree(draft, "W", reader),
        delayed: new JobTree(draft, "D", reader),
        blocked: new JobTree(draft, "B", reader),
        active: new JobTree(draft, "A", reader),
        completed: new JobTree(draft, "C", reader),
        dead: new JobTree(draft, "X", reader),
      };
      this.starts = new JobTree(draft, "R", reader);
      this.schedules = new JobTree(draft, "S", reader);
      this.salt = reader?.u32() ?? Math.floor(context.random() * 2 ** 32);
      if (reader !== undefined) {
        for (const total of TOTALS) this.totals[total] = reader.varint();
        this.paused = reader.u8() === 1;
        this.concurrency = reader.varint();
        this.rate = reader.varint();
        this.per = reader.varint();
        this.lastToken = reader.varint();
        this.lastSchedule = reader.varint();
      }
      const more = reader?.remaining === 0 ? undefined : reader;
      this.long = new JobTree(draft, "L", more);
      this.heldGroups = more?.varint() ?? 0;
      this.replaced = more?.varint() ?? 0;
    } catch (error) {
      throw asDamage(error);
    }
  }

  /** False in older log entries (../../OLD-DATA.md). */
  get holdsGroups(): boolean {
    return this.context.clusterVersion >= SINCE.heldGroups;
  }

  /** Makes `save` write the summary even if no other record has changed. */
  touch(): void {
    this.#touched = true;
  }

  /** A command that changed nothing leaves the key's version alone, and so wakes nobody. */
  save(records: RecordWriter, key: string, quietly: boolean): void {
    const { draft, context } = this;
    if (!draft.changed && !this.#touched) return;
    if (this.#header === undefined) {
      // Frees an expired key of this name.
      findKeyToWrite(records, context, key);
      draft.create(SUMMARY, this.#summary());
    } else {
      draft.update(SUMMARY, this.#summary());
    }
    draft.writeTo(records);
    const old = this.#header;
    if (quietly && old !== undefined)
      storeKeyQuietly(records, context, key, old, withCount(old, context.version, draft.size));
    else storeCollection(records, context, key, old, QUEUE, draft.size);
  }

  #summary(): Uint8Array {
    const { waiting, delayed, blocked, active, completed, dead } = this.trees;
    const trees = [waiting, delayed, blocked, active, completed, dead, this.starts, this.schedules];
    // Reading a page may throw, which must not leave half a record in the shared writer.
    for (const tree of trees) void tree.least;
    void this.long.least;
    writer.u8(FORMAT);
    for (const tree of trees) tree.summarize(writer);
    writer.u32(this.salt);
    for (const total of TOTALS) writer.varint(this.totals[total]);
    writer.u8(this.paused ? 1 : 0);
    writer.varint(this.concurrency);
    writer.varint(this.rate);
    writer.varint(this.per);
    writer.varint(this.lastToken);
    writer.varint(this.lastSchedule);
    if (this.long.size + this.heldGroups + this.replaced > 0) {
      this.long.summarize(writer);
      writer.varint(this.heldGroups);
      writer.varint(this.replaced);
    }
    return writer.finish();
  }

  idempotencyKeyOf({ addedAt, number }: Job): string {
    return `${this.salt}-${addedAt}-${number}`;
  }

  find(number: number): Job | undefined {
    const known = this.#jobs.get(number);
    if (known !== undefined) return known;
    const bytes = this.draft.find(jobId(number));
    if (bytes === undefined) return undefined;
    const job = Job.decode(number, bytes);
    this.#jobs.set(number, job);
    return job;
  }

  job(number: number): Job {
    const job = this.find(number);
    if (job === undefined) throw new MissingRecord("a queue lacks a job that it refers to");
    return job;
  }

  findById(id: string): Job | undefined {
    const number = isGeneratedId(id, this.totals.added) ? Number(id.slice(1)) : this.pointer(nameId(id));
    return number === 0 ? undefined : this.find(number);
  }

  create(job: Job): void {
    this.#jobs.set(job.number, job);
    this.draft.create(jobId(job.number), job);
    if (job.name !== "") this.point(nameId(job.name), job.number, false);
  }

  update(job: Job): void {
    this.draft.update(jobId(job.number), job);
  }

  delete(job: Job): void {
    this.#jobs.delete(job.number);
    this.draft.delete(jobId(job.number));
    if (job.name !== "") this.draft.delete(nameId(job.name));
  }

  /** Frees its id for another job; it goes by its number from now on. */
  unname(job: Job): void {
    this.draft.delete(nameId(job.name));
    job.name = "";
    this.update(job);
  }

  /** The number in a record that holds nothing else; 0 without the record. */
  pointer(id: string): number {
    const bytes = this.draft.find(id);
    return bytes === undefined ? 0 : new ByteReader(bytes).varint();
  }

  point(id: string, number: number, exists: boolean): void {
    writer.varint(number);
    if (exists) this.draft.update(id, writer.finish());
    else this.draft.create(id, writer.finish());
  }
}
