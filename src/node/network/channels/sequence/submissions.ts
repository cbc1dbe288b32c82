/** The messages that are published at this node, until they are committed. They leave in batches, in order. */
import type { Failure } from "../../../../core/reply.ts";
import { type SequenceContext, WINDOW_BYTES } from "./context.ts";
import type { Message } from "./messages.ts";
import { encodeParts, NO_PARTS, type Part, partBytes } from "./parts.ts";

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

export class Submissions {
  /** Of the batches that are not known to be committed. */
  #bytesUnderWay = 0;
  readonly #context: SequenceContext;
  /** Null while no sequencer is known to listen. */
  #send: ((submit: Submit) => void) | null = null;
  #unsent: Submission[] = [];
  #head = 0;
  readonly #batches: Batch[] = [];
  #numbers = 0;
  #round = 0;
  #oldestAtTick = 0;
  #willFlush = false;

  constructor(context: SequenceContext) {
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
    let room = WINDOW_BYTES - this.#bytesUnderWay;
    while (this.#send !== null && room > 0 && this.#head < this.#unsent.length) {
      const batch = this.#nextBatch();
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
      const part = this.#unsent[this.#head++]!;
      parts.push(part);
      bytes += partBytes(part);
    }
    if (2 * this.#head >= this.#unsent.length) {
      this.#unsent = this.#unsent.slice(this.#head);
      this.#head = 0;
    }
    return { number: ++this.#numbers, body: encodeParts(parts, bytes), dones: parts.map(({ done }) => done) };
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
    this.#send?.({ round: this.#round, after, life: this.#context.incarnation, number, body });
  }
}
