/**
 * Holds the answers to reliable publications until a majority of the system group's voters has them. Only such a
 * majority can remove this node from the channels' group, and it then includes a member that passes them on.
 * Deliveries wait until such a majority has made them too, so that no subscriber hears what the remaining members
 * drop or order differently (uniform broadcast).
 *
 * One question for receipts is under way at a time: each answer also makes the machine resend what is in flight.
 */
import type { NodeId } from "../../../../core/ids.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Failure } from "../../../../core/reply.ts";
import type { TimerHandle } from "../../../../core/world.ts";
import { failureReply } from "../../../../data/engine/failures.ts";
import type { Broadcast, Position } from "../../../../protocols/broadcast/index.ts";
import type { ChannelsContext, ChannelsProcess } from "../context.ts";

interface Unconfirmed {
  readonly position: Position;
  readonly deadline: Millis;
  readonly done: (outcome: Position | Failure) => void;
}

interface Delivery {
  readonly position: Position;
  readonly deliver: () => void;
}

const ASK_AGAIN_MS = 50;
const UNCONFIRMED = "No majority of the nodes has confirmed the message. Subscribers may still receive it.";

export class Confirmations {
  readonly #context: ChannelsContext & ChannelsProcess;
  readonly #machine: Pick<Broadcast, "isHeldBy" | "isDeliveredBy">;
  readonly #askForReceipts: (nodes: readonly NodeId[]) => void;
  /** In the order of their numbers. */
  readonly #waiting: Unconfirmed[] = [];
  /** Only unstable messages wait here, which the machine bounds. */
  readonly #deliveries: Delivery[] = [];
  /** The last message that the question under way covers. */
  #askedFor: Unconfirmed | Delivery | undefined;
  #timer: TimerHandle | null = null;
  #willAsk = false;

  constructor(
    context: ChannelsContext & ChannelsProcess,
    machine: Pick<Broadcast, "isHeldBy" | "isDeliveredBy">,
    askForReceipts: (nodes: readonly NodeId[]) => void,
  ) {
    this.#context = context;
    this.#machine = machine;
    this.#askForReceipts = askForReceipts;
  }

  get count(): number {
    return this.#waiting.length;
  }

  add(position: Position, done: Unconfirmed["done"]): void {
    const { clock, joinTimeout } = this.#context;
    this.#waiting.push({ position, deadline: clock.now() + joinTimeout, done });
    this.review();
  }

  /** Takes effect at the next `review`. */
  addDelivery(position: Position, deliver: () => void): void {
    this.#deliveries.push({ position, deliver });
  }

  /** Call when receipts have arrived. */
  review(): void {
    while (this.#deliveries.length > 0 && this.#isUniform(this.#deliveries[0]!)) {
      const first = this.#deliveries.shift()!;
      if (first === this.#askedFor) this.#askedFor = undefined;
      first.deliver();
    }
    while (this.#waiting.length > 0 && this.#isConfirmed(this.#waiting[0]!)) {
      const first = this.#waiting.shift()!;
      if (first === this.#askedFor) this.#askedFor = undefined;
      first.done(first.position);
    }
    if (this.#waiting.length + this.#deliveries.length === 0 || this.#askedFor !== undefined || this.#willAsk)
      return;
    this.#willAsk = true;
    this.#context.clock.defer(() => {
      this.#willAsk = false;
      this.#ask();
    });
  }

  /** Gives up all that waits, at the end of a membership. */
  abandon(): void {
    this.#deliveries.length = 0;
    this.#timer?.cancel();
    this.#askedFor = undefined;
    for (const { done } of this.#waiting.splice(0)) done(failureReply("unknown", UNCONFIRMED));
  }

  #isConfirmed({ position }: Unconfirmed): boolean {
    return this.#holdsForMajority((node) => this.#machine.isHeldBy(node, position.number));
  }

  #isUniform({ position }: Delivery): boolean {
    return this.#holdsForMajority((node) => this.#machine.isDeliveredBy(node, position));
  }

  #holdsForMajority(holds: (node: NodeId) => boolean): boolean {
    const voters = this.#context.voters();
    return 2 * voters.filter(holds).length > voters.length;
  }

  #ask(): void {
    const { clock, roundTrip, voters } = this.#context;
    this.#timer?.cancel();
    while (this.#waiting.length > 0 && this.#waiting[0]!.deadline <= clock.now())
      this.#waiting.shift()!.done(failureReply("timeout", UNCONFIRMED));
    this.#askedFor = this.#waiting.at(-1) ?? this.#deliveries.at(-1);
    if (this.#askedFor === undefined) return;
    this.#timer = clock.setTimer(ASK_AGAIN_MS + roundTrip(), () => this.#ask());
    this.#askForReceipts(voters());
  }
}
