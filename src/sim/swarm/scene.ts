/** What the features and the operator of a swarm share: the cluster, its keyspaces, and what was done to them. */
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { keyspaceOfDatabase } from "../../core/keys/databases.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Site } from "../../core/replication/mesh.ts";
import type { Node } from "../../node/node.ts";
import { Application } from "../application/application.ts";
import { currentRuntime } from "../application/globals.ts";
import type { Period, Reset } from "../checkers/features/resets.ts";
import type { SimulationOptions } from "../simulate.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { ActionName, Ingredient } from "./ingredients.ts";
import type { Activity } from "./pairs.ts";

/**
 * All features use both keyspaces, so that they share shards. Only typed clients write to `a`, which is pinned
 * and restored. Redis clients also write to `b`, and so to `default` while there is no such keyspace.
 */
export const KEYSPACES = ["a", "b"] as const;
export type KeyspaceName = (typeof KEYSPACES)[number];

/** The history's key for something of the whole cluster, which meets what happens in any keyspace. */
export const everywhere = (name: string): string =>
  [...KEYSPACES.map((each) => `${each}:${name}`), name].join(" ");

/** Begins all keys of Redis clients. */
export const RAW = "b:raw/";
export const DATABASE = keyspaceOfDatabase(1);
export const MAX_BYTES = 256 * 1024;
export const HOME_REGION = "eu";

/** The second machine of a cluster is abroad. */
export const siteOf = (host: string): Site => ({ region: host.slice(1) === "2" ? "us" : HOME_REGION });

const POLL_MS = 20;

/** On the clock of the calling process. */
export const sleep = (milliseconds: Millis): Promise<void> =>
  new Promise((resolve) => void currentRuntime()!.clock.setTimer(milliseconds, resolve));

export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await sleep(POLL_MS);
}

export class SwarmContext {
  readonly cluster: SimulatedCluster;
  readonly options: SimulationOptions;
  readonly application: Application;
  readonly resets: Reset[] = [];
  /** When a keyspace may not have existed. */
  readonly absences: Period[] = [];
  readonly actions: Activity[] = [];
  /** The actions, as lines for a person. */
  readonly told: string[] = [];
  /** Features begin once the keyspaces exist, and faults a little later. */
  faultsFrom: Millis = Infinity;
  /** Faults and actions have ended well before this time, so every later call must succeed. */
  calmFrom: Millis = Infinity;
  /** Called when a coordinator answers a transaction, before its other shards have heard of the commit. */
  onCommitted: ((coordinator: Node) => void) | null = null;
  /** What checks need of real files. It runs after the simulation, so that it cannot affect the history. */
  readonly afterwards: (() => Promise<void>)[] = [];
  #tools = 0;

  constructor(cluster: SimulatedCluster, options: SimulationOptions) {
    this.cluster = cluster;
    this.options = options;
    this.application = new Application(cluster);
  }

  get now(): Millis {
    return this.cluster.scheduler.now();
  }

  get isCalm(): boolean {
    return this.now >= this.calmFrom;
  }

  get keyspaces(): readonly string[] {
    return [...KEYSPACES, "default", ...(this.has("databases") ? [DATABASE] : [])];
  }

  has(ingredient: Ingredient): boolean {
    return this.options.swarm!.includes(ingredient);
  }

  specOf(name: string): KeyspaceDeclaration {
    return {
      name,
      ...(name === DATABASE ? { shards: 1 } : this.has("split") ? {} : { shards: this.options.shards }),
      ...(this.has("limits") && { limits: { maxBytes: MAX_BYTES, eviction: "volatile-lru" } }),
      ...(this.has("pins") && name !== "b" && { regions: [HOME_REGION] }),
    };
  }

  resetsOf(name: string): readonly Reset[] {
    return this.resets.filter(({ keyspace }) => keyspace === name);
  }

  /** Notes that an action has taken effect. */
  done(ingredient: ActionName, keyspaces: readonly string[], from: Millis, detail = ""): void {
    for (const keyspace of keyspaces) this.actions.push({ ingredient, keyspace, from, until: this.now });
    const text = `${ingredient} ${keyspaces.join(", ")} ${detail}`.trim();
    this.told.push(`${text} [${Math.round(from)} ms to ${Math.round(this.now)} ms]`);
    this.cluster.timeline.note({ time: this.now, host: null, text });
  }

  /** Runs an operator's tool, whose promises any event of a node or a disk may resolve. */
  async withTool<T>(tool: () => Promise<T>): Promise<T> {
    this.#tools++;
    try {
      return await tool();
    } finally {
      this.#tools--;
    }
  }

  /** Like `Application.runUntil`. While a tool runs, promises settle after every event. */
  async runUntil(condition: () => boolean, limit: Millis): Promise<boolean> {
    const { scheduler } = this.cluster;
    for (;;) {
      const { events } = scheduler;
      const mustStop = (): boolean => (this.#tools > 0 && scheduler.events > events) || condition();
      if (!(await this.application.runUntil(mustStop, limit))) return false;
      await new Promise((resolve) => setImmediate(resolve));
      if (condition()) return true;
    }
  }
}
