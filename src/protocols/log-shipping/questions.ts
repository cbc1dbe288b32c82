/**
 * Reads that wait for another replica's commit index. One question is in flight at a time, and reads that
 * arrive meanwhile share the next one.
 */
import type { NodeId, RequestId, WriteId } from "../../core/ids.ts";
import type { Outlet } from "../ordered/outbox.ts";
import type { MessageOf, ShippingVocabulary } from "./messages.ts";

interface Asker {
  readonly term: number;
  readonly out: Outlet<ShippingVocabulary>;
}

interface Asked {
  readonly question: number;
  readonly ids: readonly RequestId[];
}

export class Questions {
  /** Counts the incarnations that have asked questions. An answer to an earlier incarnation may be stale. */
  incarnation: number;
  /** The write that makes this incarnation durable; null until its first question. */
  #incarnationWrite: WriteId | null = null;
  #last = 0;
  #asked: Asked | null = null;
  #waiting: RequestId[] = [];

  constructor(incarnation: number) {
    this.incarnation = incarnation;
  }

  /** Whether any read is waiting. */
  get areAny(): boolean {
    return this.#asked !== null || this.#waiting.length > 0;
  }

  /** Whether a question is unanswered. */
  get areOpen(): boolean {
    return this.#asked !== null;
  }

  add(id: RequestId): void {
    this.#waiting.push(id);
  }

  /** Removes and returns all waiting reads. */
  takeAll(): readonly RequestId[] {
    const ids = [...(this.#asked?.ids ?? []), ...this.#waiting];
    this.#asked = null;
    this.#waiting = [];
    return ids;
  }

  /** Abandons the open question, as a different replica may have to be asked. */
  beginAnew(): void {
    this.#waiting = [...this.takeAll()];
  }

  /** Sends a question, unless one is in flight. */
  ask(r: Asker, of: NodeId): void {
    if (this.#asked !== null || this.#waiting.length === 0) return;
    if (this.#incarnationWrite === null) {
      this.incarnation++;
      this.#incarnationWrite = r.out.record({ type: "incarnation", incarnation: this.incarnation });
    }
    this.#asked = { question: ++this.#last, ids: this.#waiting };
    this.#waiting = [];
    this.repeat(r, of);
  }

  /** Resends the unanswered question. */
  repeat(r: Asker, of: NodeId): void {
    if (this.#asked === null) return;
    const { term } = r;
    const message = {
      type: "question",
      term,
      incarnation: this.incarnation,
      question: this.#asked.question,
    } as const;
    r.out.sendAfterWrite(of, message, this.#incarnationWrite!);
  }

  /** Returns the reads that this answer serves; none if it belongs to another question. */
  answered({ incarnation, question }: MessageOf<"answer">): readonly RequestId[] {
    const asked = this.#asked;
    if (asked === null || incarnation !== this.incarnation || question !== asked.question) return [];
    this.#asked = null;
    return asked.ids;
  }
}
