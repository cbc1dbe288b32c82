/** The owner's side of following: the latest patches of one loaded state, and the followers that wait for more. */
import { AGAIN, type Answer } from "../../../api/objects/messages.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { OwnedActivation, OwnedObject } from "../owner/owned-object.ts";
import type { CallTask } from "../owner/tasks.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import {
  answerOf,
  HEARTBEAT_MS,
  type Cursor,
  cursorBytes,
  cursorOf,
  markOf,
  MAX_CALLERS,
  placeOf,
  type Update,
} from "../network/follow-wire.ts";

/** A follower that lags by more than this, and by more than the state's size, gets a snapshot. */
const MIN_KEPT_LENGTH = 32 * 1024;
/**
 * A standing request ends after so many updates, which bounds what a slow follower is sent, or after a heartbeat's
 * time.
 */
const MAX_UPDATES = 32;

interface Waiting {
  /** After the updates that were sent. */
  readonly cursor: Cursor;
  readonly updatesLeft: number;
  readonly askedAt: Millis;
}

const fromOf = ({ mark, position, isStanding }: Cursor): string | undefined =>
  isStanding ? placeOf(mark, position) : undefined;

interface Entry {
  /** The mark of the state before the patch. */
  readonly mark: string;
  readonly patch: string;
  readonly position: number;
}

type FollowedActivation = OwnedActivation & { followers: Followers | null };

export class Followers {
  readonly #activation: FollowedActivation;
  readonly #object: OwnedObject;
  readonly #loaded: LoadedState;
  readonly #unpin: () => void;
  /** The last ones may be uncommitted. */
  readonly #entries: Entry[] = [];
  readonly #waiting = new Map<CallTask, Waiting>();
  #length = 0;
  /** The mark of the state after all entries. */
  #mark: string;
  #wasAsked = true;
  #answeredAt: Millis = -Infinity;
  #timer: TimerHandle;

  constructor(activation: FollowedActivation) {
    const { object, loaded } = activation;
    this.#activation = activation;
    this.#object = object;
    this.#loaded = loaded;
    this.#mark = markOf(loaded.state);
    this.#unpin = object.host.pin(object.name);
    this.#timer = this.#nextHeartbeat();
  }

  /** Takes the request, unless its follower needs a snapshot. */
  resumes(task: CallTask): boolean {
    const cursor = cursorOf(task.args!);
    this.#wasAsked = true;
    const waiting = { cursor, updatesLeft: cursor.isStanding ? MAX_UPDATES : 1, askedAt: this.#now };
    if (cursor.position !== this.#object.store.position) return this.#answer(task, waiting);
    if (this.#indexOf(cursor) < 0) return false;
    this.#waiting.set(task, waiting);
    return true;
  }

  /** A repeated request has the follower's present cursor, and so tells of an update that it has missed. */
  onRepeated(task: CallTask): void {
    const waiting = this.#waiting.get(task);
    if (waiting === undefined || task.request.args === null) return;
    const cursor = cursorOf(task.request.args);
    if (cursor.position !== waiting.cursor.position)
      this.#answer(task, { ...waiting, cursor, updatesLeft: 1 });
  }

  /** A snapshot of the calls that have ended. It must not leave before they are committed. */
  async snapshot(task: CallTask): Promise<Answer> {
    const { calls: position, state } = this.#loaded;
    const cursor = cursorOf(task.args!);
    const notes = this.#notesSince({ ...cursor, position: 0 }, position);
    const snapshot = await state.snapshotInSlices(() => this.#object.host.caller.driver.sleep(1));
    return answerOf({ snapshot, patches: [], ...notes, position, from: fromOf(cursor) });
  }

  onPatch(patch: string, position: number): void {
    const { state } = this.#loaded;
    while (this.#length > Math.max(MIN_KEPT_LENGTH, state.size))
      this.#length -= this.#entries.shift()!.patch.length;
    this.#entries.push({ mark: this.#mark, patch, position });
    this.#length += patch.length;
    this.#mark = markOf(state);
  }

  onErased(): void {
    this.#entries.length = this.#length = 0;
    this.#mark = markOf(this.#loaded.state);
  }

  /** Answers all that wait. */
  onCommitted(): void {
    this.#answeredAt = this.#now;
    const behind: CallTask[] = [];
    for (const [task, waiting] of this.#waiting) {
      if (this.#answer(task, waiting)) continue;
      const from = fromOf(waiting.cursor);
      if (from !== undefined) task.args = cursorBytes(from, true);
      this.#waiting.delete(task);
      behind.push(task);
    }
    if (behind.length > 0) this.#object.retry(behind);
  }

  close(): void {
    this.#activation.followers = null;
    this.#timer.cancel();
    this.#unpin();
    for (const task of this.#waiting.keys()) this.#object.queue.settle(task, AGAIN);
    this.#waiting.clear();
  }

  #indexOf({ mark }: Cursor): number {
    return mark === this.#mark
      ? this.#entries.length
      : this.#entries.findLastIndex((entry) => entry.mark === mark);
  }

  get #now(): Millis {
    return this.#object.host.caller.driver.clock.now();
  }

  #answer(task: CallTask, { cursor, updatesLeft, askedAt }: Waiting): boolean {
    const { store, host, queue } = this.#object;
    const { position } = store;
    const from = this.#indexOf(cursor);
    if (from < 0 || !(cursor.position <= position)) return false;
    const committed = this.#entries.slice(from).filter((entry) => entry.position <= position);
    const patches = committed.map(({ patch }) => patch);
    const notes = this.#notesSince(cursor, position);
    const hasMore = updatesLeft > 1 && this.#now - askedAt < HEARTBEAT_MS;
    const answer = answerOf({ snapshot: "", patches, ...notes, position, from: fromOf(cursor), hasMore });
    if (hasMore) {
      const mark = this.#entries[from + committed.length]?.mark ?? this.#mark;
      const next = { ...cursor, mark, position, isStanding: true };
      this.#waiting.set(task, { cursor: next, updatesLeft: updatesLeft - 1, askedAt });
      this.#wasAsked = true;
      host.answer(task.from, task.request.number, answer);
    } else {
      this.#waiting.delete(task);
      queue.settle(task, answer);
    }
    return true;
  }

  #notesSince(cursor: Cursor, position: number): Pick<Update, "calls" | "usage"> {
    const calls = this.#loaded.replies.lastCalls(cursor.position, position, MAX_CALLERS);
    const uses = this.#loaded.state.graph.links?.uses;
    return { calls, usage: uses?.usage() };
  }

  #nextHeartbeat(delay: Millis = HEARTBEAT_MS): TimerHandle {
    return this.#object.host.caller.driver.clock.setTimer(delay, () =>
      this.#object.guard(() => this.#heartbeat()),
    );
  }

  /** Tells the followers that they miss nothing, which only the cluster knows. */
  async #heartbeat(): Promise<void> {
    if (!this.#wasAsked && this.#waiting.size === 0) return this.close();
    // A commit has told them as much. The margin leaves them time to ask again before the next heartbeat.
    const left = this.#answeredAt + HEARTBEAT_MS - this.#now;
    this.#wasAsked = false;
    if (left > HEARTBEAT_MS / 2) return void (this.#timer = this.#nextHeartbeat(left));
    const isCurrent = await this.#activation.confirm();
    if (this.#activation.followers !== this) return;
    if (!isCurrent) return this.close();
    this.#timer = this.#nextHeartbeat();
    this.onCommitted();
  }
}
