/**
 * Gives back the space of overwritten and deleted values in shared files. A step reads the emptiest files, looks up
 * each of their keys, and writes the values that are still in use anew, in one batch that also unlists the files. No
 * other write runs meanwhile.
 *
 * Unused space is collected once it exceeds the share that `MAX_GROWTH` allows, or the room above the node's reserve.
 * While room is short, a step only copies from file to file, and so frees more than it takes. Moving values into
 * LevelDB would start compactions, whose need for space nothing bounds.
 */
import { binaryString } from "../../../../core/bytes.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Done, Store, StoreOperation } from "../../../../core/world.ts";
import type { Operation } from "../../disk/operation-queue.ts";
import { type Demand, Pacer } from "../../pacer.ts";
import { sharedFileKey } from "../keys.ts";
import type { FileList } from "./file-list.ts";
import type { Reference, References } from "./reference.ts";
import { decodeShared, type SharedEntry, type Sharing } from "./shared-file.ts";
import type { UnneededFiles } from "./unneeded-files.ts";
import type { ValueFolder } from "./value-folder.ts";

/** Shared files may take this many times what is in use. The rest up to 2 allows for the error of the estimate. */
const MAX_GROWTH = 1.65;
const FILES_PER_STEP = 4;
/** Writes wait until so many bytes are collected for each that they have added, so they cannot outrun it. */
const COLLECTED_PER_WRITTEN = 2.5;

export interface Volume {
  /** Free bytes above the node's reserve; negative below it. */
  room(): number;
  /** Fails with `full` unless the collector may write these. They free space, so they count as a deletion. */
  admit(operations: readonly StoreOperation[], done: Done): void;
}

export interface Move {
  readonly operations: StoreOperation[];
  /** Entries that leave the list of files. */
  readonly unlisted: Uint8Array[];
  /** How many values the files hold. Each one that is in use has an operation. */
  values: number;
}

export interface CollectorHost {
  readonly store: Store;
  readonly clock: Clock;
  readonly folder: ValueFolder;
  readonly references: References;
  readonly list: FileList;
  readonly unneeded: UnneededFiles;
  /** Runs between two writes. */
  exclusively(operation: Operation): void;
  write(move: Move, sharing: Sharing, done: Done): void;
  isBeingCleared(id: string): boolean;
  isStopped(): boolean;
  fail(error: DiskError): void;
}

const lengthOf = (files: readonly Reference[]): number => files.reduce((sum, { length }) => sum + length, 0);

export class Collector {
  readonly #host: CollectorHost;
  readonly #volume: Volume;
  readonly #steps: Pacer;
  readonly #lookups: Pacer;
  #isBusy = false;
  #awaitsRemoval = false;

  constructor(host: CollectorHost, volume: Volume, demand: Readonly<Demand>) {
    this.#host = host;
    this.#volume = volume;
    this.#steps = new Pacer(host.clock, demand);
    this.#lookups = new Pacer(host.clock, { uses: 0 });
  }

  /** Files are not compressed, so they may only take room that is to spare. */
  get hasRoomToShare(): boolean {
    return this.#volume.room() > 2 * this.#host.list.sharedBytes;
  }

