/**
 * The simulated counterpart of `NodeDisk`: an in-memory disk driven only by the injected clock and random
 * source, so that one seed replays one history. It outlives its node: `crash` drops unsynced data and never
 * completes pending operations or calls on open handles, and the node's next incarnation finds what survived.
 */
import { concat } from "../../core/encoding/pieces.ts";
import { DiskError } from "../../core/world.ts";
import type { Clock, Disk, DiskFile, Done, FilePart, FileWrite, Random, Store } from "../../core/world.ts";
import { NO_DISK_FAULTS } from "./disk-faults.ts";
import type { DiskFaults } from "./disk-faults.ts";
import { checkPath } from "../../io/storage/disk/paths.ts";
import { SimulatedContent, tear } from "./simulated-content.ts";
import type { Change, DurableListener } from "./simulated-content.ts";
import { SimulatedDevice } from "./simulated-device.ts";
import type { BoundaryHook, CrashKind, Underway } from "./simulated-device.ts";
import { SimulatedFile } from "./simulated-file.ts";

export type { Boundary, BoundaryHook, CrashKind } from "./simulated-device.ts";

export interface SimulatedDiskOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Opens the ordered store in a folder. The store handles crashes itself (see `onCrash`). */
  readonly openStore: (folder: string, done: Done<Store>) => void;
  /** The folder was moved away; whatever ordered store was in it is not there any more. */
  readonly onFolderGone?: (folder: string) => void;
  /** Omitted options are as in `NO_DISK_FAULTS`. */
  readonly faults?: Partial<DiskFaults>;
  /** Called at the disk's `n`-th boundary, counted from 1. It may call `crash`. */
  readonly onBoundary?: BoundaryHook;
  /** For open files, such as the log. */
  readonly onDurable?: DurableListener;
}

export class SimulatedDisk implements Disk {
  readonly #device: SimulatedDevice;
  readonly #openStore: SimulatedDiskOptions["openStore"];
  readonly #onFolderGone: (folder: string) => void;
  readonly #files = new Map<string, SimulatedContent>();
  /** Removed since names were last synced. */
  readonly #discarded = new Map<string, SimulatedContent>();
  readonly #crashListeners: ((kind: CrashKind) => void)[] = [];

  constructor(options: SimulatedDiskOptions) {
    const faults = { ...NO_DISK_FAULTS, ...options.faults };
    this.#device = new SimulatedDevice(options.clock, options.random, faults, () => this.used());
    this.#device.onBoundary = options.onBoundary;
    this.#device.onDurable = options.onDurable;
    this.#openStore = options.openStore;
    this.#onFolderGone = options.onFolderGone ?? (() => undefined);
  }

