/**
 * One claim to a lock: waits for it, renews its lease, and reports when it may be lost. Uses callbacks, so
 * that the simulator can run it.
 *
 * ```
 *             granted               fenced, or not renewed in time
 *   waiting ───────────▶ holding ─────────────────────────────────▶ over
 *      └── refused, timed out, cancelled ──┴── released, closed ─────▲
 * ```
 *
 * The shard starts a lease at an unknown time between the request and the reply. The client therefore counts
 * it from the sending, minus a margin for clock drift (docs/guides/locks.md, "Clocks").
 */
import type { WriteName } from "../../api/command-ids.ts";
import type { Call } from "../../api/types/call.ts";
import * as lockCalls from "../../api/types/lock/calls.ts";
import { renewalPeriod } from "../../api/types/lock/limits.ts";
import { claimAgain, type Standing } from "../../api/types/lock/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import { type NotYet, SOON } from "../../core/keys/key-waits.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { ClientDriver, OutcomeListener } from "../driver.ts";
import { closedError } from "../errors.ts";
import { heldLeases } from "../held-leases.ts";
import { plainCall } from "../machine/call.ts";
import type { Repetition } from "../machine/outcome.ts";
import { isTransient, waitsOf } from "../watch/waiting.ts";
import { LockedError } from "./locked-error.ts";

export interface LeaseTerms {
  readonly keyspace: string;
  /** The full key, with the keyspace's prefix. */
  readonly key: Uint8Array;
  /** Must be unique to this claim. */
  readonly owner: Uint8Array;
  readonly ttl: Millis;
  /** The lease counts as lost this long before it expires. Default: a tenth of it. */
  readonly margin?: Millis | undefined;
  readonly permits: number;
  readonly value: Uint8Array;
  /** Whether to queue if the lock is held. */
  readonly waits: boolean;
  /** How long to wait for the grant. */
  readonly timeout: Millis;
}

export interface LeaseListener {
  /** Called when the shard has given the claim a place in the queue, or kept it. */
  onQueued?(token: number): void;
  onGranted(token: number): void;
  /** The final callback: why the lock was not granted, or is no longer held. */
  onOver(reason: KvorumError): void;
}

const REQUEST_TIMEOUT_MS = 5_000;
/** A request that begins shortly before the deadline still gets the time to name the holder. */
const MIN_REQUEST_MS = 1_000;

export class LeaseKeeper {
  readonly #driver: ClientDriver;
  readonly #terms: LeaseTerms;
  readonly #listener: LeaseListener;
  /** How long the lease is trusted after a request was sent. */
  readonly #trusted: Millis;
  #state: "waiting" | "holding" | "over" = "waiting";
  #token = 0;
  #validUntil: Millis = 0;
  /** Why the lock has not been granted yet. */
  #blocker: Standing | KvorumError | null = null;
  #mayHaveClaim = false;
  /** The shard has confirmed that it ended the claim on request. */
  #hasLeft = false;
  #leavingUntil: Millis | null = null;
  #renewal: TimerHandle | null = null;
  #expiry: TimerHandle | null = null;
  #stopWaiting: (() => void) | null = null;
  #forgetClient: (() => void) | null = null;

  constructor(driver: ClientDriver, terms: LeaseTerms, listener: LeaseListener) {
    this.#driver = driver;
    this.#terms = terms;
    this.#listener = listener;
    this.#trusted = terms.ttl - (terms.margin ?? terms.ttl / 10);
  }

