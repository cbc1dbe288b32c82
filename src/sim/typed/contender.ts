/**
 * An application that waits for a lock, writes under it and releases it: by the typed client's real lease keeper, or by a blocking
 * command at a node. Its clock drifts; it is paused beyond its lease and killed; and it often writes without looking at its lease.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/machine.ts";
import { ClientDriver } from "../../client/driver.ts";
import { LeaseKeeper } from "../../client/locks/lease-keeper.ts";
import type { CommandName } from "../../data/command-ids.ts";
import { MOST_HOLDERS } from "../../data/locks/limits.ts";
import type { Actor, Stage } from "../actor.ts";
import { SHORTEST_TTL_MS } from "../checkers/leases.ts";
import { commandCall, type PlannedOperation } from "../workloads/workload.ts";
import { ClientClock } from "./client-clock.ts";
import { drawClientNetwork, NO_CLIENT_FAULTS } from "./client-network.ts";
import { SimulatedClientTransport } from "./simulated-client-transport.ts";

export const PERMITS = [1, 1, 1, 2, 2, 2, MOST_HOLDERS];

/** Even of two shards, the lists of contenders are in the other one than their locks. */
export const listOf = (lock: string): string => `${lock}.entries`;

export const fencedWrite = (key: string, token: number, unique: number): PlannedOperation => ({
  f: "write",
  key,
  value: `${token}.${unique}`,
  calls: [
    commandCall("lock.check", key, String(token)),
    commandCall("append", listOf(key), `${token}.${unique} `),
  ],
  output: () => null,
});

/** Nearly all that the default margin allows for. */
const DRIFT = 0.09;
/** Replies take a good part of a lease. */
const FAR = { ...NO_CLIENT_FAULTS, slow: 0.5, longDelay: 300 };
const LOOK_EVERY_MS = 15;
const REQUEST_TIMEOUT_MS = 2000;
/** A node that has died answers nobody. */
const ABANDON_AFTER_MS = 4000;

interface Round {
  readonly key: string;
  readonly owner: string;
  readonly permits: number;
  readonly ttl: Millis;
  readonly acquired: ReturnType<Stage["invoke"]>;
  /** Further calls are ignored. */
  readonly done: () => void;
}

export class Contender implements Actor {
  readonly #stage: Stage;
  readonly #keys: readonly string[];
  #clock!: ClientClock;
  #transport!: SimulatedClientTransport;
  #driver!: ClientDriver;
  #round: Round | null = null;
  #healed = false;

  constructor(stage: Stage, keys: readonly string[]) {
    this.#stage = stage;
    this.#keys = keys;
    this.#start();
  }

  heal(): void {
    this.#healed = true;
    this.#transport.heal();
    this.#clock.resume();
  }

