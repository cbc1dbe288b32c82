/**
 * The effects and records of one step of a machine, and what is known to be durable of the steps before. A step has at most one `persist`;
 * `after` of its other effects refers to that or to earlier ones.
 */
import { invariant } from "../../core/assert.ts";
import { type NodeId, type WriteId, writeId } from "../../core/ids.ts";
import type { Effect, LogIndex, Vocabulary } from "../../core/machine.ts";

/** What protocols may share puts in only what all of them say. */
export type Outlet<V extends Vocabulary> = Omit<Outbox<V>, "take">;

export class Outbox<V extends Vocabulary> {
  /** Entries up to here are durable. */
  durableIndex: LogIndex = 0;
  /** Null between steps: an empty array for each of a thousand groups would outlive the young generation. */
  #effects: Effect<V>[] | null = null;
  /** These run before anything is written. */
  #urgent: Effect<V>[] | null = null;
  #records: V["record"][] | null = null;
  #nextWrite = 1;
  #persistedWrite = 0;
  /** The last write of the hard state, and the last of the log. */
  #stateWrite = 0;
  #logWrite = 0;
  #logWrites: { readonly write: number; upTo: LogIndex }[] = [];

  /** Nothing has to wait for it. */
  get isStateDurable(): boolean {
    return this.#stateWrite <= this.#persistedWrite;
  }

  emit(effect: Effect<V>): void {
    if (this.#effects === null) this.#effects = [effect];
    else this.#effects.push(effect);
  }

  emitBeforeWrite(effect: Effect<V>): void {
    (this.#urgent ??= []).push(effect);
  }

  send(to: NodeId, message: V["message"]): void {
    this.emit({ type: "send", to, message });
  }

  /** Held until the hard state is durable: for whatever speaks in its name. */
  sendAfterState(to: NodeId, message: V["message"]): void {
    this.#sendAfter(to, message, this.#stateWrite);
  }

  /** Held until hard state and log are durable: for whatever vouches for the log. */
  sendAfterLog(to: NodeId, message: V["message"]): void {
    this.#sendAfter(to, message, Math.max(this.#stateWrite, this.#logWrite));
  }

  /** Held until hard state and this write are durable. */
  sendAfterWrite(to: NodeId, message: V["message"], write: WriteId): void {
    this.#sendAfter(to, message, Math.max(this.#stateWrite, write));
  }

  #sendAfter(to: NodeId, message: V["message"], write: number): void {
    if (write <= this.#persistedWrite) this.send(to, message);
    else this.emit({ type: "send", to, message, after: writeId(write) });
  }

  /** Of the hard state. It goes first: entries of a term are never durable without that term. */
  recordState(record: V["record"]): WriteId {
    const records = (this.#records ??= []);
    if (this.#stateWrite === this.#nextWrite) records[0] = record;
    else records.unshift(record);
    this.#stateWrite = this.#nextWrite;
    return writeId(this.#stateWrite);
  }

  /** Of the log, which ends at `upTo` with it. */
  recordLog(record: V["record"], upTo: LogIndex): void {
    this.#logWrite = this.record(record);
    this.#logWrites.push({ write: this.#logWrite, upTo });
  }

  /** Nothing waits for it, unless the caller does. */
  record(record: V["record"]): WriteId {
    if (this.#records === null) this.#records = [record];
    else this.#records.push(record);
    return writeId(this.#nextWrite);
  }

  /** What was written behind `index` does not count for what takes its place. */
  truncateTo(index: LogIndex): void {
    this.durableIndex = Math.min(this.durableIndex, index);
    for (const write of this.#logWrites) write.upTo = Math.min(write.upTo, index);
  }

  /** Everything up to this write is durable. */
  persisted(upTo: WriteId): void {
    invariant(upTo < this.#nextWrite, () => `write ${upTo} is reported durable, but was never asked for`);
    this.#persistedWrite = Math.max(this.#persistedWrite, upTo);
    let done = 0;
    for (const write of this.#logWrites) {
      if (write.write > upTo) break;
      this.durableIndex = Math.max(this.durableIndex, write.upTo);
      done++;
    }
    if (done > 0) this.#logWrites.splice(0, done);
  }

  /** Ends a step. */
  take(): readonly Effect<V>[] {
    let effects = this.#effects ?? [];
    this.#effects = null;
    if (this.#records !== null) {
      effects.unshift({ type: "persist", id: writeId(this.#nextWrite), records: this.#records });
      this.#records = null;
      this.#nextWrite++;
    }
    if (this.#urgent !== null) {
      effects = [...this.#urgent, ...effects];
      this.#urgent = null;
    }
    return effects;
  }
}
