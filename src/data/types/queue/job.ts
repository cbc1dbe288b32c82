/** The record of a job, without its data and result, which may be large and are written once. */
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { JOB_STATES, type JobState, TOP_PRIORITY } from "../../../api/types/queue/limits.ts";

/**
 * Settings of a job, given when it is added or by its schedule. Texts are binary strings; empty means none.
 */
export interface Settings {
  readonly priority: number;
  readonly group: string;
  readonly attempts: number;
  readonly backoff: number;
  readonly maxBackoff: number;
  readonly keep: number;
}

/** Shared by all queue records; empty between uses. */
export const writer = new ByteWriter(4096, { slabs: true });

export function writeSettings(settings: Settings): void {
  writer.u8(settings.priority + TOP_PRIORITY);
  writer.binary(settings.group);
  writer.varint(settings.attempts);
  writer.varint(settings.backoff);
  writer.varint(settings.maxBackoff);
  writer.varint(settings.keep);
}

export const readSettings = (reader: ByteReader): Settings => ({
  priority: reader.u8() - TOP_PRIORITY,
  group: readText(reader),
  attempts: reader.varint(),
  backoff: reader.varint(),
  maxBackoff: reader.varint(),
  keep: reader.varint(),
});

/** As `reader.binary()`, without the view that would move a short record out of V8's heap. */
function readText(reader: ByteReader): string {
  const length = reader.varint();
  if (length === 0) return "";
  const codes: number[] = [];
  while (codes.length < length) codes.push(reader.u8());
  return String.fromCharCode(...codes);
}

/** Ranks of waiting jobs: the priority above, the time below. */
export const PRIORITY_STEP = 2 ** 43;

const IN_GROUP = 1;
const OPTIONAL = 2;
const HAS_RESULT = 4;
const HAS_EXPIRED = 8;
const IS_MOVED = 16;
/** The two bits from here on. */
const GIVEN_SHIFT = 5;
const IS_REPLACED = 128;

/** In the second byte of flags, which a record has only if it needs it. */
const KEEPS_PLACE = 1;
const IS_HELD_BACK = 2;
const IS_LONG = 4;
const HAS_START = 8;
const HAS_NAMES = 16;
const IS_STALLED = 32;
const HAS_STALLED_CHILDREN = 64;

/** How a job was told when it is due. Versions before 5 do not note it. */
const GIVEN = ["unknown", "delay", "moment"] as const;

export class Job {
  /** Counts the jobs of its queue, from 1. Jobs refer to each other by it; 0: to none. */
  readonly number: number;
  /** The id that it was given, if any. */
  name: string;
  readonly settings: Settings;
  readonly addedAt: number;
  state: JobState = "waiting";
  /** It does not start earlier. */
  dueAt = 0;
  given: (typeof GIVEN)[number] = "unknown";
  /** A rewind of the log time has moved `dueAt`, and `endsAt` holds what that was before. */
  isMoved = false;
  /** While it is active, the end of its lease; afterwards, when it was completed or died. */
  endsAt = 0;
  /** When its latest attempt began; 0: not noted. */
  startedAt = 0;
  /** That attempt can outlast a default lease. */
  isLong = false;
  /** Attempts that were started and not given back. */
  attempt = 0;
  /** The token of the job's latest lease. */
  token = 0;
  hasExpired = false;
  /** Newer data has taken its id while it was active, so this attempt is its last. */
  isReplaced = false;
  /** The id that was taken from it, while it is active. */
  formerId = "";
  /** A job that had its id is still active. */
  isHeldBack = false;
  /** The name of the schedule whose run it is. */
  schedule = "";
  /** It has a group in which it stays while it waits for children, or descends from such a job. */
  keepsPlace = false;
  hasResult = false;
  inGroup = false;
  /** Its neighbours in the group. */
  previous = 0;
  next = 0;
  /** While the parent waits for it. */
  parent = 0;
  /** Among the parent's children. */
  position = 0;
  /** The parent does not wait for it once it is dead. */
  optional = false;
  children = 0;
  /** Children that it still waits for. */
  pending = 0;
  /** It is dead, or blocked and `waitsForDead`: only an operator can move it. Kept by `noteStall`. */
  isStalled = false;
  /** Among the pending ones. */
  stalledChildren = 0;
  progress = "";
  error = "";

  constructor(number: number, name: string, settings: Settings, addedAt: number) {
    this.number = number;
    this.name = name;
    this.settings = settings;
    this.addedAt = addedAt;
  }

  get id(): string {
    return this.name === "" ? `@${this.number}` : this.name;
  }

  get holdsGroup(): boolean {
    return this.isStalled && this.inGroup && this.previous === 0;
  }

