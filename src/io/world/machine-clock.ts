/** A clock that also detects suspension of the machine. */
import { uptime } from "node:os";
import type { Millis } from "../../core/machine.ts";
import { NodeClock } from "./node-clock.ts";

/** The clock of a node. Clients use `NodeClock` itself, also in web pages, where there is no uptime. */
export class MachineClock extends NodeClock {
  /** The system's uptime counts a suspension, and no step of the wall clock. */
  suspended(): Millis {
    return uptime() * 1000 - this.now();
  }
}
