/**
 * A process's view of its disk: completions are held while the process is paused and dropped once it is
 * killed.
 */
import type { Disk, DiskFile, Done, Store } from "../../core/world.ts";
import { type DurableFile, writeDurably } from "../../io/storage/disk/durable-file.ts";
import type { SimulatedClock } from "../simulated-clock.ts";

/** Passes a result on through the process' gate; what is opened gets a gate too. */
function gated<T>(clock: SimulatedClock, done: Done<T>, wrap?: (value: T) => T): Done<T> {
  return (error, value) => {
    clock.deliver(() => {
      if (error !== null) done(error);
      else if (value === undefined) done(null);
      else done(null, wrap === undefined ? value : wrap(value));
    });
  };
}

/**
 * Called before each I/O effect of the process. It may kill the process and return false, which cancels the
 * effect.
 */
export type Effect = () => boolean;

/** `writesDurably`: its files offer a write and its sync as one operation. */
export function gateDisk(disk: Disk, clock: SimulatedClock, effect: Effect, writesDurably: boolean): Disk {
  const file = (value: DiskFile): DiskFile =>
    (writesDurably ? gateDurableFile : gateFile)(value, clock, effect);
  return {
    create: (path, preallocate, done) => effect() && disk.create(path, preallocate, gated(clock, done, file)),
    write: (folder, files, done) => effect() && disk.write(folder, files, gated(clock, done)),
    open: (path, done) => effect() && disk.open(path, gated(clock, done, file)),
    replace: (path, bytes, done) => effect() && disk.replace(path, bytes, gated(clock, done)),
    readAll: (path, done) => disk.readAll(path, gated(clock, done)),
    readNow: (path, part) => disk.readNow(path, part),
    list: (folder, done) => disk.list(folder, gated(clock, done)),
    remove: (path, done) => effect() && disk.remove(path, gated(clock, done)),
    discard: (path, done) => effect() && disk.discard(path, gated(clock, done)),
    move: (from, to, done) => effect() && disk.move(from, to, gated(clock, done)),
    removeFolder: (folder, done) => effect() && disk.removeFolder(folder, gated(clock, done)),
    free: (done) => disk.free(gated(clock, done)),
    capacity: (done) => disk.capacity(gated(clock, done)),
    openStore: (folder, done) =>
      disk.openStore(
        folder,
        gated(clock, done, (store) => gateStore(store, clock, effect)),
      ),
  };
}

function gateFile(file: DiskFile, clock: SimulatedClock, effect: Effect): DiskFile {
  return {
    write: (bytes, position, done) => effect() && file.write(bytes, position, gated(clock, done)),
    sync: (done) => effect() && file.sync(gated(clock, done)),
    read: (position, length, done) => file.read(position, length, gated(clock, done)),
    size: (done) => file.size(gated(clock, done)),
    truncate: (length, done) => effect() && file.truncate(length, gated(clock, done)),
    close: (done) => file.close(gated(clock, done)),
  };
}

function gateDurableFile(file: DiskFile, clock: SimulatedClock, effect: Effect): DurableFile {
  return {
    ...gateFile(file, clock, effect),
    writeDurable: (bytes, position, done) =>
      effect() && writeDurably(file, bytes, position, gated(clock, done)),
  };
}

function gateStore(store: Store, clock: SimulatedClock, effect: Effect): Store {
  return {
    get: (key) => store.get(key),
    write: (operations, done) => effect() && store.write(operations, gated(clock, done)),
    range: (range, done) => store.range(range, gated(clock, done)),
    clear: (from, to, done) => effect() && store.clear(from, to, gated(clock, done)),
    sizeOf: (from, to, done) => store.sizeOf!(from, to, gated(clock, done)),
    snapshot: () => store.snapshot(),
    get isStuck() {
      return store.isStuck === true;
    },
    onDamaged: (listener) => store.onDamaged?.((error) => clock.deliver(() => listener(error))),
    close: (done) => store.close(gated(clock, done)),
  };
}
