/** The messages of one lane of this node, until they are committed. They leave in batches, in order. */
import type { Failure } from "../../../../core/reply.ts";
import type { SequenceContext } from "./context.ts";
import type { Message } from "./messages.ts";
import { encodeParts, encodePiece, NO_PARTS, type Part, partBytes } from "./parts.ts";
import { SendWindow } from "./window.ts";

export type Done = (failure: Failure | null) => void;

interface Submission extends Part {
  readonly done: Done;
}

interface Batch {
  readonly number: number;
  readonly body: Uint8Array;
  readonly dones: readonly Done[];
}

export type Submit = Omit<Message<"submit">, "type" | "term">;

const BATCH_BYTES = 64 << 10;
/** A larger part leaves in pieces, one to a batch. */
const MAX_WHOLE_BYTES = 2 * BATCH_BYTES;

export class Submissions {
  readonly lane: number;
  readonly #window = new SendWindow();
  /** Of the batches that are not known to be committed. */
  #bytesUnderWay = 0;
  readonly #context: SequenceContext;
  /** Null while no sequencer is known to listen. */
  #send: ((submit: Submit) => void) | null = null;
  #unsent: Submission[] = [];
  #head = 0;
  /** What is left of the first unsent part, if pieces of it have been sent. */
  #rest: Uint8Array | null = null;
  readonly #batches: Batch[] = [];
  #numbers = 0;
  #round = 0;
  #oldestAtTick = 0;
  #willFlush = false;

  constructor(context: SequenceContext, lane: number) {
    this.lane = lane;
    this.#context = context;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0 && this.#head === this.#unsent.length;
  }

  add(submission: Submission): void {
    this.#unsent.push(submission);
    this.#flushSoon();
  }

  connect(send: (submit: Submit) => void): void {
    this.#send = send;
    this.#sendAgain();
    this.#flushSoon();
  }

  disconnect(): void {
    this.#send = null;
  }

  onAgain(round: number): void {
    if (round === this.#round) this.#sendAgain();
  }

  /** If the oldest batch has waited for a whole tick, asks whether all have arrived. */
  tick(): void {
    const [oldest] = this.#batches;
    if (oldest?.number === this.#oldestAtTick)
      this.#submit({ number: 0, body: NO_PARTS }, this.#batches.at(-1)!.number);
    this.#oldestAtTick = oldest?.number ?? 0;
  }

  /** The batches up to this number are committed. Their publishers wait for this node's subscribers too. */
  settle(number: number): void {
    while (this.#batches.length > 0 && this.#batches[0]!.number <= number) {
      const { body, dones } = this.#batches.shift()!;
      this.#window.onArrival(body.length, this.#bytesUnderWay, this.#head < this.#unsent.length);
      this.#bytesUnderWay -= body.length;
      this.#flushSoon();
      this.#context.audience.after(() => {
        for (const done of dones) done(null);
      });
    }
  }

  abandon(sent: Failure, unsent: Failure): void {
    const batches = this.#batches.splice(0);
    const waiting = this.#unsent.splice(0).slice(this.#head);
    this.#head = this.#bytesUnderWay = 0;
    this.#rest = null;
    for (const { dones } of batches) for (const done of dones) done(sent);
    for (const { done } of waiting) done(unsent);
  }

  /** What is published in one turn leaves together. */
  #flushSoon(): void {
    if (this.#willFlush || this.#head === this.#unsent.length) return;
    this.#willFlush = true;
    this.#context.clock.defer(() => {
      this.#willFlush = false;
      this.#flush();
    });
  }

  #flush(): void {
    // A node that is alone commits at once, and must still leave room for others in its turn.
    let room = this.#window.bytes - this.#bytesUnderWay;
    while (this.#send !== null && room > 0 && this.#head < this.#unsent.length) {
      const batch =
        partBytes(this.#unsent[this.#head]!) > MAX_WHOLE_BYTES ? this.#nextPiece() : this.#nextBatch();
      this.#dropSent();
      const after = this.#batches.at(-1)?.number ?? 0;
      this.#batches.push(batch);
      this.#bytesUnderWay += batch.body.length;
      room -= batch.body.length;
      this.#submit(batch, after);
    }
  }

  #nextBatch(): Batch {
    const parts: Submission[] = [];
    let bytes = 0;
    while (bytes < BATCH_BYTES && this.#head < this.#unsent.length) {
      const part = this.#unsent[this.#head]!;
      const size = partBytes(part);
      if (size > MAX_WHOLE_BYTES) break;
      parts.push(part);
      bytes += size;
      this.#head++;
    }
    return { number: ++this.#numbers, body: encodeParts(parts, bytes), dones: parts.map(({ done }) => done) };
  }

  #nextPiece(): Batch {
    const part = this.#unsent[this.#head]!;
    const { messages, shard, done } = part;
    const rest = this.#rest ?? encodeParts([part], partBytes(part));
    const isFirst = this.#rest === null;
    const isLast = rest.length <= BATCH_BYTES;
    this.#rest = isLast ? null : rest.subarray(BATCH_BYTES);
    if (isLast) this.#head++;
    const bytes = rest.subarray(0, BATCH_BYTES);
    const body = encodePiece({ count: messages.length, shard, isFirst, isLast, bytes });
    return { number: ++this.#numbers, body, dones: isLast ? [done] : [] };
  }

  #dropSent(): void {
    if (2 * this.#head < this.#unsent.length) return;
    this.#unsent = this.#unsent.slice(this.#head);
    this.#head = 0;
  }

  #sendAgain(): void {
    this.#round++;
    let after = 0;
    for (const batch of this.#batches.slice()) {
      this.#submit(batch, after);
      after = batch.number;
    }
  }

  #submit({ number, body }: Pick<Batch, "number" | "body">, after: number): void {
    this.#send?.({
      round: this.#round,
      lane: this.lane,
      after,
      life: this.#context.incarnation,
      number,
      body,
    });
  }
}
