/**
 * Copies the changes after one cut into its change log, moment by moment. It repeats a step that was
 * interrupted. It stops on anything that might leave a hole; continuing then takes a new cut.
 *
 * The interval between moments stretches so that writes pause for at most a tenth of the time on average, or a
 * fifth while the next backup is copied. No moment is recorded while the command is stopped, cannot write, or
 * finds no leader of the catalog. If it vanishes, the nodes free its changes after two minutes.
 */
import { once } from "node:events";
import { sleepUnlessAborted } from "../../io/world/retry.ts";
import { inParallel } from "./attempts.ts";
import { type BeginFile, ShardCopier, type Log } from "./copier.ts";
import type { BackupEndpoint, Changes, Cursor, Cut } from "./endpoint.ts";
import { type Change, encodeChanges, NOTES, OUTLINE, WITHDRAWN } from "./changes.ts";
import { Interruption } from "./errors.ts";
import { halfRestoredNote, incompleteNote } from "./repository/flaws.ts";
import { encodeOutline, firstOutline, type OutlinedKeyspace, OUTLINES_FILE } from "./repository/outlines.ts";
import { releaseCut } from "./take.ts";

const SHARDS_AT_ONCE = 8;
/** Limits write pauses to a tenth of the time. */
const TIME_PER_PAUSE = 10;
/** So much rest can be saved up, so that the one long pause of a failover does not delay the next moments. */
const MAX_SAVED_MS = 5000;
const RETRY_MS = 250;

const notesOf = (cursor: Cursor): string[] => [
  ...cursor.halfRestored.map(halfRestoredNote),
  ...(cursor.incomplete ?? []).map(incompleteNote),
];

const restoresOnlyIn = (one: Cursor, other: Cursor): string[] =>
  notesOf(one).filter((note) => !notesOf(other).includes(note));

export class ChangeFollower {
  /** Null if it was stopped; otherwise why it could not go on. */
  readonly ended: Promise<Error | null>;
  /** Resolves, with the reason, once only a new backup can cover all keyspaces. The log goes on for the others. */
  readonly outdated: Promise<string>;
  #onOutdated!: (why: string) => void;
  #isOutdated = false;
  #cursor: Cursor;
  readonly #endpoint: BackupEndpoint;
  readonly #log: Log;
  readonly #outlines: Log;
  /** The keyspaces of the last moment, as JSON. */
  #outline: string;
  readonly #copier: ShardCopier;
  readonly #feed: string;
  readonly #stop = new AbortController();
  /** For each followed keyspace, the last moment that can be restored. */
  #kept = new Map<string, number>();
  /** The last moment in the log. */
  reached: number;
  /** Up to this moment, all keyspaces can be restored. */
  complete: number;
  /** Why the last attempt has not stored the changes of all keyspaces; null if it has. */
  trouble: string | null = null;

  /** `resolution`: milliseconds from one moment to the next. */
  static async begin(
    endpoint: BackupEndpoint,
    cut: Cut,
    begin: BeginFile,
    resolution: number,
  ): Promise<ChangeFollower> {
    const log = await begin();
    try {
      const outlines = await begin(OUTLINES_FILE);
      return new ChangeFollower(endpoint, cut, { log, outlines, begin }, resolution);
    } catch (error) {
      await log.close();
      throw error;
    }
  }