  get waitsForDead(): boolean {
    return this.pending > 0 && this.stalledChildren === this.pending;
  }

  /** Its place in the tree of its state. */
  get rank(): number {
    switch (this.state) {
      case "waiting":
        return (TOP_PRIORITY - this.settings.priority) * PRIORITY_STEP + this.dueAt;
      case "delayed":
        return this.dueAt;
      case "blocked":
        return this.addedAt;
      case "active":
      case "dead":
        return this.endsAt;
      case "completed":
        return this.endsAt + this.settings.keep;
    }
  }

  encode(): Uint8Array {
    writer.binary(this.name);
    writeSettings(this.settings);
    writer.f64(this.addedAt);
    writer.u8(JOB_STATES.indexOf(this.state));
    writer.u8(
      (this.inGroup ? IN_GROUP : 0) |
        (this.optional ? OPTIONAL : 0) |
        (this.hasResult ? HAS_RESULT : 0) |
        (this.hasExpired ? HAS_EXPIRED : 0) |
        (this.isMoved ? IS_MOVED : 0) |
        (this.isReplaced ? IS_REPLACED : 0) |
        (GIVEN.indexOf(this.given) << GIVEN_SHIFT),
    );
    writer.f64(this.dueAt);
    writer.f64(this.endsAt);
    writer.varint(this.attempt);
    writer.varint(this.token);
    writer.varint(this.previous);
    writer.varint(this.next);
    writer.varint(this.parent);
    writer.varint(this.position);
    writer.varint(this.children);
    writer.varint(this.pending);
    writer.binary(this.progress);
    writer.binary(this.error);
    const more =
      (this.keepsPlace ? KEEPS_PLACE : 0) |
      (this.isHeldBack ? IS_HELD_BACK : 0) |
      (this.isLong ? IS_LONG : 0) |
      (this.isStalled ? IS_STALLED : 0) |
      (this.stalledChildren === 0 ? 0 : HAS_STALLED_CHILDREN) |
      (this.startedAt === 0 ? 0 : HAS_START) |
      (this.formerId === "" && this.schedule === "" ? 0 : HAS_NAMES);
    if (more !== 0) writer.u8(more);
    if ((more & HAS_START) !== 0) writer.f64(this.startedAt);
    if ((more & HAS_NAMES) !== 0) {
      writer.binary(this.formerId);
      writer.binary(this.schedule);
    }
    if ((more & HAS_STALLED_CHILDREN) !== 0) writer.varint(this.stalledChildren);
    return writer.finish();
  }

  static decode(number: number, bytes: Uint8Array): Job {
    const reader = new ByteReader(bytes);
    const job = new Job(number, readText(reader), readSettings(reader), reader.f64());
    job.state = JOB_STATES[reader.u8()]!;
    const flags = reader.u8();
    job.inGroup = (flags & IN_GROUP) !== 0;
    job.optional = (flags & OPTIONAL) !== 0;
    job.hasResult = (flags & HAS_RESULT) !== 0;
    job.hasExpired = (flags & HAS_EXPIRED) !== 0;
    job.isMoved = (flags & IS_MOVED) !== 0;
    job.given = GIVEN[(flags >> GIVEN_SHIFT) & 3]!;
    job.isReplaced = (flags & IS_REPLACED) !== 0;
    job.dueAt = reader.f64();
    job.endsAt = reader.f64();
    job.attempt = reader.varint();
    job.token = reader.varint();
    job.previous = reader.varint();
    job.next = reader.varint();
    job.parent = reader.varint();
    job.position = reader.varint();
    job.children = reader.varint();
    job.pending = reader.varint();
    job.progress = readText(reader);
    job.error = readText(reader);
    const more = reader.remaining === 0 ? 0 : reader.u8();
    job.keepsPlace = (more & KEEPS_PLACE) !== 0;
    job.isHeldBack = (more & IS_HELD_BACK) !== 0;
    job.isLong = (more & IS_LONG) !== 0;
    if ((more & HAS_START) !== 0) job.startedAt = reader.f64();
    if ((more & HAS_NAMES) !== 0) {
      job.formerId = readText(reader);
      job.schedule = readText(reader);
    }
    job.isStalled = (more & IS_STALLED) !== 0;
    if ((more & HAS_STALLED_CHILDREN) !== 0) job.stalledChildren = reader.varint();
    return job;
  }
}

/** Every job answers to `@` and its number, so nobody can give such an id. */
export const isGeneratedId = (id: string, added = 0): boolean =>
  // Users may choose longer ids of this form, until the queue has added so many jobs.
  /^@[1-9]\d*$/.test(id) && Number(id.slice(1)) <= Math.max(1e14 - 1, added);
