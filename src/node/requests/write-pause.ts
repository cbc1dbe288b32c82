/** Holds back the writes that enter at this node while a backup takes its cut. No cut relies on it: it only lets one succeed under load. */
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Clock, TimerHandle } from "../../core/world.ts";

export class WritePause {
  readonly #clock: Clock;
  #pause: { readonly id: string; readonly groups: ReadonlySet<GroupId>; readonly timer: TimerHandle } | null =
    null;
  #waiting: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Ends by itself after `limit`, which a second backup cannot prolong. */
  begin(id: string, groups: readonly GroupId[], limit: Millis): void {
    this.#pause ??= { id, groups: new Set(groups), timer: this.#clock.setTimer(limit, () => this.end(id)) };
  }

  holds(group: GroupId): boolean {
    return this.#pause !== null && this.#pause.groups.has(group);
  }

  wait(write: () => void): void {
    this.#waiting.push(write);
  }

  end(id: string): void {
    if (this.#pause?.id !== id) return;
    this.#pause.timer.cancel();
    // Writes that arrive meanwhile join the end of this line, and so keep their order.
    for (const write of this.#waiting) write();
    this.#waiting = [];
    this.#pause = null;
  }
}
