/** What the served objects in a backup have yet to do (src/objects/served/schedule/SPEC.md). */
import { z } from "zod";
import { prefixIn } from "../../api/objects/keys.ts";
import {
  dueEntriesOf,
  isDeleted,
  MESSAGE_PREFIX,
  PROGRESS_FIELD,
  progressIn,
  REFUSAL_PREFIX,
  servedName,
  TIMER_PREFIX,
  WORK_PREFIX,
} from "../../api/objects/served.ts";
import { errorOfWork } from "../../api/objects/waiting.ts";
import { elementsOf, type Piece } from "../../data/engine/keys/backup-pieces.ts";
import type { Alarms } from "./endpoint.ts";

const wakeSchema = z.object({ at: z.number(), id: z.string() });
const progressSchema = z.object({
  alarm: wakeSchema.nullable(),
  wake: wakeSchema.optional(),
  waiting: wakeSchema.optional(),
  tables: z
    .object({
      backlog: z.array(z.unknown()).optional(),
      tables: z.array(z.object({ name: z.string(), rows: z.number(), next: z.number() })).optional(),
    })
    .optional(),
});
const taskSchema = z.object({
  method: z.string(),
  at: z.number().default(0),
  attempts: z.number().optional(),
  failure: z.object({ attempt: z.number(), error: z.string() }).optional(),
});

/** Any program may have a key that is named like an object's, so a value may be anything. */
function parsed<T>(schema: z.ZodType<T>, value: Uint8Array): T | undefined {
  try {
    return schema.safeParse(JSON.parse(Buffer.from(value).toString())).data;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** The name of the served object that has this key, or null. */
export function servedObjectOf(key: string): string | null {
  const name = servedName(key.slice(prefixIn(key).length));
  return name === null ? null : Buffer.from(name, "latin1").toString();
}

const progressFieldOf = (piece: Piece): Uint8Array | undefined =>
  elementsOf(piece).find(({ id }) => id === PROGRESS_FIELD)?.value;

/** Of several pieces, only the one with the object's progress tells. */
export const isOfDeletedObject = (piece: Piece): boolean =>
  servedObjectOf(piece.key) !== null && isDeleted(progressIn(progressFieldOf(piece)) ?? {});

/** The entries of the due index for the timers and messages in a piece. Members are binary strings. */
export function dueEntriesIn(piece: Piece): Alarms["hints"] {
  const object = servedName(piece.key.slice(prefixIn(piece.key).length));
  const field = object === null ? undefined : progressFieldOf(piece);
  const progress = field && parsed(progressSchema, field);
  return progress === undefined ? [] : dueEntriesOf(object!, progress);
}

export interface PendingWork {
  readonly keyspace: string;
  readonly kind: "timer" | "message" | "background task" | "trigger";
  /** Null for triggers. */
  readonly method: string | null;
  count: number;
  /** How many of them run at once, and may have run since the backup. */
  due: number;
}

const KINDS: Readonly<Record<string, PendingWork["kind"]>> = {
  [TIMER_PREFIX]: "timer",
  [MESSAGE_PREFIX]: "message",
  [WORK_PREFIX]: "background task",
};

/** Counts the work that restored objects will do, by method. Takes the pieces of each key in their order. */
export class Forecast {
  readonly #now = Date.now();
  readonly #work = new Map<string, PendingWork>();
  /** The methods of the current object's messages, by their numbers. */
  readonly #messages = new Map<string, string>();
  /** The tables that use `add`, or may have begun to since the backup, as KEYSPACE.TABLE. */
  readonly countingTables = new Set<string>();

  get work(): PendingWork[] {
    return [...this.#work.values()];
  }

  add(keyspace: string, piece: Piece): void {
    if (servedObjectOf(piece.key) === null) return;
    for (const { id, value } of elementsOf(piece)) {
      const kind = KINDS[id.charAt(0)];
      const task = kind && parsed(taskSchema, value);
      if (task !== undefined && kind === "message") this.#messages.set(id.slice(1), task.method);
      else if (task !== undefined && errorOfWork(task) === undefined)
        this.#count(keyspace, kind!, task.method, task.at);
      // A refused message that has left its channel is not sent again.
      else if (id.startsWith(REFUSAL_PREFIX)) this.#messages.delete(id.slice(1));
      else if (id === PROGRESS_FIELD) {
        const { alarm, tables } = parsed(progressSchema, value) ?? {};
        if (alarm) this.#count(keyspace, "timer", "onAlarm", alarm.at);
        tables?.backlog?.forEach(() => this.#count(keyspace, "trigger", null));
        for (const { name, rows, next } of tables?.tables ?? [])
          if (next > 1 || rows === 0) this.countingTables.add(`${keyspace}.${name}`);
      }
    }
    if (piece.header === null) return;
    for (const method of this.#messages.values()) this.#count(keyspace, "message", method);
    this.#messages.clear();
  }

  #count(keyspace: string, kind: PendingWork["kind"], method: string | null, at = 0): void {
    const id = `${keyspace} ${kind} ${method}`;
    const work = this.#work.get(id) ?? { keyspace, kind, method, count: 0, due: 0 };
    this.#work.set(id, work);
    work.count++;
    if (at <= this.#now) work.due++;
  }
}
