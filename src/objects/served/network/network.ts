/**
 * Carries the messages of one caller or server, at most once, through the nodes' relay.
 * The messages of one turn of the event loop for one peer form a batch.
 */
import { Packets, wholeBatchOf } from "../../../api/objects/packets.ts";
import { CALLER_SUFFIX } from "../../../api/objects/served.ts";
import { TO_SERVER } from "../../../api/wire/relay-messages.ts";
import { type Caller, MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { closedError } from "../../../client/errors.ts";
import type { Names } from "../../../client/schema/names.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { uniqueId } from "../unique-id.ts";
import { type Heartbeats, RelayLink } from "./relay-link.ts";

/** A batch of this size takes no further message, so that most batches are one packet. */
const FULL_BATCH_BYTES = 48 * 1024;
/** A caller that a server has forgotten gets its answer when it repeats the call. */
const KNOWN_CALLERS = 65_536;
/** For how long other traffic may hold up a message before that counts as lost. */
const MAX_QUEUEING_MS = 8_000;
const CLOSE_WAIT_MS = 1_000;
const POLL_MS = 10;

interface NetworkListener {
  /** Messages can be sent, and the time is known. Called again after a gap in which some may have been lost. */
  onOpen(): void;
  /** Reads one message. A `CodecError` discards the rest of its batch. */
  onMessage(from: string, reader: ByteReader): void;
  /** Reads one of its own messages, which has certainly not arrived. */
  onReturned?(reader: ByteReader): void;
  /** Messages to and from this server may have been lost. */
  onMoved?(server: string): void;
  /** It goes on trying at each `check`. */
  onError(error: KvorumError): void;
}

/** The open servers of each client, by name. */
const OWN_SERVERS = /* @__PURE__ */ new WeakMap<ClientDriver, Map<string, PeerNetwork>>();

export class PeerNetwork {
  /** Whether a caller hands its messages directly to the servers of its own client. */
  deliversLocally = false;
  readonly #name: string;
  readonly #ownServers: Map<string, PeerNetwork>;
  /** For a server: the callers that have reached it directly, by address. */
  readonly #ownCallers = new Map<string, PeerNetwork>();
  readonly #caller: Caller;
  readonly #listener: NetworkListener;
  readonly #link: RelayLink;
  readonly #packets: Packets;
  /** For a server: the node through which each caller was last heard. */
  readonly #callers: RecentMap<string, number> | null;
  #batches = new Map<string, ByteWriter>();
  #isClosed = false;

  /** `heartbeats` is null for a caller. */
  constructor(
    caller: Caller,
    names: Names,
    name: string,
    heartbeats: Heartbeats | null,
    listener: NetworkListener,
  ) {
    this.#caller = caller;
    this.#listener = listener;
    this.#name = name;
    this.#ownServers = OWN_SERVERS.get(caller.driver) ?? new Map();
    OWN_SERVERS.set(caller.driver, this.#ownServers);
    if (heartbeats !== null) this.#ownServers.set(name, this);
    this.#callers = heartbeats === null ? null : new RecentMap(KNOWN_CALLERS, MAX_TIMEOUT_MS);
    this.#link = new RelayLink(caller.driver, names.keyspace, name, heartbeats, {
      onOpen: () => listener.onOpen(),
      onError: (error) => listener.onError(error),
      onNotice: (notice) => {
        try {
          if (notice.type === "packet") this.#onPacket(notice.node, notice.address, notice.body);
          else if (notice.type === "returned") this.#onReturned(notice.address, notice.body);
          else this.#onMoved(notice.server);
        } catch (error) {
          // Nodes do not look into packets. What is no message has no number to answer.
          if (!(error instanceof CodecError)) throw error;
        }
      },
    });
    this.#packets = new Packets(caller.driver.clock, (address, body) => {
      const node = this.#callers === null ? TO_SERVER : this.#callers.get(address);
      if (node !== undefined) this.#link.send({ type: "packet", node, address, body });
    });
  }

  get isOpen(): boolean {
    return this.#link.isOpen;
  }

  /** Whether the user may only call, and so cannot move objects. Known from `onOpen` on. */
  get onlyCalls(): boolean {
    return this.#link.onlyCalls;
  }

  /** The cluster's time in milliseconds since 1970, late by up to a round trip. Known from `onOpen` on. */
  get time(): number {
    return Math.floor(this.#caller.driver.realClock.now() + this.#link.offset!);
  }

  /** Unless this is null, `time` may be far behind. */
  pendingTime(): Promise<void> | null {
    return this.#link.pendingTime();
  }

  /** Opens the connection, and keeps it open. Called every 250 ms or sooner while messages are expected. */
  check(): void {
    if (this.#isClosed) return;
    this.#link.check();
    this.#packets.tick();
    this.#callers?.expire(this.#caller.driver.clock.now());
  }

  /** Whether a message that was sent at this time, or its answer, may still be waiting behind others. */
  isUnderWay(peer: string, sentAt: Millis): boolean {
    return this.#caller.driver.clock.now() - sentAt < MAX_QUEUEING_MS && this.#packets.isBusyWith(peer);
  }

  /** Has the nodes end the leases of these servers, unless they are connected. */
  expect(servers: readonly string[]): void {
    if (this.#link.isOpen && servers.length > 0) this.#link.send({ type: "expect", servers });
  }

  /** The writer for one message. */
  to(peer: string): ByteWriter {
    let writer = this.#batches.get(peer);
    if (writer === undefined) {
      if (this.#batches.size === 0) this.#caller.driver.defer(() => this.#flush());
      this.#batches.set(peer, (writer = new ByteWriter(1024)));
    } else if (writer.length >= FULL_BATCH_BYTES) this.#send(peer, writer.finish());
    return writer;
  }

  /** Stops receiving. Resolves when the messages that it was given have left, or have failed to. */
  async close(): Promise<void> {
    const { driver } = this.#caller;
    this.#flush();
    this.#isClosed = true;
    this.#ownServers.delete(this.#name);
    for (const caller of this.#ownCallers.values()) driver.defer(() => caller.#onMoved(this.#name));
    const deadline = driver.clock.now() + CLOSE_WAIT_MS;
    while (this.#packets.waitingBytes > 0 && !driver.closed && driver.clock.now() < deadline)
      await driver.sleep(POLL_MS);
    this.#link.close();
  }

  #flush(): void {
    for (const [peer, writer] of this.#batches) this.#send(peer, writer.finish());
    // Not `clear`, after which the old table keeps its values alive (core/algorithms/pending-map.ts).
    this.#batches = new Map();
  }

  #send(peer: string, batch: Uint8Array): void {
    if (!this.#sendLocally(peer, batch)) this.#packets.send(peer, batch);
  }

  /** Under the address that a node has given, so that a call has one origin and one role on both routes. */
  #sendLocally(peer: string, batch: Uint8Array): boolean {
    const { address } = this.#link;
    const local = (this.deliversLocally ? this.#ownServers : this.#ownCallers).get(peer);
    if (local === undefined || address === null) return false;
    if (this.deliversLocally) local.#ownCallers.set(address, this);
    // Later, since the sender may be in the middle of a step.
    queueMicrotask(() => local.#onBatch(address, new ByteReader(batch)));
    return true;
  }

  #onPacket(node: number, from: string, packet: Uint8Array): void {
    this.#callers?.set(from, node);
    const reader = this.#packets.receive(from, packet);
    if (reader !== null) this.#onBatch(from, reader);
  }

  #onBatch(from: string, reader: ByteReader): void {
    while (reader.remaining > 0 && !this.#isClosed) this.#listener.onMessage(from, reader);
  }

  #onReturned(server: string, packet: Uint8Array): void {
    const reader = wholeBatchOf(packet);
    this.#packets.forget(server);
    if (reader === null || this.#listener.onReturned === undefined) return this.#onMoved(server);
    while (reader.remaining > 0) this.#listener.onReturned(reader);
  }

  #onMoved(server: string): void {
    this.#packets.forget(server);
    this.#listener.onMoved?.(server);
  }
}

/** The cluster's time in milliseconds since 1970. Needs the role `call`. */
export async function readClusterTime(caller: Caller, names: Names): Promise<number> {
  const { driver } = caller;
  const deadline = driver.clock.now() + caller.defaultTimeout;
  const errors: KvorumError[] = [];
  const network = new PeerNetwork(caller, names, uniqueId(driver) + CALLER_SUFFIX, null, {
    onOpen: () => undefined,
    onMessage: (_from, reader) => void reader.raw(reader.remaining),
    onError: (error) => void errors.push(error),
  });
  try {
    for (; !network.isOpen; await driver.sleep(POLL_MS)) {
      if (driver.closed || errors.length > 0) throw errors[0] ?? closedError();
      if (driver.clock.now() > deadline) throw new KvorumError("unreachable", "No node has told the time.");
      network.check();
    }
    return network.time;
  } finally {
    void network.close();
  }
}
