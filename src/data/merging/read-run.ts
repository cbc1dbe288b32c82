/** A command that reads. Most need neither ranges nor pauses, and are done without a generator. */
import type { LoadedRange } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import type { Args } from "../contract.ts";
import { isWork, PAUSE, type PauseStep, type Work } from "../work.ts";
import type { LoadStep, ReadDone, ReadRun } from "./contract.ts";
import type { Look, ReadCommand } from "./look.ts";
import type { Trace } from "./reading.ts";

export class CommandRead implements ReadRun {
  readonly #command: ReadCommand;
  readonly #args: Args;
  readonly #look: Look;
  readonly #trace: Trace | null;
  #work: Work | null = null;

  constructor(command: ReadCommand, args: Args, look: Look, trace: Trace | null) {
    this.#command = command;
    this.#args = args;
    this.#look = look;
    this.#trace = trace;
  }

  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | ReadDone {
    if (this.#work === null) {
      const look = this.#look;
      if (loaded === undefined) {
        const requests = this.#command.ranges?.(look, this.#args);
        if (requests !== undefined && requests.length > 0) return { type: "load", requests };
      } else look.loaded = loaded;
      look.trace = this.#trace;
      const result = this.#command.run(look, this.#args);
      if (!isWork(result)) return this.#done(result);
      this.#work = result;
    }
    const { done, value } = this.#work.next();
    return done === true ? this.#done(value) : PAUSE;
  }

  #done(reply: Reply): ReadDone {
    return { type: "done", reply, trace: this.#trace };
  }
}
