/**
 * Takes what the shards' logs publish to the sequence. Every replica keeps the messages until the sequence has them. The
 * node that proposed them and the shard's leader submit them, so a new leader sends what a dead one has not, and the
 * sequence drops the copies. Each submission names the one before it, by which the sequence notices a loss.
 */
import type { GroupId } from "../../../core/ids.ts";
import type { Clock } from "../../../core/world.ts";
import type { Numbered, Publication } from "../../../data/engine/state/publications.ts";
import type { ChannelSequence } from "./sequence/sequence.ts";

const MIB = 1024 * 1024;
/** Beyond this the oldest messages are dropped, other than those that the sequence is working on. */
export const MAX_KEPT_BYTES = 32 * MIB;
/** No more is submitted while the sequence works on so much. */
const MAX_SUBMITTED_BYTES = 256 * MIB;
/** About what its objects take of the heap. */
const BYTES_PER_MESSAGE = 512;

export type OutboxSequence = Pick<ChannelSequence, "submit" | "markOf" | "whenJoined" | "unbrokenSince">;

interface Kept extends Publication {
  readonly bytes: number;
  /** This process has proposed it, or has seen it come while it led. So it is no replay, whatever the clocks say. */
  readonly isFresh: boolean;
}

/** One shard's publications, in their order. */
interface Line {
  readonly group: GroupId;
  readonly waiting: Kept[];
  /** The number of the last one that was added. */
  last: number;
  /** This node submits those up to this number. */
  dueUpTo: number;
}

/** Stands for messages that this node no longer has. If the sequence lacks them too, it tells the subscribers. */
const lost = ({ number, time }: Numbered): Kept => ({
  number,
  time,
  previous: { number, time },
  messages: [],
  bytes: 0,
  isFresh: false,
});

const isDue = ({ waiting, dueUpTo }: Line): boolean => waiting.length > 0 && waiting[0]!.number <= dueUpTo;

const bytesOf = (kept: readonly Kept[]): number => kept.reduce((sum, { bytes }) => sum + bytes, 0);

export class ShardOutbox {
  readonly #clock: Clock;
  readonly #sequence: () => OutboxSequence | null;
  readonly #lines = new Map<GroupId, Line>();
  readonly #startedAt: number;
  #waitingBytes = 0;
  #submittedBytes = 0;
  #isScheduled = false;
  #isJoining = false;

  constructor(clock: Clock, sequence: () => OutboxSequence | null) {
    this.#clock = clock;
    this.#sequence = sequence;
    this.#startedAt = clock.wall();
  }

