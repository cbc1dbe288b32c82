/** A live object and its server, as the parts that run its tasks see them. `../host/live-object.ts` puts those together. */
import type { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Applied } from "../../state/calls/applied.ts";
import type { ScheduleRunner } from "./schedule-runner.ts";
import type { CommitQueue } from "./commit-queue.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import type { ObjectStore, StoreBackend } from "./store.ts";
import type { ObjectTables } from "./tables/tables.ts";
import type { Deploys } from "./deploys.ts";
import type { RecentCalls } from "./recent-calls.ts";
import type { Run, RunHost } from "./run.ts";
import type { QueueOwner, TaskQueue } from "./task-queue.ts";
import type { CallTask, ObjectHost, Task } from "./tasks.ts";
import type { Telemetry } from "./telemetry.ts";

export interface HostServices extends ObjectHost, StoreBackend {
  /** The objects whose method awaits, with the driver's time at its start. */
  readonly running: Map<OwnedObject, Millis>;
  /** The objects that have had work lately. The others are compacted. */
  readonly active: Set<OwnedObject>;
  readonly drain: { readonly hasBegun: boolean; readonly holdsWork: boolean };
  readonly deploys: Deploys;
  readonly telemetry: Telemetry;
  readonly recentCalls: RecentCalls;
  /** Null if `time` is current. After a suspension of the machine, resolves when a node has answered. */
  pendingTime(): Promise<void> | null;
  /** Whether the object may start a call now. Keeps it from becoming idle. */
  use(name: string): boolean;
  /** Puts an unloaded object in the place of the present one. */
  renew(name: string, token: number): OwnedObject;
}

/** One load of an object (`../host/activation.ts`). */
export interface OwnedActivation {
  readonly object: OwnedObject;
  readonly loaded: LoadedState;
  readonly isClosed: boolean;
  readonly tables: ObjectTables | null;
  readonly scheduleRunner: ScheduleRunner;
  readonly background: {
    onTriggerFailed(cause: string): void;
    retry(id: string): void;
    abandon(id: string): void;
  } | null;
  confirm(): Promise<boolean>;
}

export interface OwnedObject extends RunHost, QueueOwner {
  readonly host: HostServices;
  readonly queue: TaskQueue;
  readonly store: ObjectStore;
  readonly commitQueue: CommitQueue;
  readonly runner: {
    /** The task whose method has begun and not ended, and that method's name. */
    readonly running: { readonly task: Task } | null;
    readonly method: string | null;
    finish(task: Task, run: Run, activation: OwnedActivation, applied: Applied): Applied;
    noteLongRun(): void;
    abort(reason: KvorumError): void;
  };
  readonly tables: ObjectTables | null;
  guard(step: () => unknown, task?: Task): void;
  onBroken(error: unknown, task?: Task): void;
  add(task: Task): void;
  retry(reads: readonly CallTask[]): void;
  takeBack(): void;
  abandon(): void;
  compact(): void;
}
