/** The timers of an ordered replica, with election timeouts that allow for slow nodes. */
import type { Millis } from "../../core/machine.ts";
import { MachineTimers } from "../hosting/machine-timers.ts";
import type { ReplicaHost } from "../replica.ts";
import type { OrderedReplica } from "./ordered-replica.ts";

/** Turns of nodes that follow each other until a vote is won: asked, durable, answered. */
const STEPS_OF_ELECTION = 3;

export class ReplicaTimers extends MachineTimers<string> {
  readonly #host: ReplicaHost;

  constructor(replica: OrderedReplica, host: ReplicaHost) {
    super(host.clock, host.random, host.pulses, (timer) => {
      if (timer === "election" && replica.isImpatient) host.elections.enter(replica);
      else replica.step({ type: "timer", timer, late: host.lateness() });
    });
    this.#host = host;
  }

  override set(timer: string, min: Millis, max: Millis): void {
    const late = timer === "election" ? STEPS_OF_ELECTION * this.#host.lateness() : 0;
    super.set(timer, min === 0 ? 0 : min + late, max + 2 * late);
  }
}
