/** The channel and pattern subscriptions of this node's clients. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { compileChannelPattern } from "../../../data/commands/shard-channels.ts";
import type { ChannelListener } from "../../api.ts";

interface Member {
  readonly listener: ChannelListener;
  /** The number of the first message that is meant for it; infinite once it has unsubscribed. */
  from: number;
}

/** Those who listened to one name or pattern at some moment. */
export interface Audience {
  readonly pattern: Uint8Array | null;
  readonly members: readonly Member[];
}

class Members {
  readonly #byListener = new Map<ChannelListener, Member>();
  #list: readonly Member[] | null = null;

  get size(): number {
    return this.#byListener.size;
  }

  /** Stays as it is when members come and go. */
  get list(): readonly Member[] {
    return (this.#list ??= [...this.#byListener.values()]);
  }

  get(listener: ChannelListener): Member | undefined {
    return this.#byListener.get(listener);
  }

  add(member: Member): this {
    this.#byListener.set(member.listener, member);
    this.#list = null;
    return this;
  }

  delete(listener: ChannelListener): void {
    this.#byListener.delete(listener);
    this.#list = null;
  }
}

interface Pattern {
  readonly bytes: Uint8Array;
  readonly matches: (channel: string) => boolean;
  readonly listeners: Members;
}

/** A single listener is stored without a map: the usual case for clients with many channels. */
type Listeners = Member | Members;

const sizeOf = (listeners: Listeners | undefined): number =>
  listeners instanceof Members ? listeners.size : listeners === undefined ? 0 : 1;

const membersOf = (listeners: Listeners): readonly Member[] =>
  listeners instanceof Members ? listeners.list : [listeners];

const allOf = (listeners: Listeners): readonly ChannelListener[] =>
  membersOf(listeners).map(({ listener }) => listener);

function find(listeners: Listeners | undefined, listener: ChannelListener): Member | undefined {
  if (listeners instanceof Members) return listeners.get(listener);
  return listeners?.listener === listener ? listeners : undefined;
}

export class Subscriptions {
  /** Channels and patterns, each as often as somebody listens to it. */
  count = 0;
  readonly #channels = new Map<string, Listeners>();
  readonly #patterns = new Map<string, Pattern>();
  #nextMessage = 0;

  /** Numbers a message as it arrives, so that it does not go to those who subscribe while it waits. */
  numberMessage(): number {
    return this.#nextMessage++;
  }

  subscribe(channel: Uint8Array, listener: ChannelListener): void {
    const name = binaryString(channel);
    const listeners = this.#channels.get(name);
    if (find(listeners, listener) !== undefined) return;
    const member = this.#admit(listener);
    if (listeners instanceof Members) listeners.add(member);
    else
      this.#channels.set(name, listeners === undefined ? member : new Members().add(listeners).add(member));
  }

  unsubscribe(channel: Uint8Array, listener: ChannelListener): void {
    const name = binaryString(channel);
    if (this.#remove(this.#channels.get(name), listener)) this.#channels.delete(name);
  }

  subscribePattern(pattern: Uint8Array, listener: ChannelListener): void {
    const name = binaryString(pattern);
    let known = this.#patterns.get(name);
    if (known === undefined) {
      known = { bytes: pattern.slice(), matches: compileChannelPattern(name), listeners: new Members() };
      this.#patterns.set(name, known);
    }
    if (known.listeners.get(listener) === undefined) known.listeners.add(this.#admit(listener));
  }

  unsubscribePattern(pattern: Uint8Array, listener: ChannelListener): void {
    const name = binaryString(pattern);
    if (this.#remove(this.#patterns.get(name)?.listeners, listener)) this.#patterns.delete(name);
  }

  #admit(listener: ChannelListener): Member {
    this.count++;
    return { listener, from: this.#nextMessage };
  }

  /** Removes the listener if it is there, and returns whether it was the last. */
  #remove(listeners: Listeners | undefined, listener: ChannelListener): boolean {
    const member = find(listeners, listener);
    if (member === undefined) return false;
    member.from = Infinity;
    this.count--;
    if (!(listeners instanceof Members)) return true;
    listeners.delete(listener);
    return listeners.size === 0;
  }

  /**
   * A listener gets a message once per matching subscription, as in Redis: first by channel, then by
   * pattern.
   */
  audiencesOf(channel: Uint8Array): readonly Audience[] {
    const name = binaryString(channel);
    const named = this.#channels.get(name);
    const audiences: Audience[] = named === undefined ? [] : [{ pattern: null, members: membersOf(named) }];
    for (const { bytes, matches, listeners } of this.#patterns.values())
      if (matches(name)) audiences.push({ pattern: bytes, members: listeners.list });
    return audiences;
  }

  /** The number of subscriptions that match this channel. */
  receivers(name: string): number {
    let count = sizeOf(this.#channels.get(name));
    for (const { matches, listeners } of this.#patterns.values()) if (matches(name)) count += listeners.size;
    return count;
  }

  /** How many listen to this channel by its name. */
  channelListeners(name: string): number {
    return sizeOf(this.#channels.get(name));
  }

  patternListeners(name: string): number {
    return this.#patterns.get(name)?.listeners.size ?? 0;
  }

  /** The channels with at least one subscription by name. */
  get channelNames(): Iterable<string> {
    return this.#channels.keys();
  }

  get patternNames(): Iterable<string> {
    return this.#patterns.keys();
  }

  get patternCount(): number {
    return this.#patterns.size;
  }

  get channelCount(): number {
    return this.#channels.size;
  }

  /** The listeners of channels with this prefix, and of patterns whose literal prefix may match one. */
  listenersUnder(prefix: string): ReadonlySet<ChannelListener> {
    const named = [...this.#channels].filter(([name]) => name.startsWith(prefix));
    const patterned = [...this.#patterns].filter(([pattern]) => {
      const [fixed = ""] = pattern.split(/[*?[\\]/, 1);
      return fixed.startsWith(prefix) || (fixed !== pattern && prefix.startsWith(fixed));
    });
    return new Set([
      ...named.flatMap(([, listeners]) => allOf(listeners)),
      ...patterned.flatMap(([, { listeners }]) => allOf(listeners)),
    ]);
  }

  /** Every listener, with each name it subscribes to; null for a pattern. */
  all(): readonly { readonly listener: ChannelListener; readonly channel: Uint8Array | null }[] {
    const named = [...this.#channels].flatMap(([name, listeners]) =>
      allOf(listeners).map((listener) => ({ listener, channel: binaryBytes(name) })),
    );
    const patterned = [...this.#patterns.values()].flatMap(({ listeners }) =>
      allOf(listeners).map((listener) => ({ listener, channel: null })),
    );
    return [...named, ...patterned];
  }
}
