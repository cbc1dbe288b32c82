/**
 * The outgoing connection to one peer, on which we send. It reconnects by itself:
 *
 *             dial                    welcome
 *   waiting ────────> connecting ─────────────────> up
 *      ^                  │ refused, lost, too slow  │ lost, silent, peer restarted
 *      └──────────────────┴──────────────────────────┘
 *        after a delay that doubles from backoffMin to backoffMax, and is reset by a lasting connection
 */
import { FrameQueue } from "../../api/socket/frame-queue.ts";
import { KIND } from "../../api/socket/packet.ts";
import { delayAfter } from "../../core/algorithms/backoff.ts";
import { invariant } from "../../core/assert.ts";
import { CodecError } from "../../core/bytes.ts";
import type { Bytes } from "../../core/encoding/pieces.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Address, Clock, Logger, Peer, PeerIdentity, Random, TimerHandle } from "../../core/world.ts";
import { AddressCandidates } from "./address-candidates.ts";
import { formatAddress } from "./address.ts";
import { PeerConnection, type ConnectionOwner } from "./connection.ts";
import {
  decodeRefusal,
  decodeWelcome,
  describeRefusal,
  encodeHello,
  MAX_HANDSHAKE_BYTES,
  type Incarnation,
  type Refusal,
  type Welcome,
} from "./handshake.ts";
import { SILENT_INTERVALS, type TcpOptions } from "./options.ts";
import type { PeerSockets } from "./peer-socket.ts";

export interface LinkHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly options: TcpOptions;
  readonly sockets: PeerSockets;
  readonly identity: PeerIdentity;
  readonly incarnation: Incarnation;
  linkUp(peer: NodeId): void;
  linkDown(peer: NodeId): void;
  /** The peer has rejected this process, because another one runs as the same node. */
  linkSupplanted(peer: NodeId): void;
  /** The link's queue is no longer empty: it wants to be flushed. */
  linkHasFrames(link: PeerLink): void;
}

/** The minimum interval between two log lines about the same problem. */
const REPEAT_LOG: Millis = 60_000;

const handshakeLimit = (kind: number): number | undefined =>
  kind === KIND.welcome || kind === KIND.refused ? MAX_HANDSHAKE_BYTES : undefined;
const pingsOnly = (kind: number): number | undefined => (kind === KIND.ping ? 0 : undefined);

export class PeerLink implements ConnectionOwner {
  readonly peer: NodeId;
  readonly #where: AddressCandidates;
  /** The address of the current attempt or connection. */
  #address: Address;
  readonly #host: LinkHost;
  readonly #queue = new FrameQueue();
  #state: "waiting" | "connecting" | "up" | "stopped" = "waiting";
  #connection: PeerConnection | null = null;
  /** The backoff timer while waiting, the connect timeout while connecting. */
  #timer: TimerHandle | null = null;
  /** Consecutive dials that have not led to a lasting connection. */
  #failures = 0;
  #upSince: Millis = 0;
  #silenceLimit: Millis = 0;
  #peerIncarnation: Incarnation = "";
  #version = 0;
  #refusal: Refusal | null = null;
  /** When the link went down; null while it is up. */
  #troubleSince: Millis | null = null;
  readonly #logged = new Set<string>();
  #loggedAt: Millis = 0;

  constructor(peer: NodeId, listed: Peer, host: LinkHost) {
    this.peer = peer;
    this.#where = new AddressCandidates(listed);
    this.#address = this.#where.address;
    this.#host = host;
    this.#dial();
  }

  get isUp(): boolean {
    return this.#state === "up";
  }

  /** The negotiated protocol version; 0 while the link is not up. */
  get version(): number {
    return this.isUp ? this.#version : 0;
  }

  get speaksOtherVersions(): boolean {
    return !this.isUp && this.#refusal === "version";
  }

  get address(): Address {
    return this.#address;
  }

