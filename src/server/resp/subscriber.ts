/** A client that listens to channels. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { ChannelListener, Channels } from "../../node/api.ts";
import type { ChannelDelivery, Outlet } from "../../node/network/channels/delivery.ts";
import { ALL_GUARANTEES } from "../../node/network/channels/guarantees.ts";
import { shardChannel, shardChannelName } from "../../data/commands/shard-channels.ts";
import type { CommandFacts } from "./command-facts.ts";
import { type MessageForm, OF_CHANNEL, OF_SHARD_CHANNEL } from "./message-runs.ts";
import { bulk } from "./values.ts";
import { Pushes } from "./writer.ts";

interface MessageOutput extends Outlet {
  push(delivery: ChannelDelivery, form: MessageForm): void;
}

/** Names processed per event loop turn, so that a client with many does not block others. */
const NAMES_PER_TURN = 1000;

type KindName = "channel" | "pattern" | "shard";

/** A client's subscriptions of one kind. */
interface Kind {
  readonly names: Set<string>;
  /** Names that are being unsubscribed over several turns. Their messages would follow the confirmation. */
  leaving: Set<string> | null;
  readonly began: Uint8Array;
  readonly ended: Uint8Array;
  begin(name: Uint8Array): void;
  end(name: Uint8Array): void;
}

export class Subscriber implements ChannelListener {
  readonly outlet: MessageOutput;
  readonly #dismiss: (reason: string) => void;
  readonly #kinds: Readonly<Record<KindName, Kind>>;
  #count = 0;
  #closed = false;

  /** `dismiss` disconnects once the commands under way are answered. No message follows. */
  constructor(channels: Channels, outlet: MessageOutput, dismiss: (reason: string) => void) {
    this.outlet = outlet;
    this.#dismiss = dismiss;
    const named: Kind = {
      names: new Set(),
      leaving: null,
      began: bulk("subscribe"),
      ended: bulk("unsubscribe"),
      begin: (name) => channels.subscribe(name, this),
      end: (name) => channels.unsubscribe(name, this),
    };
    const patterned: Kind = {
      names: new Set(),
      leaving: null,
      began: bulk("psubscribe"),
      ended: bulk("punsubscribe"),
      begin: (pattern) => channels.subscribePattern(pattern, this),
      end: (pattern) => channels.unsubscribePattern(pattern, this),
    };
    const shardListener: ChannelListener = {
      outlet,
      onMessage: (channel, _message, _pattern, _position, delivery) => {
        if (sharded.leaving?.has(binaryString(shardChannelName(channel))) !== true)
          outlet.push(delivery, OF_SHARD_CHANNEL);
      },
      onInterrupted: (guarantee) => this.onInterrupted(guarantee),
    };
    const sharded: Kind = {
      names: new Set(),
      leaving: null,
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
        kind.leaving?.delete(key);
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
    const left = this.#leave(kind, wanted.map(binaryString));
    this.#confirm(wanted, done, (name) => {
      const key = binaryString(name);
      if (kind.names.delete(key)) this.#count--;
      left(key);
      return [kind.ended, name, this.#countWith(kind)];
    });
  }

  clear(): void {
    this.#count = 0;
    for (const kind of Object.values(this.#kinds)) {
      const names = [...kind.names];
      kind.names.clear();
      inTurns(names, this.#leave(kind, names), () => undefined);
    }
  }

  /** Silences the names at once. The result ends the subscription of one, unless it was renewed meanwhile. */
  #leave(kind: Kind, names: readonly string[]): (name: string) => void {
    for (const name of names) (kind.leaving ??= new Set()).add(name);
    return (name) => {
      if (kind.leaving?.delete(name) === true) kind.end(binaryBytes(name));
      if (kind.leaving?.size === 0) kind.leaving = null;
    };
  }

  close(): void {
    this.#closed = true;
    this.clear();
  }

  onMessage(
    channel: Uint8Array,
    _message: Uint8Array,
    pattern: Uint8Array | null,
    _position: unknown,
    delivery: ChannelDelivery,
  ): void {
    const { leaving } = pattern === null ? this.#kinds.channel : this.#kinds.pattern;
    if (leaving?.has(binaryString(pattern ?? channel)) !== true) this.outlet.push(delivery, OF_CHANNEL);
  }

  /** RESP cannot signal an interruption, so disconnect: clients know how to recover from that. */
  onInterrupted(kind: string): void {
    this.#dismiss(`it may have missed messages (${kind === ALL_GUARANTEES ? "this node is cut off" : kind})`);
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
