/**
 * Mail as 0.3.0 sends it: the sender sets the recipient's key, which the recipient watches. An event carries
 * the value even if that has been overwritten since. On nodes without a relay, it also finds the cluster's time.
 *
 * ```
 * value = format u8 | sender | packet varint | index varint | pieces varint | a piece of the packet
 * ```
 */
import { NO_BYTES, textOf, writeText } from "../../../api/objects/messages.ts";
import { isRelayed, mailboxKey } from "../../../api/objects/served.ts";
import type { ClientCommand } from "../../../api/transport.ts";
import { arrayOf, countOf } from "../../../api/types/replies.ts";
import type { WatchEvent } from "../../../api/watch.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { word } from "../../../client/calls/operation.ts";
import { accepted } from "../../../client/calls/replies.ts";
import type { Names } from "../../../client/schema/names.ts";
import { ShardWatch } from "../../../client/watch/shard-watch.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { ByteReader, ByteWriter, CodecError, sameBytes } from "../../../core/bytes.ts";
import { reasonOfWatchEnd } from "../../../core/reasons.ts";
import type { KvorumError } from "../../../core/errors.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { following, rangedKeyspace } from "../../../core/placement/layout.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { hasRelay } from "./old-nodes.ts";

const FORMAT = 1;
/** In place of a caller's node. */
const BY_MAIL = -1;
/** The events of a watch carry values up to this size. */
const MAX_VALUE_BYTES = 64 * 1024;
/** Room for what precedes a piece, with the longest address. */
const HEADER_BYTES = 300;
/** Well below the history of a shard, which a watcher must not fall out of. */
const MAX_FLYING_BYTES = 512 * 1024;
/** Further packets are dropped, as a network would. */
const MAX_UNSENT_BYTES = 256 * 2 ** 20;
const MAX_PARTIAL_PACKETS = 64;
const LIFETIME_MS = 10_000;
const CLOCK_PERIOD_MS = 60_000;
const TOPOLOGY_PERIOD_MS = 1_000;
/** A message leaves within this time after it was written. */
const TURN_MS = 100;

interface Piece {
  readonly recipient: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface MailListener {
  /**
   * The mailbox has begun to receive, and knows the time. Called again after a gap in which mail was lost.
   */
  onOpen(): void;
  /** Reads one message. A `CodecError` discards the rest of its packet. */
  onMessage(from: string, reader: ByteReader): void;
  /** The mailbox goes on trying at each `check`. */
  onError(error: KvorumError): void;
}

export class Mailbox {
  readonly address: string;
  readonly #caller: Caller;
  readonly #names: Names;
  readonly #key: Uint8Array;
  readonly #listener: MailListener;
  /** For a server: the node through which each caller was last heard. */
  readonly #callers: RecentMap<string, number> | null;
  /** Null until it is first needed, which for a caller may be never. */
  #stopFollowing: (() => void) | null = null;
  readonly #unsent: Piece[] = [];
  /** The writes that the driver has not settled, with the times at which they began, oldest first. */
  readonly #flying = new Map<Piece, Millis>();
  readonly #partial = new Map<string, Map<number, Uint8Array>>();
  #watched: { readonly watch: ShardWatch; readonly group: GroupId; leader: NodeId | null } | null = null;
  #isWatching = false;
  /** The cluster's time minus the driver's; null before the first reading. */
  offset: Millis | null = null;
  #nextReadingAt: Millis = -Infinity;
  #nextRefreshAt: Millis = -Infinity;
  #lastPacket = 0;
  #unsentBytes = 0;
  #flyingBytes = 0;
  #onSent: (() => void) | null = null;
  #closed = false;

  constructor(
    caller: Caller,
    names: Names,
    address: string,
    callers: RecentMap<string, number> | null,
    listener: MailListener,
  ) {
    this.address = address;
    this.#caller = caller;
    this.#names = names;
    this.#key = names.inside(mailboxKey(address));
    this.#listener = listener;
    this.#callers = callers;
  }

  get isOpen(): boolean {
    return this.#isWatching && (this.offset !== null || hasRelay(this.#caller.driver));
  }