  act(done: () => void): void {
    const { random } = this.#stage;
    const [key, permits, owner] = [random.pick(this.#keys), random.pick(PERMITS), `o${this.#stage.unique()}`];
    const round: Round = {
      key,
      owner,
      permits,
      ttl: random.integer(SHORTEST_TTL_MS, 3 * SHORTEST_TTL_MS),
      acquired: this.#stage.invoke("acquire", key, [owner, permits]),
      done: () => {
        if (this.#round !== round) return;
        this.#round = null;
        done();
      },
    };
    this.#round = round;
    if (random.chance(0.1)) this.#strike(round);
    if (random.chance(0.15)) this.#block(round);
    else this.#clock.deliver(() => this.#keep(round));
  }

  #start(): void {
    const { cluster } = this.#stage;
    const random = this.#stage.random.fork(this.#stage.unique());
    const faults = this.#healed
      ? NO_CLIENT_FAULTS
      : random.pick([NO_CLIENT_FAULTS, FAR, drawClientNetwork(random)]);
    this.#clock = new ClientClock(cluster.scheduler, { rate: 1 + random.pick([-DRIFT, 0, DRIFT]) });
    this.#transport = new SimulatedClientTransport(cluster, random.fork("network"), faults, this.#clock);
    const runtime = { clock: this.#clock, random: random.fork("machine") };
    this.#driver = new ClientDriver(this.#transport, runtime, {
      attemptTimeout: random.between(50, 500),
      ...cluster.drawReach(random),
    });
  }

  /** Soon the process stands still or is cut off for up to twice its lease, is killed, or closes its client. */
  #strike(round: Round): void {
    const { random, cluster } = this.#stage;
    cluster.scheduler.after(random.between(0, 100), () => {
      if (this.#healed || this.#round !== round) return;
      const clock = this.#clock;
      const lasts = round.ttl * random.between(0.8, 2);
      const fate = random.pick(["paused", "paused", "cut off", "cut off", "closed", "killed"] as const);
      if (fate === "paused") {
        clock.pause();
        cluster.scheduler.after(lasts, () => clock.resume());
        return;
      }
      if (fate === "closed") this.#driver.close();
      else this.#transport.close();
      cluster.scheduler.after(fate === "cut off" ? lasts : 0, () => {
        if (clock.killed) return;
        clock.kill();
        this.#transport.close();
        this.#start();
        this.#round?.done();
      });
    });
  }

  #keep(round: Round): void {
    const { random } = this.#stage;
    const { key, owner, permits, ttl } = round;
    let granted = false;
    const terms = {
      keyspace: key.split(":")[0]!,
      key: binaryBytes(key),
      owner: binaryBytes(owner),
      ttl,
      permits,
      value: new Uint8Array(0),
      waits: random.chance(0.9),
      timeout: random.chance(0.7) ? Infinity : random.between(0, 2000),
    };
    const keeper = new LeaseKeeper(this.#driver, terms, {
      onQueued: (token) => this.#stage.invoke("queued", key, [owner, token])("ok"),
      onGranted: (token) => {
        granted = true;
        round.acquired("ok", token);
        this.#hold(round, keeper, token);
      },
      onOver: () => {
        if (granted) return;
        round.acquired("fail");
        round.done();
      },
    });
    keeper.start();
    if (random.chance(0.05))
      this.#clock.setTimer(random.between(0, 300), () => keeper.cancel(new KvorumError("aborted")));
  }

  #hold(round: Round, keeper: LeaseKeeper, token: number): void {
    const { random } = this.#stage;
    const clock = this.#clock;
    const look = (): void => {
      if (!keeper.isHeld()) return;
      this.#stage.invoke("holds", round.key, token)("ok");
      clock.setTimer(LOOK_EVERY_MS, look);
    };
    look();
    if (random.chance(0.2)) this.#strike(round);
    const until = clock.now() + random.between(0, random.chance(0.2) ? 2 * round.ttl : 100);
    this.#work(round.key, token, until, () => keeper.release(round.done));
  }

  /** As a Redis client that never renews or releases. */
  #block(round: Round): void {
    const { random, cluster } = this.#stage;
    const { key, owner, permits } = round;
    const { node, clock } = random.pick(cluster.hosts);
    const words = [owner, SHORTEST_TTL_MS, "PERMITS", permits, "BLOCK", random.integer(1, 3000)];
    const abandon = cluster.scheduler.after(node === null ? 0 : ABANDON_AFTER_MS, round.done);
    clock?.deliver(() =>
      node?.block(commandCall("lock.acquire", key, ...words.map(String)), {}, (token) => {
        if (clock.killed || this.#round !== round) return;
        abandon.cancel();
        if (typeof token !== "number") round.done();
        else {
          round.acquired("ok", token);
          this.#work(key, token, this.#clock.now() + random.between(0, round.ttl), round.done);
        }
      }),
    );
  }

  /** Writes until then, and once more. */
  #work(key: string, token: number, until: Millis, done: () => void): void {
    const clock = this.#clock;
    clock.setTimer(this.#stage.random.between(0, 60), () => {
      const isLast = clock.now() >= until;
      this.#write(fencedWrite(key, token, this.#stage.unique()), () => {
        if (isLast) done();
        else this.#work(key, token, until, done);
      });
    });
  }

  /** As `{ fence }` does it. */
  #write({ f, key, value, calls }: PlannedOperation, done: () => void): void {
    const ended = this.#stage.invoke(f, key, value);
    const keys = calls.map(({ args }) => ({ keyspace: null, key: args[0]! }));
    const commands = calls.map(({ spec, args }) => ({ name: spec.name as CommandName, args }));
    this.#driver.submit(
      {
        target: { kind: "shards", keys, decider: keys[1]!.key },
        operation: { kind: "transaction", watched: [], calls: commands },
        write: true,
        repetition: "exactly-once",
        consistency: "linearizable",
        idempotency: null,
        maxStaleness: null,
        quorum: null,
        ack: this.#stage.ack,
        hedgeAfter: null,
        deadline: this.#clock.now() + REQUEST_TIMEOUT_MS,
      },
      (outcome) => {
        if (outcome.ok) ended("ok");
        else ended(outcome.error.definite ? "fail" : "info");
        done();
      },
    );
  }
}
