/** Replicated objects as gateways and the messages of served objects reach them. */
import type { CallTag, Identity } from "../../api/objects/effects.ts";
import { abortError } from "../../client/calls/abort-signal.ts";
import type { Caller } from "../../client/calls/caller.ts";
import type { Names } from "../../client/schema/names.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { type Backoff, pauseAfter } from "../../core/algorithms/backoff.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import {
  type AccessCall,
  type CallOutcome,
  ForgottenCall,
  type ObjectAccess,
  type ObjectFollower,
} from "../classes/access.ts";
import type { Definition } from "../classes/definition.ts";
import type { ChannelIdentity, Delivery, Encoded, Receipt, Receiver } from "../classes/receiver.ts";
import { tooEarly } from "../classes/releases/release.ts";
import { droppedInputs } from "../classes/releases/dropped-inputs.ts";
import type { Layout } from "../classes/releases/layout.ts";
import { oldShapesIn } from "../classes/releases/old-shapes.ts";
import { releaseIn } from "../classes/releases/signature.ts";
import { errorOf, recordOf } from "../state/errors.ts";
import { withFrames } from "../state/calls/frames.ts";
import type { Outcome } from "./errors.ts";
import type { Follower } from "./follower/follower.ts";
import { outcomeFor } from "./replica/run.ts";
import { type Lease, SharedCopies } from "./shared-copies.ts";
import { tagOf } from "./storage/replies.ts";
import { checkedName } from "./storage/store.ts";
import { withKey } from "./keyed-call.ts";

const BACKOFF: Backoff = { base: 100, cap: 2000 };
/** Answers that say nothing about a run of the method. */
const NO_OUTCOME: readonly unknown[] = [
  "unknown",
  "aborted",
  "conflict",
  "contended",
  "overloaded",
  "reply-forgotten",
];

const isNoOutcome = (outcome: Outcome): boolean =>
  typeof outcome !== "string" && outcome.refused === true && NO_OUTCOME.includes(outcome.code);

type Answered<T extends object> = { readonly outcome: Outcome; readonly follower: Follower<T> };

interface Objects<T extends object> {
  readonly open: (name: string) => Promise<Follower<T>>;
  readonly exists: (name: string) => Promise<boolean>;
  readonly admit: () => Promise<Layout | undefined>;
}

export class ReplicatedAccess<T extends object> implements ObjectAccess, Receiver {
  readonly runsInSender = true;
  readonly caller: Caller;
  readonly names: Names;
  readonly definition: Definition;
  readonly exists: (name: string) => Promise<boolean>;
  readonly admit: () => Promise<Layout | undefined>;
  readonly #copies: SharedCopies<T>;

  constructor(caller: Caller, names: Names, definition: Definition<T>, { open, exists, admit }: Objects<T>) {
    this.exists = exists;
    this.admit = admit;
    this.caller = caller;
    this.names = names;
    this.definition = definition as unknown as Definition;
    this.#copies = new SharedCopies(caller.driver, open);
  }

  get keyspace(): string {
    return this.names.keyspace;
  }

  follow(name: string, onChange: () => void): ObjectFollower {
    checkedName(name);
    return new Following(this.caller, () => this.#copies.acquire(name), onChange);
  }

  async load(name: string): Promise<void> {
    const lease = this.#copies.acquire(name);
    try {
      await (await lease.opened).syncState();
    } finally {
      lease.release();
    }
  }

  async call(call: AccessCall): Promise<CallOutcome> {
    const { name, method, args, caller, allow, id, idempotencyKey: key, timeout, signal } = call;
    if (signal?.aborted === true) throw abortError(signal);
    const send = (identity: Identity): Promise<Answered<T>> =>
      this.#call(
        name,
        method,
        args,
        allow === undefined ? [identity, caller] : [identity, caller, allow],
        timeout,
      );
    const { outcome, follower } = await (key === undefined
      ? send(["session", id.origin, id.sequence, id.acknowledged, id.stamp])
      : withKey(key, send));
    if (typeof outcome === "string") return { ok: true, result: outcome, position: follower.revision };
    if (!isNoOutcome(outcome)) return { ok: false, error: outcome };
    throw outcome.code === "unknown" ? new ForgottenCall(outcome.message) : errorOf(outcome);
  }

  encode(object: string, method: string, args: readonly unknown[]): Encoded {
    checkedName(object);
    const signature = args.length === 0 ? undefined : this.definition.signatures.get(method)?.text;
    return { args: this.definition.encodeCall(method, args), signature };
  }

