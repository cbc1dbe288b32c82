/** For tests that tell a story of a simulated cluster: commands as text, answers as values, time at will. */
import type { AdminRequest, AdminResult } from "../api/admin.ts";
import type { KeyspaceDeclaration } from "../api/keyspaces.ts";
import type { NodeStatus } from "../api/status.ts";
import { indexOf } from "../core/replication/seen.ts";
import { type Reply, Failure, Status } from "../core/reply.ts";
import type { CallOptions } from "../node/api.ts";
import { partitions } from "../sim/world/network-faults.ts";
import { type ClusterOptions, SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedHost } from "./simulated-host.ts";
import { commandCall } from "./operations/workload.ts";

const LIMIT_MS = 30_000;

export interface Asked {
  answer: unknown;
  /** The index of the group's log that the answer reflects. */
  index: number | null;
  done: boolean;
}

export class Story {
  readonly cluster: SimulatedCluster;
  readonly logged: string[] = [];

  constructor(options: Partial<ClusterOptions> = {}) {
    this.cluster = new SimulatedCluster({
      seed: 1,
      nodes: 3,
      // Several, so that a story shows what goes on between them.
      defaultShards: 8,
      log: (level, fields, message) => this.logged.push(`${level} ${message} ${JSON.stringify(fields)}`),
      ...options,
    });
    this.cluster.start();
    this.ready();
  }

  host(name: string): SimulatedHost {
    return this.cluster.host(name);
  }

  statusOf(name: string): NodeStatus {
    return this.host(name).node!.status();
  }

  othersThan(...hosts: readonly SimulatedHost[]): SimulatedHost[] {
    return this.cluster.hosts.filter((host) => !hosts.includes(host));
  }

  /** Blocks all links of the host, in both directions. */
  isolate({ name }: SimulatedHost): void {
    const names = this.cluster.hosts.map((host) => host.name);
    this.cluster.network.block(partitions.isolate(names, name));
  }

  ready(limit = LIMIT_MS): void {
    if (!this.cluster.untilReady(limit)) {
      const waiting = this.cluster.hosts.map(
        (host) => `${host.name}: ${host.refusal ?? JSON.stringify(host.node?.status().waiting)}`,
      );
      throw new Error(`not ready after ${limit} ms: ${waiting.join("; ")}`);
    }
  }

  pass(milliseconds: number): void {
    this.cluster.scheduler.run(this.cluster.scheduler.now() + milliseconds);
  }

  until(what: string, condition: () => boolean, limit = LIMIT_MS): void {
    if (!this.cluster.scheduler.runUntil(condition, this.cluster.scheduler.now() + limit)) {
      throw new Error(`waited ${limit} ms for ${what}`);
    }
  }

  /** Starts a command at a node; the answer is there once time has passed. */
  ask(host: string, text: string, options: CallOptions = {}): Asked {
    const [name, ...args] = text.split(" ");
    const asked: Asked = { answer: undefined, index: null, done: false };
    this.host(host).node!.execute(commandCall(name!, ...args), options, (reply, seen) => {
      asked.answer = plain(reply);
      asked.index = seen === null ? null : indexOf(seen);
      asked.done = true;
    });
    return asked;
  }

  /** Runs a command to its answer. */
  do(host: string, text: string, options: CallOptions = {}): unknown {
    const asked = this.ask(host, text, options);
    this.until(`the answer to ${text}`, () => asked.done);
    return asked.answer;
  }

  /** Waits for the answers of commands that `ask` has started. */
  answers(asked: readonly Asked[]): unknown[] {
    this.until("all answers", () => asked.every(({ done }) => done));
    return asked.map(({ answer }) => answer);
  }

  /** Through n1. Throws if the keyspace is refused. */
  createKeyspace(spec: KeyspaceDeclaration): void {
    const result = this.admin("n1", { type: "keyspace-create", spec });
    if (!result.ok) throw new Error(`${spec.name} was not created: ${result.message}`);
  }

  admin(host: string, request: AdminRequest): AdminResult {
    let result: AdminResult | null = null;
    this.host(host).node!.admin(request, (answer) => (result = answer));
    this.until(`the answer to ${request.type}`, () => result !== null);
    return result!;
  }

  /** The host that leads the shard of this key now. */
  findLeader(key: string): SimulatedHost | undefined {
    return this.cluster.hosts.find((host) => {
      const node = host.node;
      if (node === null) return false;
      const group = node.groupOfKey(new TextEncoder().encode(key), 0);
      return node.status().replicas.some((replica) => replica.group === group && replica.role === "leader");
    });
  }

  leaderOf(key: string): SimulatedHost {
    const leader = this.findLeader(key);
    if (leader === undefined) throw new Error(`nobody leads the shard of ${key}`);
    return leader;
  }
}

/** Replies as values that tests can compare; errors as their text. */
export function plain(reply: Reply): unknown {
  if (reply instanceof Failure) return reply.message;
  if (reply instanceof Status) return reply.text;
  if (reply instanceof Uint8Array) return new TextDecoder().decode(reply);
  if (Array.isArray(reply)) return (reply as readonly Reply[]).map(plain);
  return reply;
}
