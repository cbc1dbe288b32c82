/**
 * The clients of a simulated cluster. Each runs one operation at a time through some node and records the
 * request and the reply. An indefinite outcome is recorded as `info`, and the client continues as a new
 * process, as after a crash.
 */
import { isDefinite } from "../../core/errors.ts";
import type { Ack } from "../../core/replication/machine.ts";
import { Failure } from "../../core/reply.ts";
import type { CallOptions } from "../../node/api.ts";
import type { HistoryEvent, HistoryValue } from "../history/event.ts";
import type { ScheduledEvent } from "../scheduler.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import { TypedClient } from "../typed/typed-client.ts";
import type { PlannedOperation, Workload } from "../operations/workload.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { carryOut, type Outcome } from "../operations/carry-out.ts";

export interface ClientOptions {
  readonly clients: number;
  /** Milliseconds between two operations of a client, uniform in [0, 2 × pause]. */
  readonly pause: number;
  /** The acknowledgement level of each write; null: the keyspace's default. */
  readonly ack: Ack | null;
  /** Deadlines may come early by any time, so idempotency keys promise nothing and are not used. */
  readonly mayExpireEarly?: boolean;
  readonly onPlanned?: (operation: PlannedOperation) => void;
  /** Returns a callback that gets the outcome as soon as the client has it, or undefined if there is none. */
  readonly onBegin?: (operation: PlannedOperation) => ((outcome: Outcome | undefined) => void) | undefined;
}

/** A client gives up on a dead or hung node after this time, which exceeds any request timeout. */
const ABANDON_AFTER_MS = 15_000;
const BACK_OFF_MS = 100;
const USERS_OF_A_TYPED_CLIENT = 3;

export class Clients {
  readonly events: HistoryEvent[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #workload: Workload;
  readonly #options: ClientOptions;
  readonly #random: SimulatedRandom;
  readonly #typed = new Map<number, TypedClient>();
  readonly #actors: Actor[] = [];
  #healed = false;
  #unique = 0;
  #processes = 0;
  #running = false;
  #open = 0;

  constructor(cluster: SimulatedCluster, workload: Workload, options: ClientOptions) {
    this.#cluster = cluster;
    this.#workload = workload;
    this.#options = options;
    this.#random = cluster.random.fork("clients");
  }

  start(): void {
    this.#running = true;
    for (let index = 0; index < this.#options.clients; index++) {
      this.#pauseThenRun(index, this.#processes++);
      const actor = this.#workload.actor?.(this.#contextOf(index));
      if (actor === undefined) continue;
      this.#actors.push(actor);
      this.#act(actor);
    }
  }

  /** Ends the faults between typed clients and nodes. */
  heal(): void {
    this.#healed = true;
    for (const client of this.#typed.values()) client.heal();
    for (const actor of this.#actors) actor.heal?.();
  }

  /** No new operations; `idle` tells when the last one has its outcome. */
  stop(): void {
    this.#running = false;
  }

  get idle(): boolean {
    return this.#open === 0;
  }

  /** Runs the operations in sequence through the named node, as a separate process with the given timeout. */
  inTurn(host: string, operations: readonly PlannedOperation[], timeout: number): void {
    const [first, ...rest] = operations;
    if (first === undefined) return;
    this.#execute(this.#processes++, null, host, first, () => this.inTurn(host, rest, timeout), { timeout });
  }

  /** Like `inTurn`, but on every typed client, each in its own session. */
  inSessions(operations: readonly PlannedOperation[]): void {
    for (const client of this.#typed.values()) this.#inSession(client, operations);
  }

  #inSession(client: TypedClient, [first, ...rest]: readonly PlannedOperation[]): void {
    if (first === undefined) return;
    const host = this.#cluster.hosts[0]!.name;
    this.#execute(this.#processes++, client, host, first, () => this.#inSession(client, rest));
  }

  #act(actor: Actor): void {
    this.#cluster.scheduler.after(this.#random.next() * 2 * this.#options.pause, () => {
      if (!this.#running) return;
      this.#open++;
      actor.act(() => {
        this.#open--;
        this.#act(actor);
      });
    });
  }

  #contextOf(index: number): ActorContext {
    const { scheduler } = this.#cluster;
    return {
      cluster: this.#cluster,
      random: this.#random.fork(`actor ${index}`),
      ack: this.#options.ack,
      unique: () => ++this.#unique,
      invoke: (f, key, input, session) => {
        const process = this.#processes++;
        const note = (type: HistoryEvent["type"], value: HistoryValue = null, more = {}): void => {
          const event = { process, type, f, key, value, time: scheduler.now() };
          this.#record(Object.assign(event, session === undefined ? null : { session }, more));
        };
        note("invoke", input);
        return note;
      },
    };
  }