  signatureOf(method: string): string | undefined {
    return this.definition.signatures.get(method)?.text;
  }

  async deliver(object: string, delivery: Delivery): Promise<Receipt> {
    const { origin, sequence, acknowledged, stamp, method, args, awaitsMethod } = delivery;
    if (awaitsMethod && !this.definition.has(method))
      throw new KvorumError("outdated", `${this.definition.name} has no method "${method}" in this program.`);
    const [asked, { isFromLater }] = [releaseIn(delivery.signature), delivery];
    // A name without a place in the order counts as none.
    let error = isFromLater
      ? tooEarly(method, this.definition.release, asked)
      : droppedInputs(this.definition, delivery, isFromLater === false ? asked : { ...asked, id: "" }).error;
    if (asked.version > 0 && asked.version < this.definition.version)
      error ??= oldShapesIn(this.definition, delivery, (await this.admit())?.reshaped ?? 0);
    if (error !== null) {
      if (awaitsMethod) throw error;
      return { kind: "refused", error: recordOf(error) };
    }
    const identity: Identity = ["message", origin, sequence, acknowledged, stamp];
    const { outcome, follower } = await this.#call(
      object,
      method,
      args,
      tagOf(identity, delivery.onBehalfOf),
    );
    if (typeof outcome === "string") return { kind: "done" };
    const { replies } = follower.replica.runner;
    if (!isNoOutcome(outcome))
      return { kind: "refused", error: outcome, isLast: replies.lastOf("message", origin) === sequence };
    if (outcome.code !== "unknown") throw errorOf(outcome);
    return { kind: "too-old", horizon: replies.horizonOf("message") };
  }

  async release(object: string, { origin, stamp }: ChannelIdentity): Promise<void> {
    // It must not bring a deleted object back.
    if (await this.exists(object)) await this.#call(object, "", "[]", [["release", origin, 0, 0, stamp]]);
  }

  async #call(
    name: string,
    method: string,
    args: string,
    tag: CallTag,
    timeout: Millis = this.caller.defaultTimeout,
  ): Promise<Answered<T>> {
    const lease = this.#copies.acquire(name);
    try {
      const follower = await lease.opened;
      const answer = await follower.call({ method, args, tag, timeout, isOptimistic: false });
      const outcome = outcomeFor(tag, answer);
      return {
        outcome: typeof outcome === "string" ? outcome : withFrames(outcome, answer.thrown),
        follower,
      };
    } finally {
      lease.release();
    }
  }
}

class Following<T extends object> implements ObjectFollower {
  #follower: Follower<T> | null = null;
  #lease: Lease<T> | null = null;
  #failure: Error | null = null;
  #isClosed = false;
  readonly #onChange: () => void;

  constructor(caller: Caller, acquire: () => Lease<T>, onChange: () => void) {
    this.#onChange = () => onChange();
    void this.#open(caller, acquire);
  }

  get state(): object | null {
    return this.#follower?.state ?? null;
  }

  get position(): number {
    return this.#follower?.revision ?? 0;
  }

  get isCurrent(): boolean {
    return this.#follower?.status === "live";
  }

  get error(): Error | null {
    return this.#follower?.status === "closed" ? this.#follower.error : this.#failure;
  }

  async latestPosition(): Promise<number> {
    await this.#follower!.syncState();
    return this.position;
  }

  lastCallOf(origin: string): number {
    return this.#follower?.shown.replies.lastOf("session", origin) ?? 0;
  }

  close(): void {
    this.#isClosed = true;
    this.#follower?.listeners.delete(this.#onChange);
    this.#release();
  }

  #release(): void {
    this.#lease?.release();
    this.#lease = null;
  }

  async #open({ driver }: Caller, acquire: () => Lease<T>): Promise<void> {
    for (let failures = 1; this.#follower === null && this.#failure === null; failures++) {
      try {
        this.#lease = acquire();
        this.#follower = await this.#lease.opened;
      } catch (error) {
        this.#release();
        if (isTransient(error) && !driver.closed)
          await driver.sleep(pauseAfter(failures, BACKOFF, driver.random.next()));
        else this.#failure = error as Error;
      }
      if (this.#isClosed) return;
    }
    this.#follower?.listeners.add(this.#onChange);
    this.#onChange();
  }
}
