/**
 * The other gateways of a keyspace, and a stream of items to each, over channels (SPEC.md). Nothing is sent
 * twice: after a loss, the stream starts over.
 */
import {
  gatewaysChannel,
  inboxChannel,
  type VisitorsAnswer,
  type VisitorsQuestion,
} from "../../../api/objects/visitors.ts";
import { type ChannelConnection, connectionOf } from "../../../client/channels/connection.ts";
import { publisherOf } from "../../../client/channels/publisher.ts";
import { Subscription } from "../../../client/channels/subscription.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { encodeText } from "../../../client/calls/utf8.ts";
import { valuesOf } from "../../../client/schema/values.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { uniqueId } from "../../served/unique-id.ts";

const HEARTBEAT_MS = 2_000;
/** A peer is gone when this many of our own heartbeats have come back, and nothing from it. */
const MAX_SILENT_ROUNDS = 5;
const RESTART_PAUSE_MS = 500;
const RESUBSCRIBE_MS = 10_000;
/** In UTF-16 units, which take up to three bytes of a message's 1 MiB. */
const MAX_PACKET_LENGTH = 256 * 1024;

type Message<Item> =
  | VisitorsQuestion
  /** `sent`: the number of the last packet to each peer. */
  | { readonly type: "heartbeat"; readonly from: string; readonly sent: Readonly<Record<string, number>> }
  /** `previous` is 0 at the start of a stream. */
  | {
      readonly type: "packet";
      readonly from: string;
      readonly number: number;
      readonly previous: number;
      readonly items: readonly Item[];
    }
  | { readonly type: "restart"; readonly from: string }
  | { readonly type: "bye"; readonly from: string };

class Peer {
  sent = 0;
  received = 0;
  silentRounds = 0;
  askedAt: Millis = -Infinity;
  /** The items of the next packet, as JSON. Null: none is due. */
  unsent: string | null = null;
}

export interface PeersListener<Item> {
  /** The stream to this peer starts, and has to tell it everything. */
  onStart(peer: string): void;
  /** What this peer has said no longer holds: it is gone, or its stream starts over. */
  onReset(peer: string): void;
  onItem(peer: string, item: Item): void;
  /** Called every few seconds, while this gateway has listened long enough to know all that are alive. */
  onRound(): void;
  visitorsOf(object: string): Pick<VisitorsAnswer, "count" | "visitors">;
  onError(error: unknown): void;
}

export class Peers<Item> {
  readonly address: string;
  readonly #driver: ClientDriver;
  readonly #connection: ChannelConnection;
  readonly #keyspace: string;
  readonly #listener: PeersListener<Item>;
  readonly #peers = new Map<string, Peer>();
  /** By channel, what ends its subscription or the wait for a new one. */
  readonly #listening = new Map<string, TimerHandle>();
  #state: "idle" | "answering" | "sharing" | "closed" = "idle";
  #timer: TimerHandle | null = null;
  #isRoundDue = false;
  #rounds = 0;
  #packets = 0;

  constructor(driver: ClientDriver, keyspace: string, listener: PeersListener<Item>) {
    this.address = uniqueId(driver);
    this.#driver = driver;
    this.#connection = connectionOf(driver);
    this.#keyspace = keyspace;
    this.#listener = listener;
  }

  get isAlone(): boolean {
    return this.#peers.size === 0;
  }

  addresses(): Iterable<string> {
    return this.#peers.keys();
  }

