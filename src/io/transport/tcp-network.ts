/**
 * The network between nodes, over TCP. Each node dials each of its peers and sends on that connection only;
 * what it receives comes on the connections that peers have dialled. So a pair of nodes has two connections,
 * nobody has to break ties, and TCP's own acknowledgements suffice.
 *
 * What a user of `Transport` can rely on beyond its contract:
 * - `onUp` and `onDown` alternate for each peer, `onUp` first, and agree with `isUp` at the moment of the
 *   call. `onDown` also follows when only the peer's connection to us broke: the pair fails together
 *   (`PeerLink.peerDisconnected`).
 * - Frames of a peer come on the connection that it dialled: some may come before its `onUp` or after its
 *   `onDown`.
 * - A peer that `setPeers` leaves out while it is up gets its `onDown` in the next turn; after `close`
 *   nothing is called.
 */
import { untilNextPeriod } from "../../core/algorithms/periods.ts";
import { invariant } from "../../core/assert.ts";
import { hexOf } from "../../core/bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type {
  Address,
  Clock,
  Logger,
  Network,
  Peer,
  Random,
  TimerHandle,
  Transport,
  TransportHandlers,
} from "../../core/world.ts";
import type { Hello } from "./handshake.ts";
import { IncomingConnection, type IncomingHost } from "./incoming.ts";
import { DEFAULT_TCP_OPTIONS, type TcpOptions } from "./options.ts";
import { OutgoingCall, type CallHost } from "./outgoing-call.ts";
import { PeerLink, type LinkHost } from "./peer-link.ts";
import type { PeerListener, PeerSocket, PeerSockets } from "./peer-socket.ts";
import { PeerTransport } from "./peer-transport.ts";
import { RateLimitedLog } from "./rate-limited-log.ts";

export interface TcpNetworkSetup {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly options?: Partial<TcpOptions>;
  readonly sockets: PeerSockets;
}

export interface TcpNetwork extends Network {
  listen(
    address: Address,
    handlers: TransportHandlers,
    done: (error: Error | null, transport?: TcpTransport) => void,
  ): void;
}

export function createTcpNetwork(setup: TcpNetworkSetup): TcpNetwork {
  const options = { ...DEFAULT_TCP_OPTIONS, ...setup.options };
  return {
    listen(address, handlers, done) {
      let transport: TcpTransport | null = null;
      const acceptor = {
        onSocket: (socket: PeerSocket) => transport!.accept(socket),
        onFailure: (reason: string) =>
          transport!.warnings.warn("accept", { reason }, "cannot accept a connection"),
      };
      setup.sockets.listen(address, acceptor, (error, listener) => {
        if (listener === undefined) {
          done(error);
          return;
        }
        transport = new TcpTransport(listener, address.host, handlers, { ...setup, options });
        done(null, transport);
      });
    },
  };
}

type TransportSetup = Required<TcpNetworkSetup> & { readonly options: TcpOptions };

