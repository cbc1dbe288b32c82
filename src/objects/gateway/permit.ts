/**
 * Holds back what a view or a stream has for its page until a function `allow` has agreed recently enough (SPEC.md,
 * GA11). The age of a yes counts from its question to the time of the data, so a slow `allow` delays data, but never
 * lets newer data through.
 */
import { isThenable } from "../../client/user-code.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { Exposed } from "./exposed.ts";
import { forbidden, shownFailure } from "./failures.ts";
import type { Session } from "./session.ts";

const COVERS_MS = 1_100;
/** While data flows, the next question is asked a little before the lapse. */
const ASK_AFTER_MS = 1_000;
/** Or up to so much earlier, since the viewers of one object would otherwise all ask in the same turn. */
const SPREAD_MS = 150;
/** A yes then covers this long. Asking earlier instead would add questions just when load makes `allow` slow. */
const COVERS_WHILE_ASKING_MS = 1_500;
const RETRY_MS = 1_000;
export const STALLED_MS = 2_000;
const MAX_HELD_BYTES = 256 * 1024;
/** Counted for each step, so that small ones are bounded too. */
const STEP_BYTES = 256;

interface Question {
  readonly name: string;
  readonly method?: string | undefined;
  readonly view?: string | undefined;
}

interface PermitHolder {
  /** `covers`, `isStalled` or `isFull` may have changed. */
  onChange(): void;
  /** With a `Refusal` or a `PublicError`. What was held is dropped. */
  onRefused(error: unknown): void;
}

export class Permit {
  /** The last question has failed, or is overdue. */
  isStalled = false;
  readonly #session: Session;
  readonly #exposed: Exposed;
  readonly #question: Question;
  readonly #holder: PermitHolder;
  /** When the question of the last yes was asked. */
  #askedAt: Millis = -Infinity;
  #coversUntil: Millis = -Infinity;
  #askAgainAt: Millis = -Infinity;
  #answer: Promise<void> | null = null;
  /** Set while `renew` waits for its answer, or pauses after a failure. */
  #timer: TimerHandle | null = null;
  #held: { readonly at: Millis; readonly bytes: number; readonly step: () => void }[] = [];
  #heldBytes = 0;

  constructor(session: Session, exposed: Exposed, question: Question, holder: PermitHolder) {
    this.#session = session;
    this.#exposed = exposed;
    this.#question = question;
    this.#holder = holder;
  }

  /** Whether `pass` must not be given more. */
  get isFull(): boolean {
    return this.#heldBytes > MAX_HELD_BYTES;
  }

  /** For the start of a view or a stream. Rejects with a `Refusal`, or with what `allow` throws. */
  async check(): Promise<void> {
    await this.#ask();
  }

  /** Whether data that the gateway had at this time may be sent. Asks if that is not so, or soon will not be. */
  covers(at: Millis): boolean {
    if (this.#exposed.allowMethod !== undefined) return true;
    if (at >= this.#askAgainAt) this.renew();
    return at <= this.#coversUntil;
  }

  /** Runs the step once the present time is covered, after all earlier ones. */
  pass(step: () => void, size = 0): void {
    const at = this.#session.core.clock.now();
    if (this.covers(at) && this.#held.length === 0) return step();
    this.#held.push({ at, step, bytes: size + STEP_BYTES });
    this.#heldBytes += size + STEP_BYTES;
  }

  /** Asks again, unless it is asking, or has just failed. The holder hears the outcome in a later microtask. */
  renew(): void {
    if (this.#timer !== null) return;
    const answer = this.#ask();
    if (answer !== null) this.#session.link.guard(() => this.#await(answer));
  }

  /** Drops what is held, and ignores the answer to `renew`. */
  clear(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#askedAt = this.#coversUntil = this.#askAgainAt = -Infinity;
    this.#held = [];
    this.#heldBytes = 0;
  }

  /** Returns null if `allow` has agreed at once, so that such a function holds nothing back. */
  #ask(): Promise<void> | null {
    if (this.#answer !== null) return this.#answer;
    const { clock, driver } = this.#session.core;
    const { name, method, view } = this.#question;
    const askedAt = clock.now();
    const adopt = (verdict: unknown): void => {
      if (verdict !== true) throw forbidden();
      this.#askedAt = askedAt;
      this.#coversUntil = askedAt + COVERS_MS;
      this.#askAgainAt = askedAt + ASK_AFTER_MS - SPREAD_MS * driver.random.next();
      this.isStalled = false;
    };
    try {
      const verdict = this.#session.askAllow(this.#exposed, name, method, view);
      if (!isThenable(verdict)) {
        adopt(verdict);
        return null;
      }
      if (askedAt <= this.#coversUntil) this.#coversUntil = this.#askedAt + COVERS_WHILE_ASKING_MS;
      const settle = async (): Promise<void> => {
        try {
          adopt(await verdict);
        } finally {
          this.#answer = null;
        }
      };
      return (this.#answer = settle());
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async #await(answer: Promise<void>): Promise<void> {
    const { core, link } = this.#session;
    const stall = (): void => {
      this.isStalled = true;
      this.#holder.onChange();
    };
    const timer = (this.#timer = core.clock.setTimer(STALLED_MS, stall));
    try {
      await answer;
    } catch (error) {
      if (this.#timer !== timer) return;
      if (shownFailure(error) !== null) {
        this.clear();
        return this.#holder.onRefused(error);
      }
      core.reportAllow(this.#exposed, error);
      this.#timer = core.clock.setTimer(RETRY_MS, () => link.guard(() => this.#release()));
      return stall();
    } finally {
      timer.cancel();
    }
    if (this.#timer === timer) this.#release();
  }

  #release(): void {
    this.#timer = null;
    while (this.#held.length > 0 && this.covers(this.#held[0]!.at)) {
      const { step, bytes } = this.#held.shift()!;
      this.#heldBytes -= bytes;
      step();
    }
    this.#holder.onChange();
  }
}
