/** Runs one swarm: features and an operator's actions together, under faults, and then the checkers. */
import { OLDEST_PEER_VERSION } from "../../core/world.ts";
import { FAULT_KINDS } from "../application/fault-kinds.ts";
import { ApplicationFaults } from "../application/faults.ts";
import { withVirtualGlobals } from "../application/globals.ts";
import { Incarnation } from "../application/incarnation.ts";
import { checkStalls } from "../checkers/stalls.ts";
import { formatVerdict, worst } from "../checkers/verdict.ts";
import { turnKnobs } from "../faults/knobs.ts";
import { mixOf } from "../faults/mixes.ts";
import type { HistoryEvent } from "../history/event.ts";
import { compareReplicas } from "../oracle/compare-replicas.ts";
import { ToleranceChecker } from "../oracle/tolerance.ts";
import { describeCause } from "../simulate-application.ts";
import {
  failedReplicas,
  openTransactions,
  resultOfException,
  type SimulationOptions,
  type SimulationResult,
} from "../simulate.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { SimulatedRandom } from "../simulated-random.ts";
import { MachineFaults } from "./faults.ts";
import { databases } from "./features/databases.ts";
import { following, type NewBackup } from "./features/following.ts";
import { limits } from "./features/limits.ts";
import { locks } from "./features/locks.ts";
import { objects } from "./features/objects.ts";
import { pins } from "./features/pins.ts";
import { queues } from "./features/queues.ts";
import { settings } from "./features/settings.ts";
import { transactions } from "./features/transactions.ts";
import { type LogIn, users } from "./features/users.ts";
import { watches } from "./features/watches.ts";
import { FEATURE_NAMES, type FeatureName } from "./ingredients.ts";
import { type BackUp, SwarmOperator } from "./operator.ts";
import { pairsOf } from "./pairs.ts";
import { SwarmContext, siteOf, sleep, until } from "./scene.ts";
import { probeKeyspaces } from "./stalls.ts";
import { type Feature, Team } from "./team.ts";

const featuresOf = (logIn: LogIn, newBackup: NewBackup): Readonly<Record<FeatureName, Feature>> => ({
  transactions,
  watches,
  locks,
  queues,
  objects,
  limits,
  databases,
  pins,
  settings,
  users: users(logIn),
  following: following(newBackup),
});

/** Every shard counts as large, also before its first flush. */
const EAGER_SPLITTING = { interval: 100, maxShardBytes: -1 };

/** Features work for so long before the first fault or action. */
const WARM_UP_MS = 1500;
/** From the end of all faults and actions until every call must succeed. */
const SETTLE_MS = 3000;
/** For all but the time under faults. */
const LIMIT_MS = 90_000;

/** Reports an exception, such as a broken invariant, as a problem. */
export async function trySwarm(
  options: SimulationOptions,
  backupsOf: (scene: SwarmContext) => BackUp,
  logIn: LogIn,
  newBackup: NewBackup,
): Promise<SimulationResult> {
  try {
    return await withVirtualGlobals(() => new Swarm(options, backupsOf).run(logIn, newBackup));
  } catch (error) {
    return resultOfException(options, error);
  }
}

class Swarm {
  readonly #scene: SwarmContext;
  readonly #faults: MachineFaults;
  readonly #operator: SwarmOperator;
  readonly #knobs: readonly string[];
  #teams: readonly Team[] = [];
  #probes: readonly HistoryEvent[] = [];

  constructor(options: SimulationOptions, backupsOf: (scene: SwarmContext) => BackUp) {
    const { seed, nodes, mix, realLink = false, swarm = [] } = options;
    const { turned, options: world } = turnKnobs(
      new SimulatedRandom(seed).fork("knobs"),
      mixOf(mix).world ?? {},
      ["values-in-files", "small-cache"],
    );
    this.#knobs = turned;
    const cluster = new SimulatedCluster({
      ...world,
      defaultShards: 1,
      ...(swarm.includes("pins") && { siteOf }),
      ...(swarm.includes("rejoin") && { node: { rejoins: true } }),
      placement: { copyAheadRecords: 2, ...(swarm.includes("split") && { splitting: EAGER_SPLITTING }) },
      ...options.cluster,
      seed,
      nodes,
      realLink,
    });
    if (swarm.includes("upgrade")) for (const host of cluster.hosts) host.peerVersion = OLDEST_PEER_VERSION;
    this.#scene = new SwarmContext(cluster, options);
    this.#faults = new MachineFaults(this.#scene);
    this.#operator = new SwarmOperator(this.#scene, this.#faults, backupsOf(this.#scene));
  }

