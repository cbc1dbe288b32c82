import type { Millis } from "../../core/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { SimulatedClock } from "../simulated-clock.ts";

/** Of a client that can drift, be paused and be killed. */
export class ClientClock extends SimulatedClock {
  /** Whole milliseconds, as real timers have: a delay that is lost in rounding would be asked for again for ever. */
  override setTimer(delay: Millis, fire: () => void): TimerHandle {
    return super.setTimer(Math.ceil(delay), fire);
  }
}
