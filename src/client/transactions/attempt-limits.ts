/**
 * Decides how long an optimistic operation is attempted. The time that one attempt took says little about the
 * next, as it may have waited out outages. So attempts go on until only the time for a commit is left, and the
 * one that is under way then is abandoned: a definite conflict is better than a commit of unknown outcome.
 */
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { AbortSignalLike } from "../calls/abort-signal.ts";
import type { Caller } from "../calls/caller.ts";
import type { Bounds } from "../calls/options.ts";

interface Options {
  readonly timeout?: Millis;
  readonly attempts?: number;
  readonly signal?: AbortSignalLike;
  readonly failsIfFull?: boolean;
}

const DEFAULT_TIMEOUT_MS = 30_000;
/** A longer timer would fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;
/** The last commit gets twice the time of the one before, within these shares of the timeout. */
const COMMIT_SHARE = { min: 1 / 20, max: 1 / 5 } as const;

export class AttemptLimits {
  readonly #clock: Caller["driver"]["clock"];
  readonly #timeout: Millis;
  readonly #deadline: Millis;
  readonly #options: Options;
  readonly #reads = new Set<Promise<unknown>>();
  #attemptsLeft: number;
  #conflict: KvorumError | null = null;
  #commitBegan: Millis | null = null;
  #commitTook: Millis = 0;

  /** Starts the timeout of all attempts. */
  constructor({ driver: { clock } }: Caller, options: Options) {
    const { timeout = DEFAULT_TIMEOUT_MS, attempts = Infinity } = options;
    if (!(attempts >= 1 && timeout > 0))
      throw new KvorumError(
        "bad-request",
        "A transaction needs at least one attempt, and a timeout above 0.",
      );
    this.#clock = clock;
    this.#timeout = timeout;
    this.#deadline = clock.now() + timeout;
    this.#options = options;
    this.#attemptsLeft = attempts;
  }

  /** The bounds of the next request. Throws once time is up. */
  readonly bounds = (): Bounds => {
    const { signal, failsIfFull } = this.#options;
    const timeout = this.#deadline - this.#clock.now();
    if (timeout > 0) return { timeout, signal, failsIfFull } as Bounds;
    throw new KvorumError("aborted", `The transaction did not reach its commit within ${this.#timeout} ms.`);
  };

  /** No repeated attempt begins its commit after this time. */
  get lastCommit(): Millis {
    const timeout = this.#timeout;
    if (timeout === Infinity) return Infinity;
    return (
      this.#deadline -
      Math.min(Math.max(2 * this.#commitTook, COMMIT_SHARE.min * timeout), COMMIT_SHARE.max * timeout)
    );
  }

  /** Whether another attempt could follow the present one, if it took this long. */
  leavesRoomFor(duration: Millis): boolean {
    return this.#attemptsLeft > 1 && this.#clock.now() + duration < this.lastCommit;
  }

  /** Awaits a read that the work of `beforeCommit` makes. */
  read<R>(reply: Promise<R>): Promise<R> {
    if (this.#conflict === null) return reply;
    this.#reads.add(reply);
    return reply.finally(() => this.#reads.delete(reply));
  }

  /**
   * Awaits work that precedes a commit. After a conflict, rejects with that conflict at `lastCommit`. Reads that
   * are under way then end first, so that an outage is reported as such.
   */
  beforeCommit<R>(work: Promise<R>): Promise<R> {
    const [conflict, left] = [this.#conflict, this.lastCommit - this.#clock.now()];
    if (conflict === null || left > MAX_TIMER_MS) return work;
    return new Promise((resolve, reject) => {
      const abandon = (): void => void Promise.all(this.#reads).then(() => reject(conflict), reject);
      const timer = this.#clock.setTimer(Math.max(0, left), abandon);
      work.finally(() => timer.cancel()).then(resolve, reject);
    });
  }

  /** Throws the last conflict if it is too late. The timer of `beforeCommit` cannot fire while a function computes. */
  beginCommit(): void {
    this.#commitBegan = this.#clock.now();
    if (this.#conflict !== null && this.#commitBegan > this.lastCommit) throw this.#conflict;
  }

  /** Ends an attempt. Throws its conflict unless another attempt may follow. */
  noteConflict(conflict: KvorumError): void {
    if (this.#commitBegan !== null) this.#commitTook = this.#clock.now() - this.#commitBegan;
    this.#commitBegan = null;
    if (!this.leavesRoomFor(0)) throw conflict;
    this.#conflict = conflict;
    this.#attemptsLeft--;
  }
}
