/**
 * Gives back the space of overwritten and deleted values in the shared files of releases 0.6.0 to 1.4.0:
 *
 *     (keyLength:u32 valueLength:u32 key value)*
 *
 * A step reads the emptiest files, looks up each of their keys, and writes the values that are still in use anew, in one
 * batch that also unlists the files. No other write runs meanwhile.
 *
 * Unused space is collected once it exceeds the share that `MAX_GROWTH` allows, or the room above the node's reserve.
 */
import { readU32 } from "../../../../../core/encoding/big-endian.ts";
import { DiskError } from "../../../../../core/world.ts";
import type { Done, StoreEntry, StoreOperation } from "../../../../../core/world.ts";
import { type Demand, Pacer } from "../../../pacer.ts";
import { sharedFileKey, valueFileKey } from "../../keys.ts";
import type { BackgroundHost } from "../background.ts";
import { type FileReference, isSlot } from "../reference.ts";
import { placeOf } from "../value-folder.ts";
import type { FileRemoval } from "./file-removal.ts";

const HEADER_BYTES = 8;
/** A file ends with the value that takes it beyond 2 MiB. Its values may take an eighth more in slots. */
const MAX_COPY_BYTES = (9 / 8) * (2 * 1024 + 32) * 1024;
/** Shared files may take this many times what is in use. The rest up to 2 allows for the error of the estimate. */
const MAX_GROWTH = 1.65;
/** The values of a fuller file might take more space in slots. */
const MAX_SHARE = 8 / 9;
const FILES_PER_STEP = 4;

interface Move {
  readonly operations: StoreOperation[];
  hasDeadValues: boolean;
}

interface SharedEntry extends StoreEntry {
  readonly offset: number;
}

/** `bytes` have been verified. */
function decodeShared(bytes: Uint8Array): SharedEntry[] {
  const entries: SharedEntry[] = [];
  for (let at = 0; at < bytes.length;) {
    const offset = at + HEADER_BYTES + readU32(bytes, at);
    const end = offset + readU32(bytes, at + 4);
    entries.push({
      key: bytes.subarray(at + HEADER_BYTES, offset),
      value: bytes.subarray(offset, end),
      offset,
    });
    at = end;
  }
  return entries;
}

export class Collector {
  readonly #host: BackgroundHost;
  readonly #removal: FileRemoval;
  readonly #steps: Pacer;
  readonly #lookups: Pacer;
  #isBusy = false;

  constructor(host: BackgroundHost, removal: FileRemoval, demand: Readonly<Demand>) {
    this.#host = host;
    this.#removal = removal;
    this.#steps = new Pacer(host.clock, demand);
    this.#lookups = new Pacer(host.clock, { uses: 0 });
  }

  /** The free space that it needs to copy one file. */
  get neededBytes(): number {
    return Math.min(this.#host.list.oldFiles.sharedBytes, MAX_COPY_BYTES);
  }

  /** Collects in the background, if that is due. */
  wake(): void {
    if (this.#isBusy || this.#due().length === 0) return;
    this.#isBusy = true;
    this.#steps.run((finish) =>
      this.#host.betweenWrites(
        (done) => this.#collect(this.#due(), false, done),
        (error) => {
          this.#isBusy = false;
          finish();
          // After a shortage, the next call tries again.
          if (error === null) this.wake();
          else this.#host.failUnlessShort(error);
        },
      ),
    );
  }

  /** See `FileSweep`; call it between writes. It looks up every key, since the samples miss most single deletions. */
  sweep(below: number, done: Done<number | null>): void {
    const { list, readers } = this.#host;
    const whole = list.oldFiles.lastShared(below);
    if (whole === null) done(null, 0);
    else if (whole.length > this.#host.room() || whole.serial <= readers.heldUpTo) done(null, null);
    else this.#collect([whole], true, (error) => (error === null ? done(null, whole.serial) : done(error)));
  }

  /** The files of the next step. */
  #due(): readonly FileReference[] {
    const { list, readers } = this.#host;
    const { sharedBytes, usedBytes } = list.oldFiles;
    if (sharedBytes === 0 || this.#host.isStopped()) return [];
    const room = Math.max(0, this.#host.room());
    const minShare = Math.min(MAX_SHARE, Math.max(1 / MAX_GROWTH, 1 - room / sharedBytes));
    if (room >= sharedBytes - usedBytes && usedBytes >= minShare * sharedBytes) return [];
    // While a reader keeps a file, moving its values only takes more room.
    const files = list.oldFiles.emptiest(
      FILES_PER_STEP,
      minShare,
      room > 2 * sharedBytes ? 0 : readers.heldUpTo,
    );
    if (files.reduce((sum, { length }) => sum + length, 0) <= room) return files;
    // Deletions must relieve a full disk, so the node keeps space for one file on top of its reserve. That space is
    // free again only once the last step's file is gone.
    return this.#removal.isRemoving ? [] : files.slice(0, 1);
  }

  #collect(files: readonly FileReference[], onlyIfDead: boolean, done: Done): void {
    const move: Move = { operations: [], hasDeadValues: false };
    this.#gather(files, move, (error) => {
      if (error !== null || files.length === 0 || (onlyIfDead && !move.hasDeadValues)) done(error);
      else this.#host.move(move.operations, false, done);
    });
  }

  #gather([whole, ...others]: readonly FileReference[], move: Move, done: Done): void {
    if (whole === undefined) return done(null);
    move.operations.push({ type: "delete", key: valueFileKey(sharedFileKey(whole.serial)) });
    this.#host.folder.read(placeOf(whole), (readError, bytes) => {
      if (readError !== null) return done(readError);
      const entries = decodeShared(bytes!);
      const go = (): void =>
        this.#lookups.run((finish, records) => {
          try {
            for (const entry of entries.splice(0, records)) this.#keepIfUsed(whole.serial, entry, move);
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
    const hash = list.hashOf(key);
    if (list.mayHave(hash) && list.get(key, hash)?.serial === file)
      move.operations.push({ type: "delete", key: valueFileKey(key) });
    const stored = store.get(key);
    const current = stored === undefined ? null : references.decode(stored);
    if (current === null || isSlot(current) || current.serial !== file || current.offset !== offset)
      move.hasDeadValues = true;
    // Clearing runs beside writes, so a put could bring back a record that it has just deleted.
    else if (this.#host.isBeingCleared(key)) move.operations.push({ type: "delete", key });
    else move.operations.push({ type: "put", key, value });
  }
}