  /** Collects in the background, if that is due. */
  wake(): void {
    if (this.#isBusy || this.#due().length === 0) return;
    this.#isBusy = true;
    this.#steps.run((finish) =>
      this.#run(0, () => {
        this.#isBusy = false;
        finish();
      }),
    );
  }

  /** A write has ended, and added so much to the shared files. */
  onWritten(bytes: number): void {
    if (bytes === 0) this.wake();
    else if (this.#due().length > 0) this.#run(COLLECTED_PER_WRITTEN * bytes, () => undefined);
  }

  /** The files of earlier steps are gone. */
  onRemoved(): void {
    if (!this.#awaitsRemoval) return;
    this.#awaitsRemoval = false;
    this.wake();
  }

  /** See `FileSweep`. It looks up every key, since the samples miss most single deletions. */
  sweep(below: number, done: Done<number | null>): void {
    const { list, unneeded } = this.#host;
    this.#host.exclusively((next) => {
      const end = (error: DiskError | null, file: number | null): void => {
        if (error !== null) this.#failUnlessShort(error);
        this.#host.clock.defer(() => done(null, error === null ? file : null));
        next();
      };
      const whole = list.lastShared(below);
      if (whole === null) return end(null, 0);
      const mustWait = whole.length > this.#volume.room() || whole.file <= unneeded.heldUpTo;
      if (mustWait || this.#host.isStopped()) return end(null, null);
      const move: Move = { operations: [], unlisted: [], values: 0 };
      this.#gather([whole], move, (error) => {
        if (error !== null || this.#host.isStopped()) end(error, null);
        else if (move.operations.length < move.values)
          this.#write(move, (failure) => end(failure, whole.file));
        else end(null, whole.file);
      });
    });
  }

  /** After a shortage, the next call tries again. */
  #failUnlessShort(error: DiskError): void {
    if (error.kind !== "full" && error.kind !== "descriptors") this.#host.fail(error);
  }

  #run(bytes: number, ended: () => void): void {
    this.#host.exclusively((next) =>
      this.#collect(bytes, (error) => {
        if (error !== null) this.#failUnlessShort(error);
        ended();
        next();
        if (error === null) this.wake();
      }),
    );
  }

  /** The files of the next step. */
  #due(): readonly Reference[] {
    const { list, unneeded } = this.#host;
    if (list.sharedBytes === 0 || this.#host.isStopped()) return [];
    const room = Math.max(0, this.#volume.room());
    const minShare = Math.max(1 / MAX_GROWTH, 1 - room / list.sharedBytes);
    if (list.usedBytes >= minShare * list.sharedBytes) return [];
    // While a reader keeps a file, moving its values only takes more room.
    const files = list.emptiest(FILES_PER_STEP, minShare, this.hasRoomToShare ? 0 : unneeded.heldUpTo);
    if (lengthOf(files) <= room) return files;
    // Deletions must relieve a full disk, so the node keeps space for one file on top of its reserve. That space is
    // free again only once the last step's file is gone.
    this.#awaitsRemoval = unneeded.isRemoving;
    return this.#awaitsRemoval ? [] : files.slice(0, 1);
  }

  /** Takes one step, and more until files of `bytes` are collected. */
  #collect(bytes: number, done: Done): void {
    const files = this.#due();
    if (files.length === 0) return done(null);
    const left = bytes - lengthOf(files);
    const move: Move = { operations: [], unlisted: [], values: 0 };
    this.#gather(files, move, (readError) => {
      if (readError !== null || this.#host.isStopped()) return done(readError);
      this.#write(move, (error) => (error === null && left > 0 ? this.#collect(left, done) : done(error)));
    });
  }

  #write(move: Move, done: Done): void {
    this.#volume.admit(move.operations, (refusal) => {
      if (refusal !== null) return done(refusal);
      this.#host.write(move, this.hasRoomToShare ? "suitable" : "all", done);
    });
  }

  #gather([whole, ...others]: readonly Reference[], move: Move, done: Done): void {
    if (whole === undefined) return done(null);
    move.unlisted.push(sharedFileKey(whole.file));
    this.#host.folder.read(whole, (readError, bytes) => {
      if (readError !== null) return done(readError);
      const entries = decodeShared(bytes!);
      move.values += entries.length;
      const go = (): void =>
        this.#lookups.run((finish, records) => {
          try {
            for (const entry of entries.splice(0, records)) this.#keepIfUsed(whole.file, entry, move);
          } catch (error) {
            if (!(error instanceof DiskError)) throw error;
            return done(error);
          } finally {
            finish();
          }
          if (entries.length > 0) go();
          else this.#gather(others, move, done);
        });
      go();
    });
  }

  #keepIfUsed(file: number, { key, value, offset }: SharedEntry, move: Move): void {
    const { store, references, list } = this.#host;
    const id = binaryString(key);
    if (list.get(id)?.file === file) move.unlisted.push(key);
    const stored = store.get(key);
    const current = stored === undefined ? null : references.decode(stored);
    if (current?.file !== file || current.offset !== offset) return;
    // Clearing runs beside writes, so a put could bring back a record that it has just deleted.
    move.operations.push(
      this.#host.isBeingCleared(id) ? { type: "delete", key } : { type: "put", key, value },
    );
  }
}
