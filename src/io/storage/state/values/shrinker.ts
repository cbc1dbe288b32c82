/**
 * Gives the space of free slots back to the disk. A *round* goes through the list, and moves the last values of each
 * file into its free slots. The free ends of the files are then cut off.
 */
import type { Millis } from "../../../../core/replication/machine.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Done, StoreOperation, TimerHandle } from "../../../../core/world.ts";
import { type Demand, Pacer } from "../../pacer.ts";
import { successor } from "../keys.ts";
import type { BackgroundHost } from "./background.ts";
import { isSlot } from "./reference.ts";
import type { SlotFile } from "./slot-file.ts";
import { LIST_START, type Listed } from "./value-list.ts";

const PERIOD: Millis = 1000;
/** Free slots may take this share of what the used ones take, apart from those that writes are about to need. */
const MAX_FREE_SHARE = 1 / 4;
/** Writes need no more free slots than the values that wait to be flushed. */
const MAX_NEEDED_BYTES = 64 * 1024 * 1024;
/** Bounds what a step moves, apart from its last value. */
const STEP_BYTES = 2 * 1024 * 1024;

export class Shrinker {
  readonly #host: BackgroundHost;
  readonly #steps: Pacer;
  #timer: TimerHandle | null = null;
  #isBusy = false;

  constructor(host: BackgroundHost, demand: Readonly<Demand>) {
    this.#host = host;
    this.#steps = new Pacer(host.clock, demand);
  }

  /** Call it when slots have become free, or the volume's room may have changed. */
  wake(): void {
    if (this.#timer !== null || this.#isBusy || this.#host.isStopped()) return;
    this.#timer = this.#host.clock.setTimer(PERIOD, () => {
      this.#timer = null;
      this.#look();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #look(): void {
    const { slots } = this.#host;
    const files = [...slots.files.values()];
    const needed = slots.bytesOf(({ takenLately }) => takenLately);
    const allowed = MAX_FREE_SHARE * slots.bytesOf(({ used }) => used) + Math.min(needed, MAX_NEEDED_BYTES);
    const isDue = slots.bytesOf(({ free }) => free) > Math.max(0, Math.min(allowed, this.#host.room()));
    const toTrim = files.filter(({ takenLately }) => isDue || takenLately === 0);
    for (const file of files) file.takenLately = 0;
    const ended: Done = (error) => {
      this.#isBusy = false;
      if (error !== null) this.#host.failUnlessShort(error);
      if (isDue || needed > 0) this.wake();
    };
    this.#isBusy = true;
    this.#trim(toTrim, (error) => {
      const moves = error === null && isDue && files.some(({ hasValuesToMove }) => hasValuesToMove);
      if (moves) this.#round(LIST_START, ended);
      else ended(error);
    });
  }

  #trim(files: readonly SlotFile[], done: Done): void {
    const [file, ...others] = files.filter(({ end, count }) => end < count);
    if (file === undefined) return done(null);
    this.#host.betweenWrites(
      (trimmed) => this.#host.slots.trim(file, trimmed),
      (error) => (error === null ? this.#trim(others, done) : done(error)),
    );
  }

  #round(from: Uint8Array, done: Done): void {
    this.#steps.run((finish, records) =>
      this.#host.betweenWrites<Uint8Array | null>(
        (moved) => this.#step(from, records, moved),
        (error, next) => {
          finish();
          if (error !== null) done(error);
          else if (next === null) this.#trim([...this.#host.slots.files.values()], done);
          else this.#round(next!, done);
        },
      ),
    );
  }

  /** Answers with the key at which the next step begins. */
  #step(from: Uint8Array, limit: number, done: Done<Uint8Array | null>): void {
    const { list, slots } = this.#host;
    list.read(from, limit, (error, page) => {
      if (error !== null) return done(error);
      const moved: Listed[] = [];
      let { next } = page!;
      let bytes = 0;
      for (const each of page!.entries) {
        const { reference } = each;
        if (!isSlot(reference) || reference.slot < slots.fileOf(reference).used) continue;
        moved.push(each);
        bytes += reference.length;
        if (bytes < STEP_BYTES) continue;
        next = successor(each.key);
        break;
      }
      if (moved.length === 0) done(null, next);
      else this.#move(moved, (failure) => (failure === null ? done(null, next) : done(failure)));
    });
  }

  #move(moved: readonly Listed[], done: Done): void {
    const { pages } = this.#host;
    const damage = this.#differenceOf(moved);
    if (damage !== null) return done(damage);
    pages.readValues(
      moved.map(({ reference }) => reference),
      (error, values) => {
        if (error !== null) return done(error);
        const operations = moved.map(({ key }, i): StoreOperation => ({
          type: "put",
          key,
          value: values![i]!,
        }));
        this.#host.move(operations, true, done);
      },
    );
  }

  /** Checks VS5, without which a move would bring back an older value. */
  #differenceOf(moved: readonly Listed[]): DiskError | null {
    const { store, references } = this.#host;
    try {
      const areEqual = moved.every(({ key, reference }) => {
        const stored = store.get(key);
        return stored !== undefined && references.decode(stored)?.serial === reference.serial;
      });
      return areEqual
        ? null
        : new DiskError("corrupt", "state", "the list of values differs from the records");
    } catch (error) {
      if (error instanceof DiskError) return error;
      throw error;
    }
  }
}
