/**
 * The process of an application that holds leases: a typed client with a clock that drifts, over a network
 * with faults.
 */
import { ClientDriver } from "../../client/driver.ts";
import type { CommandName } from "../../api/command-ids.ts";
import type { ActorContext } from "../operations/actor.ts";
import type { PlannedOperation } from "../operations/workload.ts";
import { ClientClock } from "./client-clock.ts";
import { drawClientNetwork, NO_CLIENT_FAULTS } from "./client-network.ts";
import { SimulatedClientTransport } from "./simulated-client-transport.ts";

/** Nearly the most drift that the default margin tolerates. */
const DRIFT = 0.09;
/** A slow network, on which replies take a large part of a lease. */
const FAR = { ...NO_CLIENT_FAULTS, slow: 0.5, longDelay: 300 };
const REQUEST_TIMEOUT_MS = 2000;

export class ClientProcess {
  readonly clock: ClientClock;
  readonly transport: SimulatedClientTransport;
  readonly driver: ClientDriver;
  readonly #context: ActorContext;

  constructor(context: ActorContext, healed: boolean) {
    this.#context = context;
    const { cluster } = this.#context;
    const random = this.#context.random.fork(this.#context.unique());
    const faults = healed
      ? NO_CLIENT_FAULTS
      : random.pick([NO_CLIENT_FAULTS, FAR, drawClientNetwork(random)]);
    this.clock = new ClientClock(cluster.scheduler, { rate: 1 + random.pick([-DRIFT, 0, DRIFT]) });
    this.transport = new SimulatedClientTransport(cluster, random.fork("network"), faults, this.clock);
    const runtime = { clock: this.clock, random: random.fork("machine") };
    this.driver = new ClientDriver(this.transport, runtime, {
      attemptTimeout: random.between(50, 500),
      ...cluster.drawReach(random),
    });
  }

  heal(): void {
    this.transport.heal();
    this.clock.resume();
  }

  kill(): void {
    this.clock.kill();
    this.transport.close();
  }

  /** A fenced write, as `{ fence }` makes it. */
  write({ f, key, value, calls }: PlannedOperation, done: () => void): void {
    const ended = this.#context.invoke(f, key, value);
    const keys = calls.map(({ args }) => ({ keyspace: null, key: args[0]! }));
    const commands = calls.map(({ spec, args }) => ({ name: spec.name as CommandName, args }));
    this.driver.submit(
      {
        target: { kind: "shards", keys, decider: keys[1]!.key },
        operation: { kind: "transaction", watched: [], calls: commands },
        write: true,
        repetition: "exactly-once",
        consistency: "linearizable",
        idempotency: null,
        maxStaleness: null,
        quorum: null,
        ack: this.#context.ack,
        hedgeAfter: null,
        deadline: this.clock.now() + REQUEST_TIMEOUT_MS,
      },
      (outcome) => {
        if (outcome.ok) ended("ok");
        else ended(outcome.error.definite ? "fail" : "info");
        done();
      },
    );
  }
}
