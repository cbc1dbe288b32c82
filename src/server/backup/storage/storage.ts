/**
 * Where the files of backups are kept: a folder or an S3 bucket. Names are relative, with `/` between their
 * parts. Every read and listing sees all writes and removals that have returned.
 */

export interface Entry {
  readonly name: string;
  readonly size: number;
  /** Since the last write. */
  readonly ageMs: number;
}

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/** Writes a file that grows. Call one method at a time. */
export interface Appender {
  append(bytes: Uint8Array): Promise<void>;
  /** Appends, and makes everything durable. These bytes become durable no earlier than those before them. */
  commit(bytes: Uint8Array): Promise<void>;
  /** What is not committed may be lost. */
  close(): Promise<void>;
}

/** `confirm` throws if the lock has been lost. */
export type LockedWork<T> = (confirm: () => Promise<void>) => Promise<T>;

export interface Storage {
  /** The path or address, as messages show it. */
  readonly place: string;
  /** How many operations are worth running at a time. */
  readonly width: number;
  /** The path or address of a file. */
  placeOf(name: string): string;

  /** Null: there is no such file. A range may end beyond the end of the file. */
  read(name: string, range?: ByteRange): Promise<Buffer | null>;
  /** `intact`: the storage vouches that the file is as `write` left it. `present`: only reading it tells. */
  check(name: string): Promise<"missing" | "present" | "intact">;
  /** The names of all files below a folder. */
  namesIn(folder: string): AsyncIterable<string>;
  /** The files whose names begin with `prefix` and match `pattern`, without those in deeper folders. */
  entries(prefix: string, pattern: RegExp): Promise<Entry[]>;

  /** Creates or replaces a file. Readers see all of it or nothing. */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** Creates an empty file, or renews its age. Works on a full disk. */
  touch(name: string): Promise<void>;
  /** Creates a file that grows, and is read with `GrowingFile`. */
  beginAppending(name: string): Promise<Appender>;
  /** Does nothing if there is no such file. */
  remove(name: string): Promise<void>;
  /** Makes the writing and removal of these files durable. */
  sync(names: readonly string[]): Promise<void>;
  /** Frees what killed writers have left below a folder, and `namesIn` does not show. Needs the lock. */
  removeUnfinished(folder: string): Promise<void>;

  /**
   * Runs `work` as the only writer, or throws if there is another. Without the lock, pruning would remove the
   * chunks of a backup that has no manifest yet.
   */
  withLock<T>(work: LockedWork<T>): Promise<T>;
}
