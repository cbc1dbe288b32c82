/**
 * The data directory on the real file system. Every change of a name is made durable by syncing its folder
 * too: on Linux the sync of a file says nothing about the entry that names it.
 */
import * as fs from "node:fs";
import { dirname, join, sep } from "node:path";
import { callbackify } from "node:util";
import { DiskError } from "../../../core/world.ts";
import type { Disk, DiskFile, Done, FilePart, FileWrite, Store } from "../../../core/world.ts";
import { isHeldByOthers } from "../../world/platform/files.ts";
import { renameThen } from "../../world/platform/rename.ts";
import { type Volume, volumeOf } from "../../world/platform/volume.ts";
import { descriptorLimit, valueDescriptors } from "../descriptors.ts";
import { PRIVATE_FOLDER } from "../private.ts";
import { diskError } from "./disk-errors.ts";
import { closeAndRemove, createZeros, syncFolder, syncFolders, writeWhole } from "./new-files.ts";
import { NodeFile } from "./node-file.ts";
import { OpenFiles } from "./open-files.ts";
import { WritePace } from "./write-pace.ts";
import { writeFiles } from "./written-files.ts";
import { OperationQueue } from "./operation-queue.ts";
import { checkPath } from "./paths.ts";

export interface NodeDiskOptions {
  /** Opens the ordered store in a folder that exists; `path` is absolute. */
  readonly openStore: (
    path: string,
    done: Done<Store>,
    reports: { readonly onProgress: (waitingFor: string) => void },
  ) => void;
}

/** The suffix of the file that `replace` writes first. One left by a crash is overwritten next time. */
const TEMPORARY = ".tmp";

const writeAll = callbackify(writeFiles);
const measureVolume = callbackify(volumeOf);

export class NodeDisk implements Disk {
  readonly #syncedPace = new WritePace();
  /** For the writes of `write`, which only reach the page cache. */
  readonly #cachedPace = new WritePace();
  readonly #root: string;
  readonly #openFiles: OpenFiles;
  readonly #openStore: NodeDiskOptions["openStore"];
  /** Folders known to exist. */
  readonly #folders = new Set<string>();
  /** Files that `write` has made durable with their names. An earlier process may have died before it did so. */
  readonly #named = new Set<string>();
  /** One `replace` of a file at a time: they share the temporary file. */
  readonly #replacing = new Map<string, OperationQueue>();

  /** `root` is absolute; it is created when the first file is. */
  constructor(root: string, options: NodeDiskOptions) {
    this.#root = root;
    this.#openFiles = new OpenFiles((path) => this.#resolve(path), valueDescriptors(descriptorLimit()));
    this.#openStore = options.openStore;
  }

  create(path: string, preallocate: number, done: Done<DiskFile>): void {
    const full = this.#resolve(path);
    this.#ensureFolder(dirname(full), (folderError) => {
      if (folderError !== null) {
        done(folderError);
        return;
      }
      // Check free space first: finding out by filling the disk would briefly starve all other writers.
      this.free((freeError, free) => {
        if (freeError !== null) done(freeError);
        else if (free! < preallocate) {
          done(new DiskError("full", full, `needs ${preallocate} bytes, the volume has ${free!} left`));
        } else {
          createZeros(full, preallocate, (error, descriptor) => {
            if (error !== null) done(error);
            else {
              syncFolder(dirname(full), (syncFailure) => {
                if (syncFailure === null)
                  done(null, new NodeFile(full, descriptor!, this.#syncedPace, preallocate));
                else closeAndRemove(full, descriptor!, syncFailure, done);
              });
            }
          });
        }
      });
    });
  }

