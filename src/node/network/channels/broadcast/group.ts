/**
 * Hosts the broadcast machine of one guarantee: its timer, its messages, and what has to wait until this
 * process is in the group.
 *
 *   publish ──▶ (waits until the machine takes it) ──▶ machine ──▶ (reliable: waits for a majority) ──▶ deliver, answer
 *   message ──▶ (waits for its view, if it is of a later one) ──▶ machine
 */
import { invariant, unreachable } from "../../../../core/assert.ts";
import { type NodeId, requestId } from "../../../../core/ids.ts";
import type { PlainData } from "../../../../core/replication/machine.ts";
import { Failure } from "../../../../core/reply.ts";
import type { TimerHandle } from "../../../../core/world.ts";
import { failureReply } from "../../../../data/engine/failures.ts";
import {
  Broadcast,
  type BroadcastEffect,
  type BroadcastInput,
  type BroadcastMessage,
  decodeBroadcastMessage,
  encodeBroadcastMessage,
  type Position,
  type View,
} from "../../../../protocols/broadcast/index.ts";
import { encodeChannelFrame } from "../../peers/frames.ts";
import { Confirmations } from "./confirmations.ts";
import type { ChannelsContext, ChannelsProcess } from "../context.ts";
import { type Guarantee, isBestEffort, optionsOf, GUARANTEES } from "../guarantees.ts";

export interface GroupCallbacks {
  /** Brings a publication to all members, instead of one send per member. */
  readonly spread?: (message: Uint8Array) => void;
  deliver(payload: Uint8Array, position: Position): void;
  /** Reports the number of messages that will never be delivered here. */
  lost(count: number): void;
  /** This process has joined the group. */
  joined(): void;
  /** This process was out of the group, so local subscribers may have missed messages. */
  interrupted(): void;
}

interface Publication {
  readonly payload: Uint8Array;
  readonly done: (outcome: Position | Failure) => void;
  readonly deadline: TimerHandle;
}

const MAX_WAITING = 1024;
/** Messages of a view that is not known here yet. */
const MAX_EARLY = 512;
const MAX_EARLY_BYTES = 8 << 20;

export class ChannelGroup {
  readonly #context: ChannelsContext & ChannelsProcess;
  readonly #callbacks: GroupCallbacks;
  /** Identifies the guarantee in frames. */
  readonly #code: number;
  readonly #machine: Broadcast;
  /** Null for best effort. */
  readonly #confirmations: Confirmations | null;
  readonly #inputs: BroadcastInput[] = [];
  readonly #waiting: Publication[] = [];
  #early: { readonly from: NodeId; readonly message: BroadcastMessage; readonly bytes: number }[] = [];
  #earlyBytes = 0;
  #epoch = 0;
  /** This process' membership; null: it is in no view. */
  #since: number | null = null;
  /** The membership that the machine is in, which follows at its next step. */
  #steppedSince: number | null = null;
  #timer: TimerHandle | null = null;
  #requests = 0;
  #outcome: Position | Failure | null = null;
  #busy = false;
  #wasJoined = false;
  #closed = false;
  /** A message goes to all others in a row: it is encoded once. */
  #encoded: { readonly message: BroadcastMessage; readonly bytes: Uint8Array } | null = null;

