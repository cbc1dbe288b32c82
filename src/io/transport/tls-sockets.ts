/**
 * Mutual TLS between nodes. A node's certificate is issued by the cluster's CA for the DNS name
 * `node.kvorum`, which distinguishes it from client certificates of the same CA. The peer handshake, not the
 * certificate, says which node it is: any node has full rights within its cluster anyway.
 */
import type { Server } from "node:net";
import { checkServerIdentity, connect, createServer, type Server as TlsServer } from "node:tls";
import { tlsProblem } from "../../core/tls-problems.ts";
import type { Logger } from "../../core/world.ts";
import { lookupAnyOf } from "./lookup.ts";
import type { SocketFactory } from "./sockets.ts";

/** The DNS name in the certificate of every node. */
export const NODE_NAME = "node.kvorum";

/** PEM. */
export interface TlsMaterial {
  readonly cert: string;
  readonly key: string;
  /** The CA that signs node certificates. */
  readonly ca: string;
}

/** Certificates that may be renewed while the process runs. */
export interface TlsIdentity {
  /** The current certificates, with the options common to all connections. */
  readonly options: TlsMaterial & { readonly minVersion: "TLSv1.2" };
  /** New connections of this server get the new certificate when it changes. */
  renew(server: TlsServer): void;
}

/** The timeout of an incoming TLS handshake. */
export const TLS_HANDSHAKE_MS = 5_000;

export function tlsSockets(identity: TlsIdentity, log: Logger): SocketFactory {
  return {
    server(onSocket): Server {
      const server = createServer(
        {
          ...identity.options,
          requestCert: true,
          rejectUnauthorized: true,
          handshakeTimeout: TLS_HANDSHAKE_MS,
          noDelay: true,
        },
        (socket) => {
          const problem = checkServerIdentity(NODE_NAME, socket.getPeerCertificate());
          if (problem === undefined) {
            onSocket(socket);
            return;
          }
          log.warn(
            { audit: "peer-refused", address: socket.remoteAddress },
            `refused a connection of peers: its certificate is not one of a node (${NODE_NAME})`,
          );
          socket.on("error", () => socket.destroy());
          socket.destroy();
        },
      );
      server.on("tlsClientError", (error, socket) => {
        log.warn(
          {
            audit: "peer-refused",
            address: socket.remoteAddress,
            reason: tlsProblem(error) ?? error.message,
          },
          "refused a connection of peers: no TLS, or no certificate of this cluster",
        );
        // After a timeout, Node leaves it open.
        socket.destroy();
      });
      identity.renew(server);
      return server;
    },
    connect({ host, port }) {
      const socket = connect({
        ...identity.options,
        host,
        port,
        servername: NODE_NAME,
        rejectUnauthorized: true,
        lookup: lookupAnyOf(),
      });
      return socket.setNoDelay(true);
    },
  };
}
