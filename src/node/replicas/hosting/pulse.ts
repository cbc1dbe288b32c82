/** Lets the periodic timers of many groups fire together. */
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock, TimerHandle } from "../../../core/world.ts";

/**
 * One shared timer for the periodic messages of all groups on a node. They are sent in one turn, hence in one
 * write per peer, and the peer handles them in one turn too. Without it, n groups would wake every node n
 * times as often.
 *
 * A beat is never late: it joins the next one due, which is at most `delay` away. It may come early, which
 * costs a message but is safe: leaders also send heartbeats at other times, to confirm reads.
 */
export class Pulse {
  readonly #clock: Clock;
  #due: Beat[] = [];
  #running = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `delay` should be the same for all groups. */
  join(delay: Millis, run: () => void): TimerHandle {
    const beat = new Beat(run);
    this.#due.push(beat);
    if (!this.#running) {
      this.#running = true;
      this.#clock.setTimer(delay, () => this.#fire());
    }
    return beat;
  }

  /** Each callback has to join again for the next beat. */
  #fire(): void {
    this.#running = false;
    const due = this.#due;
    this.#due = [];
    for (const beat of due) beat.run();
  }
}

/** The pulses for machine timers that may fire early, by timer name. */
export function sharedPulses(clock: Clock): ReadonlyMap<string, Pulse> {
  return new Map(
    ["heartbeat", "group-limit", "commit", "deferral", "deferred", "round"].map((timer) => [
      timer,
      new Pulse(clock),
    ]),
  );
}

class Beat implements TimerHandle {
  #run: (() => void) | null;

  constructor(run: () => void) {
    this.#run = run;
  }

  run(): void {
    this.#run?.();
  }

  cancel(): void {
    this.#run = null;
  }
}
