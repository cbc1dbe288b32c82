/** Backups in a directory, which only its owner may read. */
import { randomUUID } from "node:crypto";
import { access, mkdir, open, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join, posix, sep } from "node:path";
import { syncFolder } from "../../../io/world/platform/files.ts";
import { rename } from "../../../io/world/platform/rename.ts";
import { inParallel } from "../attempts.ts";
import { unlessMissing } from "../errors.ts";
import { withFolderLock } from "./folder-lock.ts";
import type { Appender, ByteRange, Entry, LockedWork, Storage } from "./storage.ts";

async function readRange(path: string, { offset, length }: ByteRange): Promise<Buffer> {
  const file = await open(path, "r");
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, offset);
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

export class Folder implements Storage {
  readonly place: string;
  readonly width = 4;
  readonly #isDurable: boolean;

  constructor(directory: string, isDurable = true) {
    this.place = directory;
    this.#isDurable = isDurable;
  }

  placeOf(name: string): string {
    return join(this.place, name);
  }

  read(name: string, range?: ByteRange): Promise<Buffer | null> {
    const path = this.placeOf(name);
    return unlessMissing(range === undefined ? readFile(path) : readRange(path, range));
  }

  async check(name: string): Promise<"missing" | "present"> {
    return (await unlessMissing(access(this.placeOf(name)))) === null ? "missing" : "present";
  }

  /** Also yields the names of folders. */
  async *namesIn(folder: string): AsyncGenerator<string> {
    for (const name of (await unlessMissing(readdir(this.placeOf(folder), { recursive: true }))) ?? [])
      yield `${folder}/${name.replaceAll(sep, "/")}`;
  }

  async entries(prefix: string, pattern: RegExp): Promise<Entry[]> {
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    const entries: Entry[] = [];
    for (const file of (await unlessMissing(readdir(this.placeOf(folder)))) ?? []) {
      const name = folder + file;
      if (!name.startsWith(prefix) || !pattern.test(name)) continue;
      const stats = await unlessMissing(stat(this.placeOf(name)));
      if (stats !== null) entries.push({ name, size: stats.size, ageMs: Date.now() - stats.mtimeMs });
    }
    return entries;
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const path = this.placeOf(name);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    const unfinished = `${path}.${randomUUID()}.part`;
    try {
      await writeFile(unfinished, bytes, { flag: "wx", mode: 0o600, flush: this.#isDurable });
      await rename(unfinished, path);
    } catch (error) {
      await rm(unfinished, { force: true });
      throw error;
    }
  }

  /** Truncating sets the time, by the clock of the file's server. */
  touch(name: string): Promise<void> {
    return writeFile(this.placeOf(name), "", { mode: 0o600 });
  }

  async beginAppending(name: string): Promise<Appender> {
    await this.write(name, new Uint8Array(0));
    await this.sync([name]);
    const file = await open(this.placeOf(name), "a");
    return {
      append: (bytes) => file.appendFile(bytes),
      commit: async (bytes) => {
        if (this.#isDurable) await file.datasync();
        await file.appendFile(bytes);
        if (this.#isDurable) await file.datasync();
      },
      close: () => file.close(),
    };
  }

  remove(name: string): Promise<void> {
    return rm(this.placeOf(name), { force: true });
  }

  /** Syncs the folders that lead to the files, since any of them may be new. */
  async sync(names: readonly string[]): Promise<void> {
    if (!this.#isDurable) return;
    const folders = new Set<string>();
    for (const name of names)
      for (let folder = posix.dirname(name); !folders.has(folder); folder = posix.dirname(folder))
        folders.add(folder);
    await inParallel([...folders], this.width, (folder) => syncFolder(this.placeOf(folder)));
  }

  /** An unfinished file has a name like any other. */
  async removeUnfinished(): Promise<void> {}

  async withLock<T>(work: LockedWork<T>): Promise<T> {
    await mkdir(this.placeOf("chunks"), { recursive: true, mode: 0o700 });
    return withFolderLock(this.place, work);
  }
}
