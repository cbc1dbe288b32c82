/**
 * Hands the messages that have reached this node to its subscribers, in the order of the calls. It does a bounded
 * amount of work in each turn of the event loop, and pauses while a subscriber is congested (`patience.ts`).
 */
import { type Linked, LinkedList } from "../../../core/algorithms/linked-list.ts";
import type { Clock } from "../../../core/world.ts";
import type { Position } from "../../../protocols/broadcast/index.ts";
import { ChannelDelivery } from "./delivery.ts";
import { MISSED } from "./guarantees.ts";
import { Patience } from "./patience.ts";
import type { Audience, Subscriptions } from "./subscriptions.ts";

/**
 * Work is counted, not timed, since a simulated clock stands still during it. The unit is one message for one
 * listener that shares its bytes with others. A turn takes some milliseconds.
 */
const WORK = { ofTurn: 200_000, ofMessage: 40, ofPattern: 2, ofCopy: 20, bytesInUnit: 64 };

/** What a waiting message holds beside its bytes. */
const MESSAGE_OVERHEAD = 256;
/**
 * For sources that `after` does not slow. Above the first backlog no subscriber is waited for. Above the second,
 * the waiting messages are dropped and all subscribers are told.
 */
const HURRIED_BYTES = 128 << 20;
const MAX_BYTES = 256 << 20;
const POLL_MS = 1;

interface Message extends Linked<Task> {
  readonly number: number;
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
  readonly position: Position | undefined;
}

interface Callback extends Linked<Task> {
  readonly done: () => void;
}

type Task = Message | Callback;

const sizeOf = ({ channel, message }: Message): number => channel.length + message.length + MESSAGE_OVERHEAD;

export class FanOut {
  readonly #clock: Clock;
  readonly #subscriptions: Subscriptions;
  readonly #patience: Patience;
  readonly #tasks = new LinkedList<Task>();
  #backlog = 0;
  /** Whether the tasks are being worked on, or will be in a later turn. */
  #isBusy = false;
  #work = 0;
  #isRestScheduled = false;
  /** How far the first message has come. */
  #audiences: readonly Audience[] | null = null;
  #audienceAt = 0;
  #memberAt = 0;
  #delivery: ChannelDelivery | null = null;

  constructor(clock: Clock, subscriptions: Subscriptions) {
    this.#clock = clock;
    this.#subscriptions = subscriptions;
    this.#patience = new Patience(clock);
  }

  /** The bytes of the messages that wait for their turn, with a fixed overhead for each. */
  get backlog(): number {
    return this.#backlog;
  }

  /** The bytes must stay unchanged. */
  add(channel: Uint8Array, message: Uint8Array, position?: Position): void {
    if (this.#subscriptions.count === 0) return;
    if (this.#backlog > MAX_BYTES) this.#dropWaiting();
    const number = this.#subscriptions.numberMessage();
    const task: Message = { number, channel, message, position, previous: null, next: null };
    this.#backlog += sizeOf(task);
    this.#enqueue(task);
  }

  /** Calls back once the subscribers have all earlier messages, and before they get a later one. */
  after(done: () => void): void {
    this.#enqueue({ done, previous: null, next: null });
  }

  #enqueue(task: Task): void {
    this.#tasks.add(task);
    if (!this.#isBusy) this.#run();
  }

  #run(): void {
    this.#isBusy = true;
    this.#patience.look();
    for (let task = this.#tasks.first; task !== null; task = this.#tasks.first) {
      if ("done" in task) {
        this.#tasks.delete(task);
        task.done();
      } else if (this.#deliver(task)) this.#remove(task);
      else {
        if (this.#work >= WORK.ofTurn) this.#clock.defer(this.#resume);
        else this.#clock.setTimer(POLL_MS, this.#resume);
        return;
      }
    }
    this.#isBusy = false;
    // Small work adds up over turns until here, so that most turns schedule nothing.
    if (this.#work * 2 < WORK.ofTurn || this.#isRestScheduled) return;
    this.#isRestScheduled = true;
    this.#clock.defer(() => {
      this.#isRestScheduled = false;
      if (!this.#isBusy) this.#work = 0;
    });
  }

  readonly #resume = (): void => {
    this.#work = 0;
    this.#run();
  };

  /** Goes on where it has stopped. False: the turn's work is done, or a subscriber is congested. */
  #deliver(task: Message): boolean {
    if (this.#audiences === null) {
      if (this.#work >= WORK.ofTurn) return false;
      this.#audiences = this.#subscriptions.audiencesOf(task.channel);
      this.#work += WORK.ofMessage + WORK.ofPattern * this.#subscriptions.patternCount;
    }
    for (; this.#audienceAt < this.#audiences.length; this.#audienceAt++) {
      if (!this.#deliverTo(this.#audiences[this.#audienceAt]!, task)) return false;
      this.#memberAt = 0;
      this.#delivery = null;
    }
    this.#audiences = null;
    this.#audienceAt = 0;
    return true;
  }

  #deliverTo({ pattern, members }: Audience, { number, channel, message, position }: Message): boolean {
    const bytes = channel.length + message.length;
    const workOfCopy = WORK.ofCopy + Math.floor(bytes / WORK.bytesInUnit);
    const isPatient = this.#backlog <= HURRIED_BYTES;
    for (; this.#memberAt < members.length; this.#memberAt++) {
      if (this.#work++ >= WORK.ofTurn) return false;
      const { listener, from } = members[this.#memberAt]!;
      if (number < from) continue;
      const { outlet } = listener;
      if (outlet !== undefined && !this.#patience.admits(outlet, bytes) && isPatient) return false;
      if (this.#delivery === null || outlet?.isShared !== true) this.#work += workOfCopy;
      this.#delivery ??= new ChannelDelivery(channel, message, pattern);
      listener.onMessage(channel, message, pattern, position, this.#delivery);
    }
    return true;
  }

  #remove(task: Message): void {
    this.#tasks.delete(task);
    this.#backlog -= sizeOf(task);
  }

  /** Spares the first task, which may be under way. */
  #dropWaiting(): void {
    const callbacks: Callback[] = [];
    for (let task = this.#tasks.first!.next; task !== null; task = this.#tasks.first!.next) {
      if (!("done" in task)) this.#remove(task);
      else if (this.#tasks.delete(task)) callbacks.push(task);
    }
    this.after(() => {
      const listeners = new Set(Array.from(this.#subscriptions.all(), ({ listener }) => listener));
      for (const listener of listeners) listener.onInterrupted(MISSED);
    });
    for (const callback of callbacks) this.#tasks.add(callback);
  }
}
