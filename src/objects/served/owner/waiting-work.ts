/** Notes which work of a loaded object does not get done, and why (../schedule/SPEC.md, "Waiting work"). */
import type { Backlog } from "../../../api/objects/tables.ts";
import { type Cause, OVERDUE_MS, timerText } from "../../../api/objects/waiting.ts";
import { plural } from "../../../core/text/plural.ts";
import { tableOfRows } from "../../classes/listed.ts";
import type { TableDeclaration } from "../../classes/table.ts";
import type { ErrorRecord } from "../../state/errors.ts";
import type { Backend } from "../base/backend.ts";
import type { Channel, Message, Refused } from "../messaging/sent.ts";
import type { Schedule } from "../schedule/schedule.ts";
import type { Note } from "../schedule/waiting-list.ts";
import type { Work } from "../schedule/work-table.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { canPass, nextBacklog } from "../tables/triggers/backlog.ts";
import { BY_HAND, type Timer, timerOfRefused } from "../timers/table.ts";

export type Why = Pick<Note, "cause" | "reason">;

export const whyOf = ({ code, message }: ErrorRecord, otherwise: Cause): Why => ({
  cause: code === "incompatible" ? "release" : otherwise,
  reason: message,
});

export const NOT_REPEATED: string =
  "It has failed after a direct write or call, which a retry would make again, so only `kvorum object retry` repeats it. " +
  "To have it retried by itself, give those an idempotencyKey, use send or writes(db), or wrap them in repeatable().";

/** For a timer or a message that is tried again at `retryAt`, which may be only by hand. */
export function whyOfFailure(error: ErrorRecord, retryAt: number | null): Why {
  if (retryAt !== BY_HAND) return whyOf(error, "failing");
  return {
    cause: "refused",
    reason: error.hasWritten ? `${error.message} (${NOT_REPEATED})` : error.message,
  };
}

const messageText = ({ method, keyspace, object }: Message): string =>
  `${tableOfRows(method) === null ? `The message ${method}() to` : `The row for ${tableOfRows(method)} of`} ${keyspace}:${object}`;

const scheduleText = (schedule: NonNullable<Timer["schedule"]>): string =>
  "every" in schedule ? `every ${schedule.every} ms` : `cron "${schedule.cron}"`;

export class WaitingWork {
  readonly #host: Backend;
  readonly #loaded: LoadedState;
  readonly #schedule: Schedule;

  constructor(host: Backend, loaded: LoadedState) {
    this.#host = host;
    this.#loaded = loaded;
    this.#schedule = loaded.needSchedule();
  }

