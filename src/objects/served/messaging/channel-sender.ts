/**
 * Delivers the messages of one channel, and ends it (../schedule/SPEC.md).
 *
 * ```
 *   open ── nothing waits for a while ──▶ closed ── the receiver has released it ──▶ removed
 * ```
 */
import { OVERDUE_MS } from "../../../api/objects/waiting.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { type Backoff, pauseAfter } from "../../../core/algorithms/backoff.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Delivery, Encoded, Receipt, Receiver } from "../../classes/receiver.ts";
import { firstServed, published } from "../../classes/releases/published.ts";
import { isNamed } from "../../classes/releases/release.ts";
import { releaseIn, withRelease } from "../../classes/releases/signature.ts";
import { type ErrorRecord, recordOf } from "../../state/errors.ts";
import type { Backend } from "../base/backend.ts";
import { receiverOf } from "./draft.ts";
import type { Channel, Message, Refused, SentMessages } from "./sent.ts";

/** The messages that are on their way at once. */
const WINDOW = 64;
const WINDOW_LENGTH = 256 * 1024;
/** Messages that follow each other within this time share the cost of a channel. */
export const LINGER_MS = 500;
const RETRIES: Backoff = { base: 50, cap: 5000 };
/** How long a message without `onRefused` waits for a deploy that brings its method. */
const DEPLOY_MS = 600_000;

/** The sending object. */
export interface SendingObject {
  readonly name: string;
  readonly host: Backend;
  /** Resolves to whether all changes so far are committed. */
  committed(): Promise<boolean>;
  /** Runs `change` between two calls, for the next commit. Stays pending if the object is unloaded first. */
  update(change: () => void): Promise<void>;
  /** Tells the server of a request, so that it starts timers no faster than their messages are taken. */
  sending<R>(channel: Channel, request: Promise<R>): Promise<R>;
  /** Runs a step of the channel. It waits for its turn if the object has very many. */
  inTurn(channel: Channel, step: () => Promise<void>): Promise<void>;
  onDelayed(channel: Channel, error: ErrorRecord): void;
  onRefused(refused: Refused): void;
  onReleased(channel: Channel): void;
}

export class ChannelSender {
  readonly #object: SendingObject;
  readonly #sent: SentMessages;
  readonly #channel: Channel;
  readonly #withdrawal = new AbortController();
  #isStopped = false;
  #failures = 0;
  #lastReported = "";
  #endPause: (() => void) | null = null;

  constructor(object: SendingObject, sent: SentMessages, channel: Channel) {
    this.#object = object;
    this.#sent = sent;
    this.#channel = channel;
    // Later, since the call that opens the channel has yet to join a commit.
    void Promise.resolve().then(() => this.#run());
  }

  onMessage(): void {
    if (this.#failures === 0) this.#endPause?.();
  }

  #stop(): void {
    this.#isStopped = true;
    this.#endPause?.();
  }

  /** Also ends the requests that are under way, which would else deliver a message after it was discarded. */
  withdraw(): void {
    this.#stop();
    this.#withdrawal.abort();
  }

  /** A sender that is withdrawn before the change has its turn no longer knows the channel. */
  #update(change: () => void): Promise<void> {
    return this.#object.update(() => (this.#isStopped ? undefined : change()));
  }