  /** A server also waits for its mailbox, and without a relay only that counts. */
  isReadyBeside(isLinkOpen: boolean): boolean {
    return hasRelay(this.#caller.driver)
      ? isLinkOpen && (this.#callers === null || this.isOpen)
      : this.isOpen;
  }

  carries(peer: string): boolean {
    if (this.#callers !== null) return this.#callers.get(peer) === BY_MAIL;
    return !isRelayed(peer) || !hasRelay(this.#caller.driver);
  }

  /** False while a caller could not yet get the mail of this server. */
  reaches(server: string): boolean {
    if (!this.carries(server)) return true;
    if (this.#stopFollowing === null) this.#keepOpen();
    return this.isOpen;
  }

  /** Called regularly for as long as messages are expected. */
  check(): void {
    if (this.#stopFollowing !== null || this.#callers !== null || !hasRelay(this.#caller.driver))
      this.#keepOpen();
  }

  #keepOpen(): void {
    if (this.#closed) return;
    this.#stopFollowing ??= this.#caller.driver.onTopology(() => this.#follow());
    this.#follow();
    const { driver } = this.#caller;
    const now = driver.clock.now();
    if (now >= this.#nextReadingAt && !hasRelay(driver)) void this.#readClock();
    // A watch stays open when its key moves to another shard, and not every transport announces a move.
    // Nor does any announce that the nodes have been upgraded.
    const mayChange = !hasRelay(driver) || driver.keyspace(this.#names.keyspace)?.layout !== undefined;
    if (now < this.#nextRefreshAt || !mayChange) return;
    this.#nextRefreshAt = now + TOPOLOGY_PERIOD_MS;
    driver.transport.refresh();
  }

  /**
   * Whether the driver still retries mail of that time. Later mail does not count: on a slow link some is
   * always under way, and a lost call would wait for ever.
   */
  isWriting(to: string, sentAt: Millis): boolean {
    for (const [{ recipient }, began] of this.#flying) if (recipient === to) return began <= sentAt + TURN_MS;
    return false;
  }

  /** Stops receiving. Resolves when the mail that it was given has left, or has failed to. */
  close(): Promise<void> {
    this.#closed = true;
    this.#stopFollowing?.();
    this.#unwatch();
    return new Promise((resolve) => {
      this.#onSent = resolve;
      this.#send();
    });
  }

  /** Watches at the leader of the mailbox's shard, since followers learn of a write later. */
  #follow(): void {
    const { driver } = this.#caller;
    const group = driver.groupOfKey(this.#key);
    if (group === null) return;
    const leader = driver.leaderOf(group);
    if (this.#watched?.group === group) {
      if (leader === null || leader === this.#watched.leader) return;
      this.#watched.leader = leader;
      this.#watched.watch.close();
      this.#watched.watch.start();
      return;
    }
    this.#unwatch();
    const known = following(rangedKeyspace(driver.topology?.keyspaces, group));
    // While its keyspace is dropped the key leads to `default`, which ends the watch once the keyspace is back.
    const isDropped = driver.topology?.keyspaces.every(({ name }) => name !== this.#names.keyspace) === true;
    const watch = new ShardWatch(driver, { group, following: known, atLeader: true }, this.#key, null, {
      onStart: () => {
        this.#isWatching = true;
        if (this.isOpen) this.#listener.onOpen();
      },
      onEvents: (events) => this.#onEvents(events),
      onFailed: (error) => {
        this.#unwatch();
        if (error.code === "compacted") this.#follow();
        else if (error.code === "unknown-keyspace") this.#findKeyspace();
        else if (isDropped && error.code === "contradiction") driver.transport.refresh();
        else if (error.code !== "wrong-shard" && reasonOfWatchEnd(error.code, error.message) !== "resharded")
          this.#listener.onError(error);
      },
    });
    this.#watched = { watch, group, leader };
    watch.start();
  }

  /** The keyspace may be back with other shards. A call by key updates the topology, or proves that it is gone. */
  #findKeyspace(): void {
    this.#caller
      .read(this.#at(this.#key), { kind: "command", name: "exists", args: [this.#key] })
      .catch((error: unknown) => this.#fail(error));
  }

  #unwatch(): void {
    this.#watched?.watch.close();
    this.#watched = null;
    this.#isWatching = false;
  }

  /** The expiry of a key that was just set tells the shard's time. The write also tests the user's role. */
  async #readClock(): Promise<void> {
    const { clock } = this.#caller.driver;
    this.#nextReadingAt = Infinity;
    const calls = [setting(this.#key, NO_BYTES), { name: "pexpiretime", args: [this.#key] } as const];
    let time: number;
    try {
      const operation = { kind: "transaction", watched: [], calls } as const;
      const replies = arrayOf(await this.#caller.write(this.#at(this.#key), operation, "harmless"));
      time = countOf(replies.map(accepted)[1]!) - LIFETIME_MS;
    } catch (error) {
      this.#nextReadingAt = -Infinity;
      return this.#fail(error);
    }
    const wasOpen = this.isOpen;
    this.offset = time - clock.now();
    this.#nextReadingAt = clock.now() + CLOCK_PERIOD_MS;
    if (!wasOpen && this.isOpen) this.#listener.onOpen();
  }

  #fail(error: unknown): void {
    if (!this.#closed && !isTransient(error)) this.#listener.onError(error as KvorumError);
  }

  #at(key: Uint8Array) {
    return { kind: "keys", keyspace: this.#names.keyspace, keys: [key] } as const;
  }

  send(recipient: string, packet: Uint8Array): void {
    if (this.#stopFollowing === null || this.#unsentBytes > MAX_UNSENT_BYTES) return;
    const key = this.#names.inside(mailboxKey(recipient));
    const size = this.#pieceBytes;
    const pieces = Math.ceil(packet.length / size);
    this.#lastPacket++;
    for (let index = 0; index < pieces; index++) {
      const piece = packet.subarray(index * size, (index + 1) * size);
      const value = this.#valueOf(this.#lastPacket, index, pieces, piece);
      this.#unsentBytes += value.length;
      this.#unsent.push({ recipient, key, value });
    }
    this.#send();
  }

  get #pieceBytes(): number {
    const limit = this.#caller.driver.keyspace(this.#names.keyspace)?.limits.maxValueBytes ?? Infinity;
    return Math.max(HEADER_BYTES, Math.min(MAX_VALUE_BYTES, limit) - HEADER_BYTES);
  }

  #valueOf(packet: number, index: number, pieces: number, piece: Uint8Array): Uint8Array {
    const writer = new ByteWriter(HEADER_BYTES + piece.length);
    writer.u8(FORMAT);
    writeText(writer, this.address);
    writer.varint(packet);
    writer.varint(index);
    writer.varint(pieces);
    writer.raw(piece);
    return writer.finish();
  }

  #send(): void {
    while (this.#unsent.length > 0 && this.#flyingBytes < MAX_FLYING_BYTES) {
      const piece = this.#unsent.shift()!;
      const { key, value } = piece;
      this.#flying.set(piece, this.#caller.driver.clock.now());
      this.#unsentBytes -= value.length;
      this.#flyingBytes += value.length;
      // Callers count the copies of a call that may have run, so a packet must not arrive twice.
      void this.#caller
        .write(this.#at(key), { kind: "command", ...setting(key, value) }, "conditional")
        .catch((error: unknown) => this.#fail(error))
        .then(() => {
          this.#flying.delete(piece);
          this.#flyingBytes -= value.length;
          return this.#send();
        });
    }
    if (this.#flyingBytes === 0) this.#onSent?.();
  }

  #onEvents(events: readonly WatchEvent[]): void {
    for (const { changes } of events) {
      for (const change of changes) {
        if (change.kind !== "set" || !change.value?.length || !sameBytes(change.key, this.#key)) continue;
        try {
          this.#receive(new ByteReader(change.value));
        } catch (error) {
          // Any writer of the keyspace can set the key. What is no packet has no sender to answer.
          if (!(error instanceof CodecError)) throw error;
        }
      }
    }
  }

  #receive(value: ByteReader): void {
    if (value.u8() !== FORMAT) throw new CodecError("unknown format of mail");
    const from = textOf(value.bytes());
    const [packet, index, pieces] = [value.varint(), value.varint(), value.varint()];
    const reader =
      pieces === 1 ? value : this.#assemble(`${packet} ${from}`, index, pieces, value.raw(value.remaining));
    if (reader === null) return;
    this.#callers?.set(from, BY_MAIL);
    while (reader.remaining > 0 && !this.#closed) this.#listener.onMessage(from, reader);
  }

  #assemble(id: string, index: number, count: number, piece: Uint8Array): ByteReader | null {
    if (index >= count) throw new CodecError(`piece ${index} of ${count}`);
    const pieces = (this.#partial.get(id) ?? new Map<number, Uint8Array>()).set(index, piece);
    this.#partial.delete(id);
    if (pieces.size < count) {
      this.#partial.set(id, pieces);
      if (this.#partial.size > MAX_PARTIAL_PACKETS) this.#partial.delete(this.#partial.keys().next().value!);
      return null;
    }
    const writer = new ByteWriter();
    for (let at = 0; at < count; at++) writer.raw(pieces.get(at) ?? NO_BYTES);
    return new ByteReader(writer.finish());
  }
}

const setting = (key: Uint8Array, value: Uint8Array): ClientCommand => ({
  name: "set",
  args: [key, value, word("px"), word(LIFETIME_MS)],
});
