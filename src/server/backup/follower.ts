/**
 * Copies the changes after one cut into its change log, moment by moment. It stops on anything that might
 * leave a gap; continuing then takes a new cut.
 */
import { inParallel, sleepUnlessAborted } from "./attempts.ts";
import type { ChangeLogWriter } from "./repository/change-log.ts";
import type { BackupEndpoint, Cut } from "./endpoint.ts";
import { releaseCut } from "./take.ts";

const SHARDS_AT_ONCE = 8;
/** Limits write pauses to a tenth of the time. */
const REST_PER_PAUSE = 9;

export class Follower {
  /** Null if it was stopped; otherwise why it could not go on. */
  readonly ended: Promise<Error | null>;
  readonly #endpoint: BackupEndpoint;
  readonly #log: ChangeLogWriter;
  readonly #feed: string;
  readonly #stop = new AbortController();
  /** The last moment in the log. */
  reached: number;

  /** `resolution`: milliseconds from one moment to the next. */
  constructor(endpoint: BackupEndpoint, cut: Cut, log: ChangeLogWriter, resolution: number) {
    this.#endpoint = endpoint;
    this.#log = log;
    this.#feed = cut.feed!;
    this.reached = cut.time;
    this.ended = this.#run(resolution)
      .finally(() => Promise.all([log.close(), releaseCut(endpoint, this.#feed)]))
      .then(
        () => null,
        (error: Error) => error,
      );
  }

  stop(): Promise<Error | null> {
    this.#stop.abort();
    return this.ended;
  }

  async #run(resolution: number): Promise<void> {
    for (let wait = resolution; await sleepUnlessAborted(wait, this.#stop.signal);) {
      const start = performance.now();
      const { time, parts, pauseMilliseconds } = await this.#endpoint.changes(this.#feed);
      const next = Math.max(start + resolution, performance.now() + REST_PER_PAUSE * pauseMilliseconds);
      if (time !== null) {
        await inParallel(parts, SHARDS_AT_ONCE, (part) => this.#copy(part));
        // A clock may be set back.
        const moment = Math.max(time, this.reached + 1);
        await this.#log.moment(moment);
        this.reached = moment;
      }
      wait = next - performance.now();
    }
  }

  async #copy(part: number): Promise<void> {
    for (let index = 0; ; index++) {
      const chunk = await this.#endpoint.chunk(this.#feed, part, index);
      if (chunk.length === 0) return;
      await this.#log.add(chunk);
    }
  }
}
