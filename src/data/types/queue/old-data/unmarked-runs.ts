/** Below cluster version 13 a job does not note that a schedule has added it. */
import type { Job } from "../job.ts";
import { enter, leaveGroup, lift } from "../lifecycle.ts";
import type { Queue } from "../queue.ts";

/** Such a run holds its group if it dies after the upgrade, which would stop its schedule. */
export function releaseGroupOfRun(queue: Queue, run: Job): void {
  if (!run.holdsGroup) return;
  lift(queue, run);
  leaveGroup(queue, run);
  enter(queue, run, "dead");
}