  async run(logIn: LogIn, newBackup: NewBackup): Promise<SimulationResult> {
    const scene = this.#scene;
    const { cluster, application, options } = scene;
    let hasEnded = false;
    cluster.start();
    new Incarnation(application, "operator", 0, "The operator").start(async () => {
      await this.#play(featuresOf(logIn, newBackup));
      hasEnded = true;
    });
    const tolerance = new ToleranceChecker(
      cluster,
      (host) => scene.faultsFrom <= scene.now && this.#faults.nemesis.isFaulty(host),
    );
    tolerance.start();
    await scene.runUntil(() => hasEnded, options.duration + LIMIT_MS);
    application.end();
    for (const step of scene.afterwards) await step();
    const stalls = checkStalls(this.#probes, mixOf(options.mix).maxStall ?? Infinity);
    const problems = [
      ...(stalls.ok === true ? [] : [formatVerdict(stalls)]),
      ...this.#teams.flatMap((team) => {
        const verdict = worst(team.verdicts());
        return verdict.ok === true ? [] : `${team.name}: ${formatVerdict(verdict)}`;
      }),
      ...(hasEnded
        ? [...openTransactions(cluster), ...compareReplicas(cluster), ...failedReplicas(cluster)]
        : [this.#whyUnfinished()]),
      ...tolerance.problems,
      ...cluster.violations(),
    ];
    return this.#resultOf(problems);
  }

  async #play(features: ReturnType<typeof featuresOf>): Promise<void> {
    const scene = this.#scene;
    const { cluster, application, options } = scene;
    const allServe = (): boolean => cluster.hosts.every(({ node }) => node?.ready === true);
    const ofProcesses = new ApplicationFaults(application, options.mix === "calm" ? [] : FAULT_KINDS, null);
    await until(allServe);
    await this.#operator.prepare();
    this.#teams = FEATURE_NAMES.filter((name) => scene.has(name)).map(
      (name) => new Team(name, features[name], scene, ofProcesses),
    );
    if (mixOf(options.mix).maxStall !== undefined) this.#probes = probeKeyspaces(scene);
    await sleep(WARM_UP_MS);
    scene.faultsFrom = scene.now;
    this.#faults.start();
    ofProcesses.start();
    const heal = async (): Promise<void> => {
      await sleep(options.duration);
      ofProcesses.heal();
      // Healing would start the machine whose disk is being written.
      await until(() => !this.#operator.busy.has("recover"));
      this.#faults.nemesis.heal();
    };
    await Promise.all([this.#operator.run(this.#teams.find(({ name }) => name === "databases")), heal()]);
    await until(allServe);
    scene.calmFrom = scene.now + SETTLE_MS;
    await until(() => this.#teams.every(({ hasEnded }) => hasEnded));
  }

  #whyUnfinished(): string {
    const { application, cluster, isCalm } = this.#scene;
    const { failure } = application;
    if (failure !== null) return `thrown: ${failure.what}: ${describeCause(failure.cause)}`;
    const stuck = [
      ...this.#operator.busy,
      ...cluster.hosts.flatMap(({ name, node }) => (node?.ready === true ? [] : name)),
      ...this.#teams.flatMap(({ name, hasEnded }) => (hasEnded || !isCalm ? [] : name)),
    ];
    return `stuck after everything had healed: ${stuck.join(", ")}`;
  }

  #resultOf(problems: readonly string[]): SimulationResult {
    const { cluster, options, actions, told } = this.#scene;
    const { scheduler } = cluster;
    const events = this.#teams
      .flatMap(({ name, recorder }) =>
        recorder.events.map((each) => ({ ...each, process: `${name} ${each.process}` })),
      )
      .sort((a, b) => a.time - b.time);
    for (const { type, f, key, value } of events) scheduler.trace([type, f, key, value]);
    return {
      seed: options.seed,
      ok: problems.length === 0,
      problems,
      events,
      operations: this.#teams.flatMap((team) => team.operations()),
      acknowledged: events.filter(({ type }) => type === "ok").length,
      actions: told,
      pairs: pairsOf([...actions, ...this.#teams.flatMap((team) => team.activities())]),
      strikes: this.#faults.done,
      knobs: this.#knobs,
      timeline: cluster.timeline.events,
      hosts: [...cluster.hosts, ...cluster.retired].map(({ name }) => name).sort(),
      hash: scheduler.hash,
      schedulerEvents: scheduler.events,
      virtualMilliseconds: scheduler.now(),
    };
  }
}