  private constructor(
    endpoint: BackupEndpoint,
    cut: Cut,
    { log, outlines, begin }: { readonly log: Log; readonly outlines: Log; readonly begin: BeginFile },
    resolution: number,
  ) {
    this.#endpoint = endpoint;
    this.#log = log;
    this.#outlines = outlines;
    this.#outline = JSON.stringify(firstOutline(cut.keyspaces));
    this.#copier = new ShardCopier(endpoint, begin, this.#stop.signal);
    this.#feed = cut.feed!;
    this.#cursor = { ...cut.cursor!, takesCopies: true };
    this.outdated = new Promise((resolve) => (this.#onOutdated = resolve));
    this.reached = this.complete = cut.time;
    this.ended = this.#run(resolution)
      .finally(async () => {
        this.#stop.abort();
        await this.#copier.ended;
        await Promise.all([log.close(), outlines.close(), releaseCut(endpoint, this.#feed)]);
      })
      .then(
        () => null,
        (error: Error) => error,
      );
  }

  /** Stops once the copies that its moments need so far are stored, or when the signal says so. */
  async finish(signal: AbortSignal): Promise<void> {
    const over = new AbortController();
    const aborted = once(signal, "abort", { signal: over.signal });
    await Promise.race([signal.aborted || this.#copier.ended, aborted]).finally(() => over.abort());
    await this.stop();
  }

  /** Gives up the copies that are unfinished. */
  stop(): Promise<Error | null> {
    this.#stop.abort();
    return this.ended;
  }

  async #run(resolution: number): Promise<void> {
    let restUntil = -Infinity;
    for (let wait = resolution; await sleepUnlessAborted(wait, this.#stop.signal);) {
      const start = performance.now();
      try {
        const changes = await this.#endpoint.changes(this.#feed, this.#copier.withoutLost(this.#cursor));
        const pausedAt = performance.now() - changes.pauseMilliseconds;
        restUntil = Math.max(restUntil, pausedAt - MAX_SAVED_MS) + TIME_PER_PAUSE * changes.pauseMilliseconds;
        if (changes.time === null)
          throw new Interruption(changes.troubles?.[0]?.reason ?? "the shards come to no common moment");
        await this.#store(changes.time, changes);
        wait = Math.max(start + resolution, restUntil) - performance.now();
      } catch (error) {
        if (!(error instanceof Interruption)) throw error;
        this.trouble = `no changes are kept: ${error.message}`;
        wait = Math.max(RETRY_MS, restUntil - performance.now());
      }
    }
  }

  async #store(time: number, changes: Changes): Promise<void> {
    const { parts, notes = [] } = changes;
    const cursor = changes.cursor!;
    // Fetch everything first: the next attempt would not complete half a step of a keyspace that is gone by then.
    const chunks = await inParallel(parts, SHARDS_AT_ONCE, (part) => this.#fetch(part));
    // A clock may be set back.
    const moment = Math.max(time, this.reached + 1);
    await this.#copier.begin({ ...cursor, time: moment });
    const noted = [
      ...restoresOnlyIn(cursor, this.#cursor).map((note): Change => ["", note, null]),
      ...restoresOnlyIn(this.#cursor, cursor).map((note): Change => [WITHDRAWN, note, null]),
    ];
    if (await this.#storeOutline(moment, changes.keyspaces!)) noted.push([OUTLINE, String(moment), null]);
    chunks.push([...encodeChanges(NOTES, noted)]);
    await inParallel(chunks, SHARDS_AT_ONCE, async (ofShard) => {
      for (const chunk of ofShard) await this.#log.add(chunk);
    });
    await this.#log.moment(moment);
    if (notes.length > 0) this.#onOutdated(notes.join("; "));
    this.#isOutdated ||= notes.length > 0;
    this.#advance(moment, cursor);
    this.trouble = this.#troubleOf(changes);
  }

  /** Returns false if the last one still holds. */
  async #storeOutline(time: number, keyspaces: OutlinedKeyspace[]): Promise<boolean> {
    const outline = JSON.stringify(keyspaces);
    if (outline === this.#outline) return false;
    await this.#outlines.add(encodeOutline({ after: this.reached, time, keyspaces }));
    await this.#outlines.moment(time);
    this.#outline = outline;
    return true;
  }

  #advance(moment: number, cursor: Cursor): void {
    this.#kept = new Map(
      cursor.followed.map(({ name, time, shards }) => {
        const isKept = time === undefined && shards.every((shard) => this.#copier.isStored(shard));
        return [name, isKept ? moment : (this.#kept.get(name) ?? this.reached)];
      }),
    );
    if (!this.#isOutdated) this.complete = Math.min(moment, ...this.#kept.values());
    this.reached = moment;
    this.#cursor = cursor;
  }

  #troubleOf({ troubles = [] }: Changes): string | null {
    const { problem } = this.#copier;
    const uncopied = this.#cursor.followed.flatMap(({ name, shards }) =>
      problem === null || shards.every((each) => this.#copier.isStored(each))
        ? []
        : { name, reason: problem },
    );
    const all = [...troubles, ...uncopied].map(
      ({ name, reason }) => `the changes of ${name} are not kept: ${reason}`,
    );
    return all.length === 0 ? null : all.join("; ");
  }

  async #fetch(part: number): Promise<Uint8Array[]> {
    for (const chunks: Uint8Array[] = []; ;) {
      const chunk = await this.#endpoint.chunk(this.#feed, part, chunks.length);
      if (chunk.length === 0) return chunks;
      chunks.push(chunk);
    }
  }
}
