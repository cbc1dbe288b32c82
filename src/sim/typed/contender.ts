/**
 * A simulated application that waits for a lock, writes under it and releases it, using the typed client's
 * real lease keeper or a blocking command at a node. Its clock drifts, it is paused beyond its lease and
 * killed, and it often writes without checking its lease.
 */
import * as lockCalls from "../../api/types/lock/calls.ts";
import { MAX_HOLDERS } from "../../api/types/lock/limits.ts";
import { LeaseKeeper } from "../../client/locks/lease-keeper.ts";
import { binaryBytes } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { MIN_TTL_MS } from "../checkers/features/leases.ts";
import { commandCall, commandOf, type PlannedOperation } from "../operations/workload.ts";
import { ClientProcess } from "./client-process.ts";

export const PERMITS = [1, 1, 1, 2, 2, 2, MAX_HOLDERS];

/** A lock's list is in a different shard than the lock, even with only two shards. */
export const listOf = (lock: string): string => `${lock}.entries`;

export const fencedWrite = (key: string, token: number, unique: number, fence = key): PlannedOperation => ({
  f: "write",
  key,
  value: `${token}.${unique}`,
  calls: [
    commandOf(fence, lockCalls.check(token)),
    commandCall("append", listOf(key), `${token}.${unique} `),
  ],
  output: () => null,
});

const LOOK_EVERY_MS = 15;
/** A dead node never replies, so give up after this time. */
const ABANDON_AFTER_MS = 4000;

interface Round {
  readonly key: string;
  readonly owner: string;
  readonly permits: number;
  readonly ttl: Millis;
  readonly acquired: ReturnType<ActorContext["invoke"]>;
  /** Further calls are ignored. */
  readonly done: () => void;
}

export class Contender implements Actor {
  readonly #context: ActorContext;
  readonly #keys: readonly string[];
  #process: ClientProcess;
  #round: Round | null = null;
  #healed = false;

  constructor(context: ActorContext, keys: readonly string[]) {
    this.#context = context;
    this.#keys = keys;
    this.#process = new ClientProcess(this.#context, this.#healed);
  }

  heal(): void {
    this.#healed = true;
    this.#process.heal();
  }

  act(done: () => void): void {
    const { random } = this.#context;
    const [key, permits, owner] = [
      random.pick(this.#keys),
      random.pick(PERMITS),
      `o${this.#context.unique()}`,
    ];
    const round: Round = {
      key,
      owner,
      permits,
      ttl: random.integer(MIN_TTL_MS, 3 * MIN_TTL_MS),
      acquired: this.#context.invoke("acquire", key, [owner, permits]),
      done: () => {
        if (this.#round !== round) return;
        this.#round = null;
        done();
      },
    };
    this.#round = round;
    if (random.chance(0.1)) this.#strike(round);
    if (random.chance(0.15)) this.#block(round);
    else this.#process.clock.deliver(() => this.#keep(round));
  }

  /**
   * Schedules a fault: the process is paused or cut off for up to twice its lease, is killed, or closes its
   * client.
   */
  #strike(round: Round): void {
    const { random, cluster } = this.#context;
    cluster.scheduler.after(random.between(0, 100), () => {
      if (this.#healed || this.#round !== round) return;
      const clock = this.#process.clock;
      const lasts = round.ttl * random.between(0.8, 2);
      const fate = random.pick(["paused", "paused", "cut off", "cut off", "closed", "killed"] as const);
      if (fate === "paused") {
        clock.pause();
        cluster.scheduler.after(lasts, () => clock.resume());
        return;
      }
      if (fate === "closed") this.#process.driver.close();
      else this.#process.transport.close();
      cluster.scheduler.after(fate === "cut off" ? lasts : 0, () => {
        if (clock.killed) return;
        this.#process.kill();
        this.#process = new ClientProcess(this.#context, this.#healed);
        this.#round?.done();
      });
    });
  }

  #keep(round: Round): void {
    const { random } = this.#context;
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
    const keeper = new LeaseKeeper(this.#process.driver, terms, {
      onQueued: (token) => this.#context.invoke("queued", key, [owner, token])("ok"),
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
      this.#process.clock.setTimer(random.between(0, 300), () => keeper.cancel(new KvorumError("aborted")));
  }

  #hold(round: Round, keeper: LeaseKeeper, token: number): void {
    const { random } = this.#context;
    const clock = this.#process.clock;
    const look = (): void => {
      if (!keeper.isHeld()) return;
      this.#context.invoke("holds", round.key, token)("ok");
      clock.setTimer(LOOK_EVERY_MS, look);
    };
    look();
    if (random.chance(0.2)) this.#strike(round);
    const until = clock.now() + random.between(0, random.chance(0.2) ? 2 * round.ttl : 100);
    this.#work(round.key, token, until, () => keeper.release(round.done));
  }

  /** Acquires the lock like a Redis client that never renews or releases. */
  #block(round: Round): void {
    const { random, cluster } = this.#context;
    const { key, owner, permits } = round;
    const { node, clock } = random.pick(cluster.hosts);
    const call = lockCalls.acquire(owner, MIN_TTL_MS, { permits, wait: random.integer(1, 3000) });
    const abandon = cluster.scheduler.after(node === null ? 0 : ABANDON_AFTER_MS, round.done);
    clock?.deliver(() =>
      node?.block(commandOf(key, call), {}, (token) => {
        if (clock.killed || this.#round !== round) return;
        abandon.cancel();
        if (typeof token !== "number") round.done();
        else {
          round.acquired("ok", token);
          this.#work(key, token, this.#process.clock.now() + random.between(0, round.ttl), round.done);
        }
      }),
    );
  }

  /** Keeps writing up to `until`, and once more afterwards. */
  #work(key: string, token: number, until: Millis, done: () => void): void {
    const clock = this.#process.clock;
    clock.setTimer(this.#context.random.between(0, 60), () => {
      const isLast = clock.now() >= until;
      this.#process.write(fencedWrite(key, token, this.#context.unique()), () => {
        if (isLast) done();
        else this.#work(key, token, until, done);
      });
    });
  }
}