  /** A replica has applied a batch. `isOwn`: this node has proposed it. */
  add(group: GroupId, publications: readonly Publication[], isOwn: boolean, leads: boolean): void {
    const line = this.#lineOf(group);
    for (const { number, time, previous, messages } of publications) {
      let bytes = 0;
      for (const [channel, message] of messages) bytes += BYTES_PER_MESSAGE + channel.length + message.length;
      const isFresh = isOwn || (leads && time >= this.#startedAt);
      line.waiting.push({ number, time, previous, messages, bytes, isFresh });
      line.last = number;
      this.#waitingBytes += bytes;
    }
    if (isOwn || leads) line.dueUpTo = line.last;
    this.#schedule();
  }

  /** A replica has come to lead. Its state may be from a snapshot or from before a restart, and so lack messages. */
  onLead(group: GroupId, last: Numbered): void {
    const line = this.#lineOf(group);
    if (last.number > line.last) line.waiting.push(lost(last));
    line.dueUpTo = line.last = Math.max(line.last, last.number);
    this.#schedule();
  }

  /** The replica is deleted. */
  forget(group: GroupId): void {
    const waiting = this.#lines.get(group)?.waiting ?? [];
    this.#waitingBytes -= bytesOf(waiting.splice(0));
    this.#lines.delete(group);
  }

  /** Frees what the sequence has, and submits what is due. The node's sweep calls it too, which repeats what has failed. */
  advance(): void {
    const sequence = this.#sequence();
    let isAnyDue = false;
    for (const line of this.#lines.values()) {
      if (line.waiting.length === 0) continue;
      this.#takeUpTo(line, sequence?.markOf(line.group) ?? 0);
      isAnyDue ||= isDue(line);
    }
    if (isAnyDue && sequence !== null && !this.#isJoining) {
      this.#isJoining = true;
      sequence.whenJoined((failure) => {
        this.#isJoining = false;
        if (failure === null) for (const line of this.#lines.values()) this.#submit(sequence, line);
      });
    }
    // A burst that only waits for this node to join is as good as submitted.
    const spare = this.#isJoining ? MAX_SUBMITTED_BYTES - this.#submittedBytes : 0;
    if (this.#waitingBytes > MAX_KEPT_BYTES + spare) this.#trim(MAX_KEPT_BYTES + spare);
  }

  #lineOf(group: GroupId): Line {
    const line = this.#lines.get(group) ?? { group, waiting: [], last: 0, dueUpTo: 0 };
    this.#lines.set(group, line);
    return line;
  }

  /** Subscribers must not be called in the middle of a replica's step. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(() => {
      this.#isScheduled = false;
      this.advance();
    });
  }

  #submit(sequence: OutboxSequence, line: Line): void {
    if (!isDue(line)) return;
    const { group, waiting } = line;
    this.#takeUpTo(line, sequence.markOf(group));
    // The sequence cannot know whether it had what is older, and no subscriber expects that.
    const isOld = ({ time }: Numbered): boolean => time < sequence.unbrokenSince;
    const isReplay = (kept: Kept | undefined): boolean => kept !== undefined && !kept.isFresh && isOld(kept);
    let room = MAX_SUBMITTED_BYTES - this.#submittedBytes;
    const due = this.#takeWhile(line, ({ number, bytes }) => number <= line.dueUpTo && (room -= bytes) >= 0);
    for (const [at, kept] of due.entries()) {
      // The last of the replays still moves the mark, for which a caller may wait.
      if (isReplay(kept) && isReplay(due[at + 1])) continue;
      const { number, previous, bytes } = kept;
      this.#submittedBytes += bytes;
      const place = { group, number, previous: isOld(previous) ? 0 : previous.number };
      sequence.submit(isReplay(kept) ? [] : kept.messages, place, (failure) => {
        this.#submittedBytes -= bytes;
        if (failure === null) {
          if (isDue(line)) this.#schedule();
        } else if (this.#lines.get(group) === line) {
          waiting.splice(waiting.findLastIndex((other) => other.number < number) + 1, 0, kept);
          this.#waitingBytes += bytes;
        }
      });
    }
  }

  #takeUpTo(line: Line, mark: number): void {
    this.#takeWhile(line, ({ number }) => number <= mark);
  }

  #takeWhile({ waiting }: Line, takes: (kept: Kept) => boolean): readonly Kept[] {
    let count = 0;
    while (count < waiting.length && takes(waiting[count]!)) count++;
    const taken = waiting.splice(0, count);
    this.#waitingBytes -= bytesOf(taken);
    return taken;
  }

  /** Drops the oldest of the longest lines, and a little more than it must, so that this is rare. */
  #trim(limit: number): void {
    const bySize = [...this.#lines.values()].map((line) => ({ line, bytes: bytesOf(line.waiting) }));
    let excess = this.#waitingBytes - (limit - MIB);
    for (const { line } of bySize.sort((a, b) => b.bytes - a.bytes)) {
      const dropped = this.#takeWhile(line, ({ bytes }) => {
        const isNeeded = excess > 0;
        if (isNeeded) excess -= bytes;
        return isNeeded;
      });
      if (dropped.length > 0) line.waiting.unshift(lost(dropped.at(-1)!));
    }
  }
}
