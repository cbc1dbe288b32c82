/** Says which work is paused because it has ended its servers, and until when. */
import { pauseText, type Suspect } from "../../../api/objects/crashes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { CallTask } from "./tasks.ts";
import type { Backend } from "../base/backend.ts";

/** A call waits out the first two pauses, which innocent work may get. */
const MAX_WAIT_MS = 15_000;

export class PausedError extends KvorumError {
  readonly until: number;

  constructor(subject: string, { crashes, at }: Suspect) {
    super(
      "aborted",
      `${subject} ${pauseText(crashes, new Date(at).toJSON())}`,
      "Look in their logs for why they ended. Deploying a change of the class ends the pause.",
    );
    this.until = at;
  }

  isWaitedOutBy({ deadline }: CallTask, backend: Pick<Backend, "caller" | "time">): boolean {
    return this.until - backend.time() < Math.min(MAX_WAIT_MS, deadline - backend.caller.driver.clock.now());
  }
}
