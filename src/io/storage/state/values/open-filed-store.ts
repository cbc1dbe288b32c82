/** Opens a store's value files: lists them, and verifies those that the start may not skip. */

import { binaryString, CodecError } from "../../../../core/bytes.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Done, Random, Store, StoreOperation, Verification } from "../../../../core/world.ts";
import { decodeFormat, encodeFormat, FORMAT_VERSION } from "../control.ts";
import { FORMAT_KEY, successor, SYMBOL_TABLES_RANGE, VALUE_FILES_RANGE, VALUE_MARK_KEY } from "../keys.ts";
import { FileList } from "./file-list.ts";
import { FiledStore, type FiledStoreOptions } from "./filed-store.ts";
import { MAX_TABLES, SymbolTables } from "./old-data/symbol-tables.ts";
import { MARK_BYTES, References } from "./reference.ts";
import type { Reference } from "./reference.ts";
import { pathInStore, ValueFolder } from "./value-folder.ts";
import type { ValueDisk } from "./value-folder.ts";

export interface OpenOptions extends Pick<FiledStoreOptions, "minBytes" | "isReadAlone"> {
  readonly store: Store;
  readonly disk: ValueDisk;
  readonly clock: Clock;
  readonly random: Random;
  /** Without it, all files are read. */
  readonly verification?: Verification | undefined;
}

const PAGE = 1024;
/** Files that are read at once while all of them are verified. */
const AT_ONCE = 3;

/**
 * Errors: those of the store and the disk, `corrupt` when a file is damaged or missing, `foreign` when the
 * store is a newer version's. Background work begins with `start`.
 */
export function openFiledStore(options: OpenOptions, done: Done<FiledStore>): void {
  const { store, disk, clock, random, verification } = options;
  let mark: Uint8Array | null;
  try {
    mark = markOf(store);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    clock.defer(() => done(error));
    return;
  }
  const isNew = mark === null;
  mark ??= random.bytes(MARK_BYTES);
  // Older versions could misread the store only from this write on, so this is when they must start rejecting
  // it.
  const announcement: StoreOperation[] = isNew
    ? [
        { type: "put", key: FORMAT_KEY, value: encodeFormat(FORMAT_VERSION) },
        { type: "put", key: VALUE_MARK_KEY, value: mark },
      ]
    : [];
  const references = new References(mark);
  const folder = new ValueFolder(disk, clock, random);
  const list = new FileList();
  loadFiles(store, references, VALUE_FILES_RANGE.from, list, (loadError) => {
    if (loadError !== null) {
      done(loadError);
      return;
    }
    const used = list.files;
    folder.list(used.keys(), (listError, found = []) => {
      if (listError !== null) {
        done(listError);
        return;
      }
      const leftOver = found.filter((file) => !used.has(file));
      // Each read verifies its value, so a file that is skipped here is never served damaged.
      const skips = verification?.maySkip(list.bytesOf(null)) === true;
      const changed = [...used.values()].filter(
        ({ file }) => !(skips && verification.isUnchanged(pathInStore(file))),
      );
      verify(folder, changed, (damage) => {
        if (damage !== null) {
          done(damage);
          return;
        }
        const range = { ...SYMBOL_TABLES_RANGE, limit: MAX_TABLES, limitBytes: Number.MAX_SAFE_INTEGER };
        store.range(range, (error, page) => {
          if (error !== null) return done(error);
          const tables = new SymbolTables(page!.entries);
          done(
            null,
            new FiledStore({ ...options, folder, references, tables, list, announcement, leftOver }),
          );
        });
      });
    });
  });
}

/** Null for a store in which no value was ever compressed or put into a file. Throws `DiskError`. */
function markOf(store: Store): Uint8Array | null {
  const format = store.get(FORMAT_KEY);
  if (format === undefined) return null;
  let version: number;
  try {
    version = decodeFormat(format);
  } catch (error) {
    if (error instanceof CodecError) throw new DiskError("corrupt", "state", error.message);
    throw error;
  }
  if (version > FORMAT_VERSION) {
    throw new DiskError(
      "foreign",
      "state",
      `the store has format version ${version}; this Kvorum knows versions up to ${FORMAT_VERSION}`,
    );
  }
  if (version < FORMAT_VERSION) return null;
  const mark = store.get(VALUE_MARK_KEY);
  if (mark?.length === MARK_BYTES) return mark;
  throw new DiskError("corrupt", "state", "what marks references to files is missing");
}

function loadFiles(store: Store, references: References, from: Uint8Array, list: FileList, done: Done): void {
  const range = { from, to: VALUE_FILES_RANGE.to, limit: PAGE, limitBytes: Number.MAX_SAFE_INTEGER };
  store.range(range, (error, page) => {
    if (error !== null) {
      done(error);
      return;
    }
    const { entries, more } = page!;
    for (const { key, value } of entries) {
      const reference = references.decode(value);
      if (reference === null) {
        done(new DiskError("corrupt", "state", "the list of files has an entry that is none"));
        return;
      }
      list.set(binaryString(key.subarray(1)), reference);
    }
    if (more) loadFiles(store, references, successor(entries.at(-1)!.key), list, done);
    else done(list.isComplete ? null : new DiskError("corrupt", "state", "the list of files lacks one"));
  });
}

function verify(folder: ValueFolder, files: readonly Reference[], done: Done): void {
  let next = 0;
  let lanes = AT_ONCE;
  let failure: DiskError | null = null;
  const readNext = (): void => {
    const file = failure === null ? files[next++] : undefined;
    if (file !== undefined) {
      folder.read(file, (error) => {
        failure ??= error;
        readNext();
      });
    } else if (--lanes === 0) done(failure);
  };
  for (let i = 0; i < AT_ONCE; i++) readNext();
}