  create(path: string, preallocate: number, done: Done<DiskFile>): void {
    checkPath(path);
    const content = new SimulatedContent(preallocate);
    this.#changeNames("create", done, {
      leave: () => {
        // A crash while zeros are written: some of them are there, or nothing at all.
        if (this.#files.has(path) || this.#device.random.next() < 0.5) return;
        this.#files.set(
          path,
          new SimulatedContent(Math.floor(this.#device.random.next() * (preallocate + 1))),
        );
      },
      check: () => {
        if (this.#files.has(path)) return new DiskError("io", path, "EEXIST: the file exists already");
        return this.#device.noRoomFor(preallocate, path);
      },
      finish: () => {
        this.#files.set(path, content);
        return new SimulatedFile(this.#device, path, content);
      },
    });
  }

  write(folder: string, files: readonly FileWrite[], done: Done): void {
    const writes = files.flatMap(({ name, parts }) => {
      const path = `${folder}/${name}`;
      checkPath(path);
      return parts.map(({ offset, bytes }) => {
        const whole = { type: "write", position: offset, bytes: new Uint8Array(concat(bytes)) } as const;
        return { path, whole };
      });
    });
    const put = (path: string, parts: readonly Change[]): SimulatedContent => {
      const content = this.#files.get(path) ?? new SimulatedContent(0);
      for (const part of parts) content.change(part);
      this.#files.set(path, content);
      return content;
    };
    const { random } = this.#device;
    const leave = (): void => {
      for (const { path, whole } of writes) {
        const lot = random.next();
        if (lot >= 0.3) put(path, lot < 0.6 ? [whole] : tear(whole, random, this.#device.faults.sectorBytes));
      }
    };
    this.#changeNames("create", done, {
      leave,
      check: () => {
        let needed = 0;
        for (const [path, parts] of Map.groupBy(writes, (each) => each.path)) {
          const size = this.#files.get(path)?.size ?? 0;
          for (const { position, bytes } of parts.map(({ whole }) => whole))
            if (position >= size || this.#device.faults.copyOnWrite) needed += bytes.length;
        }
        const refusal = needed > 0 ? this.#device.noRoomFor(needed, folder) : null;
        const fault = refusal ?? this.#device.writeFault(folder) ?? this.#device.syncFault(folder);
        if (fault !== refusal) leave();
        return fault;
      },
      finish: () => {
        for (const { path, whole } of writes) put(path, [whole]).sync();
      },
    });
  }

  open(path: string, done: Done<DiskFile>): void {
    this.#look(path, done, () => {
      const content = this.#files.get(path);
      return content === undefined ? missing(path) : new SimulatedFile(this.#device, path, content);
    });
  }

  replace(path: string, bytes: Uint8Array, done: Done): void {
    checkPath(path);
    const put = (): void => {
      const content = new SimulatedContent(0);
      content.overwrite(0, bytes);
      this.#files.set(path, content);
    };
    this.#changeNames("replace", done, {
      leave: () => {
        if (this.#device.random.next() < 0.5) put();
      },
      // The old file is there until the new one is complete.
      check: () => this.#device.noRoomFor(bytes.length, path) ?? this.#device.syncFault(path),
      finish: put,
    });
  }

  readAll(path: string, done: Done<Uint8Array>): void {
    this.#look(path, done, () => {
      const content = this.#files.get(path);
      return content === undefined ? missing(path) : content.read(0, content.size);
    });
  }

  readNow(path: string, part?: FilePart): Uint8Array {
    checkPath(path);
    const fault = this.#device.readFault(path);
    if (fault !== null) throw fault;
    return part === undefined ? this.peek(path) : this.#content(path).read(part.offset, part.length);
  }

  list(folder: string, done: Done<readonly string[]>): void {
    this.#look(folder, done, () => {
      const prefix = folder === "" ? "" : `${folder}/`;
      const names = new Set<string>();
      for (const path of this.#files.keys()) {
        if (path.startsWith(prefix)) names.add(path.slice(prefix.length).split("/")[0]!);
      }
      return [...names].sort();
    });
  }

  remove(path: string, done: Done): void {
    checkPath(path);
    const take = (): void => {
      this.#files.delete(path);
    };
    this.#changeNames("remove", done, {
      leave: () => {
        if (this.#device.random.next() < 0.5) take();
      },
      check: () => null,
      finish: take,
    });
  }

  discard(path: string, done: Done): void {
    checkPath(path);
    const take = (): void => {
      const content = this.#files.get(path);
      if (content !== undefined) this.#discarded.set(path, content);
      this.#files.delete(path);
    };
    this.#changeNames("remove", done, { leave: take, check: () => null, finish: take, isSynced: false });
  }

  move(from: string, to: string, done: Done): void {
    checkPath(from);
    checkPath(to);
    const rename = (): void => {
      for (const path of this.paths()) {
        if (path !== from && !path.startsWith(`${from}/`)) continue;
        this.#files.set(to + path.slice(from.length), this.#content(path));
        this.#files.delete(path);
      }
      this.#onFolderGone(from);
    };
    this.#changeNames("replace", done, {
      leave: () => {
        if (this.#device.random.next() < 0.5) rename();
      },
      check: () => null,
      finish: rename,
    });
  }

  removeFolder(folder: string, done: Done): void {
    checkPath(folder);
    const take = (share: number): void => {
      for (const path of this.paths())
        if (path.startsWith(`${folder}/`) && this.#device.random.next() < share) this.#files.delete(path);
    };
    this.#changeNames("remove", done, {
      leave: () => take(0.5),
      check: () => null,
      finish: () => {
        take(1);
        this.#onFolderGone(folder);
      },
    });
  }

  free(done: Done<number>): void {
    this.#look("", done, () => Math.max(0, Math.min(this.#device.faults.capacity, 2 ** 50) - this.used()));
  }

  capacity(done: Done<number>): void {
    this.#look("", done, () => Math.min(this.#device.faults.capacity, 2 ** 50));
  }

  openStore(folder: string, done: Done<Store>): void {
    checkPath(folder);
    const incarnation = this.#device.incarnation;
    this.#device.after([this.#device.faults.readLatency], () => {
      this.#openStore(folder, (error, store) => {
        if (incarnation !== this.#device.incarnation) return;
        if (error === null) done(null, store!);
        else done(error);
      });
    });
  }

  // --- Faults ---

  /**
   * Sets the hook called at each boundary, with its number since the disk's creation, from 1. It may call
   * `crash`.
   */
  setBoundaryHook(hook: BoundaryHook | undefined): void {
    this.#device.onBoundary = hook;
  }

  /**
   * Crashes the node: pending operations never complete and open handles stop working. Decides what the next
   * incarnation finds.
   */
  crash(kind: CrashKind = "power"): void {
    this.#device.crash(kind);
    if (kind === "power") {
      for (const [path, content] of this.#discarded)
        if (!this.#files.has(path) && this.#device.random.next() < 0.5) this.#files.set(path, content);
      this.#discarded.clear();
      for (const content of this.#files.values())
        content.powerFailure(this.#device.random, this.#device.faults, this.#device.onDurable);
    }
    const { rotProbability } = this.#device.faults;
    if (rotProbability > 0 && this.#device.random.next() < rotProbability) this.#rot();
    for (const listener of this.#crashListeners) listener(kind);
  }

  /**
   * Registers a listener called at the end of every crash, for state beside the files such as simulated
   * stores.
   */
  onCrash(listener: (kind: CrashKind) => void): void {
    this.#crashListeners.push(listener);
  }

  setFaults(faults: Partial<DiskFaults>): void {
    this.#device.faults = { ...this.#device.faults, ...faults };
  }

  /** Each operation takes so many milliseconds longer. Infinity: none completes until the next call. */
  setDelay(delay: number): void {
    this.#device.setDelay(delay);
  }

  setCapacity(bytes: number): void {
    this.setFaults({ capacity: bytes });
  }

  /** The next sync fails (of this file). */
  failNextSync(path: string | null = null): void {
    this.#device.plan("sync", path);
  }

  /** The next write fails with `io`, after an arbitrary part of it. */
  failNextWrite(path: string | null = null): void {
    this.#device.plan("write", path);
  }

  /** The next write lands elsewhere in its file, and is reported as done. */
  misdirectNextWrite(path: string | null = null): void {
    this.#device.plan("misdirect", path);
  }

  /** Cancels the planned faults that have not happened yet. */
  forgetPlans(): void {
    this.#device.forgetPlans();
  }

  /** Damages a file at rest: bit 0 is the lowest. */
  flipBit(path: string, offset: number, bit: number): void {
    const byte = this.peek(path, offset, 1)[0]!;
    this.poke(path, offset, Uint8Array.of(byte ^ (1 << bit)));
  }

  // --- For tests and simulators: without time passing ---

  /** Every file, in the order of creation. */
  paths(): readonly string[] {
    return [...this.#files.keys()];
  }

  sizeOf(path: string): number {
    return this.#content(path).size;
  }

  /** What a process would read. */
  peek(path: string, offset = 0, length = Number.MAX_SAFE_INTEGER): Uint8Array {
    return this.#content(path).read(offset, length);
  }

  /** Overwrites a part of a file, durably. */
  poke(path: string, offset: number, bytes: Uint8Array): void {
    this.#content(path).overwrite(offset, bytes);
  }

  /** Snapshots all files. The returned function restores them; call it while no node uses the disk. */
  copy(): () => void {
    const files = this.paths().map((path) => [path, this.peek(path).slice()] as const);
    return () => {
      this.#files.clear();
      for (const [path, bytes] of files) {
        const content = new SimulatedContent(0);
        content.overwrite(0, bytes);
        this.#files.set(path, content);
      }
    };
  }

  /** Bytes that all files take. */
  used(): number {
    let bytes = 0;
    for (const content of this.#files.values()) bytes += content.size;
    return bytes;
  }

  // --- Internals ---

  /** Runs an operation that changes the set of files atomically. */
  #changeNames<T>(
    name: "create" | "replace" | "remove",
    done: Done<T>,
    operation: Underway & { check(): DiskError | null; finish(): T; isSynced?: false },
  ): void {
    this.#device.began(operation);
    this.#device.after([this.#device.faults.writeLatency, this.#device.faults.syncLatency], () => {
      if (this.#device.crashesAt(`${name}-begun`)) return;
      this.#device.ended(operation);
      const error = operation.check();
      if (error !== null) {
        done(error);
        return;
      }
      if (operation.isSynced !== false) this.#discarded.clear();
      const value = operation.finish();
      if (!this.#device.crashesAt(`${name}-ended`)) done(null, value);
    });
  }

  /** An operation that changes nothing. */
  #look<T>(path: string, done: Done<T>, answer: () => T | DiskError): void {
    checkPath(path);
    this.#device.after([this.#device.faults.readLatency], () => {
      const result = this.#device.readFault(path) ?? answer();
      if (result instanceof DiskError) done(result);
      else done(null, result);
    });
  }

  #rot(): void {
    const paths = this.paths().filter((path) => this.#content(path).size > 0);
    const path = paths[Math.floor(this.#device.random.next() * paths.length)];
    if (path === undefined) return;
    const offset = Math.floor(this.#device.random.next() * this.#content(path).size);
    this.flipBit(path, offset, Math.floor(this.#device.random.next() * 8));
  }

  #content(path: string): SimulatedContent {
    const content = this.#files.get(path);
    if (content === undefined) throw missing(path);
    return content;
  }
}

const missing = (path: string): DiskError =>
  new DiskError("missing", path, "ENOENT: no such file (simulated)");
