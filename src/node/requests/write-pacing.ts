/**
 * Holds large writes back where they enter the cluster, so that small ones overtake them. In the log or on the
 * way to a peer, nothing could. Only the same caller's later writes to the shard wait with them.
 *
 * They wait for two things: for the pace of the state store while that lags, and for the shard's earlier large
 * writes while small ones are made too. What exceeds `maxWaitingBytes` goes on at once, to the limits of the log.
 */
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock } from "../../core/world.ts";

export interface WritePacingHost {
  readonly clock: Clock;
  readonly maxWaitingBytes: number;
  /** As `StateStore.lag`, but 0 while writes are refused anyway. */
  storeLag(): number;
  /** To the farthest node. */
  roundTrip(): Millis;
}

/** Whatever identifies a caller whose writes keep their order. */
export type Writer = object | number;

const LARGE_BYTES = 4 * 1024;
/** A shard takes a further large write while less than this is in flight, which a small one may wait for. */
const WINDOW_BYTES = 512 * 1024;
/** Between far nodes the window grows, so that 64 MiB a second still pass. */
const WINDOW_BYTES_PER_MS = 64 * 1024;
/** The window applies this long after a small write. Without those, larger batches are cheaper. */
const SMALL_WRITES_LAST_MS: Millis = 1000;
/** If a shard answers no large write in this time, the window opens, so that the waiting ones time out together. */
const STALLED_MS: Millis = 1000;
/** At a lag of 1, large writes pass at 2.5 MiB a second. So the lag seldom reaches that at which the log pauses. */
const PAUSE_PER_BYTE: Millis = 400 / (1024 * 1024);
const MAX_PAUSE_MS: Millis = 1000;
const RETRY_MS: Millis = 10;

interface Write {
  readonly bytes: number;
  readonly writer: Writer;
  /** After this time, `submit` is called out of turn, and has to fail the write. */
  readonly timeout: Millis;
  /** It must call `answered` in the end. */
  readonly submit: (answered: () => void) => void;
}

interface Waiting extends Write {
  readonly since: Millis;
}

class Line {
  waiting: Waiting[] = [];
  /** The number of waiting writes of each writer that has any. */
  readonly writers = new Map<Writer, number>();
  bytesInFlight = 0;
  advancedAt: Millis = 0;
  isDraining = false;
}

export class WritePacing {
  readonly #host: WritePacingHost;
  /** The queues of the shards that have large writes waiting or in flight. */
  readonly #lines = new Map<GroupId, Line>();
  /** A flag, so that small writes need not read the clock. */
  #hasSeenSmall = false;
  #smallUntil: Millis = -Infinity;
  #pausedUntil: Millis = -Infinity;
  #waitingBytes = 0;
  #hasTimer = false;

  constructor(host: WritePacingHost) {
    this.#host = host;
  }

  /** Requests of another node, which may be small writes. */
  noteForwarded(): void {
    this.#hasSeenSmall = true;
  }

  /** A cheap test of whether the write has to go through `admit`. */
  concerns(group: GroupId, bytes: number, writer: Writer): boolean {
    if (bytes >= LARGE_BYTES) return true;
    this.#hasSeenSmall = true;
    return this.#lines.size > 0 && this.#lines.get(group)?.writers.has(writer) === true;
  }

  /** Calls `submit` when the write may go on, which is usually at once. */
  admit(group: GroupId, { bytes, writer, timeout, submit }: Write): void {
    const line = this.#lines.get(group) ?? new Line();
    this.#lines.set(group, line);
    const since = this.#host.clock.now();
    const write = { bytes: bytes >= LARGE_BYTES ? bytes : 0, writer, timeout, submit, since };
    line.waiting.push(write);
    this.#count(line, write, 1);
    this.#drain(group, line);
  }

  #count({ writers }: Line, { bytes, writer }: Write, added: 1 | -1): void {
    this.#waitingBytes += added * bytes;
    const count = (writers.get(writer) ?? 0) + added;
    if (count === 0) writers.delete(writer);
    else writers.set(writer, count);
  }

  #expire(line: Line): void {
    const now = this.#host.clock.now();
    const isOverdue = ({ since, timeout }: Waiting): boolean => now - since >= timeout;
    const overdue = line.waiting.filter(isOverdue);
    if (overdue.length > 0) line.waiting = line.waiting.filter((write) => !isOverdue(write));
    for (const write of overdue) {
      this.#count(line, write, -1);
      write.submit(() => undefined);
    }
  }

  #drain(group: GroupId, line: Line): void {
    if (line.isDraining) return;
    line.isDraining = true;
    while (line.waiting.length > 0 && this.#takesNext(group, line)) {
      const write = line.waiting.shift()!;
      const { bytes, submit } = write;
      this.#count(line, write, -1);
      submit(() => {
        if (bytes === 0) return;
        line.bytesInFlight -= bytes;
        line.advancedAt = this.#host.clock.now();
        // The answer may come from within a replica's step.
        this.#host.clock.defer(() => this.#drain(group, line));
      });
    }
    line.isDraining = false;
    if (line.waiting.length > 0) this.#retryLater();
    else if (line.bytesInFlight === 0 && this.#lines.get(group) === line) this.#lines.delete(group);
  }

  /** If the first write of the line may go on, counts it as in flight. */
  #takesNext(group: GroupId, line: Line): boolean {
    const { bytes } = line.waiting[0]!;
    if (bytes === 0) return true;
    const now = this.#host.clock.now();
    const lag = this.#host.storeLag();
    const isEarly = (lag > 0 && now < this.#pausedUntil) || this.#isWindowFull(line, now);
    if (isEarly && this.#waitingBytes <= this.#host.maxWaitingBytes) return false;
    // Counted from a retry ago, since a pause may be much shorter than that.
    const from = lag > 0 ? Math.max(this.#pausedUntil, now - RETRY_MS) : now;
    if (!isEarly) this.#pausedUntil = from + Math.min(MAX_PAUSE_MS, bytes * PAUSE_PER_BYTE * lag);
    if (line.bytesInFlight === 0) line.advancedAt = now;
    line.bytesInFlight += bytes;
    // Shards take turns.
    if (lag > 0 && this.#lines.delete(group)) this.#lines.set(group, line);
    return true;
  }

  #isWindowFull({ bytesInFlight, advancedAt }: Line, now: Millis): boolean {
    if (this.#hasSeenSmall) this.#smallUntil = now + SMALL_WRITES_LAST_MS;
    this.#hasSeenSmall = false;
    if (now >= this.#smallUntil || now - advancedAt >= STALLED_MS) return false;
    return bytesInFlight >= WINDOW_BYTES + WINDOW_BYTES_PER_MS * this.#host.roundTrip();
  }

  #retryLater(): void {
    if (this.#hasTimer) return;
    this.#hasTimer = true;
    this.#host.clock.setTimer(RETRY_MS, () => {
      this.#hasTimer = false;
      for (const [group, line] of Array.from(this.#lines)) {
        this.#expire(line);
        this.#drain(group, line);
      }
    });
  }
}
