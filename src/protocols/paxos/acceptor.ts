/** The acceptor: answers proposers, including this node's own. Rules A1 to A5 of SPEC.md. */
import type { NodeId } from "../../core/ids.ts";
import { type Ballot, compare, isSame, NO_BALLOT, successor } from "./ballot.ts";
import {
  type Answer,
  heapOf,
  type Listing,
  type Question,
  type Slot,
  type Tag,
  type Value,
} from "./messages.ts";
import type { PaxosContext } from "./context.ts";

/** Beyond these limits, requests from other nodes are dropped. The senders retry. */
const MAX_UNSYNCED_BYTES = 64 * 1024 * 1024;
const MAX_LISTINGS = 64;

const ACCEPTED: Answer = { type: "accepted" };

function holding(slot: Slot | undefined, have: Ballot | null): Answer {
  const { accepted = NO_BALLOT, value = null } = slot ?? {};
  return { type: "holding", accepted, value: have === null || isSame(have, accepted) ? null : value };
}

export class Acceptor {
  readonly #context: PaxosContext;
  readonly #onStored: (key: string, slot: Slot) => void;
  readonly #listings = new Map<number, Tag & { readonly from: NodeId }>();
  #lastListing = 0;

  constructor(context: PaxosContext, onStored: (key: string, slot: Slot) => void) {
    this.#context = context;
    this.#onStored = onStored;
  }

  take(from: NodeId, { incarnation, id }: Tag, question: Question): void {
    const context = this.#context;
    const { journal } = context;
    if (from !== context.options.id && journal.unsyncedBytes > MAX_UNSYNCED_BYTES) return;
    if (question.type === "list") this.#list(from, { incarnation, id }, question.from, question.limit);
    else if (question.type === "forget") this.#forget(question.key, question.ballot);
    else {
      const body = this.#answer(question, journal.get(question.key));
      context.send(
        from,
        { incarnation, id, body },
        body.type !== "refused" && !journal.isDurable(question.key),
      );
    }
  }

  onLoaded(listing: number, body: Listing): void {
    const { from, incarnation, id } = this.#listings.get(listing)!;
    this.#listings.delete(listing);
    this.#context.send(from, { incarnation, id, body }, false);
  }

  #answer(question: Exclude<Question, { readonly type: "list" | "forget" }>, slot: Slot | undefined): Answer {
    if (question.type === "inspect") return holding(slot, null);
    if (question.type === "read") return holding(slot, question.have);
    const { key, ballot } = question;
    if (question.type === "accept" && slot !== undefined && isSame(slot.accepted, ballot)) return ACCEPTED;
    const promised = this.#outranking(slot, ballot);
    if (promised !== null) return { type: "refused", promised };
    if (question.type === "accept") {
      this.#store(key, successor(ballot), ballot, question.value);
      return ACCEPTED;
    }
    if (slot === undefined) this.#store(key, ballot, NO_BALLOT, null);
    else if (!isSame(slot.promised, ballot)) this.#context.journal.promise(key, slot, ballot);
    return holding(slot, question.have);
  }

  /** The promise that forbids the ballot, if there is one. */
  #outranking(slot: Slot | undefined, ballot: Ballot): Ballot | null {
    if (slot !== undefined && compare(ballot, slot.promised) < 0) return slot.promised;
    const { round } = this.#context.journal.floor;
    const hasValue = slot !== undefined && slot.value !== null;
    return !hasValue && ballot.round <= round ? { ...NO_BALLOT, round } : null;
  }

  #store(key: string, promised: Ballot, accepted: Ballot, value: Value | null): void {
    const context = this.#context;
    const due = heapOf(value) === "empty" ? context.wall + context.options.grace : value!.content.due;
    const slot = { promised, accepted, value, due };
    context.journal.put(key, slot);
    this.#onStored(key, slot);
  }

  #forget(key: string, ballot: Ballot): void {
    const { journal, counts } = this.#context;
    const slot = journal.get(key);
    if (slot === undefined || slot.value === null || !isSame(slot.promised, successor(ballot))) return;
    const { version, session } = slot.value.content;
    journal.raiseFloor({ round: slot.promised.round, version, session });
    journal.delete(key);
    counts.forgotten++;
  }

  #list(from: NodeId, tag: Tag, start: string, limit: number): void {
    const isRepeated = [...this.#listings.values()].some(
      (open) => open.from === from && open.incarnation === tag.incarnation && open.id === tag.id,
    );
    if (isRepeated || this.#listings.size >= MAX_LISTINGS) return;
    this.#listings.set(++this.#lastListing, { from, ...tag });
    this.#context.load({ type: "load-slots", id: this.#lastListing, from: start, limit });
  }
}
