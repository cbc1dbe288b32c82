/** The messages that an object has sent, until their receivers have run them (../schedule/SPEC.md). */
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import type { Encoded } from "../../classes/receiver.ts";
import { type ErrorRecord, foundNoObject } from "../../state/errors.ts";
import { withoutFrames } from "../../state/calls/frames.ts";
import { type Records, recordsIn } from "../base/records.ts";
import type { StoredFields } from "../base/fields.ts";
import { BY_HAND } from "../timers/table.ts";

export interface Address {
  readonly keyspace: string;
  readonly object: string;
}

export interface Unsent extends Address, Encoded {
  readonly method: string;
  readonly onRefused: string | undefined;
  readonly onBehalfOf?: string | undefined;
}

export interface Message extends Unsent {
  /** Rises in the order of sending. */
  readonly id: number;
  readonly sentAt: number;
}

export interface Refused {
  readonly message: Message;
  readonly error: ErrorRecord;
}

/** The refusal of a channel's first message, which holds up the others until that has run or is discarded (SM6). */
export interface Hold {
  /** That of the message. */
  readonly id: number;
  readonly error: ErrorRecord;
  readonly failures: number;
  /** When it is sent again. Null once it may be on its way. */
  readonly until: number | null;
}

interface StoredChannel extends Address {
  readonly origin: string;
  stamp: number;
  /** The sequence number of the first waiting message. */
  next: number;
  /** It carries no further message. Those that wait get a new channel, once this one is released. */
  isClosed: boolean;
  /** The sequence number at which it closes. Absent until it is first loaded. */
  end?: number;
  hold?: Hold | undefined;
  /** Its receiver has forgotten it, and it stays only for its hold. */
  isReleased?: true;
}

export interface Channel extends StoredChannel {
  readonly waiting: Message[];
  /** No owner has sent a higher sequence number. */
  lastSent: number;
}

/** Like those of timers. */
const RETRIES: Backoff = { base: 1000, cap: 3_600_000 };

/** No keyspace's name has a space. */
const keyOf = ({ keyspace, object }: Address): string => `${keyspace} ${object}`;

export class SentMessages {
  readonly channels = new Map<string, Channel>();
  /** The channels with a hold, by the id of its message. */
  readonly held = new Map<number, Channel>();
  /** The refused messages that have left their channels: those with `onRefused`, and those that were overtaken. */
  readonly refused = new Map<number, Refused>();
  /** The waiting and the refused messages by their ids, and the characters of their arguments. */
  readonly all = new Map<number, Message>();
  length = 0;
  lastSentAt = 0;
  readonly #records: Records;
  #lastId = 0;

  constructor(records: Records, stored: StoredFields) {
    this.#records = records;
    for (const channel of recordsIn<StoredChannel>(stored, "channel").values())
      this.channels.set(keyOf(channel), { ...channel, waiting: [], lastSent: Infinity });
    const errors = recordsIn<ErrorRecord>(stored, "refusal");
    for (const message of [...recordsIn<Message>(stored, "message").values()].sort((a, b) => a.id - b.id)) {
      const error = errors.get(String(message.id));
      if (error === undefined) this.channels.get(keyOf(message))!.waiting.push(message);
      else this.refused.set(message.id, { message, error });
      this.#count(message);
    }
    // If the hash comes from a backup, the receiver may have seen the channel's next numbers.
    for (const channel of this.channels.values()) {
      channel.end ??= channel.next + channel.waiting.length;
      channel.lastSent = channel.end - 1;
      channel.isClosed ||= channel.waiting.length === 0;
      this.#save(channel);
    }
  }

  get count(): number {
    return this.all.size;
  }

  get isEmpty(): boolean {
    return this.channels.size === 0 && this.count === 0;
  }

  /** When a channel next has something to do: at once, unless all are held. */
  get dueAt(): number {
    let at = this.channels.size > this.held.size ? 0 : Infinity;
    for (const { hold, isReleased } of this.held.values())
      at = Math.min(at, (isReleased && hold!.until) || 0);
    return at;
  }

  /** A message that was refused, and is not on its way again. */
  refusalOf(id: number): Refused | undefined {
    const hold = this.held.get(id)?.hold;
    if (hold === undefined) return this.refused.get(id);
    return hold.until === null ? undefined : { message: this.all.get(id)!, error: hold.error };
  }

  channelTo(to: Address): Channel | undefined {
    return this.channels.get(keyOf(to));
  }

