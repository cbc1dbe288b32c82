/**
 * The peer sockets of a node without certificates: plain TCP until there is a key, and then TLS in which both ends
 * prove that they have it. Connections from before are closed then.
 */
import { createServer, type Socket } from "node:net";
import { connect, createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import type { Clock, Logger, TimerHandle } from "../../core/world.ts";
import { frugal } from "./frugal-socket.ts";
import { lookupAnyOf } from "./lookup.ts";
import { RateLimitedLog } from "./rate-limited-log.ts";
import { plainTcp, type SocketFactory } from "./sockets.ts";
import { TLS_HANDSHAKE_MS } from "./tls-sockets.ts";

/** In TLS 1.3, a server without the key could answer with a certificate instead. */
const WITH_KEY = { ciphers: "ECDHE-PSK-CHACHA20-POLY1305", maxVersion: "TLSv1.2" } as const;
/** How long a plain connection outlasts the key, which another process may have made. */
const KEY_POLL_MS = 1000;

/** `key` is asked for each connection. `advice` is logged when one is refused. */
export function keyedSockets(
  key: () => Uint8Array | null,
  advice: string,
  logger: Logger,
  clock: Clock,
): SocketFactory {
  const log = new RateLimitedLog(logger, clock);
  const keyedServer = (onSocket: (socket: Socket) => void): TlsServer =>
    createTlsServer({ ...WITH_KEY, handshakeTimeout: TLS_HANDSHAKE_MS, pskCallback: key }, onSocket).on(
      "tlsClientError",
      (_error, socket) => {
        log.warn("key", { audit: "peer-refused" }, `refused a connection of peers: ${advice}`);
        socket.destroy();
      },
    );
  const plain = new Set<Socket>();
  let poll: TimerHandle | null = null;
  const look = (): void => {
    if (key() === null) poll = clock.setTimer(KEY_POLL_MS, look);
    else for (const socket of plain) socket.destroy();
  };
  const untilKeyed = (socket: Socket): Socket => {
    if (plain.size === 0) poll = clock.setTimer(KEY_POLL_MS, look);
    plain.add(socket);
    return socket.once("close", () => {
      plain.delete(socket);
      if (plain.size === 0) poll?.cancel();
    });
  };
  return {
    server(onSocket) {
      let keyed: TlsServer | null = null;
      return createServer({ noDelay: true, pauseOnConnect: true }, (accepted) => {
        if (key() === null) onSocket(untilKeyed(frugal(accepted, { keepsChunks: true })));
        else (keyed ??= keyedServer(onSocket)).emit("connection", accepted);
      });
    },
    connect(address) {
      const psk = key();
      if (psk === null) return untilKeyed(plainTcp.connect(address));
      return connect({
        ...WITH_KEY,
        host: address.host,
        port: address.port,
        lookup: lookupAnyOf(),
        pskCallback: () => ({ psk, identity: "kvorum" }),
        // There is no certificate whose name could be checked.
        checkServerIdentity: () => undefined,
      }).setNoDelay(true);
    },
  };
}
