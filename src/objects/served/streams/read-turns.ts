/**
 * The turns of its object's queue in which a generator reads tables, so that no call falls between a read and a
 * write.
 */
import type { StreamingObject } from "./streaming-object.ts";
import { stepTask } from "../owner/tasks.ts";

/** A scan lets the waiting calls run after this many reads in a row. */
const MAX_READS_PER_TURN = 32;

interface Turn {
  readonly begun: Promise<void>;
  readonly end: () => void;
  reads: number;
  underWay: number;
}

interface Listener {
  /** The generator awaits something other than a table, or has yielded. */
  onPause(): void;
  onRefused(): void;
}

export class ReadTurns {
  readonly #object: StreamingObject;
  /** The turns that are under way in its object. */
  readonly #reads: Set<object>;
  readonly #listener: Listener;
  #turn: Turn | null = null;

  constructor(object: StreamingObject, reads: Set<object>, listener: Listener) {
    this.#object = object;
    this.#reads = reads;
    this.#listener = listener;
  }

  /** Runs the read when the tasks before have ended. No other starts until the generator pauses. */
  async run<R>(read: () => Promise<R>): Promise<R> {
    if (this.#turn?.underWay === 0 && this.#turn.reads >= MAX_READS_PER_TURN) this.#turn = null;
    const turn = (this.#turn ??= this.#queued());
    if (turn.underWay++ === 0) turn.reads++;
    try {
      await turn.begun;
      return await read();
    } finally {
      if (--turn.underWay === 0) this.#object.host.caller.driver.defer(() => this.#endIfIdle(turn));
    }
  }

  #endIfIdle(turn: Turn): void {
    if (turn.underWay > 0) return;
    if (turn === this.#turn) {
      this.#turn = null;
      this.#listener.onPause();
    }
    turn.end();
  }

  #queued(): Turn {
    const [object, reads] = [this.#object, this.#reads];
    let begin!: () => void;
    const begun = new Promise<void>((resolve) => (begin = resolve));
    const start = (): void => {
      reads.add(task);
      object.queue.settle(task, null);
      begin();
    };
    const task = stepTask(object.host, start, () => {
      this.#listener.onRefused();
      begin();
    });
    task.readsTables = true;
    // Later, since a call that starts at once would run in the middle of the generator's code.
    queueMicrotask(() => object.add(task));
    return { begun, end: () => void (reads.delete(task) && object.resume()), reads: 0, underWay: 0 };
  }
}
