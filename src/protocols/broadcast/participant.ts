/** The state of one member of the group, and the few primitives that everything else is made of. The rules are in the files around it; `broadcast.ts` is the door. */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type {
  BroadcastEffect,
  BroadcastMessage,
  Item,
  Lane,
  LossReason,
  Member,
  Receipt,
  View,
} from "./messages.ts";
import type { BroadcastOptions } from "./options.ts";
import { type Sequence, sequenceKey } from "./sequence.ts";

/** What another member has said of itself. */
export interface Peer {
  readonly member: Member;
  /** Its view, and the number of its status, when it last said what it has. */
  epoch: number;
  sequence: number;
  joined: boolean;
  receipts: ReadonlyMap<string, Receipt>;
  /** What it had said before this round. */
  earlier: ReadonlyMap<string, Receipt>;
  unreachable: boolean;
  /** Lazy: until then the last repair is probably on its way to it. */
  repairedBy: Millis;
}

export type DataItem = Item & { readonly lane: "data" };

export class Participant {
  readonly options: BroadcastOptions;
  readonly isReliable: boolean;
  readonly sequences = new Map<string, Sequence>();
  peers: ReadonlyMap<NodeId, Peer> = new Map();
  view: View | null = null;
  /** The present view's members, the one that was there first before the others: the first is the sequencer. */
  members: readonly Member[] = [];
  /** Null: it is not in the view. */
  self: Member | null = null;
  /** It delivers and publishes (R9). */
  joined = false;
  /** The view since which the present sequencer is one. */
  reignSince = 0;
  statuses = 0;
  now: Millis = 0;
  started = false;
  /** A round will come. */
  armed = false;
  effects: BroadcastEffect[] = [];

  constructor(options: BroadcastOptions) {
    this.options = options;
    this.isReliable = options.reliability === "reliable";
  }

  own(lane: Lane): Sequence | undefined {
    return this.self === null ? undefined : this.find(this.self, lane);
  }

  find(origin: Member, lane: Lane): Sequence | undefined {
    return this.sequences.get(sequenceKey(origin, lane));
  }

  lane(lane: Lane): Sequence[] {
    return [...this.sequences.values()].filter((it) => it.lane === lane);
  }

  /** The members have not agreed yet on where the messages of one that has left end. */
  unsettled(): boolean {
    for (const { departed, end } of this.sequences.values()) if (departed && end === null) return true;
    return false;
  }

  /** Something is waited for: there has to be another round. */
  isOpen(): boolean {
    if (!this.joined) return true;
    for (const { start, kept, beyond, departed } of this.sequences.values()) {
      if (kept.size > 0) return true;
      if (this.isReliable && (start === null || beyond.size > 0 || departed)) return true;
    }
    return false;
  }

  // What it says

  sendItems(to: readonly Peer[], item: Item): void {
    const message = this.items([item]);
    for (const { member, unreachable: isCutOff } of to) {
      // A reliable one gets it by repair; for the other this is the only chance.
      if (isCutOff && this.isReliable) continue;
      this.effects.push({ type: "send", to: member.node, message });
    }
  }

  items(items: readonly Item[]): BroadcastMessage {
    return { type: "items", epoch: this.view!.epoch, since: this.self!.since, items };
  }

  deliver(sequence: Sequence, item: DataItem): void {
    this.tell(item);
    sequence.delivered = item.number;
    if (!this.isReliable) {
      sequence.giveUp(item.number);
      sequence.kept.delete(item.number);
    }
  }

  tell({ origin, number, payload }: DataItem): void {
    this.effects.push({ type: "deliver", from: origin, number, payload });
  }

  /** Told once, as one range; what is delivered later is behind it. */
  lose(sequence: Sequence, first: number, last: number, reason: LossReason): void {
    if (first > last) return;
    this.effects.push({ type: "lost", from: sequence.origin, first, last, reason });
    this.passOver(sequence, last);
  }

  passOver(sequence: Sequence, last: number): void {
    sequence.delivered = Math.max(sequence.delivered, last);
    sequence.giveUp(last);
    for (const number of sequence.kept.keys()) if (number <= last) sequence.kept.delete(number);
  }
}
