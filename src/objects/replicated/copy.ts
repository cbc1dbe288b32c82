/** A copy of a replicated object, as the application sees it. */
import type { Identity } from "../../api/objects/effects.ts";
import { keyOfUser } from "../../api/objects/served.ts";
import { checkOptions, type OptionNames } from "../../client/calls/check-options.ts";
import { nameText } from "../../client/calls/name-text.ts";
import type { ClientDriver } from "../../client/driver.ts";
import { inTime } from "../../client/user-code.ts";
import type { LiveStatus } from "../../client/watch/status.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Definition } from "../classes/definition.ts";
import { decodeValue } from "../classes/encoding.ts";
import { currentMaker } from "../classes/maker.ts";
import type { Calls, StateOf } from "../classes/types.ts";
import { errorOf } from "../state/errors.ts";
import type { Outcome } from "./errors.ts";
import type { Follower } from "./follower/follower.ts";
import { withKey } from "./keyed-call.ts";
import { outcomeFor } from "./replica/run.ts";
import { tagOf } from "./storage/replies.ts";

export interface CopyCallOptions {
  /**
   * A user's calls of this object with one key take effect once and get the same result or `PublicError`, from whichever
   * copy, for 24 hours. After another error the call runs again. At most 256 characters.
   */
  readonly idempotencyKey?: string;
  /** Replaces the `timeout` with which the copy was opened. */
  readonly timeout?: Millis;
}

const CALL_OPTIONS: OptionNames<CopyCallOptions> = { idempotencyKey: "key id", timeout: "deadline" };
const MAX_KEY_LENGTH = 256;

export interface CopySettings<T extends object> {
  readonly keyspace: string;
  readonly definition: Definition<T>;
  readonly transport: Pick<ClientDriver["transport"], "user">;
  readonly clock: ClientDriver["clock"];
  /** How long one request to the cluster may take. */
  readonly requestTimeout: Millis;
  readonly timeout: Millis;
  readonly optimisticTimeout: Millis;
}

export function checkTimeout(timeout: Millis | undefined): void {
  if (timeout !== undefined && !(typeof timeout === "number" && timeout > 0))
    throw new KvorumError("bad-request", "timeout is a number of milliseconds above 0, or Infinity.");
}

export class Copy<T extends object> {
  readonly name: string;
  /**
   * The methods of the class. A call is appended to the object's log exactly once, after this copy's earlier
   * calls, and settles when this copy has applied it. It rejects with a `MethodError` if the method throws.
   */
  readonly call: Calls<T>;
  /** Like `call`, but `state` shows the predicted effect at once, on top of whatever arrives meanwhile. */
  readonly optimistic: Calls<T>;
  readonly #follower: Follower<T>;
  readonly #settings: CopySettings<T>;

  constructor(name: string, settings: CopySettings<T>, follower: Follower<T>) {
    this.name = name;
    this.#settings = settings;
    this.#follower = follower;
    this.call = this.#callsOf(false);
    this.optimistic = this.#callsOf(true);
  }

  /** The methods with options: `copy.with({ idempotencyKey }).call.pay(5)`. */
  with(options: CopyCallOptions): Pick<Copy<T>, "call" | "optimistic"> {
    checkOptions(options, CALL_OPTIONS);
    const { idempotencyKey, timeout } = options;
    checkTimeout(timeout);
    const key = idempotencyKey === undefined ? undefined : nameText(idempotencyKey, "An idempotency key");
    if (key !== undefined && (key === "" || key.length > MAX_KEY_LENGTH))
      throw new KvorumError("bad-request", `An idempotency key has 1 to ${MAX_KEY_LENGTH} characters.`);
    return { call: this.#callsOf(false, key, timeout), optimistic: this.#callsOf(true, key, timeout) };
  }

  /**
   * The fields and getters, read-only, with all calls that this copy has applied. Read it anew each time: the
   * copy changes it in place, and replaces it when it loads a snapshot.
   */
  get state(): StateOf<T> {
    return this.#follower.state;
  }

  /** The number of the object's calls that `state` contains, including those that threw. */
  get calls(): number {
    return this.#follower.shown.calls;
  }

  /** `live` while the calls of others arrive, `offline` while `state` may be old, and `closed` at the end. */
  get status(): LiveStatus {
    return this.#follower.status;
  }

  /** Grows whenever `state`, `status` or `error` changes. It means nothing to other copies. */
  get revision(): number {
    return this.#follower.revision;
  }

  /**
   * Why the copy does not follow its object; null while it does. After `outdated`, `diverged` and `aborted`
   * it has stopped for good. After others, such as `deleted`, it resumes when the object is back.
   */
  get error(): Error | null {
    return this.#follower.error;
  }

  /** Calls `listener` whenever `state`, `status` or `error` has changed. Returns the function that ends it. */
  readonly subscribe = (listener: (state: StateOf<T>) => void): (() => void) => {
    const { listeners } = this.#follower;
    const notify = (): void => listener(this.state);
    listeners.add(notify);
    return () => void listeners.delete(notify);
  };

  /** Returns the state with every call that any copy had completed before: a linearizable read. */
  async sync(): Promise<StateOf<T>> {
    await this.#follower.syncState();
    return this.state;
  }

  /** Waits for the open calls, leaves a snapshot of a small state, and stops. Never rejects. */
  close(): Promise<void> {
    return this.#follower.close();
  }

  #callsOf(isOptimistic: boolean, givenKey?: string, given?: Millis): Calls<T> {
    const { keyspace, definition, transport, clock, requestTimeout } = this.#settings;
    const timeout = given ?? (isOptimistic ? this.#settings.optimisticTimeout : this.#settings.timeout);
    const call = async (method: string, values: readonly unknown[]): Promise<unknown> => {
      const args = definition.encodeCall(method, values);
      // A served method that runs again makes its calls again.
      const maker = currentMaker();
      const rerun = maker?.rerun;
      const key = rerun?.keyOfCall(keyspace, this.name, method, givenKey) ?? givenKey;
      const made = givenKey === undefined && maker && (await maker.identify(keyspace, this.name));
      const send = async (identity: Identity | null): Promise<{ outcome: Outcome; thrown: unknown }> => {
        const tag = identity && tagOf(identity, maker?.onBehalfOf);
        const answer = this.#follower.call({ method, args, tag, timeout, isOptimistic });
        const late = (): Error => new KvorumError("timeout");
        const answered = await (timeout < requestTimeout ? inTime(clock, timeout, answer, late) : answer);
        return { outcome: outcomeFor(tag, answered), thrown: answered.thrown };
      };
      const { outcome, thrown } = await (key === undefined
        ? send(made ? ["session", made.origin, made.sequence, 0, made.stamp] : null)
        : withKey(keyOfUser(transport.user, key), send));
      if (typeof outcome === "string") return decodeValue(outcome, definition.classes);
      const error = errorOf(outcome, thrown);
      rerun?.onFailed(error, givenKey === undefined);
      throw error;
    };
    const methods = definition.methods.map((method) => [method, (...args: unknown[]) => call(method, args)]);
    return Object.freeze(Object.fromEntries(methods)) as Calls<T>;
  }
}