  write(folder: string, files: readonly FileWrite[], done: Done): void {
    const full = this.#resolve(folder);
    const paths = files.map(({ name }) => join(full, name));
    this.#ensureFolder(full, (folderError) => {
      if (folderError !== null) return done(folderError);
      writeAll(full, files, this.#cachedPace, (_, failure) => {
        if (failure !== null || paths.every((path) => this.#named.has(path))) return done(failure);
        syncFolder(full, (error) => {
          if (error === null) for (const path of paths) this.#named.add(path);
          done(error);
        });
      });
    });
  }

  open(path: string, done: Done<DiskFile>): void {
    const full = this.#resolve(path);
    fs.open(full, fs.constants.O_RDWR, (cause, descriptor) => {
      if (cause !== null) done(diskError(full, cause));
      else done(null, new NodeFile(full, descriptor, this.#syncedPace));
    });
  }

  replace(path: string, bytes: Uint8Array, done: Done): void {
    const full = this.#resolve(path);
    let queue = this.#replacing.get(full);
    if (queue === undefined) {
      queue = new OperationQueue();
      this.#replacing.set(full, queue);
    }
    queue.run((next) => {
      this.#replaceNow(full, bytes, (error) => {
        next();
        if (queue.idle) this.#replacing.delete(full);
        done(error);
      });
    });
  }

  /** Closes its files and awaits every `replace`, so that the directory can be left to another process. */
  release(done: () => void): void {
    this.#openFiles.closeAll();
    const busy = [...this.#replacing.values()].find((queue) => !queue.idle);
    if (busy === undefined) return done();
    busy.run((next) => {
      next();
      // After the callback of the last `replace`, which may start another.
      queueMicrotask(() => this.release(done));
    });
  }

  readAll(path: string, done: Done<Uint8Array>): void {
    const full = this.#resolve(path);
    fs.readFile(full, (cause, bytes) => {
      if (cause !== null) done(diskError(full, cause));
      else done(null, new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength));
    });
  }

  readNow(path: string, part?: FilePart): Uint8Array {
    try {
      return part === undefined ? fs.readFileSync(this.#resolve(path)) : this.#openFiles.read(path, part);
    } catch (cause) {
      throw diskError(this.#resolve(path), cause as NodeJS.ErrnoException);
    }
  }

  list(folder: string, done: Done<readonly string[]>): void {
    const full = this.#resolve(folder);
    fs.readdir(full, (cause, names) => {
      if (cause === null) done(null, names.filter((name) => !name.endsWith(TEMPORARY)).sort());
      else if (cause.code === "ENOENT") done(null, []);
      else done(diskError(full, cause));
    });
  }

  discard(path: string, done: Done): void {
    this.#openFiles.close(path);
    const full = this.#resolve(path);
    this.#named.delete(full);
    fs.unlink(full, (cause) => {
      if (cause === null || cause.code === "ENOENT") done(null);
      else
        done(isHeldByOthers(cause) ? new DiskError("locked", full, cause.message) : diskError(full, cause));
    });
  }

  remove(path: string, done: Done): void {
    this.#openFiles.close(path);
    const full = this.#resolve(path);
    this.#named.delete(full);
    fs.unlink(full, (cause) => {
      if (cause === null) syncFolder(dirname(full), done);
      else if (cause.code === "ENOENT") done(null);
      else done(diskError(full, cause));
    });
  }

  move(from: string, to: string, done: Done): void {
    const [source, target] = [this.#resolve(from), this.#resolve(to)];
    this.#forgetFolder(source);
    this.#ensureFolder(dirname(target), (folderError) => {
      if (folderError !== null) {
        done(folderError);
        return;
      }
      renameThen(source, target, (cause) => {
        if (cause?.code === "ENOENT") done(null);
        else if (cause !== null) done(diskError(source, cause));
        else {
          // Sync the new name first, so that a crash in between leaves two names rather than none.
          syncFolder(dirname(target), (error) => {
            if (error !== null) done(error);
            else syncFolder(dirname(source), done);
          });
        }
      });
    });
  }

  removeFolder(folder: string, done: Done): void {
    const full = this.#resolve(folder);
    this.#forgetFolder(full);
    fs.rm(full, { recursive: true, force: true }, (cause) => {
      if (cause !== null) done(diskError(full, cause));
      else syncFolder(dirname(full), done);
    });
  }

  free(done: Done<number>): void {
    this.#measure("freeBytes", done);
  }

  capacity(done: Done<number>): void {
    this.#measure("totalBytes", done);
  }

  openStore(
    folder: string,
    done: Done<Store>,
    onProgress: (waitingFor: string) => void = () => undefined,
  ): void {
    const full = this.#resolve(folder);
    this.#ensureFolder(full, (error) => {
      if (error !== null) done(error);
      else this.#openStore(full, done, { onProgress });
    });
  }

  #measure(figure: keyof Volume, done: Done<number>): void {
    measureVolume(this.#root, (cause, volume) => {
      if (cause !== null) done(diskError(this.#root, cause));
      else done(null, volume[figure]);
    });
  }

  #resolve(path: string): string {
    checkPath(path);
    return join(this.#root, path);
  }

  #replaceNow(full: string, bytes: Uint8Array, done: Done): void {
    const temporary = full + TEMPORARY;
    this.#ensureFolder(dirname(full), (folderError) => {
      if (folderError !== null) {
        done(folderError);
        return;
      }
      writeWhole(temporary, bytes, (writeError) => {
        if (writeError !== null) {
          // Do not leave a partial copy on a full disk.
          fs.unlink(temporary, () => done(writeError));
          return;
        }
        renameThen(temporary, full, (cause) => {
          if (cause !== null) done(diskError(full, cause));
          else syncFolder(dirname(full), done);
        });
      });
    });
  }

  #forgetFolder(folder: string): void {
    this.#openFiles.closeAll();
    this.#named.clear();
    for (const known of this.#folders)
      if (known === folder || known.startsWith(folder + sep)) this.#folders.delete(known);
  }

  #ensureFolder(folder: string, done: Done): void {
    if (this.#folders.has(folder)) {
      done(null);
      return;
    }
    fs.mkdir(folder, { recursive: true, mode: PRIVATE_FOLDER }, (cause, first) => {
      if (cause !== null) {
        done(diskError(folder, cause));
        return;
      }
      const finish: Done = (error) => {
        if (error === null) this.#folders.add(folder);
        done(error);
      };
      if (first === undefined) finish(null);
      else syncFolders(dirname(folder), dirname(first), finish);
    });
  }
}
