/** Hands the messages that have reached this node to its subscribers, in the order of the calls. */
import type { Clock } from "../../../core/world.ts";
import type { Position } from "../../../protocols/broadcast/index.ts";
import type { Subscriptions } from "./subscriptions.ts";

export class FanOut {
  readonly #subscriptions: Subscriptions;

  constructor(_clock: Clock, subscriptions: Subscriptions) {
    this.#subscriptions = subscriptions;
  }

  /** The bytes of the messages that wait for their turn. */
  get backlog(): number {
    return 0;
  }

  /** The bytes must stay unchanged. */
  add(channel: Uint8Array, message: Uint8Array, position?: Position): void {
    this.#subscriptions.deliver(channel, message, position);
  }

  /** Calls back once the subscribers have all earlier messages, and before they get a later one. */
  after(done: () => void): void {
    done();
  }
}
