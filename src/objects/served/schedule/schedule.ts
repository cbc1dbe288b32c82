/**
 * What an object stores beside its state and replies: timers, messages, background work, and the times of unfinished
 * runs.
 */
import type { Alarm, Progress, Wake } from "../../../api/objects/served.ts";
import { KeptField } from "./old-data/kept-field.ts";
import { WaitingList } from "./waiting-list.ts";
import { WorkTable } from "./work-table.ts";
import { ChannelInbox } from "../messaging/inbox.ts";
import { SentMessages } from "../messaging/sent.ts";
import type { Fields, StoredFields } from "../base/fields.ts";
import { TimerTable } from "../timers/table.ts";
import { hasRecords, Records, recordsIn } from "../base/records.ts";

/** How soon another server takes up the messages and the work of an owner that died. Grows with their age. */
const MIN_WAKE_MS = 1500;
const MAX_WAKE_MS = 30_000;
/** A time stays only if its owner died in the run, and the caller never repeated the call. */
const MAX_TIMES = 16;

export class Schedule {
  readonly #records = new Records();
  readonly timers: TimerTable;
  readonly sent: SentMessages;
  readonly inbox: ChannelInbox;
  readonly work: WorkTable;
  readonly waiting: WaitingList;
  wake: Wake | null;
  /** Kept while its timer is due, which a repeating one may be again when its run ends. */
  running: Progress["running"];
  /** Its tables have work that another server is to take up. */
  hasUpkeep = false;
  /** The `now` of tasks that have begun and not ended, by their cause. */
  readonly #times: Map<string, number>;
  readonly #keptField: KeptField;

  /** Null for the usual object, which has none of this. */
  static of(stored: StoredFields, progress: Progress | null): Schedule | null {
    if (progress === null || (progress.alarm === null && !hasRecords(stored))) return null;
    const schedule = new Schedule(stored, progress.alarm, progress.wake);
    schedule.waiting.entry = progress.waiting;
    // A blank object has no timers, whichever fields its hash still has.
    if (progress.isBlank) schedule.timers.erase();
    return schedule;
  }

  constructor(stored: StoredFields = new Map(), alarm: Alarm | null = null, wake: Wake | null = null) {
    this.timers = new TimerTable(this.#records, stored, alarm);
    this.sent = new SentMessages(this.#records, stored);
    this.inbox = new ChannelInbox(this.#records, stored);
    this.work = new WorkTable(this.#records, stored);
    this.waiting = new WaitingList(this.#records, stored);
    this.wake = wake;
    this.#keptField = new KeptField(stored);
    this.#times = new Map(recordsIn<[string, number][]>(stored, "times").get(""));
  }

  /** Whether the hash must stay, even if the object is erased. */
  get isKept(): boolean {
    return !this.sent.isEmpty || !this.inbox.isEmpty;
  }

  /** Whether it holds nothing but its inbox's horizon. Work and upkeep have a wake (SA2). */
  get isEmpty(): boolean {
    return (
      !this.isKept &&
      (this.wake ?? this.timers.next) === null &&
      this.#times.size + this.waiting.size + this.work.failed.size === 0 &&
      this.#records.isEmpty
    );
  }

  get hasChanged(): boolean {
    return !this.#records.isEmpty;
  }

  /** Notes in `fields` what has changed since the last time. */
  save(fields: Fields, now: number, newId: () => string): void {
    this.#planWake(now, newId);
    if (this.running && (this.timers.get(this.running.timer)?.at ?? Infinity) > now) this.running = undefined;
    this.waiting.planEntry(newId);
    this.#records.moveTo(fields);
    this.#keptField.save(this.isKept, fields);
  }

  /** A wake that is too early stays until it is due, so that postponing a timer writes no index entry. */
  #planWake(now: number, newId: () => string): void {
    const { sent, timers, work, wake } = this;
    const age = now - Math.max(sent.lastSentAt, work.lastStartedAt);
    const pause = Math.min(MAX_WAKE_MS, Math.max(MIN_WAKE_MS, Math.ceil(age / 4)));
    const { dueAt } = sent;
    const isBusy = dueAt <= now || work.all.size > 0 || this.hasUpkeep;
    const at = Math.min(timers.nextNamed?.at ?? Infinity, isBusy ? now + pause : dueAt);
    if (at === Infinity) this.wake = null;
    else if (wake === null || (wake.at <= now ? at > now : at < wake.at)) this.wake = { at, id: newId() };
  }

  timeOf(cause: string): number | undefined {
    return this.#times.get(cause);
  }

  keepTime(cause: string, now: number): void {
    const times = this.#times.set(cause, now);
    if (times.size > MAX_TIMES) times.delete(times.keys().next().value!);
    this.#records.put("times", "", [...times]);
  }

  forgetTime(cause: string): void {
    if (!this.#times.delete(cause)) return;
    if (this.#times.size === 0) this.#records.remove("times", "");
    else this.#records.put("times", "", [...this.#times]);
  }
}