  async #run(): Promise<void> {
    const { driver } = this.#object.host.caller;
    while (!this.#isStopped && !driver.closed) {
      try {
        if (this.#channel.isClosed) await this.#inTurn(() => this.#release());
        else if (this.#channel.waiting.length > 0) await this.#inTurn(() => this.#deliver());
        else await this.#linger();
        this.#failures = 0;
      } catch (error) {
        if (this.#isStopped || driver.closed) return;
        this.#report(error);
        await this.#pause(pauseAfter(++this.#failures, RETRIES, driver.random.next()));
      }
    }
  }

  #inTurn(step: () => Promise<void>): Promise<void> {
    return this.#object.inTurn(this.#channel, () => (this.#isStopped ? Promise.resolve() : step()));
  }

  async #deliver(): Promise<void> {
    const channel = this.#channel;
    const { host } = this.#object;
    const { origin, stamp, next, end = Infinity } = channel;
    const messages = windowOf(channel.waiting, Math.min(end - next, this.#failures === 0 ? WINDOW : 1));
    const receiver = await this.#receiverAfterCommit();
    if (receiver === null) return;
    const areLater = receiver.runsInSender ? await areFromLater(messages, host) : [];
    const delivered = Promise.allSettled(
      messages.map(async ({ method, args, signature, onRefused, sentAt, onBehalfOf }, at) => {
        const awaitsMethod = onRefused === undefined && host.time() - sentAt < DEPLOY_MS;
        const sequence = next + at;
        return this.#deliverTo(receiver, {
          origin,
          stamp,
          sequence,
          acknowledged: next,
          method,
          args,
          signature,
          awaitsMethod,
          isFromLater: areLater[at],
          sentAt,
          onBehalfOf,
        });
      }),
    );
    const outcomes = await (this.#failures === 0 ? this.#object.sending(channel, delivered) : delivered);
    if (this.#isStopped) return;
    const errors: (ErrorRecord | null)[] = [];
    for (const outcome of outcomes) {
      if (outcome.status === "rejected" || outcome.value.kind === "too-old") break;
      errors.push(outcome.value.kind === "refused" ? outcome.value.error : null);
    }
    const first = outcomes[0]!;
    if (first.status === "rejected") throw first.reason;
    this.#lastReported = "";
    const ranAll = errors.length === channel.waiting.length && errors.every((error) => error === null);
    // No message waits for these receipts, so they commit with the next one, or with the channel's closing.
    if (ranAll && channel.end === undefined) return void this.#sent.settle(channel, errors);
    await this.#update(() => {
      if (first.value.kind === "too-old")
        this.#sent.restamp(channel, Math.max(host.time(), first.value.horizon + 1));
      else for (const refused of this.#sent.settle(channel, errors)) this.#object.onRefused(refused);
    });
  }

  /** The receiver's servers may have skipped the message's release. It then asks for the sender's, if that is later. */
  async #deliverTo(receiver: Receiver, delivery: Delivery): Promise<Receipt> {
    const [{ object }, { host }] = [this.#channel, this.#object];
    try {
      return await receiver.deliver(object, delivery, this.#withdrawal.signal);
    } catch (error) {
      const own = host.definition.release;
      const isIncompatible = error instanceof KvorumError && error.code === "incompatible";
      if (!isIncompatible || receiver.runsInSender || !isNamed(own)) throw error;
      const [isLater] = await areFromLater([delivery], host);
      if (isLater !== false || this.#isStopped) throw error;
      return receiver.deliver(
        object,
        { ...delivery, signature: withRelease(delivery.signature!, own.id) },
        this.#withdrawal.signal,
      );
    }
  }

  async #linger(): Promise<void> {
    await this.#pause(LINGER_MS);
    if (this.#isStopped || this.#channel.waiting.length > 0) return;
    await this.#update(() => this.#sent.closeIfIdle(this.#channel));
  }

  async #release(): Promise<void> {
    const { object, origin, stamp } = this.#channel;
    await (await this.#receiverAfterCommit())?.release(object, { origin, stamp });
    if (!this.#isStopped) await this.#update(() => this.#object.onReleased(this.#channel));
    this.#stop();
  }

  /** Waits for the commit, so that every owner gives a number the same message. Null if this one has to stop. */
  async #receiverAfterCommit(): Promise<Receiver | null> {
    if (!(await this.#object.committed())) this.#stop();
    return this.#isStopped ? null : receiverOf(this.#object.host.caller.handles, this.#channel.keyspace);
  }

  #pause(duration: Millis): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#object.host.caller.driver.clock.setTimer(duration, resolve);
      this.#endPause = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #report(error: unknown): void {
    const { host, name } = this.#object;
    const [message] = this.#channel.waiting;
    const code = error instanceof KvorumError ? error.code : "invalid-value";
    if (message === undefined || code === this.#lastReported) return;
    if (isTransient(error) && host.time() - message.sentAt < OVERDUE_MS) return;
    this.#lastReported = code;
    void this.#update(() => this.#object.onDelayed(this.#channel, recordOf(error)));
    const problem = `${describe(message, name)} waits, and is repeated. ${recordOf(error).message}`;
    host.report(Object.assign(new KvorumError(code, problem), { cause: error }), name);
  }
}

export const describe = ({ method, object, keyspace }: Message, sender: string): string =>
  `The message ${method}() from ${JSON.stringify(sender)} to ${JSON.stringify(object)} of "${keyspace}"`;

/**
 * Orders the receiver's releases by the sender's of the same names, as for a replicated class, which has no servers.
 */
async function areFromLater(messages: readonly Encoded[], host: Backend): Promise<(boolean | undefined)[]> {
  const own = host.definition.release;
  const releases = messages.map(({ signature }) => releaseIn(signature));
  if (!releases.some((each) => isNamed(each) && each.id !== own.id)) return [];
  const all = await published(host);
  return releases
    .map((each) => firstServed(all, each))
    .map((first) => (first === Infinity ? undefined : first > firstServed(all, own)));
}

function windowOf(waiting: readonly Message[], most: number): Message[] {
  let length = 0;
  return waiting
    .slice(0, most)
    .filter(({ args }, at) => (length += args.length) <= WINDOW_LENGTH || at === 0);
}
