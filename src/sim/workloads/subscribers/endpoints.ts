/** The Redis and HTTP endpoints of simulated nodes. They are code of the server, which a higher layer supplies. */
import type { Reply } from "../../../core/reply.ts";
import type { Application } from "../../application/application.ts";
import type { SimulatedHost } from "../../simulated-host.ts";

export interface RedisLine {
  readonly isOpen: boolean;
  /**
   * Sends commands at once, and resolves to the reply to the last one. The code of a failure says only whether it is
   * definite.
   */
  send(...commands: readonly (readonly string[])[]): Promise<Reply>;
  close(): void;
}

export interface Hearer {
  onConfirmed(): void;
  onMessage(channel: string, message: string): void;
  /** Nothing follows. */
  onEnd(): void;
}

/** Each connects the calling process to a node. A node that is down closes the connection. */
export interface Endpoints {
  connect(host: SimulatedHost): RedisLine;
  subscribe(host: SimulatedHost, names: readonly string[], isPattern: boolean, hearer: Hearer): void;
  /** Over HTTP, as server-sent events. */
  listen(host: SimulatedHost, name: string, isPattern: boolean, hearer: Hearer): void;
}

export type EndpointsOf = (application: Application) => Endpoints;
