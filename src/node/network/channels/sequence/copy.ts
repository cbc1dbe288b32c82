/** A node's copy of the sequence: takes pages of entries, gives them to others, and delivers what is committed. */
import { nodeId } from "../../../../core/ids.ts";
import { Assembly } from "./assembly.ts";
import type { SequenceContext } from "./context.ts";
import { type Entry, type Message, OPENING, type Standing, type Summary } from "./messages.ts";
import { type Piece, readParts, readPiece, type ShardNumber } from "./parts.ts";
import { Tail } from "./tail.ts";

export type Page = Message<"append" | "reset">;

/** Typed clients tell duplicates by a publisher's numbers. Here all messages are numbered together. */
const ONE_PUBLISHER = nodeId(1);

export class SequenceCopy {
  tail = new Tail(0, 0);
  summary: Summary = { origins: new Map(), marks: new Map(), unbrokenSince: 0, messages: 0 };
  commit = 0;
  /** The subscribers have the entries up to here. */
  heard = 0;
  /** The entries up to here are those of the present sequencer. Null: nothing is known yet. */
  match: number | null = null;
  isEmpty = true;
  readonly assembly: Assembly;
  readonly #context: SequenceContext;
  readonly #onProgress: () => void;
  /** The sequencer's last index when this copy began to follow it. */
  #joinsAt = Infinity;
  #hasEverJoined = false;
  #resets = 0;

  /** `onProgress`: `commit` or `heard` has changed. */
  constructor(context: SequenceContext, onProgress: () => void) {
    this.#context = context;
    this.assembly = new Assembly(context.clock);
    this.#onProgress = onProgress;
  }

  /** From here on the subscribers get every message, or are told. */
  get hasJoined(): boolean {
    return this.commit >= this.#joinsAt;
  }

  get standing(): Standing {
    const { isEmpty, hasJoined: remembers, commit, tail } = this;
    const { last } = tail;
    return {
      isEmpty,
      remembers,
      last,
      lastTerm: tail.termAt(last)!,
      commit,
      commitTerm: tail.termAt(commit)!,
    };
  }

  /** A new term begins, whose sequencer may have other entries beyond the commit. */
  forgetMatch(): void {
    this.match = null;
    if (!this.hasJoined) this.#joinsAt = Infinity;
  }

  /** Adds the first entry of this node's own term. */
  open(entry: Entry): void {
    this.isEmpty = false;
    this.add(entry);
    if (!this.hasJoined) this.#joinsAt = this.tail.last;
  }

  add(entry: Entry): void {
    this.tail.add(entry, this.#context.clock.now());
  }

  /** Whether a node that stands there can go on with the entries after its commit. */
  continues({ isEmpty, commit, commitTerm }: Standing): boolean {
    return !isEmpty && this.tail.termAt(commit) === commitTerm;
  }

  /** For a node that cannot go on. */
  reset(term: number): Message<"reset"> {
    const { commit: index, summary } = this;
    return { type: "reset", term, index, indexTerm: this.tail.termAt(index)!, summary };
  }

  /** The entries after `previous`, which must be in the tail, until they amount to so many `bytes`. */
  page(term: number, round: number, previous: number, bytes: number): Message<"append"> {
    const { tail, commit } = this;
    const entries: Entry[] = [];
    for (let at = previous; at < tail.last && tail.bytes(previous, at) < bytes; at++)
      entries.push(tail.at(at + 1));
    const previousTerm = tail.termAt(previous)!;
    return {
      type: "append",
      term,
      round,
      previous,
      previousTerm,
      commit,
      end: tail.last,
      entries,
    };
  }

  /** False: an earlier page is missing. `joins`: the sender is the sequencer. */
  take(page: Page, joins: boolean): boolean {
    if (page.type === "reset") {
      if (this.match === null || page.index > this.match) this.#install(page);
      return true;
    }
    const { previous, previousTerm, entries } = page;
    const { tail } = this;
    if (this.isEmpty || (previous > (this.match ?? -1) && tail.termAt(previous) !== previousTerm))
      return false;
    for (const [at, entry] of entries.entries()) {
      const index = previous + 1 + at;
      if (index <= this.commit || tail.termAt(index) === entry.term) continue;
      tail.dropFrom(index);
      this.add(entry);
    }
    this.match = Math.max(this.match ?? 0, previous + entries.length);
    if (joins && this.#joinsAt === Infinity) this.#joinsAt = page.end;
    this.commitUpTo(Math.min(page.commit, this.match));
    return true;
  }

  commitUpTo(index: number): void {
    const resets = this.#resets;
    while (this.commit < index) {
      const applied = ++this.commit;
      this.#apply(this.tail.at(applied));
      this.#hasEverJoined ||= this.hasJoined;
      this.#context.audience.after(() => {
        if (resets === this.#resets) this.heard = applied;
        this.#onProgress();
      });
      if (this.heard < applied) this.#onProgress();
    }
  }

  #install({ index, indexTerm, summary }: Message<"reset">): void {
    this.#miss(Math.max(0, summary.messages - this.summary.messages));
    this.tail = new Tail(index, indexTerm);
    this.summary = summary;
    this.assembly.reset(summary);
    this.commit = this.heard = this.match = index;
    this.isEmpty = false;
    this.#joinsAt = Infinity;
    this.#resets++;
    this.#onProgress();
  }

  #apply(entry: Entry): void {
    const { origin, life, number, body } = entry;
    const { summary } = this;
    if (origin === OPENING) {
      if (number === 0) return;
      summary.unbrokenSince = number;
      this.#miss(0);
      return;
    }
    // A batch is submitted again to each new sequencer, until its node has seen it committed.
    const last = summary.origins.get(origin);
    if (last?.life === life && number <= last.number) return;
    const piece = readPiece(body);
    summary.origins.set(origin, { life, number, isMidway: piece?.isLast === false });
    const parts = piece === null ? body : this.assembly.add(entry, piece);
    if (parts !== null) readParts(parts, this.#admits, this.#deliver);
    else if (piece!.isLast) this.#skip(piece!);
  }

  /** The summary must become what it is at the nodes that have all pieces. */
  #skip({ shard, count }: Piece): void {
    if (shard !== null && !this.#admits(shard)) return;
    this.summary.messages += count;
    this.#miss(count);
  }

  /** Several replicas may submit the messages of a shard. */
  readonly #admits = ({ group, number, previous }: ShardNumber): boolean => {
    const { marks } = this.summary;
    const mark = marks.get(group) ?? 0;
    if (number <= mark) return false;
    if (previous > mark) this.#miss(1);
    marks.set(group, number);
    return true;
  };

  readonly #deliver = (channel: Uint8Array, message: Uint8Array): void => {
    const { summary } = this;
    const position = { node: ONE_PUBLISHER, since: summary.unbrokenSince, number: ++summary.messages };
    this.#context.audience.deliver(channel, message, position);
  };

  /** Before this node has joined, nobody was promised anything. */
  #miss(count: number): void {
    if (this.#hasEverJoined) this.#context.audience.miss(count);
  }
}
