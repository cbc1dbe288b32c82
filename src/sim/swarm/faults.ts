/** The faults of a swarm's machines: those of its mix, and catalogs that lag. They pause for a recovery. */
import type { Millis } from "../../core/replication/machine.ts";
import { mixOf } from "../faults/mixes.ts";
import { Nemesis, type StrikeReport } from "../faults/nemesis.ts";
import { drawSchedule, type Strike } from "../faults/schedule.ts";
import { type FaultName, faultsOf } from "../faults/table.ts";
import type { SwarmContext } from "./scene.ts";

/** A disk that hangs for the whole run would leave no room for other faults. */
const MAX_LASTS_MS = 6000;
const AIMED_LASTS_MS = 3000;

export class MachineFaults {
  readonly #scene: SwarmContext;
  readonly #schedule: readonly Strike[];
  /** One for each cluster. */
  readonly #nemeses: Nemesis[] = [];

  constructor(scene: SwarmContext) {
    const { mix, duration, faults, schedule } = scene.options;
    const { faults: mixed, interval } = mixOf(mix);
    const lags = Array.from({ length: mixed.length / 2 }, () => "catalog-lag" as const);
    const slowDisks = mix === "disks" ? faultsOf("lasting-disk") : [];
    const drawn = { faults: faults ?? [...mixed, ...lags, ...slowDisks], interval, duration };
    this.#scene = scene;
    this.#schedule =
      schedule ??
      drawSchedule(scene.cluster.random.fork("schedule"), drawn).map((strike) => ({
        ...strike,
        lasts: strike.fault === "starve" ? strike.lasts : Math.min(strike.lasts, MAX_LASTS_MS),
      }));
  }

  get nemesis(): Nemesis {
    return this.#nemeses.at(-1)!;
  }

  get done(): readonly StrikeReport[] {
    return this.#nemeses.flatMap(({ done }) => done);
  }

  /** The time until the next strike of the schedule, whether or not it is carried out. */
  get untilNext(): number {
    return this.#fromNow().find(({ at }) => at >= 0)?.at ?? Infinity;
  }

  /** Carries out the strikes that are still to come. */
  start(): void {
    const { cluster, options } = this.#scene;
    const schedule = this.#fromNow();
    const keep = (options.keep ?? schedule.map((_, index) => index + 1)).filter(
      (number) => (schedule[number - 1]?.at ?? -1) >= 0,
    );
    this.#nemeses.push(new Nemesis(cluster, schedule, "b", keep));
    this.nemesis.start();
  }

  /** Carries out a strike that is aimed at an action. It has no place in the schedule, and the number 0. */
  aim(fault: "isolate" | "catalog-lag", host: number): void {
    const { mix, faults } = this.#scene.options;
    if (mix !== "calm" && mix !== "starved" && faults?.includes(fault) !== false)
      this.strike(fault, host, AIMED_LASTS_MS);
  }

  /** The same in any mix. Returns false if the cluster could not be expected to survive it now. */
  strike(fault: FaultName, host: number, lasts: Millis): boolean {
    const { cluster, now, faultsFrom } = this.#scene;
    const target = (host + 0.5) / cluster.hosts.length;
    return (
      this.nemesis.strikeNow({ number: 0, at: now - faultsFrom, fault, target, lasts, amount: 0 }) !== null
    );
  }

  #fromNow(): readonly Strike[] {
    const { now, faultsFrom } = this.#scene;
    return this.#schedule.map((strike) => ({ ...strike, at: faultsFrom + strike.at - now }));
  }
}
