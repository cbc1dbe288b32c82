/** Counts what an operation costs a simulated cluster of three nodes. */
import { onTestFinished } from "vitest";
import { ClientStory } from "../../../src/client/simulated.testkit.ts";
import { ShardRecords } from "../../../src/io/storage/state/records.ts";
import { MarkExchange } from "../../../src/node/running/mark-exchange.ts";
import { decodePeerFrame, type PeerFrame } from "../../../src/node/network/peers/frames.ts";
import { DEFAULT_NODE_LIMITS } from "../../../src/node/options.ts";

/** From a client to a node, one way. So far that the followers have caught up between two requests. */
export const DISTANCE_MS = 13;

/**
 * Sums over all nodes. `look-ups` and `records` count reads and writes of the store, above its caches. `trips` is the time
 * until the answer, in round trips between a client and a node. The way from a caller to a server and back is two.
 */
export const COLUMNS = [
  "entries",
  "messages",
  "syncs",
  "sent bytes",
  "log bytes",
  "look-ups",
  "records",
  "trips",
] as const;
export type Costs = Record<(typeof COLUMNS)[number], number>;

/** Sessions are opened, objects loaded and groups woken in these. */
const WARM_UP_ROUNDS = 2;
const ROUNDS = 3;
export const ALL_ROUNDS = WARM_UP_ROUNDS + ROUNDS;
/** For the followers that the answer does not wait for. */
const SETTLE_MS = 40;
/** Covers a timer, and the end of a channel of messages. */
const FOLLOW_UP_MS = 1000;

const PERIODIC = new Set<PeerFrame["kind"]>(["membership", "load", "clock", "disk", "marks", "echo"]);

export const costsBy = (count: (column: keyof Costs, at: number) => number): Costs =>
  Object.fromEntries(COLUMNS.map((column, at) => [column, count(column, at)])) as Costs;

export const only = (costs: Costs, ...columns: (keyof Costs)[]): Costs =>
  costsBy((column) => (columns.includes(column) ? costs[column] : NaN));

type Operation = (round: number) => Promise<unknown>;
type Method = (this: unknown, ...args: unknown[]) => unknown;

/** Until the test ends. A spy would record each of very many calls. */
function patch<T extends object>(prototype: T, name: keyof T, replace: (original: Method) => Method): void {
  const original = prototype[name] as Method;
  Reflect.set(prototype, name, replace(original));
  onTestFinished(() => void Reflect.set(prototype, name, original));
}

export class Meter extends ClientStory {
  readonly #totals = costsBy(() => 0);

  /** Latencies are fixed and heartbeats rare, so that the counts do not depend on random draws. */
  constructor(seed: number) {
    super({
      seed,
      defaultShards: 1,
      limits: DEFAULT_NODE_LIMITS,
      writesDurably: true,
      network: { delayMin: 0.23, delayMax: 0.23 },
      disk: { writeLatency: { min: 0, max: 0 }, syncLatency: { min: 0.71, max: 0.71 } },
      raft: { heartbeatInterval: 1000, electionTimeoutMin: 4000, electionTimeoutMax: 8000 },
      placement: { leadersFollowWrites: false },
    });
    // A busy node logs ten marks a second, whatever it does: too often for any round to be free of them.
    patch(MarkExchange.prototype, "endTurn", () => () => undefined);
    const totals = this.#totals;
    this.cluster.onDurable = (_host, bytes) => void (totals["log bytes"] += bytes.length);
    this.cluster.network.observe = (event) => {
      if (event.type !== "delivered") return;
      for (const frame of event.frames) {
        if (PERIODIC.has(decodePeerFrame(frame).kind)) continue;
        totals.messages++;
        totals["sent bytes"] += frame.length;
      }
    };
    this.#countCalls("entries", ["applied"]);
    this.#countCalls("look-ups", ["get", "firstByte", "cached", "load"]);
    this.#countCalls("records", ["put", "delete", "drop"]);
  }

  /** The least of several rounds, since periodic work falls into some of them, and only adds. */
  async measure(operation: Operation, prepare?: Operation, rounds = ALL_ROUNDS): Promise<Costs> {
    let least = costsBy(() => Infinity);
    for (let round = 0; round < rounds; round++) {
      await prepare?.(round);
      const [before, startedAt] = [this.#read(), this.cluster.scheduler.now()];
      await operation(round);
      this.#totals.trips += Math.floor((this.cluster.scheduler.now() - startedAt + 0.01) / (2 * DISTANCE_MS));
      await this.sleep(SETTLE_MS);
      const after = this.#read();
      if (round >= WARM_UP_ROUNDS)
        least = costsBy((column) => Math.min(least[column], after[column] - before[column]));
    }
    return least;
  }

  /**
   * With the writes that follow later. That takes too long to be free of periodic messages and reads, so those are
   * NaN.
   */
  async measureWrites(operation: () => Promise<unknown>): Promise<Costs> {
    return only(
      await this.measure(() => operation().then(() => this.sleep(FOLLOW_UP_MS))),
      "entries",
      "records",
    );
  }

  async sleepUntil(holds: () => boolean): Promise<void> {
    while (!holds()) await this.sleep(1);
  }

  #read(): Costs {
    const syncs = this.cluster.hosts.map(({ node }) => node!.metrics().counters["log_syncs_total"]!);
    return { ...this.#totals, syncs: syncs.reduce((sum, count) => sum + count) };
  }

  #countCalls(column: keyof Costs, methods: readonly (keyof ShardRecords)[]): void {
    const totals = this.#totals;
    for (const method of methods)
      patch(
        ShardRecords.prototype,
        method,
        (original) =>
          function (...args) {
            totals[column]++;
            return original.apply(this, args);
          },
      );
  }
}
