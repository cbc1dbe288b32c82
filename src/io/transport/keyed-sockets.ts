/**
 * The peer sockets of a node without certificates: plain TCP until there is a key, and then TLS in which both ends
 * prove that they have it. Connections from before stay open.
 */
import { createServer, type Socket } from "node:net";
import { connect, createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import type { Clock, Logger } from "../../core/world.ts";
import { frugal } from "./frugal-socket.ts";
import { lookupAnyOf } from "./lookup.ts";
import { RateLimitedLog } from "./rate-limited-log.ts";
import { plainTcp, type SocketFactory } from "./sockets.ts";
import { TLS_HANDSHAKE_MS } from "./tls-sockets.ts";

/** In TLS 1.3, a server without the key could answer with a certificate instead. */
const WITH_KEY = { ciphers: "ECDHE-PSK-CHACHA20-POLY1305", maxVersion: "TLSv1.2" } as const;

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
  return {
    server(onSocket) {
      let keyed: TlsServer | null = null;
      return createServer({ noDelay: true, pauseOnConnect: true }, (accepted) => {
        if (key() === null) onSocket(frugal(accepted, { keepsChunks: true }));
        else (keyed ??= keyedServer(onSocket)).emit("connection", accepted);
      });
    },
    connect(address) {
      const psk = key();
      if (psk === null) return plainTcp.connect(address);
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
