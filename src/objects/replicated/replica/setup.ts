/** What the parts of a copy share. */
import { type Entry, type EntryKind, NO_REPORT, type Report } from "../../../api/objects/entry.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import type { LogStore, Outgoing } from "../storage/store.ts";
import type { Replica } from "./replica.ts";
import type { Classes } from "./runner.ts";

/** An object, and the program that runs it. */
export interface CopySetup<T extends object> {
  readonly driver: ClientDriver;
  readonly store: LogStore;
  readonly classes: Classes<T>;
  /** The name under which this copy writes. */
  readonly writer: string;
}

export interface Appending {
  /** A full keyspace is to take it too. Default true. */
  readonly isForced?: boolean;
  /** The entry was refused, and is about to be encoded again. */
  readonly onRefused?: () => void;
}

/** A running copy, as its parts use it. */
export interface RunningCopy<T extends object> {
  readonly replica: Replica<T>;
  /** Applies all entries that are in the log now. Throws if the copy does not follow its object. */
  sync(): Promise<void>;
  /**
   * Appends an entry, unless `encode` returns null, and applies the log up to it. An error is indefinite only
   * if the entry may be there.
   */
  append(encode: () => Outgoing | null, options?: Appending): Promise<void>;
  /** Runs `work` while the state shows nothing but the log. */
  bare<R>(work: () => R): R;
  /** Tells the listeners what has changed. */
  show(): void;
  /** Reports the failure of work in the background, unless it is to be expected. */
  warn(error: unknown): void;
}

/** An entry without calls. */
export const noticeOf = (
  { writer }: { readonly writer: string },
  kind: EntryKind,
  version: number,
  report: Report = NO_REPORT,
): Entry => ({ kind, version, writer, sequence: 0, report, calls: [] });

/** Asks for a snapshot. The version is above the object's, so that every copy heeds it. */
export const requestOf = <T extends object>(setup: CopySetup<T>): Entry =>
  noticeOf(setup, "request", setup.classes[0].version + 1);
