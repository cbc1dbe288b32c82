/** A TCP connection from a simulated process to an endpoint of a simulated node. */
import { EventEmitter } from "node:events";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Scheduler } from "../../../sim/scheduler.ts";
import type { SimulatedClock } from "../../../sim/simulated-clock.ts";

interface Ends {
  readonly scheduler: Scheduler;
  readonly delay: Millis;
  readonly client: SimulatedClock;
  readonly node: SimulatedClock;
  onData(bytes: Uint8Array): void;
  onClose(): void;
}

/** What the kernels at both ends take while the client does not read. */
const KERNEL_BYTES = 256 * 1024;
/** How soon one end learns that the process at the other has died. */
const WATCH_MS = 100;

/** The node's end has as much of a socket, and of an HTTP response, as the endpoints use. */
export class Wire extends EventEmitter {
  readonly remoteAddress = "127.0.0.1";
  readonly writableHighWaterMark = 16 * 1024;
  writableEnded = false;
  destroyed = false;
  readonly #ends: Ends;
  #unread = 0;
  /** What has arrived while the node does not read. Null: it reads. */
  #held: Uint8Array[] | null = null;
  #isOpenAtClient = true;

  constructor(ends: Ends) {
    super();
    this.#ends = ends;
    this.#watch();
  }

  // The client's end

  get isOpenAtClient(): boolean {
    return this.#isOpenAtClient;
  }

  send(bytes: Uint8Array): void {
    this.#carry(this.#ends.node, () => this.#receive(bytes));
  }

  hangUp(): void {
    this.#isOpenAtClient = false;
    this.#carry(this.#ends.node, () => this.destroy());
  }

  // The node's end

  get writableLength(): number {
    return Math.max(0, this.#unread - KERNEL_BYTES);
  }

  get writableNeedDrain(): boolean {
    return this.writableLength > 0;
  }

  write(data: Uint8Array | string, written?: () => void): boolean {
    if (this.writableEnded || this.destroyed) return false;
    // A copy, since writers reuse their buffers.
    const bytes = Buffer.from(data);
    this.#unread += bytes.length;
    this.#carry(this.#ends.client, () => {
      if (this.#isOpenAtClient) this.#ends.onData(bytes);
      const wasFull = this.writableLength > 0;
      this.#unread -= bytes.length;
      if (written !== undefined) this.#carry(this.#ends.node, written);
      if (wasFull && this.writableLength === 0) this.#carry(this.#ends.node, () => this.emit("drain"));
    });
    return this.writableLength === 0;
  }

  /** Closes once the client has read what was written. */
  end(last?: string | (() => void)): void {
    if (typeof last === "string") this.write(last);
    this.writableEnded = true;
    this.#carry(this.#ends.client, () => this.#closeAtClient());
  }

  destroySoon(): void {
    this.end();
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#ends.node.defer(() => this.emit("close"));
    this.#carry(this.#ends.client, () => this.#closeAtClient());
  }

  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    this.#ends.node.defer(() => {
      const held = this.#held ?? [];
      this.#held = null;
      for (const bytes of held) this.#receive(bytes);
    });
  }

  cork(): void {}
  uncork(): void {}

  #receive(bytes: Uint8Array): void {
    if (this.#held !== null) this.#held.push(bytes);
    else if (!this.destroyed) this.emit("data", bytes);
  }

  #closeAtClient(): void {
    if (!this.#isOpenAtClient) return;
    this.hangUp();
    this.#ends.onClose();
  }

  #carry(to: SimulatedClock, task: () => void): void {
    this.#ends.scheduler.after(this.#ends.delay, () => to.deliver(task));
  }

  #watch(): void {
    const { scheduler, client, node } = this.#ends;
    scheduler.after(WATCH_MS, () => {
      if (node.killed) client.deliver(() => this.#closeAtClient());
      else if (client.killed) node.deliver(() => this.destroy());
      else if (!this.destroyed) this.#watch();
    });
  }
}