  #record(event: HistoryEvent): void {
    const { scheduler } = this.#cluster;
    this.events.push(event);
    scheduler.trace([event.type, event.process, event.f, event.key, event.value]);
  }

  /** `index`: the client's index, which stays the same when its process id changes. */
  #pauseThenRun(index: number, process: number): void {
    if (!this.#running) return;
    const pause = this.#random.next() * 2 * this.#options.pause;
    this.#cluster.scheduler.after(pause, () => this.#next(index, process));
  }

  #next(index: number, process: number): void {
    if (!this.#running) return;
    const { hosts } = this.#cluster;
    const host = hosts[Math.floor(this.#random.next() * hosts.length)]!;
    const operation = this.#workload.plan(this.#random, ++this.#unique);
    this.#options.onPlanned?.(operation);
    const client = operation.repetition === undefined ? null : this.#typedClientOf(index);
    if (host.node === null && client === null) this.#pauseThenRun(index, process);
    else
      this.#execute(process, client, host.name, operation, (alive) =>
        this.#pauseThenRun(index, alive ? process : this.#processes++),
      );
  }

  /** Each typed client is shared by several concurrent users. */
  #typedClientOf(index: number): TypedClient {
    const number = Math.floor(index / USERS_OF_A_TYPED_CLIENT);
    let client = this.#typed.get(number);
    if (client === undefined) {
      const random = this.#random.fork(`typed ${number}`);
      const { ack, mayExpireEarly = false } = this.#options;
      client = new TypedClient(this.#cluster, random, `client ${number}`, ack, !mayExpireEarly);
      if (this.#healed) client.heal();
      this.#typed.set(number, client);
    }
    return client;
  }

  /** If the node dies with the request there is no reply: the outcome stays unknown, and the process ends. */
  #execute(
    process: number,
    client: TypedClient | null,
    hostName: string,
    operation: PlannedOperation,
    done: (alive: boolean) => void,
    options: CallOptions = {},
  ): void {
    const { node, clock } = this.#cluster.host(hostName);
    if (client === null && (node === null || clock === null)) return;
    const { f, key, value, aftermath } = operation;
    const { scheduler } = this.#cluster;
    // A client may begin another session while the operation is under way.
    const session = client?.session;
    const note = (
      type: HistoryEvent["type"],
      result: HistoryValue,
      more?: Pick<HistoryEvent, "error" | "version">,
    ): void => {
      const time = scheduler.now();
      const event: HistoryEvent =
        session === undefined
          ? { process, type, f, key, value: result, time, node: hostName }
          : { process, type, f, key, value: result, time, session };
      this.#record(more === undefined ? event : Object.assign(event, more));
    };
    note("invoke", value);
    if (aftermath !== undefined) {
      const time = scheduler.now();
      this.events.push({ process: this.#processes++, type: "invoke", ...aftermath, time });
    }
    this.#open++;
    const onOutcome = this.#options.onBegin?.(operation);
    let over = false;
    let abandon: ScheduledEvent | null = null;
    const finish = (alive: boolean): void => {
      over = true;
      abandon?.cancel();
      this.#open--;
      done(alive);
    };
    const answered = (replies: Outcome): void => {
      if (over) return;
      onOutcome?.(replies);
      const failure = replies?.find((reply) => reply instanceof Failure);
      if (failure === undefined) {
        const version = replies === null ? undefined : operation.version?.(replies);
        note("ok", operation.output(replies), version === undefined ? undefined : { version });
        finish(true);
        return;
      }
      const definite = isDefinite(failure);
      note(definite ? "fail" : "info", value, { error: failure.code ?? failure.message });
      finish(definite);
    };
    if (client !== null) client.execute(operation, answered);
    else if (node !== null && clock !== null) {
      const retryUntil = scheduler.now() + (options.timeout ?? 0);
      // The request and its reply pass through the node's process, so they wait while it is paused.
      const send = (): void =>
        clock.deliver(() => {
          carryOut(node, operation, options, this.#options.ack, (replies) => {
            if (clock.killed) return;
            // A last read of several shards goes through their logs, and may meet backpressure as a write
            // does.
            const isOverloaded = replies?.[0] instanceof Failure && replies[0].code === "overloaded";
            if (isOverloaded && scheduler.now() < retryUntil) scheduler.after(BACK_OFF_MS, send);
            else answered(replies);
          });
        });
      send();
    }
    if (over) return;
    abandon = scheduler.after(ABANDON_AFTER_MS, () => {
      onOutcome?.(undefined);
      note("info", value, { error: "no-answer" });
      finish(false);
    });
  }
}
