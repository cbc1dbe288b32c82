/**
 * Drives the client's state machine: supplies the time, executes its effects, and calls each caller back
 * once.
 */
import type { KeyspaceInfo } from "../api/keyspaces.ts";
import type { ClientCommand, ClientTransport, Topology } from "../api/transport.ts";
import { PendingMap } from "../core/algorithms/pending-map.ts";
import { unreachable } from "../core/assert.ts";
import type { KvorumError } from "../core/errors.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import type { Millis } from "../core/replication/machine.ts";
import type { Clock, Random, TimerHandle } from "../core/world.ts";
import type { CallSpec } from "./machine/call.ts";
import {
  ClientMachine,
  type ClientStatus,
  DEFAULT_MACHINE_OPTIONS,
  type Effect,
  type Input,
  type MachineOptions,
} from "./machine/machine.ts";
import type { Outcome } from "./machine/outcome.ts";
import type { Heap } from "./process/heap.ts";
import { isOutdated } from "./topology.ts";

/** The client's clock and random source. Those of a `World` fit. */
export interface ClientRuntime {
  readonly clock: Pick<Clock, "now" | "setTimer"> &
    Partial<Pick<Clock, "defer" | "wall">> & {
      /** Set if this clock stops at breakpoints (process/breakpoints.ts): the one that goes on. */
      readonly real?: Pick<Clock, "now" | "setTimer">;
    };
  readonly random: Pick<Random, "next"> & {
    /** Text that nobody can work out from other draws. A simulation needs none. */
    readonly secret?: () => string;
  };
  /** Names the process as the owner of locks. Default: its host and process id. */
  readonly name?: string;
  /** Finds the heap within which servers keep their objects. Default: they have no limit. */
  readonly heap?: (() => Heap | undefined) | undefined;
}

export type OutcomeListener = (outcome: Outcome) => void;

/** How long a closed client waits for the replies to its last writes. */
const CLOSE_GRACE_MS = 1_000;

export class ClientDriver {
  readonly clock: ClientRuntime["clock"];
  /** For what goes on in the cluster while this process is at a breakpoint: its time, and leases. */
  readonly realClock: ClientRuntime["clock"];
  readonly random: ClientRuntime["random"];
  readonly name: string | undefined;
  readonly heap: ClientRuntime["heap"];
  /** Exposed for watches and channels, which do their own routing. */
  readonly transport: ClientTransport;
  readonly #machine: ClientMachine;
  readonly #listeners = new PendingMap<number, OutcomeListener>();
  #topology: Topology | null = null;
  readonly #topologyListeners = new Set<(topology: Topology) => void>();
  readonly #refusalListeners = new Set<(error: KvorumError) => void>();
  readonly #closing = new Set<() => void>();
  #closed = false;
  #effects: Effect[] = [];
  #running = false;
  #lastId = 0;
  /** The number of unanswered `sendRelease` writes. */
  #pendingReleases = 0;
  #closeTimer: TimerHandle | null = null;
  #timer: TimerHandle | null = null;