  /** Updates the peer's listed addresses. An existing connection is kept. */
  list(peer: Peer): void {
    if (this.#where.list(peer) && this.#state !== "up") this.#dialAnew();
  }

  /**
   * False: not connected, or the queue is full; the frame was dropped. A queue that is empty takes any one
   * frame.
   */
  send(frame: Bytes): boolean {
    if (this.#state !== "up") return false;
    const { maxFrameBytes, maxQueueBytes } = this.#host.options;
    invariant(
      frame.length <= maxFrameBytes,
      `a frame of ${frame.length} bytes is over the limit of ${maxFrameBytes}`,
    );
    const waiting = this.#queue.bytes + this.#connection!.unsentBytes;
    if (waiting > 0 && waiting + frame.length > maxQueueBytes) return false;
    if (this.#queue.bytes === 0) this.#host.linkHasFrames(this);
    this.#queue.push(frame);
    return true;
  }

  flush(): void {
    if (this.#queue.bytes > 0) this.#connection!.flush(this.#queue);
  }

  /** Returns true if the link should be checked twice as often. */
  tick(elapsed: Millis): boolean {
    return this.#state === "up" && this.#connection!.tick(elapsed, this.#silenceLimit);
  }

  /** The peer has just connected to us, so it is there: no need to wait for the next attempt. */
  peerConnected(incarnation: Incarnation, address: Address | undefined): void {
    const moved = this.#where.hear(address ?? null);
    if (this.#state === "up" && incarnation !== this.#peerIncarnation) this.#lose("the peer was restarted");
    if (this.#state === "waiting" || (moved && this.#state === "connecting")) this.#dialAnew();
  }

  /**
   * The peer's connection to us is gone, and its frames may be lost. Ours is probably dead too (a killed
   * process closes both), and requests waiting for a reply must find out, so the pair fails together. A
   * connection younger than a heartbeat interval is kept, or two nodes could keep closing each other's
   * connections forever.
   */
  peerDisconnected(): void {
    if (this.#state !== "up") return;
    if (this.#host.clock.now() - this.#upSince < this.#host.options.heartbeatInterval) return;
    this.#lose("the peer's connection to this node is gone");
  }

  /** Nothing is called back afterwards. `graceful`: what was flushed is still sent. */
  stop(graceful: boolean): void {
    this.#timer?.cancel();
    if (graceful && this.#state === "up") this.#connection!.end();
    else this.#connection?.destroy();
    this.#connection = null;
    this.#queue.clear();
    this.#state = "stopped";
  }

  onPacket(kind: number, body: Uint8Array): boolean {
    if (this.#state === "up") return true; // a ping
    if (kind === KIND.welcome) return this.#welcome(decodeWelcome(body));
    const refusal = decodeRefusal(body);
    this.#lose(describeRefusal(refusal), refusal);
    if (refusal === "supplanted") this.#host.linkSupplanted(this.peer);
    return false;
  }

  onChunkEnd(): void {
    // Nothing but pings comes on this connection: there is nothing to hand over.
  }

  onLost(reason: string): void {
    this.#lose(reason);
  }

  #dialAnew(): void {
    this.#connection?.destroy();
    this.#dial();
  }

  #dial(): void {
    const { sockets, options, clock, identity, incarnation } = this.#host;
    this.#timer?.cancel();
    this.#state = "connecting";
    this.#address = this.#where.address;
    this.#timer = clock.setTimer(options.connectTimeout, () => {
      this.#lose(`it did not answer within ${options.connectTimeout} ms`);
    });
    this.#connection = new PeerConnection(sockets.connect(this.#address), this, handshakeLimit);
    this.#connection.send(
      KIND.hello,
      encodeHello({
        ...identity,
        versions: options.versions,
        target: this.peer,
        incarnation,
        heartbeatInterval: options.heartbeatInterval,
      }),
    );
  }

  #welcome(welcome: Welcome): boolean {
    const { clock, options, identity, log } = this.#host;
    if (welcome.cluster !== identity.cluster || welcome.node !== this.peer) {
      throw new CodecError("it answered the handshake as a node that was not asked for");
    }
    if (welcome.version < options.versions.min || welcome.version > options.versions.max) {
      throw new CodecError(`it chose protocol version ${welcome.version}, which was not offered`);
    }
    this.#timer?.cancel();
    this.#timer = null;
    this.#state = "up";
    this.#upSince = clock.now();
    this.#peerIncarnation = welcome.incarnation;
    this.#version = welcome.version;
    this.#silenceLimit = silenceLimit(welcome.heartbeatInterval, options.heartbeatInterval);
    this.#troubleSince = null;
    this.#logged.clear();
    this.#connection!.expect(pingsOnly);
    log.info({ peer: this.peer, address: formatAddress(this.#address) }, "connected to peer");
    this.#host.linkUp(this.peer);
    return true;
  }

  #lose(reason: string, refusal: Refusal | null = null): void {
    this.#refusal = refusal;
    const { clock, random, options } = this.#host;
    const wasUp = this.#state === "up";
    const now = clock.now();
    if (!wasUp) this.#where.failed();
    this.#connection?.destroy();
    this.#connection = null;
    this.#queue.clear();
    this.#timer?.cancel();
    this.#state = "waiting";
    if (wasUp && now - this.#upSince >= options.backoffMax) this.#failures = 0;
    // Jitter of 50 to 100%, so that nodes that lost each other at the same time do not retry in lockstep.
    const delay = delayAfter(++this.#failures, { base: options.backoffMin, cap: options.backoffMax });
    this.#timer = clock.setTimer(delay * (0.5 + random.next() / 2), () => this.#dial());
    this.#report(reason, wasUp, now);
    if (wasUp) this.#host.linkDown(this.peer);
  }

  /** Logs one line per address and reason. Initial failures of nodes that start together are not logged. */
  #report(reason: string, wasUp: boolean, now: Millis): void {
    this.#troubleSince ??= now;
    if (!wasUp && now - this.#troubleSince < this.#host.options.backoffMax) return;
    const address = formatAddress(this.#address);
    const line = `${address} ${reason}`;
    if (now - this.#loggedAt >= REPEAT_LOG) this.#logged.clear();
    if (this.#logged.has(line)) return;
    this.#logged.add(line);
    this.#loggedAt = now;
    const fields = { peer: this.peer, address, reason };
    this.#host.log.warn(fields, wasUp ? "lost the connection to peer" : "cannot connect to peer, trying on");
  }
}

/** The silence after which a connection is closed. The peer's announced interval is used, within bounds. */
export function silenceLimit(theirs: Millis, ours: Millis): Millis {
  return SILENT_INTERVALS * Math.min(Math.max(theirs, ours), 60_000);
}
