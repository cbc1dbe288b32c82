/** Messages between a supervisor and its child processes, over Node's IPC channel. */
import type { ServerOptions } from "../options/table.ts";
import type { RunningServer } from "../start-server.ts";

export type ToProcess =
  /** The first message: what to run. */
  | { readonly type: "start"; readonly options: ServerOptions }
  /** Comes with the socket of a client. */
  | { readonly type: "client" };

export type FromProcess =
  /** The process's endpoints are open, and it accepts clients. */
  | { readonly type: "open" }
  | { readonly type: "ready"; readonly addresses: RunningServer["addresses"] }
  /** The process is restarting, and accepts no more clients. */
  | { readonly type: "closing" }
  /** Not ready yet, and why. */
  | { readonly type: "waiting"; readonly reason: string };
