/**
 * Copies the changes after one cut into its change log, moment by moment. With a cursor, it repeats a step that
 * was interrupted. It stops on anything that might leave a gap; continuing then takes a new cut.
 */
import { inParallel, sleepUnlessAborted } from "./attempts.ts";
import type { ChangeLogWriter } from "./repository/change-log.ts";
import type { BackupEndpoint, Changes, Cursor, Cut } from "./endpoint.ts";
import { type Change, encodeChanges, NOTES, WITHDRAWN } from "./changes.ts";
import { Interruption } from "./errors.ts";
import { halfRestoredNote } from "./replacing.ts";
import { releaseCut } from "./take.ts";

const SHARDS_AT_ONCE = 8;
/** Limits write pauses to a tenth of the time. */
const REST_PER_PAUSE = 9;
const RETRY_MS = 250;
/** After this long without a moment, a new cut is more likely to succeed. */
const GIVE_UP_MS = 60_000;

type Log = Pick<ChangeLogWriter, "add" | "moment" | "close">;

const restoresOnlyIn = (one: Cursor | undefined, other: Cursor | undefined): string[] =>
  (one?.halfRestored ?? []).filter((name) => !other?.halfRestored.includes(name)).map(halfRestoredNote);

export class Follower {
  /** Null if it was stopped; otherwise why it could not go on. */
  readonly ended: Promise<Error | null>;
  /** Resolves, with the reason, once the log no longer covers all keyspaces. It goes on for the others. */
  readonly outdated: Promise<string>;
  #onOutdated!: (why: string) => void;
  #cursor: Cursor | undefined;
  readonly #endpoint: BackupEndpoint;
  readonly #log: Log;
  readonly #feed: string;
  readonly #stop = new AbortController();
  /** The last moment in the log. */
  reached: number;
  /** The last moment that has all keyspaces. */
  complete: number;

  /** `resolution`: milliseconds from one moment to the next. */
  constructor(endpoint: BackupEndpoint, cut: Cut, log: Log, resolution: number) {
    this.#endpoint = endpoint;
    this.#log = log;
    this.#feed = cut.feed!;
    this.#cursor = cut.cursor;
    this.outdated = new Promise((resolve) => (this.#onOutdated = resolve));
    this.reached = this.complete = cut.time;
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
    let failingSince: number | null = null;
    for (let wait = resolution; await sleepUnlessAborted(wait, this.#stop.signal);) {
      const start = performance.now();
      let restUntil = start;
      try {
        const changes = await this.#endpoint.changes(this.#feed, this.#cursor);
        restUntil = performance.now() + REST_PER_PAUSE * changes.pauseMilliseconds;
        if (changes.time !== null) await this.#store(changes.time, changes);
        else if (this.#cursor !== undefined) throw new Interruption("the shards come to no common moment");
        failingSince = null;
        wait = Math.max(start + resolution, restUntil) - performance.now();
      } catch (error) {
        failingSince ??= performance.now();
        const mayRepeat = error instanceof Interruption && this.#cursor !== undefined;
        if (!mayRepeat || performance.now() - failingSince > GIVE_UP_MS) throw error;
        wait = Math.max(RETRY_MS, restUntil - performance.now());
      }
    }
  }

  async #store(time: number, { parts, cursor, notes = [] }: Changes): Promise<void> {
    // Fetch everything first: the next attempt would not complete half a step of a keyspace that is gone by then.
    const chunks = await inParallel(parts, SHARDS_AT_ONCE, (part) => this.#fetch(part));
    const noted = [
      ...[...notes, ...restoresOnlyIn(cursor, this.#cursor)].map((note): Change => ["", note, null]),
      ...restoresOnlyIn(this.#cursor, cursor).map((note): Change => [WITHDRAWN, note, null]),
    ];
    chunks.push([...encodeChanges(NOTES, noted)]);
    await inParallel(chunks, SHARDS_AT_ONCE, async (ofShard) => {
      for (const chunk of ofShard) await this.#log.add(chunk);
    });
    // A clock may be set back.
    const moment = Math.max(time, this.reached + 1);
    await this.#log.moment(moment);
    if (notes.length > 0) this.#onOutdated(notes.join("; "));
    else if (this.complete === this.reached) this.complete = moment;
    this.reached = moment;
    this.#cursor = cursor;
  }

  async #fetch(part: number): Promise<Uint8Array[]> {
    for (const chunks: Uint8Array[] = []; ;) {
      const chunk = await this.#endpoint.chunk(this.#feed, part, chunks.length);
      if (chunk.length === 0) return chunks;
      chunks.push(chunk);
    }
  }
}