  /** `answering`: only operators, and no other gateway learns of this one. Only the first call counts. */
  start(state: "answering" | "sharing"): void {
    if (this.#state !== "idle") return;
    this.#state = state;
    void this.#listen(gatewaysChannel(this.#keyspace));
    if (state === "answering") return;
    void this.#listen(inboxChannel(this.#keyspace, this.address));
    this.#awaitHeartbeat();
  }

  /** The items of one turn of the event loop share a packet. */
  send(addresses: Iterable<string>, item: Item): void {
    let text: string | undefined;
    for (const address of addresses) {
      const peer = this.#peers.get(address);
      if (peer === undefined) continue;
      text ??= JSON.stringify(item);
      if ((peer.unsent?.length ?? 0) + text.length > MAX_PACKET_LENGTH) this.#flush(address, peer);
      if (peer.unsent === null) this.#beginPacket(address, peer);
      peer.unsent += peer.unsent === "" ? text : `,${text}`;
    }
  }

  async close(): Promise<void> {
    const wasSharing = this.#state === "sharing";
    this.#state = "closed";
    this.#timer?.cancel();
    this.#peers.clear();
    for (const listening of this.#listening.values()) listening.cancel();
    if (wasSharing) await this.#tell(null, { type: "bye", from: this.address });
  }

  async #listen(channel: string): Promise<void> {
    const name = encodeText(channel);
    const { decode } = valuesOf<never, Message<Item>>({});
    const source = { name, isPattern: false, topicAt: Infinity, decode, onPosition: null };
    const subscription = new Subscription(this.#connection, source, {});
    this.#listening.set(channel, { cancel: () => subscription.close() });
    try {
      await subscription.started();
      this.#sendHeartbeat();
      for await (const event of subscription) {
        if (event.kind === "message") this.#receive(event.value);
        else if (event.kind === "gap") this.#sendHeartbeat();
        else this.#listener.onError(event.error);
      }
    } catch (error) {
      if (this.#state === "closed" || this.#driver.closed) return;
      this.#listening.set(
        channel,
        this.#driver.clock.setTimer(RESUBSCRIBE_MS, () => void this.#listen(channel)),
      );
      this.#listener.onError(error);
    }
  }

  #receive(message: Message<Item>): void {
    try {
      if (message.type === "visitors?") {
        const visitors = this.#listener.visitorsOf(message.object);
        void this.#tell(message.from, { type: "visitors", from: this.address, ...visitors });
      } else if (this.#state !== "sharing") return;
      else if (message.from === this.address) this.#endRound();
      else if (message.type === "bye") this.#forget(message.from);
      else this.#onMessage(message);
    } catch (error) {
      this.#listener.onError(error);
    }
  }

  #onMessage(message: Message<Item>): void {
    const { from } = message;
    const known = this.#peers.get(from);
    const peer = known ?? new Peer();
    this.#peers.set(from, peer);
    peer.silentRounds = 0;
    if (known === undefined || message.type === "restart") {
      peer.sent = 0;
      this.#beginPacket(from, peer);
      this.#listener.onStart(from);
    }
    if (message.type === "heartbeat" && (message.sent[this.address] ?? 0) > peer.received)
      this.#askForRestart(from, peer);
    if (message.type !== "packet" || message.number <= peer.received) return;
    if (message.previous === 0) this.#listener.onReset(from);
    else if (message.previous !== peer.received) return this.#askForRestart(from, peer);
    peer.received = message.number;
    for (const item of message.items) this.#listener.onItem(from, item);
  }

  #askForRestart(address: string, peer: Peer): void {
    const now = this.#driver.clock.now();
    if (now - peer.askedAt < RESTART_PAUSE_MS) return;
    peer.askedAt = now;
    void this.#tell(address, { type: "restart", from: this.address });
  }

  #awaitHeartbeat(): void {
    this.#timer = this.#driver.clock.setTimer(HEARTBEAT_MS, () => {
      this.#isRoundDue = true;
      this.#sendHeartbeat();
      this.#awaitHeartbeat();
    });
  }

  #sendHeartbeat(): void {
    if (this.#state !== "sharing") return;
    const sent = Object.fromEntries([...this.#peers].map(([address, peer]) => [address, peer.sent]));
    void this.#tell(null, { type: "heartbeat", from: this.address, sent });
  }

  /** Silence counts only while this gateway hears itself, so its own pause or outage ends nobody's visits. */
  #endRound(): void {
    if (!this.#isRoundDue) return;
    this.#isRoundDue = false;
    for (const [address, peer] of this.#peers)
      if (++peer.silentRounds >= MAX_SILENT_ROUNDS) this.#forget(address);
    if (++this.#rounds >= MAX_SILENT_ROUNDS) this.#listener.onRound();
  }

  #forget(address: string): void {
    if (this.#peers.delete(address)) this.#listener.onReset(address);
  }

  #beginPacket(address: string, peer: Peer): void {
    peer.unsent = "";
    this.#driver.defer(() => this.#flush(address, peer));
  }

  #flush(address: string, peer: Peer): void {
    if (peer.unsent === null || this.#peers.get(address) !== peer) return;
    const head = `"type":"packet","from":"${this.address}","number":${++this.#packets},"previous":${peer.sent}`;
    void this.#publish(address, `{${head},"items":[${peer.unsent}]}`);
    peer.sent = this.#packets;
    peer.unsent = null;
  }

  /** `to` null: to all. */
  #tell(to: string | null, message: Message<Item> | VisitorsAnswer): Promise<unknown> {
    return this.#publish(to, JSON.stringify(message));
  }

  #publish(to: string | null, text: string): Promise<unknown> {
    const channel = to === null ? gatewaysChannel(this.#keyspace) : inboxChannel(this.#keyspace, to);
    return publisherOf(this.#connection)
      .publish(encodeText(channel), encodeText(text), HEARTBEAT_MS, undefined)
      .catch((error: unknown) => this.#listener.onError(error));
  }
}