  start(): void {
    const driver = this.#driver;
    const { key, owner, timeout } = this.#terms;
    const deadline = driver.clock.now() + timeout;
    const unlisten = driver.onClose(() => {
      this.#end(closedError());
      driver.sendRelease({ name: ".lock-leave", args: [key, owner] });
    });
    const held = heldLeases(driver.transport).add(this);
    this.#forgetClient = () => {
      unlisten();
      held.delete(this);
    };
    this.#stopWaiting = waitsOf(driver).wait({
      keys: [key],
      line: "claim",
      timeout,
      attempt: (tried) => this.#claim(deadline, tried),
      ended: () => this.#waited(),
    });
  }

  /**
   * Checks the clock, since timers fire late after a pause. Notifies the listener if the lease has expired.
   */
  isHeld(): boolean {
    if (this.#state === "holding" && this.#driver.realClock.now() >= this.#validUntil) this.#lapse();
    return this.#state === "holding";
  }

  /** Ends the wait; has no effect once the lock is granted. */
  cancel(reason: KvorumError): void {
    if (this.#state !== "waiting") return;
    this.#end(reason);
    this.#stopWaiting?.();
  }

  /**
   * Releases a granted lock. `done` gets whether the shard confirmed that it was held until now. May be
   * repeated.
   */
  release(done: (confirmed: boolean) => void): void {
    this.#end(new KvorumError("aborted", "The lock was released."));
    this.#leave(done);
  }

  /** Sets the value of a granted lock. */
  setValue(value: Uint8Array, done: OutcomeListener): void {
    if (!this.isHeld()) {
      done({ ok: false, error: new KvorumError("fenced") });
      return;
    }
    const renewal = lockCalls.renew(this.#token, this.#terms.ttl, value);
    this.#send(renewal, "exactly-once", REQUEST_TIMEOUT_MS, (outcome) => {
      if (!outcome.ok && outcome.error.code === "fenced") this.#lose(outcome.error);
      done(outcome);
    });
  }

  #claim(deadline: Millis, tried: (notYet: NotYet | null) => void): void {
    const { owner, ttl, permits, value, waits } = this.#terms;
    const claim = lockCalls.claim(owner, ttl, { permits, value, wait: waits ? 0 : undefined });
    const sentAt = this.#driver.realClock.now();
    const timeout = Math.min(
      REQUEST_TIMEOUT_MS,
      Math.max(MIN_REQUEST_MS, deadline - this.#driver.clock.now()),
    );
    // Exactly once: a duplicate that arrived after the release would take the lock again, with no holder.
    this.#send(claim, "exactly-once", timeout, (outcome) => {
      if (outcome.ok) tried(this.#claimed(claim.decode(outcome.reply), sentAt));
      else {
        this.#blocker = outcome.error;
        this.#mayHaveClaim ||= !outcome.error.definite;
        tried(isTransient(outcome.error) ? SOON : null);
      }
    });
  }

  #claimed(standing: Standing, sentAt: Millis): NotYet | null {
    const { ttl, waits } = this.#terms;
    this.#mayHaveClaim ||= standing.token > 0;
    if (this.#state === "over") return null;
    if (!standing.held) {
      this.#blocker = standing;
      if (!waits) return null;
      this.#listener.onQueued?.(standing.token);
      return claimAgain(standing, ttl);
    }
    if (this.#driver.realClock.now() - sentAt > this.#trusted / 2) {
      const detail = `The lock was granted too late to use its lease of ${ttl} ms.`;
      this.#blocker = new KvorumError("timeout", detail);
      return { retryAfter: 0, refreshAfter: 0, rank: standing.token };
    }
    this.#token = standing.token;
    this.#state = "holding";
    this.#extend(sentAt);
    return null;
  }

  #waited(): void {
    if (this.#state === "holding") {
      this.#listener.onGranted(this.#token);
      return;
    }
    if (this.#driver.closed) {
      this.#end(closedError());
      return;
    }
    if (this.#mayHaveClaim) this.#leave(() => undefined);
    else this.#forgetClient?.();
    if (this.#state === "over") return;
    const blocker = this.#blocker!;
    this.#end(blocker instanceof KvorumError ? blocker : new LockedError(this.#terms.key, blocker));
  }

  #extend(sentAt: Millis): void {
    const { realClock: clock } = this.#driver;
    this.#validUntil = sentAt + this.#trusted;
    this.#expiry?.cancel();
    this.#expiry = clock.setTimer(this.#validUntil - clock.now(), () => this.#lapse());
    this.#renewIn(sentAt + renewalPeriod(this.#trusted) - clock.now());
  }

  #renewIn(delay: Millis): void {
    const { realClock: clock } = this.#driver;
    this.#renewal = clock.setTimer(Math.max(0, delay), () => {
      if (!this.isHeld()) return;
      const sentAt = clock.now();
      const timeout = Math.min(REQUEST_TIMEOUT_MS, renewalPeriod(this.#trusted) * 1.5);
      // Renewals are safe to repeat: a duplicate can only extend a lease that is still running.
      this.#send(lockCalls.renew(this.#token, this.#terms.ttl), "read", timeout, (outcome) => {
        if (!this.isHeld()) return;
        if (outcome.ok) this.#extend(sentAt);
        else if (isTransient(outcome.error)) this.#renewIn(sentAt + SOON.retryAfter - clock.now());
        else this.#lose(outcome.error);
      });
    });
  }

  #lapse(): void {
    this.#lose(new KvorumError("fenced", `The lease of ${this.#terms.ttl} ms was not renewed in time.`));
  }

  /** Does not release the lock: its holder needs the margin to stop. */
  #lose(reason: KvorumError): void {
    this.#forgetClient?.();
    this.#end(reason);
  }

  /**
   * `done` is called after one attempt. Others follow for as long as the claim may last, since it would keep
   * everybody out after an outage, this client too.
   */
  #leave(done: (confirmed: boolean) => void, persists = this.#leavingUntil === null): void {
    const { clock } = this.#driver;
    const until = (this.#leavingUntil ??= clock.now() + this.#terms.ttl);
    this.#send(lockCalls.leave(this.#terms.owner), "exactly-once", REQUEST_TIMEOUT_MS, (outcome) => {
      this.#hasLeft ||= outcome.ok && outcome.reply === 1;
      if (outcome.ok || !isTransient(outcome.error) || this.#driver.closed || clock.now() >= until)
        this.#forgetClient?.();
      else if (persists) clock.setTimer(SOON.retryAfter, () => this.#leave(() => undefined, true));
      done(this.#hasLeft);
    });
  }

  #end(reason: KvorumError): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#renewal?.cancel();
    this.#expiry?.cancel();
    this.#listener.onOver(reason);
  }

  #send(
    { name, rest }: Call<unknown, WriteName>,
    repetition: Repetition,
    timeout: Millis,
    done: OutcomeListener,
  ): void {
    const { keyspace, key } = this.#terms;
    const target = { kind: "keys", keyspace, keys: [key] } as const;
    const how = { write: true, repetition, deadline: this.#driver.clock.now() + timeout };
    this.#driver.submit(plainCall(target, { name, args: [key, ...rest] }, how), done);
  }
}