  constructor(
    transport: ClientTransport,
    { clock, random, name, heap }: ClientRuntime,
    options?: Partial<MachineOptions>,
  ) {
    this.clock = clock;
    this.realClock = clock.real ?? clock;
    this.random = random;
    this.name = name;
    this.heap = heap;
    this.transport = transport;
    this.#machine = new ClientMachine(() => random.next(), { ...DEFAULT_MACHINE_OPTIONS, ...options });
    transport.listen({
      onTopology: (topology) => this.#onTopology(topology),
      onRefused: (error) => {
        for (const listener of this.#refusalListeners) listener(error);
      },
      onDown: (node) => this.#step({ type: "down", node }),
      subset: () => this.#machine.subset,
    });
  }

  /** Calls back exactly once, possibly before this returns. The number is for `abort`. */
  submit(call: CallSpec, done: OutcomeListener): number {
    const id = ++this.#lastId;
    this.#listeners.set(id, done);
    this.#step({ type: "call", id, call });
    return id;
  }

  /**
   * No effect on a settled call. With `keepsOutcome`, the call continues while an attempt may have taken
   * effect.
   */
  abort(id: number, why: string, keepsOutcome = false): void {
    this.#step({ type: "abort", id, why, keepsOutcome });
  }

  /** The newest topology; null before the first. */
  get topology(): Topology | null {
    return this.#topology;
  }

  /** Calls back with every topology from now on, until the function that it returns is called. */
  onTopology(listener: (topology: Topology) => void): () => void {
    this.#topologyListeners.add(listener);
    return () => this.#topologyListeners.delete(listener);
  }

  /** Calls back when a node refuses the client, until the function that it returns is called. */
  onRefused(listener: (error: KvorumError) => void): () => void {
    this.#refusalListeners.add(listener);
    return () => this.#refusalListeners.delete(listener);
  }

  /** The keyspace as the newest topology describes it. */
  keyspace(name: string): KeyspaceInfo | undefined {
    return this.#topology?.keyspaces.find((keyspace) => keyspace.name === name);
  }

  sleep(delay: Millis): Promise<void> {
    return new Promise((resolve) => void this.clock.setTimer(delay, resolve));
  }

  /** Runs the task once this turn of the event loop has handled all its input. */
  defer(task: () => void): void {
    if (this.clock.defer === undefined) this.clock.setTimer(0, task);
    else this.clock.defer(task);
  }

  /** The keyspaces that the program has declared. Their keys never count as those of `default`. */
  get declared(): Set<string> {
    return this.#machine.declared;
  }

  groupOfKey(key: Uint8Array): GroupId | null {
    return this.#machine.groupOfKey(key);
  }

  /** The nodes that the client may connect to at present. */
  get nodes(): readonly NodeId[] {
    return this.#machine.subset ?? this.#topology?.nodes ?? [];
  }

  leaderOf(group: GroupId): NodeId | null {
    return this.#machine.leaderOf(group);
  }

  /** Those of the nodes that are in the client's zone, or else those in its region. */
  nearestOf(nodes: readonly NodeId[]): readonly NodeId[] {
    return this.#machine.nearestOf(nodes);
  }

  /** Whether more calls to this shard would only wait behind the client's open ones. */
  isBacklogged(group: GroupId): boolean {
    return this.#machine.isBacklogged(group);
  }

  status(): ClientStatus {
    return this.#machine.status();
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Calls back when the client is closed, unless the function that it returns is called before. */
  onClose(listener: () => void): () => void {
    this.#closing.add(listener);
    return () => this.#closing.delete(listener);
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const listener of this.#closing) listener();
    this.#step({ type: "close" });
    this.#timer?.cancel();
    if (this.#pendingReleases === 0) this.transport.close();
    else this.#closeTimer = this.clock.setTimer(CLOSE_GRACE_MS, () => this.#hangUp());
  }

  /** Sends a write that releases what a lease holds. Tried once, and usable from listeners of `onClose`. */
  sendRelease(command: ClientCommand, key = command.args[0]!): void {
    const group = this.groupOfKey(key);
    const node = group === null ? undefined : (this.leaderOf(group) ?? this.nodes[0]);
    if (group === null || node === undefined) return;
    this.#pendingReleases++;
    const request = {
      group,
      operation: { kind: "command", ...command },
      write: true,
      consistency: "linearizable",
      // The node goes on trying after the client has gone.
      timeout: 10 * CLOSE_GRACE_MS,
      envelope: null,
      atLeast: 0,
      maxStaleness: null,
      quorum: null,
      ack: null,
    } as const;
    this.transport.send(node, request, () => {
      if (--this.#pendingReleases === 0) this.#hangUp();
    });
  }

  #hangUp(): void {
    if (this.#closeTimer === null) return;
    this.#closeTimer.cancel();
    this.#closeTimer = null;
    this.transport.close();
  }

  #onTopology(topology: Topology): void {
    if (this.#topology !== null && isOutdated(topology, this.#topology)) {
      // Or the whole cluster has gone back to older copies of its data.
      this.transport.confirmTopology?.();
      return;
    }
    this.#topology = topology;
    this.#step({ type: "topology", topology });
    for (const listener of this.#topologyListeners) listener(topology);
  }

  #step(input: Input): void {
    this.#effects.push(...this.#machine.step(this.clock.now(), input));
    // A listener may make the next call: its effects have to come after the ones that are left.
    if (this.#running) return;
    this.#running = true;
    try {
      for (let next = 0; next < this.#effects.length; next++) this.#run(this.#effects[next]!);
    } finally {
      this.#running = false;
      this.#effects = [];
    }
  }

  #run(effect: Effect): void {
    switch (effect.type) {
      case "send": {
        const { attempt, node, request } = effect;
        this.transport.send(node, request, (reply, leader, seen) => {
          this.#step({ type: "reply", attempt, reply, leader, seen });
        });
        return;
      }
      case "settle": {
        const done = this.#listeners.get(effect.id)!;
        this.#listeners.delete(effect.id);
        done(effect.outcome);
        return;
      }
      case "wake":
        this.#timer?.cancel();
        this.#timer =
          effect.at === null
            ? null
            : this.clock.setTimer(Math.max(0, effect.at - this.clock.now()), () => {
                this.#timer = null;
                this.#step({ type: "wake" });
              });
        return;
      case "confirm":
        this.transport.confirmTopology?.();
        return;
      case "refresh":
        this.transport.refresh();
        return;
      default:
        unreachable(effect);
    }
  }
}