  constructor(context: ChannelsContext & ChannelsProcess, guarantee: Guarantee, callbacks: GroupCallbacks) {
    this.#context = context;
    this.#callbacks = callbacks;
    this.#code = GUARANTEES.indexOf(guarantee);
    this.#machine = new Broadcast({ ...optionsOf(guarantee), id: context.self });
    this.#confirmations = isBestEffort(guarantee)
      ? null
      : new Confirmations(context, this.#machine, (nodes) => this.#take({ type: "ask", nodes }));
    this.#take({ type: "start" });
  }

  /** Views come in the order of their epochs. */
  enter(view: View): void {
    if (view.epoch <= this.#epoch) return;
    this.#epoch = view.epoch;
    const before = this.#since;
    this.#since = view.members.find(({ node }) => node === this.#context.self)?.since ?? null;
    this.#take({ type: "members", view });
    if (before !== null && before !== this.#since) this.#callbacks.interrupted();
    const early = this.#early;
    this.#early = [];
    this.#earlyBytes = 0;
    for (const { from, message, bytes } of early) this.#onMessage(from, message, bytes);
  }

  /** Throws `CodecError` on what is malformed. */
  onMessage(from: NodeId, bytes: Uint8Array): void {
    this.#onMessage(from, decodeBroadcastMessage(bytes), bytes.length);
  }

  onUnreachable(peer: NodeId): void {
    this.#take({ type: "unreachable", peer });
  }

  /** `done`: the position with which it is on its way or, if reliable, at a majority. */
  publish(payload: Uint8Array, done: (outcome: Position | Failure) => void): void {
    if (this.#closed) {
      done(failureReply("closing"));
      return;
    }
    if (this.#waiting.length + (this.#confirmations?.count ?? 0) >= MAX_WAITING) {
      done(
        failureReply("overloaded", "Too many messages wait for the other members of the channels' group."),
      );
      return;
    }
    if (this.#lacksMajority) {
      done(failureReply("unreachable", "This node reaches no majority of the nodes."));
      return;
    }
    const { clock, joinTimeout } = this.#context;
    const publication: Publication = {
      payload,
      done,
      deadline: clock.setTimer(joinTimeout, () => {
        this.#waiting.splice(this.#waiting.indexOf(publication), 1);
        done(failureReply("unreachable", "This node is not in the channels' group."));
      }),
    };
    this.#waiting.push(publication);
    this.#work();
  }

  /** Whether this process is a member, so that local subscribers receive what is published from now on. */
  get joined(): boolean {
    return this.#machine.joined;
  }

  follows(positions: readonly Position[]): boolean {
    // A message that will be refused overtakes nothing, and the refusal sends its client to another node.
    return this.#lacksMajority || this.#machine.follows(positions);
  }

  get #lacksMajority(): boolean {
    return this.#confirmations !== null && this.joined && this.#context.isCutOff();
  }

  /** The number of messages received but not yet delivered: the hold-back queue. */
  get heldBack(): number {
    return this.#machine.heldBack().length;
  }

  status(): PlainData {
    return this.#machine.status();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#early = [];
    this.#confirmations?.abandon();
    for (const { deadline, done } of this.#waiting.splice(0)) {
      deadline.cancel();
      done(failureReply("closing"));
    }
  }

  #onMessage(from: NodeId, message: BroadcastMessage, bytes: number): void {
    if (message.epoch <= this.#epoch) {
      this.#take({ type: "message", from, message });
      return;
    }
    // The machine would not know the sender yet. Dropping the message is equivalent to network loss.
    if (this.#early.length >= MAX_EARLY || this.#earlyBytes + bytes > MAX_EARLY_BYTES) return;
    this.#early.push({ from, message, bytes });
    this.#earlyBytes += bytes;
  }

  #take(input: BroadcastInput): void {
    this.#inputs.push(input);
    this.#work();
  }

  /** One input at a time, also when a subscriber publishes from within a delivery. */
  #work(): void {
    if (this.#busy || this.#closed) return;
    this.#busy = true;
    for (;;) {
      const input = this.#inputs.shift();
      if (input !== undefined) this.#step(input);
      else if (this.#closed || !this.#publishNext()) break;
    }
    this.#busy = false;
    if (this.joined === this.#wasJoined) return;
    this.#wasJoined = this.joined;
    if (this.joined) this.#callbacks.joined();
  }

  /** False: no publication waits, or the machine takes none yet. */
  #publishNext(): boolean {
    const next = this.#waiting[0];
    if (next === undefined || this.#since === null) return false;
    this.#outcome = null;
    this.#requests += 1;
    this.#step({ type: "publish", id: requestId(this.#requests), payload: next.payload });
    // What the step delivered may have closed the group, and answered everybody.
    if (this.#waiting[0] !== next) return true;
    const outcome = this.#outcome as Position | Failure | null;
    invariant(outcome !== null, "a publication has an outcome at once");
    if (outcome instanceof Failure && outcome.code === "unreachable") return false;
    this.#waiting.shift();
    next.deadline.cancel();
    if (outcome instanceof Failure || this.#confirmations === null) next.done(outcome);
    else this.#confirmations.add(outcome, next.done);
    return true;
  }

  #step(input: BroadcastInput): void {
    for (const effect of this.#machine.step(this.#context.clock.now(), input)) this.#run(effect);
    this.#encoded = null;
    if (input.type === "members" && this.#steppedSince !== this.#since) {
      this.#steppedSince = this.#since;
      this.#confirmations?.abandon();
    }
    this.#confirmations?.review();
  }

  #run(effect: BroadcastEffect): void {
    if (this.#closed) return;
    const { clock, random } = this.#context;
    switch (effect.type) {
      case "send":
        this.#send(effect.to, effect.message);
        return;
      case "deliver": {
        const { from, number, payload } = effect;
        const position = { node: from.node, since: from.since, number };
        if (this.#confirmations === null) this.#callbacks.deliver(payload, position);
        else this.#confirmations.addDelivery(position, () => this.#callbacks.deliver(payload, position));
        return;
      }
      case "published":
        this.#outcome = { node: this.#context.self, since: this.#since!, number: effect.number };
        return;
      case "refused":
        this.#outcome = failureReply(effect.error, REFUSALS[effect.error]);
        return;
      case "lost":
        this.#callbacks.lost(effect.last - effect.first + 1);
        return;
      case "set-timer": {
        const { timer, min, max } = effect;
        this.#timer?.cancel();
        this.#timer = clock.setTimer(min + (max - min) * random.next(), () =>
          this.#take({ type: "timer", timer }),
        );
        return;
      }
      default:
        unreachable(effect);
    }
  }

  #send(to: NodeId, message: BroadcastMessage): void {
    if (this.#encoded === null || !isSame(this.#encoded.message, message)) {
      this.#encoded = { message, bytes: encodeBroadcastMessage(message) };
      this.#callbacks.spread?.(this.#encoded.bytes);
    }
    if (this.#callbacks.spread === undefined)
      this.#context.send(to, encodeChannelFrame(this.#code, this.#encoded.bytes));
  }
}

const REFUSALS: Partial<Record<string, string>> = {
  "too-large": "The message is larger than its channel's guarantee allows.",
  overloaded: "A member of the channels' group has not confirmed this node's last messages.",
  unreachable: "This node is not in the channels' group.",
};

/** Within one step the sender's view and membership do not change: the items say it all. */
const isSame = (one: BroadcastMessage, other: BroadcastMessage): boolean =>
  one.type === "items" &&
  other.type === "items" &&
  one.items.length === other.items.length &&
  one.items.every((item, at) => item === other.items[at]);