  /** Also for the timers that begin background work, or run its ending or an `onRefused`. */
  noteTimer(timer: Timer, why: Why): void {
    const { name, id, method, refused, isWork, at, schedule } = timer;
    const message = refused === undefined ? undefined : this.#schedule.sent.refused.get(refused)?.message;
    if (isWork) this.#noteWork(id, method, why);
    else if (timer.ending) {
      const { ended } = timer.ending;
      const held = [...this.#schedule.work.all.values()].find(({ after }) => after?.includes(ended.id));
      const hold = held === undefined ? "" : ` (for which a run of ${held.method}() waits)`;
      this.#note("timer", name, { what: `The ending ${method}()${hold}`, method }, why);
    } else if (message !== undefined)
      this.#note(
        "timer",
        name,
        { what: `${messageText(message)} was refused, and its onRefused ${method}()`, method },
        why,
        at,
      );
    // A timer may be set for a time that has long passed.
    else
      this.#note(
        "timer",
        name,
        { what: timerText(timer), method, repeats: schedule && scheduleText(schedule) },
        why,
      );
  }

  noteFailed({ id, method, failure }: Work): void {
    this.#noteWork(id, method, { cause: "refused", reason: failure!.error });
  }

  noteRefused({ message, error }: Refused): void {
    const why = whyOf(error, "refused");
    this.#note(
      "message",
      String(message.id),
      { what: messageText(message), method: message.method },
      why,
      message.sentAt,
    );
  }

  /** The first message stands for those that wait behind it. */
  noteChannel({ waiting }: Channel, why: Why): void {
    const [first] = waiting;
    if (first === undefined) return;
    const rest = waiting.length > 1 ? ` (with ${plural(waiting.length - 1, "later one")})` : "";
    this.#note(
      "message",
      String(first.id),
      { what: messageText(first) + rest, method: first.method },
      why,
      first.sentAt,
    );
  }

  noteHeld(channel: Channel): void {
    const { error, until } = channel.hold!;
    this.noteChannel(channel, whyOfFailure(error, until));
  }

  /** Returns whether the reason is new. */
  noteListing(reason: string): boolean {
    const before = this.#schedule.waiting.get("listing", "");
    this.#note("listing", "", { what: "The listing" }, { cause: "listing", reason });
    return before?.reason !== this.#schedule.waiting.get("listing", "")!.reason;
  }

  noteTrigger({ table, method }: Pick<Backlog, "table" | "method">, why: Why): void {
    this.#note("trigger", table, { what: `The trigger ${method}() of ${table}`, method }, why);
  }

  /** Notes what no event tells: silent receivers, missing triggers, and what was stored without a note. */
  survey(declared: ReadonlyMap<string, TableDeclaration> = new Map()): void {
    const { sent, timers, waiting, work } = this.#schedule;
    for (const channel of sent.channels.values()) {
      const [first] = channel.waiting;
      if (first === undefined) continue;
      const known = waiting.get("message", String(first.id));
      if (channel.hold?.until) this.noteHeld(channel);
      else if (known !== undefined || this.#host.time() - first.sentAt >= OVERDUE_MS)
        this.noteChannel(channel, known ?? { cause: "receiver", reason: "Its receiver has not answered." });
    }
    for (const [id, refused] of sent.refused)
      if (!waiting.get("message", String(id)) && !timers.get(timerOfRefused(id))) this.noteRefused(refused);
    for (const failed of work.failed.values()) if (!waiting.get("work", failed.id)) this.noteFailed(failed);
    for (const timer of timers.all())
      if (timer.failures > 0 && waiting.get("timer", timer.name) === undefined)
        this.noteTimer(timer, {
          cause: "failing",
          reason: `It has failed ${plural(timer.failures, "time")}.`,
        });
    for (const backlog of this.#loaded.tables?.backlog ?? [])
      if (!canPass(backlog, declared, this.#host))
        this.noteTrigger(backlog, { cause: "no-trigger", reason: "The running class lacks this trigger." });
  }

  /** Removes the notes on work that has gone on, or is gone, in whichever way. */
  prune(): void {
    const { waiting } = this.#schedule;
    for (const note of waiting.all())
      if (this.#positionOf(note.kind, note.key) !== note.position) waiting.remove(note);
  }

  #noteWork(id: string, method: string, why: Why): void {
    this.#note("work", id, { what: `The background work ${method}()`, method }, why);
  }

  #note(
    kind: Note["kind"],
    key: string,
    work: Pick<Note, "what" | "method" | "repeats">,
    { cause, reason }: Why,
    since = Infinity,
  ): void {
    const position = this.#positionOf(kind, key);
    since = Math.floor(Math.min(since, this.#host.time()));
    if (position !== undefined)
      this.#schedule.waiting.set({ kind, key, ...work, cause, reason, position, since });
  }

  /** Undefined if there is no such work. */
  #positionOf(kind: Note["kind"], key: string): string | undefined {
    const { timers, sent, work } = this.#schedule;
    // Its note is removed when it succeeds.
    if (kind === "listing") return "failed";
    if (kind === "timer") return timers.get(key)?.id;
    if (kind === "work") return work.failed.has(key) ? "failed" : work.all.get(key)?.attempts.toString();
    if (kind === "message") {
      const message = sent.all.get(Number(key));
      return message && `${message.sentAt} ${sent.refused.has(message.id) ? "refused" : "waits"}`;
    }
    const backlog = this.#loaded.tables && nextBacklog(this.#loaded.tables, key);
    return backlog && `${backlog.kind} ${backlog.rows} ${backlog.from}`;
  }
}
