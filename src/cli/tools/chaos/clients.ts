/**
 * The clients of a chaos run. All run in this process, so their observations share one clock and one order.
 * Each performs operations sequentially on its own connection. An unknown outcome is recorded as `info`, and
 * retires the client's process id.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { FAST_POLL } from "../../../core/algorithms/backoff.ts";
import { retry } from "../../../io/world/retry.ts";
import type { HistoryEvent, HistoryValue } from "../../../sim/history/event.ts";
import { SimulatedRandom } from "../../../sim/simulated-random.ts";
import type { PlannedOperation, Workload } from "../../../sim/operations/workload.ts";
import { carryOut, type Caller } from "./carry-out.ts";

export interface ClientConnection extends Caller {
  readonly open: boolean;
  close(): void;
}

/** A node as clients know it. */
export interface Endpoint {
  readonly name: string;
  /** Rejects when the node does not answer. */
  connect(): Promise<ClientConnection>;
}

export interface ClientsOptions {
  readonly seed: number;
  readonly clients: number;
  readonly workload: Workload;
  readonly endpoints: readonly Endpoint[];
  /** Milliseconds since the beginning of the history. */
  readonly now: () => number;
}

/** After this many operations a client switches nodes, so that a node that was down gets clients again. */
const OPERATIONS_PER_CONNECTION = 100;
const RETRY_MS = 50;

interface Connected {
  readonly endpoint: Endpoint;
  readonly connection: ClientConnection;
}

export class ChaosClients {
  /** In the order in which they were observed. */
  readonly events: HistoryEvent[] = [];
  readonly #options: ClientsOptions;
  readonly #random: SimulatedRandom;
  #unique = 0;
  #processes = 0;
  #running = false;
  #loops: Promise<void>[] = [];

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#random = new SimulatedRandom(options.seed).fork("clients");
  }

  start(): void {
    this.#running = true;
    this.#loops = Array.from({ length: this.#options.clients }, (_, i) => this.#client(this.#random.fork(i)));
  }

  /** No new operations; resolves when the last one has its outcome. */
  async stop(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#loops);
  }

  /**
   * Runs the operations in order through one node, under a new process id. Returns false if no connection
   * could be made within `timeoutMs` milliseconds.
   */
  async inTurn(endpoint: Endpoint, operations: readonly PlannedOperation[], timeoutMs = 0): Promise<boolean> {
    const connect = () => endpoint.connect().catch(() => null);
    const connection = await retry(connect, (made) => made !== null, { backoff: FAST_POLL, timeoutMs });
    if (connection === null) return false;
    let process = this.#processes++;
    for (const operation of operations) {
      if (!(await this.#execute(process, { endpoint, connection }, operation))) process = this.#processes++;
    }
    connection.close();
    return true;
  }

  async #client(dice: SimulatedRandom): Promise<void> {
    const { workload } = this.#options;
    let process = this.#processes++;
    let at: Connected | null = null;
    let left = 0;
    while (this.#running) {
      await sleep(dice.next() * 2 * workload.pause);
      if (at === null || left-- === 0 || !at.connection.open) {
        at?.connection.close();
        at = await this.#connect(dice, at?.endpoint ?? null);
        left = OPERATIONS_PER_CONNECTION;
      }
      if (at === null) await sleep(RETRY_MS);
      else if (this.#running && !(await this.#execute(process, at, workload.plan(dice, ++this.#unique)))) {
        process = this.#processes++;
        at.connection.close();
      }
    }
    at?.connection.close();
  }

  /** Connects to a node other than the last one, if there is one. */
  async #connect(dice: SimulatedRandom, last: Endpoint | null): Promise<Connected | null> {
    const { endpoints } = this.#options;
    const others = endpoints.length > 1 ? endpoints.filter((endpoint) => endpoint !== last) : endpoints;
    const endpoint = dice.pick(others);
    const connection = await endpoint.connect().catch(() => null);
    return connection === null ? null : { endpoint, connection };
  }

  /** Returns false if the outcome is unknown. */
  async #execute(process: number, at: Connected, operation: PlannedOperation): Promise<boolean> {
    const { f, key, value, aftermath } = operation;
    const note = (
      type: HistoryEvent["type"],
      result: HistoryValue,
      more: Pick<HistoryEvent, "error" | "version"> = {},
    ): void => {
      const time = this.#options.now();
      this.events.push({ process, type, f, key, value: result, time, node: at.endpoint.name, ...more });
    };
    note("invoke", value);
    if (aftermath !== undefined) {
      const time = this.#options.now();
      this.events.push({ process: this.#processes++, type: "invoke", ...aftermath, time });
    }
    const carried = await carryOut(at.connection, operation);
    if (carried.type === "ok") {
      const version = carried.replies === null ? undefined : operation.version?.(carried.replies);
      note("ok", operation.output(carried.replies), version === undefined ? {} : { version });
    } else note(carried.type, value, { error: carried.error });
    return carried.type !== "info";
  }
}
