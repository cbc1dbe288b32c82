/**
 * One load of an object: its state in memory, and every part that depends on that state. It is closed as a whole when
 * the object leaves or has to be loaded again, and whatever still holds it then sees `isClosed` (SPEC.md).
 */
import { RETRY_MS } from "../../../client/directory/remote.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { invariant } from "../../../core/assert.ts";
import { BackgroundRunner, type WorkingObject } from "../background/runner.ts";
import type { Followers } from "../following/followers.ts";
import { ScheduleRunner } from "../owner/schedule-runner.ts";
import { ObjectTables } from "../owner/tables/tables.ts";
import type { UpkeptObject } from "../owner/tables/upkeep.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import type { Generators } from "../streams/generators.ts";
import { TriggerRunner } from "../triggers/runner.ts";
import type { Feeds } from "../views/feeds.ts";

type ActivatedObject = WorkingObject &
  Pick<UpkeptObject, "paceRead" | "upkeepRefusedAt"> & {
    unload(why: string): void;
  };

export class Activation {
  readonly object: ActivatedObject;
  readonly loaded: LoadedState;
  /** The cluster's time. */
  readonly loadedAt: number;
  isClosed = false;
  // Each part is null until it is needed, since a server may hold a million small objects.
  readonly tables: ObjectTables | null;
  triggers: TriggerRunner | null = null;
  followers: Followers | null = null;
  feeds: Feeds | null = null;
  generators: Generators | null = null;
  background: BackgroundRunner | null = null;
  #scheduleRunner: ScheduleRunner | null = null;

  constructor(object: ActivatedObject, loaded: LoadedState) {
    this.object = object;
    this.loaded = loaded;
    this.loadedAt = object.host.time();
    this.tables = ObjectTables.of(this, () => (this.triggers = new TriggerRunner(this)));
  }

  get scheduleRunner(): ScheduleRunner {
    return (this.#scheduleRunner ??= new ScheduleRunner(this));
  }

  /** Null for the usual object, which has no timers, messages or work. */
  get scheduled(): ScheduleRunner | null {
    return this.loaded.schedule && this.#scheduleRunner;
  }

  /** Whether nothing but calls has a use for it. */
  get isUnused(): boolean {
    const { followers, feeds, generators, loaded, tables } = this;
    return (
      (followers ?? feeds ?? generators ?? loaded.schedule) === null && tables?.upkeep.isRunning !== true
    );
  }

  /** Takes up what the object has stored to do. Only its owner does. */
  resume(): void {
    this.scheduleRunner.resume();
    this.reconcileWork();
    this.triggers?.resume();
  }

  /** Has the stored background work run, and no other. */
  reconcileWork(): void {
    if (this.loaded.schedule?.work.all.size) this.background ??= new BackgroundRunner(this);
    this.background?.reconcile();
  }

  /** Makes reads linearizable: resolves to whether its state held all commits at some moment since. Else closes it. */
  async confirm(): Promise<boolean> {
    const { object } = this;
    const { store } = object;
    const { version: known, commitCount } = store;
    const found = await store.readVersion();
    if (found === known) return true;
    if (typeof found !== "number" && isTransient(found)) {
      await object.host.caller.driver.sleep(RETRY_MS);
      return false;
    }
    if (!(await object.committed()) || this.isClosed) return false;
    // The second commit was sent after the question, and its condition held.
    if (found === store.version || store.commitCount >= commitCount + 2) return true;
    // Otherwise the commit under way finds out.
    if (object.commitQueue.isEmpty) object.unload("another server has written its object");
    object.resume();
    return false;
  }

  /** Only while no task is open. */
  compact(): void {
    // Generators and background work keep the schedule with which they began.
    if ((this.generators ?? this.background) === null) this.loaded.dropEmptySchedule();
    if (this.loaded.schedule === null) this.#scheduleRunner = null;
    this.loaded.compact();
  }

  /** `why`: for the callers of its streams. */
  close(why: string): void {
    invariant(!this.isClosed, "An activation is closed twice.");
    this.isClosed = true;
    this.object.host.streams.onUnloaded(this.loaded, why);
    this.#scheduleRunner?.close();
    this.background?.close(why);
    this.generators?.interruptAll(why);
    this.followers?.close();
    this.feeds?.close();
  }
}
