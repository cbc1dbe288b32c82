/** Opens a store's value files: reads their list, and verifies the values that the start may not skip. */

import { CodecError } from "../../../../core/bytes.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Done, Random, Store, StoreOperation, StorePage, Verification } from "../../../../core/world.ts";
import { decodeFormat, encodeFormat, FIRST_FORMAT_VERSION, FORMAT_VERSION } from "../control.ts";
import { FORMAT_KEY, SYMBOL_TABLES_RANGE, VALUE_MARK_KEY } from "../keys.ts";
import { FiledStore, type FiledStoreOptions } from "./filed-store.ts";
import { oldFileName } from "./old-data/file-list.ts";
import { MAX_TABLES, SymbolTables } from "./old-data/symbol-tables.ts";
import { PageReader } from "./page-reader.ts";
import { isSlot, MARK_BYTES, type Reference, References } from "./reference.ts";
import { SlotFiles } from "./slot-files.ts";
import { FOLDER, MISSING, placeOf, ValueFolder } from "./value-folder.ts";
import { LIST_START, type Listed, ValueList } from "./value-list.ts";
import { ScrubberSteps } from "./value-scrubber.ts";

export interface OpenOptions extends Pick<
  FiledStoreOptions,
  "store" | "disk" | "clock" | "minBytes" | "maxListed" | "isReadAlone" | "demand"
> {
  readonly random: Random;
  /** Without it, all values are read. */
  readonly verification?: Verification | undefined;
}

const PAGE = 4096;
/** Bounds the values that are in memory at once while they are verified. */
const READ_BYTES = 8 * 1024 * 1024;
/** A file of slots changes with each write, however large it is. So a start that may skip reads only so much of them. */
const CHANGED_SLOT_BYTES = 32 * 1024 * 1024;

/**
 * Errors: those of the store and the disk, `corrupt` when a file is damaged or missing, `foreign` when the
 * store is a newer version's. Background work begins with `start`.
 */
export function openFiledStore(options: OpenOptions, done: Done<FiledStore>): void {
  const { store, disk, clock, random } = options;
  let format: Format;
  try {
    format = formatOf(store);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    clock.defer(() => done(error));
    return;
  }
  const mark = format.mark ?? random.bytes(MARK_BYTES);
  // Older versions could misread the store only from this write on, so this is when they must start rejecting it.
  const announcement: StoreOperation[] =
    format.version < FORMAT_VERSION
      ? [
          { type: "put", key: FORMAT_KEY, value: encodeFormat(FORMAT_VERSION) },
          { type: "put", key: VALUE_MARK_KEY, value: mark },
        ]
      : [];
  const references = new References(mark);
  const folder = new ValueFolder(disk);
  const slots = new SlotFiles(disk, folder, clock);
  const list = new ValueList(store, references, slots, mark);
  const steps = new ScrubberSteps();
  const then =
    <T>(next: (value: T) => void): Done<T> =>
    (error, value) =>
      error === null ? next(value as T) : done(error);
  const restore = (entries: readonly Listed[], restored: Done): void => {
    for (const each of entries) {
      const damage = list.restore(each);
      if (damage !== null) return restored(damage);
      steps.note(each);
    }
    restored(null);
  };
  const finish = (names: readonly string[], tables: SymbolTables): void => {
    const { missing, leftOver } = list.oldFiles.compare(names);
    if (missing.length > 0)
      return done(new DiskError("corrupt", `${FOLDER}/${oldFileName(missing[0]!)}`, MISSING));
    const parts = { ...options, folder, references, tables, slots, list };
    const pages = new PageReader({ ...parts, refusal: () => null, fail: () => undefined });
    const scrubFrom = steps.startAt(clock.wall());
    const opened = (): void => done(null, new FiledStore({ ...parts, announcement, leftOver, scrubFrom }));
    verify(list, pages, names, options.verification, then(opened));
  };
  const load = (tables: SymbolTables, names: readonly string[]): void => {
    const loaded = (): void => finish(names, tables);
    const readList = (): void => forPages(list, LIST_START, restore, then(loaded));
    slots.open(names, then(readList));
  };
  const listFiles = ({ entries }: StorePage): void =>
    disk.list(
      FOLDER,
      then((names) => load(new SymbolTables(entries), names)),
    );
  store.range(
    { ...SYMBOL_TABLES_RANGE, limit: MAX_TABLES, limitBytes: Number.MAX_SAFE_INTEGER },
    then(listFiles),
  );
}

interface Format {
  readonly version: number;
  /** Null for a store in which no value was ever compressed or put into a file. */
  readonly mark: Uint8Array | null;
}

/** Throws `DiskError`. */
function formatOf(store: Store): Format {
  const stored = store.get(FORMAT_KEY);
  let version: number;
  try {
    version = stored === undefined ? FIRST_FORMAT_VERSION : decodeFormat(stored);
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
  if (version <= FIRST_FORMAT_VERSION) return { version, mark: null };
  const mark = store.get(VALUE_MARK_KEY);
  if (mark?.length === MARK_BYTES) return { version, mark };
  throw new DiskError("corrupt", "state", "what marks references to files is missing");
}

function forPages(
  list: ValueList,
  from: Uint8Array,
  use: (entries: readonly Listed[], done: Done) => void,
  done: Done,
  goesOn = (): boolean => true,
): void {
  list.read(from, PAGE, (readError, page) => {
    if (readError !== null) return done(readError);
    const { entries, next } = page!;
    use(entries, (error) =>
      error === null && next !== null && goesOn() ? forPages(list, next, use, done, goesOn) : done(error),
    );
  });
}

/** Each read verifies its value, so one that is skipped here is never served damaged. */
function verify(
  list: ValueList,
  pages: PageReader,
  names: readonly string[],
  verification: Verification | undefined,
  done: Done,
): void {
  const skips = verification?.maySkip(list.bytes) === true;
  const changed = new Set(names.filter((name) => !(skips && verification.isUnchanged(`values/${name}`))));
  if (changed.size === 0 || list.size === 0) return done(null);
  const hasOldChanged = [...list.oldFiles.files].some((file) => changed.has(oldFileName(file)));
  let slotBytes = skips ? CHANGED_SLOT_BYTES : Infinity;
  const isWanted = (reference: Reference): boolean => {
    if (!changed.has(placeOf(reference).name)) return false;
    if (!isSlot(reference)) return reference.offset === 0;
    return (slotBytes -= reference.length) + reference.length > 0;
  };
  const read = (references: Reference[], verified: Done): void => {
    if (references.length === 0) return verified(null);
    let count = 0;
    for (let bytes = 0; count < references.length && bytes < READ_BYTES;)
      bytes += references[count++]!.length;
    pages.readValues(references.splice(0, count), (error) =>
      error === null ? read(references, verified) : verified(error),
    );
  };
  forPages(
    list,
    LIST_START,
    (entries, verified) => read(entries.map(({ reference }) => reference).filter(isWanted), verified),
    done,
    () => slotBytes > 0 || hasOldChanged,
  );
}
