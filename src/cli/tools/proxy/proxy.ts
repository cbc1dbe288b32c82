/** A reverse proxy that passes each request to the owner of its key: docs/guides/proxy.md. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import type { Directory } from "../../../client/directory/directory.ts";
import type { Remote } from "../../../client/directory/remote.ts";
import type { Address, Logger } from "../../../core/world.ts";
import { frugal } from "../../../io/transport/frugal-socket.ts";
import { createAdminServer } from "./admin.ts";
import { Affinity } from "./affinity.ts";
import { BackendLease } from "./backend-lease.ts";
import { Backends } from "./backends.ts";
import { ClientConnection } from "./client-connection.ts";
import { writeRefusal } from "./exchange.ts";
import { Output } from "./http/output.ts";
import { encodedKey } from "./keys.ts";
import { Metrics } from "./metrics.ts";
import type { Certificate, ProxyOptions } from "./options.ts";
import type { Parts } from "./parts.ts";
import { QuarantineCoordinator, type CaseList } from "./quarantine-coordinator.ts";
import { ProxyRefusal } from "./refusal.ts";
import { Servers } from "./servers.ts";

export interface ProxyCluster {
  readonly directory: Directory;
  /** Of the same directory. */
  readonly remote: Remote;
  readonly caseList: CaseList;
}

const TICK_MS = 100;
const SHARE_MS = 1000;
const BACKLOG = 4096;
const TOO_MANY_CONNECTIONS = new ProxyRefusal(503, "overloaded", "The proxy has too many connections.");

export class ReverseProxy {
  readonly #parts: Parts;
  readonly #leases: ReadonlyMap<string, BackendLease>;
  readonly #clients = new Set<ClientConnection>();
  readonly #listener: Server;
  readonly #admin: ReturnType<typeof createAdminServer>;
  #secureContext: SecureContext | null = null;
  #timers: readonly NodeJS.Timeout[] = [];
  #unfollow: (() => void) | null = null;

  constructor({ directory, remote, caseList }: ProxyCluster, options: ProxyOptions, log: Logger) {
    const now = performance.now();
    const servers = new Servers(directory, options, log);
    this.#leases = new Map(
      options.backend.map((one) => [
        one.name,
        new BackendLease(one, servers.at(one.url), remote, options, log),
      ]),
    );
    this.#parts = {
      options,
      directory,
      servers,
      log,
      now,
      fenceName: encodedKey(directory.name),
      affinity: options.stickyCookie ? Affinity.of(options.key, directory) : null,
      backends: new Backends(this.#leases, now, options.forgetAfter),
      coordinator: new QuarantineCoordinator(directory.name, options, caseList, log),
      metrics: new Metrics(),
      running: 0,
      stopping: false,
    };
    if (options.tls !== null) this.useCertificate(options.tls);
    const sockets = { pauseOnConnect: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };
    this.#listener = createServer({ ...sockets, allowHalfOpen: true }, (socket) => this.#accept(socket));
    this.#admin = createAdminServer(this.#parts);
  }

  /** Returns the listening addresses. `close` must be called even if this rejects. */
  async start(): Promise<{ readonly listen: Address; readonly admin: Address | undefined }> {
    const { options, directory, servers, coordinator } = this.#parts;
    // Before any request, or the first backend to join would get all keys.
    await Promise.all([coordinator.share(), ...Array.from(this.#leases.values(), (lease) => lease.start())]);
    servers.follow(await directory.servers());
    this.#unfollow = directory.followServers((all) => servers.follow(all));
    this.#tick();
    this.#timers = [
      setInterval(() => this.#tick(), TICK_MS),
      setInterval(() => void coordinator.share(), SHARE_MS),
    ];
    return {
      listen: await this.#listen(this.#listener, options.listen),
      admin: options.admin && (await this.#listen(this.#admin, options.admin)),
    };
  }

  /** For connections from now on. */
  useCertificate(certificate: Certificate): void {
    this.#secureContext = createSecureContext({ ...certificate, minVersion: "TLSv1.2" });
  }

  /** Lets running requests end, for `stopTimeout` at most. */
  async close(): Promise<void> {
    const parts = this.#parts;
    parts.stopping = true;
    this.#listener.close();
    const timer = setTimeout(() => this.dropClients(), parts.options.stopTimeout);
    while (this.#clients.size > 0) await sleep(10);
    for (const each of [timer, ...this.#timers]) clearTimeout(each);
    for (const lease of this.#leases.values()) lease.stop();
    this.#unfollow?.();
    parts.servers.closeIdle(Infinity);
    this.#admin.close().closeAllConnections();
    if (parts.coordinator.detector.unfiled.length > 0) await parts.coordinator.share();
  }

  dropClients(): void {
    for (const { socket } of this.#clients) socket.destroy();
  }

  async #listen(server: Server, address: Address): Promise<Address> {
    await once(server.listen({ ...address, backlog: BACKLOG }), "listening");
    server.on("error", (error) => this.#parts.log.warn({ error }, "cannot accept a connection"));
    return { host: address.host, port: (server.address() as AddressInfo).port };
  }

  #accept(accepted: Socket): void {
    const { options, metrics } = this.#parts;
    const secureContext = this.#secureContext;
    if (this.#clients.size >= options.maxConnections) {
      metrics.refused(TOO_MANY_CONNECTIONS);
      accepted.on("error", () => accepted.destroy());
      if (secureContext === null) writeRefusal(new Output(accepted), TOO_MANY_CONNECTIONS, false, true);
      accepted.resume().end();
      setTimeout(() => accepted.destroy(), TICK_MS);
      return;
    }
    const socket =
      secureContext === null
        ? frugal(accepted, { allowHalfOpen: true })
        : new TLSSocket(accepted, { isServer: true, secureContext });
    const client = new ClientConnection(socket, this.#parts);
    this.#clients.add(client);
    metrics.connections.inc();
    socket.on("close", () => {
      this.#clients.delete(client);
      metrics.connections.dec();
    });
  }

  #tick(): void {
    const parts = this.#parts;
    parts.now = performance.now();
    parts.servers.closeIdle(parts.now - parts.options.keepAlive);
    parts.backends.tick(parts.now);
    for (const client of this.#clients) client.tick();
  }
}
