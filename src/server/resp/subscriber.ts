/** A client that listens to channels. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { ChannelListener, Channels } from "../../node/api.ts";
import { shardChannel, shardChannelName } from "../../data/commands/shard-channels.ts";
import type { CommandFacts } from "./command-facts.ts";
import { bulk } from "./values.ts";
import { Pushes } from "./writer.ts";

interface Client {
  push(pushes: Pushes, channel: Uint8Array, message: Uint8Array): void;
  /** Disconnects once the commands under way are answered. No message follows. */
  dismiss(reason: string): void;
}

const MESSAGE = bulk("message");
const PATTERN_MESSAGE = bulk("pmessage");
const SHARD_MESSAGE = bulk("smessage");

/** Names processed per event loop turn, so that a client with many does not block others. */
const NAMES_PER_TURN = 1000;

type KindName = "channel" | "pattern" | "shard";

/** A client's subscriptions of one kind. */
interface Kind {
  readonly names: Set<string>;
  readonly began: Uint8Array;
  readonly ended: Uint8Array;
  begin(name: Uint8Array): void;
  end(name: Uint8Array): void;
}

export class Subscriber implements ChannelListener {
  readonly #client: Client;
  readonly #kinds: Readonly<Record<KindName, Kind>>;
  #count = 0;
  #closed = false;

  constructor(channels: Channels, client: Client) {
    this.#client = client;
    const named: Kind = {
      names: new Set(),
      began: bulk("subscribe"),
      ended: bulk("unsubscribe"),
      begin: (name) => channels.subscribe(name, this),
      end: (name) => channels.unsubscribe(name, this),
    };
    const patterned: Kind = {
      names: new Set(),
      began: bulk("psubscribe"),
      ended: bulk("punsubscribe"),
      begin: (pattern) => channels.subscribePattern(pattern, this),
      end: (pattern) => channels.unsubscribePattern(pattern, this),
    };
    const shardListener: ChannelListener = {
      onMessage: (channel, message) =>
        client.push(new Pushes([[SHARD_MESSAGE, shardChannelName(channel), message]]), channel, message),
      onInterrupted: (guarantee) => this.onInterrupted(guarantee),
    };
    const sharded: Kind = {
      names: new Set(),
      began: bulk("ssubscribe"),
      ended: bulk("sunsubscribe"),
      begin: (name) => channels.subscribe(shardChannel(name), shardListener),
      end: (name) => channels.unsubscribe(shardChannel(name), shardListener),
    };
    this.#kinds = { channel: named, pattern: patterned, shard: sharded };
  }

  /** The client is gone. */
  get closed(): boolean {
    return this.#closed;
  }

  /** Channels and patterns. */
  get count(): number {
    return this.#count;
  }

  get channelCount(): number {
    return this.#kinds.channel.names.size;
  }

  get patternCount(): number {
    return this.#kinds.pattern.names.size;
  }

  get shardedCount(): number {
    return this.#kinds.shard.names.size;
  }

  has(kind: KindName, name: string): boolean {
    return this.#kinds[kind].names.has(name);
  }

  /** Tests the names of all kinds. */
  every(test: (name: Uint8Array) => boolean): boolean {
    return Object.values(this.#kinds).every(({ names }) =>
      [...names].every((name) => test(binaryBytes(name))),
    );
  }

  /** Finishes in this turn unless there are many names. `done` is not called once the client is gone. */
  subscribe(kindName: KindName, names: readonly Uint8Array[], done: (confirmed: Pushes) => void): void {
    const kind = this.#kinds[kindName];
    this.#confirm(names, done, (name) => {
      const key = binaryString(name);
      if (!kind.names.has(key)) {
        kind.names.add(key);
        this.#count++;
        kind.begin(name);
      }
      return [kind.began, name, this.#countWith(kind)];
    });
  }

  /** With no names, unsubscribes from all of this kind. */
  unsubscribe(kindName: KindName, names: readonly Uint8Array[], done: (confirmed: Pushes) => void): void {
    const kind = this.#kinds[kindName];
    const wanted = names.length > 0 ? names : [...kind.names].map(binaryBytes);
    if (wanted.length === 0) {
      done(new Pushes([[kind.ended, null, this.#countWith(kind)]]));
      return;
    }
    this.#confirm(wanted, done, (name) => {
      if (kind.names.delete(binaryString(name))) {
        this.#count--;
        kind.end(name);
      }
      return [kind.ended, name, this.#countWith(kind)];
    });
  }

  clear(): void {
    this.#count = 0;
    for (const { names, end } of Object.values(this.#kinds)) {
      const left = [...names];
      names.clear();
      inTurns(
        left,
        (name) => end(binaryBytes(name)),
        () => undefined,
      );
    }
  }

  close(): void {
    this.#closed = true;
    this.clear();
  }

  onMessage(channel: Uint8Array, message: Uint8Array, pattern: Uint8Array | null): void {
    const heard =
      pattern === null ? [MESSAGE, channel, message] : [PATTERN_MESSAGE, pattern, channel, message];
    this.#client.push(new Pushes([heard]), channel, message);
  }

  /** RESP cannot signal an interruption, so disconnect: clients know how to recover from that. */
  onInterrupted(guarantee: string): void {
    this.#client.dismiss(`it may have missed messages of ${guarantee} channels, as this node was cut off`);
  }

  /** Redis counts shard channels apart from the others. */
  #countWith(kind: Kind): number {
    return kind === this.#kinds.shard ? this.shardedCount : this.channelCount + this.patternCount;
  }

  #confirm(
    names: readonly Uint8Array[],
    done: (confirmed: Pushes) => void,
    use: (name: Uint8Array) => readonly Reply[],
  ): void {
    const confirmed: (readonly Reply[])[] = [];
    inTurns(
      names,
      (name) => {
        if (!this.#closed) confirmed.push(use(name));
      },
      () => {
        if (!this.#closed) done(new Pushes(confirmed));
      },
    );
  }
}

function inTurns<T>(items: readonly T[], use: (item: T) => void, done: () => void, from = 0): void {
  const to = Math.min(items.length, from + NAMES_PER_TURN);
  for (let at = from; at < to; at++) use(items[at]!);
  if (to === items.length) done();
  else setImmediate(() => inTurns(items, use, done, to));
}

const ALLOWED: ReadonlySet<string> = new Set(["ping", "quit", "reset"]);

/** In RESP2 a reply could not be told from a message. Null: the command may be run. */
export const notForSubscribers = (command: CommandFacts): Failure | null =>
  command.kind === "subscription" || ALLOWED.has(command.name)
    ? null
    : new Failure(
        `ERR Can't execute '${command.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
      );