  add(unsent: Unsent, now: number, newId: () => string): Channel {
    const message = { ...unsent, id: this.#lastId + 1, sentAt: now };
    const channel = this.channels.get(keyOf(message)) ?? this.#open(message, [], now, newId());
    channel.waiting.push(message);
    this.#count(message);
    this.#records.put("message", message.id, message);
    return channel;
  }

  /** Takes the outcomes of the first waiting messages: null for one that ran. Returns the refused ones. */
  settle(channel: Channel, errors: readonly (ErrorRecord | null)[]): Refused[] {
    channel.next += errors.length;
    if (channel.next === channel.end) channel.isClosed = true;
    const settled = channel.waiting.splice(0, errors.length);
    this.#save(channel);
    return settled.flatMap((message, at) => {
      const error = errors[at]!;
      if (error === null) {
        this.#forget(message);
        return [];
      }
      // The frames are only reported, since thousands of refused messages may be kept.
      const kept = withoutFrames(error);
      this.refused.set(message.id, { message, error: kept });
      this.#records.put("refusal", message.id, kept);
      return { message, error };
    });
  }

  /** The first message was refused, and no later one has run. All get new numbers, so the channel closes. */
  hold(channel: Channel, error: ErrorRecord, now: number): void {
    const failures = (channel.hold?.failures ?? 0) + 1;
    // A message was meant for the object of its time, and must not run in a later one unasked.
    const until = error.hasWritten || foundNoObject(error) ? BY_HAND : now + delayAfter(failures, RETRIES);
    channel.hold = { id: channel.waiting[0]!.id, error: withoutFrames(error), failures, until };
    channel.isClosed = true;
    this.#save(channel);
  }

  /** If a waiting message may pass the hold, those before it leave the channel as refused. Returns them. */
  letPass(channel: Channel): Refused[] {
    const { hold, waiting } = channel;
    const passedBy = hold?.until ? hold.error.passedBy : undefined;
    const count = passedBy === undefined ? 0 : waiting.findIndex(({ method }) => passedBy.includes(method));
    if (count <= 0) return [];
    return this.settle(
      channel,
      Array.from({ length: count }, () => hold!.error),
    );
  }

  /** Has the message that holds up the channel, if any, sent again at once. */
  resend(channel: Channel): Channel {
    channel.hold &&= { ...channel.hold, until: null };
    this.#save(channel);
    return channel;
  }

  noteReleased(channel: Channel): void {
    channel.isReleased = true;
    this.#save(channel);
  }

  discard(id: number): void {
    this.#forget(this.refused.get(id)!.message);
    this.refused.delete(id);
    this.#records.remove("refusal", id);
  }

  /** Gives up the first messages to a receiver. They may have arrived, so no others get their sequence numbers. */
  skip(to: Address, count: number): Channel {
    const channel = this.channels.get(keyOf(to))!;
    for (const message of channel.waiting.splice(0, count)) {
      this.#forget(message);
      if (!channel.isClosed) channel.isClosed = ++channel.next === channel.end;
    }
    this.#save(channel);
    return channel;
  }

  /** Changes the signatures of the messages that wait for a receiver. They keep their sequence numbers. */
  rewrite(to: Address, changed: (message: Message) => Message): Channel {
    const channel = this.channels.get(keyOf(to))!;
    for (const [at, message] of channel.waiting.map(changed).entries()) {
      if (message.signature === channel.waiting[at]!.signature) continue;
      this.all.set(message.id, (channel.waiting[at] = message));
      this.#records.put("message", message.id, message);
    }
    return channel;
  }

  restamp(channel: Channel, stamp: number): void {
    channel.stamp = Math.max(channel.stamp, stamp);
    this.#save(channel);
  }

  closeIfIdle(channel: Channel): void {
    if (channel.waiting.length > 0) return;
    channel.isClosed = true;
    this.#save(channel);
  }

  /** Forgets a released channel. Returns its successor, if messages wait. */
  remove(channel: Channel, now: number, newId: () => string): Channel | null {
    this.channels.delete(keyOf(channel));
    this.#records.remove("channel", channel.origin);
    if (channel.waiting.length === 0) return null;
    const successor = this.#open(channel, channel.waiting, now, newId());
    successor.hold = channel.hold;
    return this.resend(successor);
  }

  #open({ keyspace, object }: Address, waiting: Message[], stamp: number, origin: string): Channel {
    const channel = { keyspace, object, origin, stamp, next: 1, isClosed: false, waiting, lastSent: 0 };
    this.channels.set(keyOf(channel), channel);
    this.#save(channel);
    return channel;
  }

  /** A hold ends when its message has left the channel, in whichever way and under whichever release. */
  #save(channel: Channel): void {
    const { hold } = channel;
    if (hold !== undefined && hold.id === channel.waiting[0]?.id) this.held.set(hold.id, channel);
    else if (hold !== undefined) {
      if (this.held.get(hold.id) === channel) this.held.delete(hold.id);
      channel.hold = undefined;
    }
    const { waiting: _waiting, lastSent: _lastSent, ...stored } = channel;
    this.#records.put("channel", stored.origin, stored);
  }

  #count(message: Message): void {
    const { id, args, sentAt } = message;
    this.#lastId = id;
    this.lastSentAt = sentAt;
    this.all.set(id, message);
    this.length += args.length;
  }

  #forget({ id, args }: Message): void {
    this.all.delete(id);
    this.length -= args.length;
    this.#records.remove("message", id);
  }
}
