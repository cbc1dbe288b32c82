/**
 * Renews the leases of a consumer's jobs. A lease counts from when its request was sent, so it ends here no
 * later than in the shard, provided both clocks run at the same rate. Only the shard decides whether an
 * acknowledgement counts.
 */
import * as queueCalls from "../../api/types/queue/calls.ts";
import { MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { Batcher } from "../calls/batcher.ts";
import type { ClientRuntime } from "../driver.ts";
import { heldLeases } from "../held-leases.ts";
import type { RemoteQueue } from "./remote.ts";

/** Renewals within one lease: two may fail. */
const RENEWALS = 4;

export interface Leased {
  readonly receipt: string;
  /** Its acknowledgement may overtake a renewal, whose refusal then means nothing. */
  readonly isSettling: boolean;
  lose(why: KvorumError): void;
}

export class JobLeases {
  readonly #clock: ClientRuntime["clock"];
  readonly #duration: Millis;
  readonly #renewals: Batcher<string, boolean>;
  readonly #ends = new Map<Leased, Millis>();
  readonly #held: Set<object>;
  #timer: TimerHandle | null = null;
  /** Why the last renewal got no reply. Reported with the leases that expire as a result. */
  #trouble = "";

  constructor(remote: RemoteQueue, duration: Millis) {
    this.#clock = remote.caller.driver.realClock;
    this.#duration = duration;
    this.#held = heldLeases(remote.caller.driver.transport);
    this.#renewals = new Batcher(remote.caller.driver, MAX_JOBS_PER_COMMAND, (receipts) =>
      remote.write(queueCalls.renew(duration, receipts), { delivery: "at-least-once" }),
    );
  }

  /** Renews one lease. Resolves to whether it was still held. */
  renew(receipt: string): Promise<boolean> {
    return this.#renewals.ask(receipt);
  }

  keep(leased: Leased, askedAt: Millis): void {
    this.#ends.set(leased, askedAt + this.#duration);
    this.#held.add(this);
    this.#timer ??= this.#clock.setTimer(this.#duration / RENEWALS, () => this.#tick());
  }

  /** After a stall, code may run before the timer does. */
  check(leased: Leased): void {
    if ((this.#ends.get(leased) ?? Infinity) <= this.#clock.now())
      this.#lose(
        leased,
        `The job's lease of ${this.#duration} ms ran out before it was renewed.${this.#trouble}`,
      );
  }

  drop(leased: Leased): void {
    this.#ends.delete(leased);
    if (this.#ends.size === 0) this.#held.delete(this);
  }

  close(): void {
    this.#timer?.cancel();
    this.#held.delete(this);
  }

  #tick(): void {
    for (const leased of this.#ends.keys()) this.check(leased);
    const now = this.#clock.now();
    let pause = this.#duration / RENEWALS;
    for (const [leased, end] of this.#ends) {
      pause = Math.min(pause, end - now);
      void this.#extend(leased, now + this.#duration);
    }
    this.#timer = this.#ends.size === 0 ? null : this.#clock.setTimer(Math.max(1, pause), () => this.#tick());
  }

  async #extend(leased: Leased, until: Millis): Promise<void> {
    let holds: boolean;
    try {
      holds = await this.renew(leased.receipt);
    } catch (error) {
      this.#trouble = ` ${String(error)}`;
      return;
    }
    this.#trouble = "";
    const end = this.#ends.get(leased);
    if (end === undefined) return;
    if (holds) this.#ends.set(leased, Math.max(end, until));
    else if (!leased.isSettling) this.#lose(leased, "The job's lease has run out, or the job was removed.");
  }

  #lose(leased: Leased, why: string): void {
    this.drop(leased);
    leased.lose(new KvorumError("fenced", why));
  }
}
