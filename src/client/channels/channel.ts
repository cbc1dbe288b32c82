/**
 * A declared channel, and its topics.
 *
 * A client publishes and subscribes at one node, and moves to another if that is lost. Before cluster version 13, the
 * order then depends on the client, which tells the new node which messages must come first. The node accepts no
 * further message from the client until it has delivered them (for `fifo:`, until all nodes have), or until the old
 * node is removed and no node has them.
 *
 * If its `timeout` passes first, `publish` fails with a definite `behind`. After 30 s of waiting at one node, the
 * waiting calls fail with a `behind` that says that the order is abandoned, and later calls proceed. A message
 * with an unknown outcome may arrive after later ones.
 */
import type { MessagePosition } from "../../api/wire/channel-messages.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText, optionalNameText } from "../calls/name-text.ts";
import { BOUNDS, type Bounds } from "../calls/options.ts";
import { encodeText } from "../calls/utf8.ts";
import type { Values } from "../schema/values.ts";
import { type ChannelConnection, connectionOf } from "./connection.ts";
import { publisherOf } from "./publisher.ts";
import { type SubscribeOptions, Subscription } from "./subscription.ts";
import { currentRerun } from "../calls/rerun.ts";

const SUBSCRIBE_OPTIONS: OptionNames<SubscribeOptions> = {
  pattern: "match glob prefix topic topics",
  signal: BOUNDS.signal,
  bufferBytes: "bufferSize highWaterMark",
};

export const AT_COMMIT: unique symbol = Symbol("at the commit of a call");

/** A channel in `writes(db)`. Its messages are published after the call has committed, at most once. */
export interface ChannelAtCommit<In> {
  publish(message: In): void;
  topic(topic: string): ChannelAtCommit<In>;
}

export class Channel<In, Out = In> {
  /** What Redis and HTTP clients call it, such as `causal:chat:lobby`. */
  readonly name: string;
  readonly #caller: Caller;
  readonly #connection: ChannelConnection;
  readonly #prefix: string;
  readonly #declared: string;
  readonly #values: Values<In, Out>;
  readonly #topic: string | undefined;

  /** `prefix` begins the name, such as `causal:`. */
  constructor(caller: Caller, prefix: string, declared: string, values: Values<In, Out>, topic?: string) {
    this.name = prefix + declared + (topic === undefined ? "" : `:${topic}`);
    this.#caller = caller;
    this.#connection = connectionOf(caller.driver);
    this.#prefix = prefix;
    this.#declared = declared;
    this.#values = values;
    this.#topic = topic;
  }

  /**
   * Returns the channel `NAME:topic`, with the same message type, such as one per room or user.
   * Topics cost nothing to create.
   */
  topic(topic: string): Channel<In, Out> {
    const own = nameText(topic, "A topic");
    const whole = this.#topic === undefined ? own : `${this.#topic}:${own}`;
    return new Channel(this.#caller, this.#prefix, this.#declared, this.#values, whole);
  }

  /**
   * Publishes a message, and resolves to the number of subscribers that the node knows of. Messages are sent
   * in call order across all channels, awaited or not, and at most once. After a `definite` error no subscriber receives the
   * message; after `unknown` or `timeout` they may, and it is not resent.
   */
  async publish(message: In, options: Bounds = {}): Promise<number> {
    checkOptions(options, BOUNDS);
    currentRerun()?.refuse("publish()", "Publish through writes(db)");
    return this.#publish(this.#values.encode(message), options);
  }

  #publish(message: Uint8Array | Promise<Uint8Array>, options: Bounds): Promise<number> {
    const { timeout = this.#caller.defaultTimeout, signal } = options;
    return publisherOf(this.#connection).publish(
      encodeText(this.name),
      message,
      timeout,
      signal,
      this.#prefix,
    );
  }

  [AT_COMMIT](later: (publish: () => Promise<number>) => void): ChannelAtCommit<In> {
    return {
      publish: (message) => {
        const encoded = this.#values.encode(message);
        // A schema's rejection of the message fails the publishing, if it comes to that.
        if (encoded instanceof Promise) encoded.catch(() => undefined);
        later(() => this.#publish(encoded, {}));
      },
      topic: (topic) => this.topic(topic)[AT_COMMIT](later),
    };
  }

  /** Subscribes to this channel, or with `pattern` to its matching topics. Starts at once: see `started`. */
  subscribe(options: SubscribeOptions = {}): Subscription<Out> {
    checkOptions(options, SUBSCRIBE_OPTIONS);
    const pattern = optionalNameText(options.pattern, "A pattern");
    const name = pattern === undefined ? this.name : `${this.name.replace(/[*?[\]\\]/g, "\\$&")}:${pattern}`;
    const source = {
      name: encodeText(name),
      isPattern: pattern !== undefined,
      topicAt: encodeText(`${this.#prefix}${this.#declared}:`).length,
      decode: this.#values.decode,
      // FIFO order does not order a message after those that its publisher has received.
      onPosition:
        this.#prefix === "fifo:"
          ? null
          : (position: MessagePosition) => publisherOf(this.#connection).remember(this.#prefix, position),
    };
    return new Subscription(this.#connection, source, options);
  }
}
