/**
 * Delivers the messages of one channel, and ends it (../schedule/SPEC.md).
 *
 * ```
 *   open ── nothing waits for a while ──▶ closed ── the receiver has released it ──▶ removed
 *     └──── a message is refused ──▶ closed and held ── released, and it is time ──▶ replaced
 * ```
 */
import { OVERDUE_MS } from "../../../api/objects/waiting.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { type Backoff, pauseAfter } from "../../../core/algorithms/backoff.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { tableOfRows } from "../../classes/listed.ts";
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
/** How long a message without `onRefused` asks servers for a method that they lack, before it counts as refused. */
const DEPLOY_MS = 600_000;

/** The sending object. */
export interface SendingObject {
  readonly name: string;
  readonly host: Backend;
  /** Whether a row waits to be sent once an earlier one has arrived. */
  readonly awaitsReceipt: boolean;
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
  onHeld(channel: Channel, error: ErrorRecord): void;
  onReleased(channel: Channel): void;
}

export class ChannelSender {
  readonly #object: SendingObject;
  readonly #sent: SentMessages;
  readonly #channel: Channel;
  readonly #withdrawal = new AbortController();
  #isStopped = false;
  #failures = 0;
  /** The size of the next window. Small after a refusal, since all behind the next one would be sent in vain. */
  #width: number;
  #lastReported = "";
  #endPause: (() => void) | null = null;

  constructor(object: SendingObject, sent: SentMessages, channel: Channel) {
    this.#object = object;
    this.#sent = sent;
    this.#channel = channel;
    this.#width = channel.hold === undefined ? WINDOW : 1;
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
        if (this.#channel.isReleased) await this.#waitForRetry();
        else if (this.#channel.isClosed) await this.#inTurn(() => this.#release());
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
    const messages = windowOf(channel.waiting, Math.min(end - next, this.#failures === 0 ? this.#width : 1));
    const receiver = await this.#receiverAfterCommit();
    if (receiver === null) return;
    const areLater = receiver.runsInSender ? await areFromLater(messages, host) : [];
    channel.lastSent = Math.max(channel.lastSent, next + messages.length - 1);
    const delivered = Promise.allSettled(
      messages.map(async ({ method, args, signature, onRefused, sentAt, onBehalfOf }, at) => {
        const awaitsMethod =
          onRefused === undefined && (receiver.runsInSender ?? host.time() - sentAt < DEPLOY_MS);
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
          mayPass: at === 0 || holdsUp(messages[at - 1]!) ? undefined : true,
          isFromLater: areLater[at],
          sentAt,
          sender: `${host.names.keyspace}:${this.#object.name}`,
          onBehalfOf,
        });
      }),
    );
    const outcomes = await (this.#failures === 0 ? this.#object.sending(channel, delivered) : delivered);
    if (this.#isStopped) return;
    const receipts: Receipt[] = [];
    for (const outcome of outcomes) {
      if (outcome.status === "fulfilled") receipts.push(outcome.value);
      else if (receipts.length === 0) throw outcome.reason;
      else break;
    }
    this.#lastReported = "";
    await this.#settle(messages, receipts);
  }

  /** `receipts`: those of the first messages, at least one. */
  async #settle(messages: readonly Message[], receipts: readonly Receipt[]): Promise<void> {
    const [channel, first] = [this.#channel, receipts[0]!];
    if (first.kind === "too-old")
      return this.#update(() =>
        this.#sent.restamp(channel, Math.max(this.#object.host.time(), first.horizon + 1)),
      );
    const errors: (ErrorRecord | null)[] = [];
    for (const receipt of receipts) {
      if (receipt.kind === "too-old") break;
      errors.push(receipt.kind === "refused" ? receipt.error : null);
    }
    const endsRefused = errors.at(-1) !== null;
    this.#width =
      endsRefused && errors.length < messages.length ? errors.length : Math.min(WINDOW, 2 * this.#width);
    if (endsRefused && holdsUp(messages[errors.length - 1]!)) {
      // Only a receipt that is asked for alone shows that no later message has run, and none is on its way.
      if (messages.length > 1) {
        errors.pop();
        this.#width = 1;
      } else if (first.kind === "refused" && (first.isLast === true || channel.lastSent <= channel.next))
        return this.#update(() => this.#object.onHeld(channel, first.error));
    }
    const ranAll = errors.length === channel.waiting.length && errors.every((error) => error === null);
    // No message waits for these receipts, so they commit with the next one, or with the channel's closing.
    if (ranAll && channel.end === undefined && !this.#object.awaitsReceipt)
      return void this.#sent.settle(channel, errors);
    await this.#update(() => {
      for (const refused of this.#sent.settle(channel, errors)) this.#object.onRefused(refused);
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
    if (this.#isStopped) return;
    await this.#update(() =>
      this.#channel.hold?.until ? this.#sent.noteReleased(this.#channel) : this.#end(),
    );
  }

  #waitForRetry(): Promise<void> {
    const left = (this.#channel.hold?.until ?? 0) - this.#object.host.time();
    return left > 0 ? this.#pause(Math.min(left, DEPLOY_MS)) : this.#update(() => this.#end());
  }

  #end(): void {
    this.#stop();
    this.#object.onReleased(this.#channel);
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

/** Whether the later messages of its channel wait if it is refused (SM6). */
const holdsUp = ({ onRefused }: Message): boolean => onRefused === undefined;

export const describe = ({ method, object, keyspace }: Message, sender: string): string =>
  `${tableOfRows(method) === null ? `The message ${method}()` : `The row for ${tableOfRows(method)}`} from ${JSON.stringify(sender)} to ${JSON.stringify(object)} of "${keyspace}"`;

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
