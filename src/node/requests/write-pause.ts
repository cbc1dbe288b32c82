/**
 * Holds back the writes that enter at this node while a backup takes its cut. No cut relies on it: it only
 * lets one succeed under load.
 */
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock, TimerHandle } from "../../core/world.ts";

export class WritePause {
  readonly #clock: Clock;
  #pause: { readonly ids: Set<string>; readonly groups: Set<GroupId>; readonly timer: TimerHandle } | null =
    null;
  #waiting: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Ends by itself after `limit`. A second backup shares the pause, and cannot prolong that. */
  begin(id: string, groups: readonly GroupId[], limit: Millis): void {
    this.#pause ??= {
      ids: new Set(),
      groups: new Set(),
      timer: this.#clock.setTimer(limit, () => this.#resume()),
    };
    this.#pause.ids.add(id);
    for (const group of groups) this.#pause.groups.add(group);
  }

  holds(group: GroupId): boolean {
    return this.#pause !== null && this.#pause.groups.has(group);
  }

  wait(write: () => void): void {
    this.#waiting.push(write);
  }

  end(id: string): void {
    if (this.#pause?.ids.delete(id) === true && this.#pause.ids.size === 0) this.#resume();
  }

  #resume(): void {
    this.#pause?.timer.cancel();
    // Writes that arrive meanwhile join the end of this line, and so keep their order.
    for (const write of this.#waiting) write();
    this.#waiting = [];
    this.#pause = null;
  }
}
