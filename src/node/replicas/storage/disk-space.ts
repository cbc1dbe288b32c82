/**
 * Monitors the volume's free space, so that the disk never gets too full to delete: deleting first takes
 * space in the log and the state store. Below the reserve, only operations that free space are accepted.
 */
import { untilNextPeriod } from "../../../core/algorithms/periods.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock, Disk, Logger } from "../../../core/world.ts";
import type { Ballast } from "./ballast.ts";
import { SpaceTrend } from "./space-trend.ts";

/** The polling interval while free space is far above the reserve. */
const FAR_POLL_MS: Millis = 2000;
const NEAR_POLL_MS: Millis = 100;
/** Reclaiming space takes some space itself, so it is rate-limited. */
const RELIEF_INTERVAL_MS: Millis = 1000;
/** With plenty of room, the ballast is not worth slowing down a start, or a node that lives only briefly. */
const BALLAST_AFTER_MS: Millis = 60_000;

export interface SpaceHost {
  readonly ballast: Pick<Ballast, "bytes" | "keep" | "release">;
  /** Bytes that only deletions may use. */
  reserve(): number;
  /** Relief begins this many bytes above the reserve, so that waste does not stop a copy. */
  readonly reliefMargin: number;
  /** Reclaims wasted space. Called repeatedly while the disk is low, or nearly so. */
  relieve(): void;
  /** Called after each poll. `untilRelief` is negative once relief is due. */
  onMeasured(free: number, untilRelief: number): void;
  /** Bytes that log and store have taken since they were opened. */
  written(): number;
  /** Log or store have been refused a write for lack of room. */
  isBlocked(): boolean;
  /** Called after each poll that finds the free space near the reserve, and after the first that does not. */
  onNear(): void;
}

export class DiskSpace {
  readonly trend = new SpaceTrend();
  readonly #clock: Clock;
  readonly #disk: Pick<Disk, "free">;
  readonly #logger: Logger;
  readonly #host: SpaceHost;
  readonly #startedAt: Millis;
  #isLow = false;
  #wasNear = false;
  /** `SpaceHost.written` when `#free` was asked for. */
  #writtenAtPoll = 0;
  #free: number | null = null;
  #relievedAt: Millis = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(clock: Clock, disk: Pick<Disk, "free">, logger: Logger, host: SpaceHost) {
    this.#clock = clock;
    this.#disk = disk;
    this.#logger = logger;
    this.#host = host;
    this.#startedAt = clock.now();
    this.#poll();
  }

  /** Bytes above the reserve at this moment, as far as this node's own writes go; negative below it. */
  get room(): number {
    if (this.#free === null) return Infinity;
    return this.#free - (this.#host.written() - this.#writtenAtPoll) - this.#host.reserve();
  }

  get isLow(): boolean {
    return this.#isLow;
  }

  /** Bytes on the volume; null while it is not known. */
  get free(): number | null {
    return this.#free;
  }

  stop(): void {
    this.#stopped = true;
  }

  #poll(): void {
    if (this.#stopped) return;
    const written = this.#host.written();
    this.#disk.free((error, free = 0) => {
      if (this.#stopped) return;
      this.#free = error === null ? free : null;
      if (error === null) this.trend.note(this.#clock.now(), free);
      this.#writtenAtPoll = written;
      const reserve = this.#host.reserve();
      // If the disk does not report its free space, a failing write will reveal it.
      const isLow = error === null && free < reserve;
      if (isLow !== this.#isLow) this.#logChange(isLow, free, reserve);
      this.#isLow = isLow;
      const untilRelief = free - reserve - this.#host.reliefMargin;
      if (error === null) this.#host.onMeasured(free, untilRelief);
      if (error === null && untilRelief < 0) this.#relieve();
      const isFar = error !== null || free > 10 * reserve;
      if (!isFar || (this.#wasNear && error === null)) this.#host.onNear();
      this.#wasNear = !isFar;
      if (error === null) this.#adjustBallast(free, reserve, isFar);
      const delay = isFar ? untilNextPeriod(FAR_POLL_MS, this.#clock.wall()) : NEAR_POLL_MS;
      this.#clock.setTimer(delay, () => this.#poll());
    });
  }

  #adjustBallast(free: number, reserve: number, isFar: boolean): void {
    const { ballast } = this.#host;
    // The ballast is given up only when writes are refused and hardly any space is left.
    if (free < 2 * ballast.bytes && this.#host.isBlocked()) ballast.release();
    else if (
      free > reserve + 2 * ballast.bytes &&
      (!isFar || this.#clock.now() - this.#startedAt > BALLAST_AFTER_MS)
    )
      ballast.keep();
  }

  #relieve(): void {
    const now = this.#clock.now();
    if (now - this.#relievedAt < RELIEF_INTERVAL_MS) return;
    this.#relievedAt = now;
    this.#host.relieve();
  }

  #logChange(isLow: boolean, free: number, reserve: number): void {
    if (isLow) {
      this.#logger.warn({ free, reserve }, "the disk is nearly full: accepting only deletions");
    } else this.#logger.info({ free }, "the disk has free space again: accepting writes");
  }
}
