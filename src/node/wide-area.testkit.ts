/** Three nodes in three regions, in virtual time, with a keyspace of one shard for each protocol. */
import type { Millis } from "../core/replication/machine.ts";
import type { Replication } from "../core/replication/replications.ts";
import { Failure } from "../core/reply.ts";
import { PEER_VERSION } from "../core/world.ts";
import type { ClusterOptions } from "../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../sim/simulated-host.ts";
import { Story } from "../sim/stories.testkit.ts";
import { commandCall } from "../sim/operations/workload.ts";

export interface Call {
  readonly keyspace: Replication;
  readonly host: string;
  readonly kind: "incr" | "get";
  readonly began: Millis;
  readonly ended: Millis;
  readonly error: string | null;
}

const PAUSE_MS = 50;

export const oneWay = (delay: Millis) => ({ delayMin: delay, delayMax: 1.01 * delay });

export class WideStory extends Story {
  readonly calls: Call[] = [];
  readonly keyspaces: readonly Replication[];

  constructor(delay: Millis, keyspaces: readonly Replication[], options: Partial<ClusterOptions> = {}) {
    super({
      peerVersion: PEER_VERSION,
      defaultShards: 1,
      requestTimeout: 5000,
      network: oneWay(delay),
      ...options,
    });
    this.keyspaces = keyspaces;
    for (const name of keyspaces) this.createKeyspace({ name, replication: name, shards: 1 });
    this.pass(3000);
  }

  get now(): Millis {
    return this.cluster.scheduler.now();
  }

  /** From now on a client at each node writes a key of its own in each keyspace, reads it, and pauses. */
  startClients(): void {
    for (const keyspace of this.keyspaces)
      for (const host of this.cluster.hosts) this.#call(keyspace, host, "incr");
  }

  #call(keyspace: Replication, host: SimulatedHost, kind: Call["kind"]): void {
    const began = this.now;
    host.node?.execute(commandCall(kind, `${keyspace}:${host.name}`), {}, (reply) => {
      const error = reply instanceof Failure ? reply.message : null;
      this.calls.push({ keyspace, host: host.name, kind, began, ended: this.now, error });
      const next = (): void => this.#call(keyspace, host, kind === "incr" ? "get" : "incr");
      this.cluster.scheduler.after(kind === "incr" ? 1 : PAUSE_MS, next);
    });
  }

  /** The calls that end within the next `duration`. */
  observe(duration: Millis): readonly Call[] {
    const from = this.calls.length;
    this.pass(duration);
    return this.calls.slice(from);
  }

  /** Undefined for a protocol without one. */
  leaderIn(keyspace: Replication): SimulatedHost | undefined {
    return this.findLeader(`${keyspace}:`);
  }

  get systemLeader(): SimulatedHost {
    return this.cluster.hosts.find(({ node }) => node?.status().replicas[0]!.role === "leader")!;
  }

  /** The sum of all replicas' terms, which every election and every view raises. */
  get terms(): number {
    const replicas = this.cluster.hosts.flatMap(({ node }) => node?.status().replicas ?? []);
    return replicas.reduce((sum, { term }) => sum + term, 0);
  }

  /** Loses the host. For each other one: the time until it acknowledged a write that the lost one cannot have seen. */
  lose(victim: SimulatedHost, how: "killed" | "cut off", keyspace: Replication): readonly Millis[] {
    const lostAt = this.now;
    if (how === "killed") victim.crash();
    else this.isolate(victim);
    const writes = this.othersThan(victim).map(({ name }) => ({ name, done: Infinity }));
    for (const write of writes) {
      this.host(write.name).node!.execute(commandCall("incr", `${keyspace}:${write.name}`), {}, (reply) => {
        if (reply instanceof Failure) throw new Error(`the write at ${write.name} failed: ${reply.message}`);
        write.done = this.now - lostAt;
      });
    }
    this.until("writes at the other nodes", () => writes.every(({ done }) => done < Infinity));
    return writes.map(({ done }) => done);
  }
}

export function medianTime(calls: readonly Call[]): Millis {
  return calls.map(({ began, ended }) => ended - began).sort((a, b) => a - b)[calls.length >> 1] ?? NaN;
}