export class TcpTransport
  extends PeerTransport<PeerLink, IncomingConnection>
  implements Transport, LinkHost, IncomingHost, CallHost
{
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly options: TcpOptions;
  readonly sockets: PeerSockets;
  readonly warnings: RateLimitedLog;
  /** Where it listens, with the port that the system chose when 0 was asked for. */
  readonly address: Address;
  readonly incarnation: string;
  readonly #listener: PeerListener;
  readonly #handlers: TransportHandlers;
  /** Unidentified connections, and calls. */
  readonly #anonymous = new Set<IncomingConnection>();
  /** Their sockets, until they are closed: what counts towards `maxAnonymous`. */
  readonly #anonymousSockets = new Set<PeerSocket>();
  readonly #calls = new Set<OutgoingCall>();
  /** Every socket that is not closed yet: `close` waits for them. */
  readonly #openSockets = new Set<PeerSocket>();
  #ticker: TimerHandle;
  #lastTick: Millis;

  constructor(listener: PeerListener, host: string, handlers: TransportHandlers, setup: TransportSetup) {
    super();
    this.address = { host, port: listener.port };
    this.clock = setup.clock;
    this.random = setup.random;
    this.log = setup.log;
    this.options = setup.options;
    this.sockets = { ...setup.sockets, connect: (to) => this.#track(setup.sockets.connect(to)) };
    this.warnings = new RateLimitedLog(setup.log, setup.clock);
    this.incarnation = hexOf(setup.random.bytes(8));
    this.#listener = listener;
    this.#handlers = handlers;
    this.#boundSockets();
    this.#lastTick = this.clock.now();
    this.#ticker = this.#armTicker();
  }

  protected dial(peer: NodeId, listed: Peer): PeerLink {
    return new PeerLink(peer, listed, this);
  }

  protected endLink(peer: NodeId, link: PeerLink): void {
    const wasUp = link.isUp;
    link.stop(true);
    if (wasUp) this.clock.defer(() => this.linkDown(peer));
  }

  protected endAccepted(connection: IncomingConnection, replaced: boolean): void {
    connection.stop(!replaced);
  }

  versionOf(peer: NodeId): number {
    return this.links.get(peer)?.version ?? 0;
  }

  speaksOtherVersions(peer: NodeId): boolean {
    return this.links.get(peer)?.speaksOtherVersions ?? false;
  }

  call(
    to: Address,
    request: Uint8Array,
    timeout: Millis,
    done: (error: Error | null, response?: Uint8Array) => void,
  ): void {
    invariant(
      request.length <= this.options.maxCallBytes,
      `a call of ${request.length} bytes is over the limit`,
    );
    if (this.closed) this.clock.defer(() => done(new Error("the transport is closed")));
    else this.#calls.add(new OutgoingCall(to, request, timeout, this, done));
  }

  close(done: () => void): void {
    this.flush();
    this.closed = true;
    this.#ticker.cancel();
    for (const link of this.links.values()) link.stop(true);
    for (const connection of this.accepted.values()) connection.stop(true);
    for (const connection of this.#anonymous) connection.stop(true);
    this.links.clear();
    this.accepted.clear();
    this.#anonymous.clear();
    const calls = [...this.#calls];
    this.#calls.clear();
    this.clock.defer(() => {
      for (const call of calls) call.fail("the transport is closed");
    });
    const deadline = this.clock.setTimer(this.options.closeTimeout, () => {
      for (const socket of this.#openSockets) socket.destroy();
    });
    // Wait for the listener, and for every socket that is still open, accepted or dialled.
    let waiting = 1 + this.#openSockets.size;
    const oneLess = (): void => {
      if (--waiting > 0) return;
      deadline.cancel();
      done();
    };
    for (const socket of this.#openSockets) socket.onClose(oneLess);
    this.#listener.close(oneLess);
  }

  /** Takes a newly accepted socket. */
  accept(socket: PeerSocket): void {
    if (this.closed || this.#anonymousSockets.size >= this.options.maxAnonymous) {
      socket.destroy();
      if (!this.closed) {
        const limit = this.options.maxAnonymous;
        this.warnings.warn("too many", { limit }, "closed a connection: too many have not said who they are");
      }
      return;
    }
    this.#anonymousSockets.add(socket);
    socket.onClose(() => this.#anonymousSockets.delete(socket));
    this.#anonymous.add(new IncomingConnection(this.#track(socket), this));
  }

  // LinkHost

  linkUp(peer: NodeId): void {
    this.#call(() => this.#handlers.onUp(peer));
  }

  linkDown(peer: NodeId): void {
    this.#call(() => this.#handlers.onDown(peer));
  }

  linkSupplanted(peer: NodeId): void {
    this.#call(() => this.#handlers.onSupplanted?.(peer));
  }

  // IncomingHost

  incomingSeeker({ cluster, target: node, address }: Hello): void {
    if (address !== undefined) this.#call(() => this.#handlers.onSought?.({ cluster, node }, address));
  }

  incomingPeer(connection: IncomingConnection, hello: Hello): void {
    this.#anonymous.delete(connection);
    this.#anonymousSockets.delete(connection.socket);
    this.enter(hello, connection);
    this.#boundSockets();
  }

  /**
   * Limits the server's sockets, since those in a TLS handshake have not reached `accept` yet. Allows one
   * extra, so that `accept` can warn.
   */
  #boundSockets(): void {
    this.#listener.limit(this.accepted.size + this.options.maxAnonymous + 1);
  }

  incomingFrames(peer: NodeId, frames: readonly Uint8Array[]): void {
    if (!this.closed) this.#handlers.onFrames(peer, frames);
  }

  incomingCall(request: Uint8Array, answer: (response: Uint8Array) => void): void {
    this.#call(() => this.#handlers.onCall(request, answer));
  }

  incomingClosed(connection: IncomingConnection): void {
    this.#anonymous.delete(connection);
    this.leave(connection);
  }

  // CallHost

  callEnded(call: OutgoingCall): void {
    this.#calls.delete(call);
  }

  #call(callback: () => void): void {
    if (!this.closed) callback();
  }

  #track(socket: PeerSocket): PeerSocket {
    this.#openSockets.add(socket);
    socket.onClose(() => this.#openSockets.delete(socket));
    return socket;
  }

  /** `closely`: tick sooner, because a connection is near its silence limit. */
  #armTicker(closely = false): TimerHandle {
    const { heartbeatInterval } = this.options;
    const period = closely ? heartbeatInterval / 2 : heartbeatInterval;
    return this.clock.setTimer(untilNextPeriod(period, this.clock.wall()), () => {
      const now = this.clock.now();
      const elapsed = Math.min(now - this.#lastTick, heartbeatInterval);
      this.#lastTick = now;
      let isSilent = false;
      for (const link of this.links.values()) if (link.tick(elapsed)) isSilent = true;
      for (const connection of this.accepted.values()) if (connection.tick(elapsed)) isSilent = true;
      if (!this.closed) this.#ticker = this.#armTicker(isSilent);
    });
  }
}
