/**
 * Decides when a client's commands may be dispatched. They are held back, in order, while an earlier one
 * waits: for a login, its user's rate, a database to open, or the end of CLIENT PAUSE.
 */
import { Failure } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import type { Throttle } from "../security/throttle.ts";
import { ARGUMENT_OVERHEAD } from "../options/heap.ts";
import { type ClientPause, mayWrite } from "./pause.ts";
import type { Command } from "./session.ts";

interface Client {
  /** Null while the client's user has no rate. */
  readonly throttle: Throttle | null;
  readonly transactionMayWrite: boolean;
  lastActiveAt: number;
  dispatch(command: Command | Failure, args: Args, bytes: number): void;
  /** Runs work that dispatches commands other than on reading them. */
  resumed(work: () => void): void;
}

export class Intake {
  /** The size of the commands that wait. */
  bytes = 0;
  /** Commands that are still held back will be dropped. */
  isQuitting = false;
  readonly #client: Client;
  readonly #pause: ClientPause;
  #held: [command: Command | Failure, args: Args, bytes: number][] | null = null;
  /** Set while a command waits for the user's rate. */
  #leaveThrottle: (() => void) | null = null;

  constructor(client: Client, pause: ClientPause) {
    this.#client = client;
    this.#pause = pause;
  }

  get isHolding(): boolean {
    return this.#held !== null;
  }

  get isPaused(): boolean {
    return this.#pause.holds(this);
  }

  take(command: Command | Failure, args: Args, bytes: number): void {
    const { throttle } = this.#client;
    if (throttle !== null && this.#held === null) this.#takeInTurn(throttle, command, args, bytes);
    else this.#takeNow(command, args, bytes);
  }

  /**
   * Holds back later commands for one of `bytes` that has to wait. The function that it returns runs `first`,
   * and then those.
   */
  hold(bytes = 0): (first?: () => void) => void {
    this.#held = [];
    this.bytes += bytes;
    return (first) => {
      this.bytes -= bytes;
      const held = this.#held;
      if (held === null) return;
      this.#held = null;
      this.#client.resumed(() => {
        first?.();
        let taken = 0;
        while (taken < held.length && this.#held === null) {
          const next = held[taken++]!;
          this.bytes -= next[2];
          if (!this.isQuitting) this.take(...next);
        }
        if (this.#held === null) return;
        // A throttled pipeline is held again after each command, so the rest is kept in place.
        held.splice(0, taken, ...this.#held);
        this.#held = held;
      });
    };
  }

  dropHeld(): void {
    this.#held = null;
  }

  close(): void {
    this.#leaveThrottle?.();
    this.#pause.forget(this);
    this.dropHeld();
  }

  #takeInTurn(throttle: Throttle, command: Command | Failure, args: Args, bytes: number): void {
    const payload = Math.max(0, bytes - (args.length + 1) * ARGUMENT_OVERHEAD);
    if (throttle.admits(payload)) return this.#takeNow(command, args, bytes);
    const resume = this.hold(bytes);
    const onTurn = (): void =>
      resume(() => {
        this.#leaveThrottle = null;
        this.#client.lastActiveAt = Date.now();
        if (!this.isQuitting) this.#takeNow(command, args, bytes);
      });
    this.#leaveThrottle = () => throttle.cancel(onTurn);
    throttle.wait(payload, onTurn);
  }

  #takeNow(command: Command | Failure, args: Args, bytes: number): void {
    if (this.#held === null) {
      if (this.#pause.mode === null || !this.#mustPause(command))
        return this.#client.dispatch(command, args, bytes);
      this.#pause.hold(this, this.hold());
    }
    this.#held!.push([command, args, bytes]);
    this.bytes += bytes;
  }

  #mustPause(command: Command | Failure): boolean {
    if (command instanceof Failure) return false;
    if (this.#pause.mode === "all") return true;
    return command.name === "exec" ? this.#client.transactionMayWrite : mayWrite(command);
  }
}
