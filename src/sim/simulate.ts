/**
 * Runs one simulation: a safety phase under faults, a liveness phase after all faults have healed, then the
 * checkers.
 */
import type { AdminRequest, AdminResult } from "../api/admin.ts";
import { invariant } from "../core/assert.ts";
import { binaryBytes } from "../core/bytes.ts";
import type { GroupId } from "../core/ids.ts";
import type { Ack } from "../core/replication/machine.ts";
import type { Mesh } from "../core/replication/mesh.ts";
import {
  type Answer,
  type Ordering,
  type QuorumSpec,
  type Replication,
  promisesOf,
} from "../core/replication/replications.ts";
import { internalCallOf } from "../data/shard/internal-call.ts";
import { keysOf } from "../node/requests/transactions/rounds.ts";
import { Clients } from "./actors/clients.ts";
import { Migrator } from "./actors/migrator.ts";
import {
  READER_LAYOUT,
  ReaderChanger,
  type ReaderMode,
  separateRegions,
  WITH_READERS,
} from "./actors/reader-changer.ts";
import { Reshaper, SMALL_RANGES } from "./actors/reshaper.ts";
import { Resharder } from "./actors/resharder.ts";
import { ResidentWatchers } from "./actors/resident-watchers.ts";
import { Watchers } from "./actors/watchers.ts";
import { BoundedChecker } from "./checkers/bounded.ts";
import { checkedChoice } from "./checkers/checked-choice.ts";
import { checkWatches, checkWatchesAcrossLosses } from "./checkers/features/watches.ts";
import { judge } from "./operations/judge.ts";
import { checkLiveness } from "./checkers/liveness.ts";
import { checkStalls } from "./checkers/stalls.ts";
import { ACCEPTED, formatVerdict } from "./checkers/verdict.ts";
import { allowanceFor } from "./faults/clock-leaps.ts";
import { turnKnobs } from "./faults/knobs.ts";
import { type MixName, mixOf } from "./faults/mixes.ts";
import { Nemesis, type StrikeReport } from "./faults/nemesis.ts";
import { isScaling, REPLACE_AFTER_MS, siteOfScaled } from "./faults/scaling.ts";
import { drawSchedule, type Strike } from "./faults/schedule.ts";
import type { FaultName } from "./faults/table.ts";
import type { HistoryEvent, Operation } from "./history/event.ts";
import { pairOperations } from "./history/pair.ts";
import type { TimelineEvent } from "./history/timeline.ts";
import { compareReplicas } from "./oracle/compare-replicas.ts";
import { memoryLimits } from "./oracle/memory-limits.ts";
import { Oracle, type OracleCounts } from "./oracle/oracle.ts";
import { PlacementChecker } from "./oracle/placement.ts";
import { checkRegionsSurvived } from "./oracle/survival.ts";
import type { Scheduler } from "./scheduler.ts";
import { type ClusterOptions, SimulatedCluster } from "./simulated-cluster.ts";
import { CLOCK_DRIFT, type SimulatedHost } from "./simulated-host.ts";
import { SimulatedRandom } from "./simulated-random.ts";
import type { Ingredient } from "./swarm/ingredients.ts";
import type { Pair } from "./swarm/pairs.ts";
import type { ApplicationName } from "./workloads/objects/names.ts";
import type { Circumstances, PlannedOperation, Workload } from "./operations/workload.ts";
import { WORKLOADS, type WorkloadName } from "./workloads/workloads.ts";
import { meshLayout } from "./world/meshes.ts";
import { canSurviveRegion } from "./world/regions.ts";

export interface SimulationOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly workload: WorkloadName;
  /** An application that runs beside the workload. Needs `trySimulationWithApplication`. */
  readonly application?: ApplicationName;
  /** Features and actions that run in place of the workload. Needs `trySwarm`. */
  readonly swarm?: readonly Ingredient[];
  readonly mix: MixName;
  readonly clients: number;
  /** Milliseconds of virtual time under faults. */
  readonly duration: number;
  /** Only these strikes of the schedule are carried out, by their numbers from 1. Default: all. */
  readonly keep?: readonly number[];
  /** Faults in place of those that the mix names. */
  readonly faults?: readonly FaultName[];
  /** Strikes in place of those that the mix would draw. */
  readonly schedule?: readonly Strike[];
  /** The replication protocol of the workload's keyspace. */
  readonly replication: Replication;
  /** Only with quorum; the catalog's defaults for what is left out. */
  readonly quorum?: Partial<QuorumSpec>;
  /** Only with a primary. */
  readonly ack?: Ack;
  /** Only with a primary: the acknowledgement level that each client write requests. */
  readonly callAck?: Ack;
  /** Only with front ends. Default: uniform, by a sequencer. */
  readonly answer?: Answer;
  readonly order?: Ordering;
  readonly shards: number;
  /** With range placement, ranges split, merge and move throughout the run. */
  readonly placement?: "range";
  /** The keyspace's number of shards changes throughout the run. */
  readonly reshard?: boolean;
  /** The keyspace migrates throughout the run, among these protocols and its own. */
  readonly migrate?: readonly Replication[];
  /** Two of five nodes are distant, and hold read replicas. `changing`: they come, go and are promoted. */
  readonly readers?: ReaderMode;
  /** Also puts nodes and typed clients into zones. */
  readonly mesh?: Mesh;
  /** Runs the real peer transport over simulated sockets. Default: a model of it. */
  readonly realLink?: boolean;
  /** The command number at which the keyspace's shards begin, if they have a log. Default: 0. */
  readonly countFrom?: number;
  /** The limit on values and messages, for an application that reaches it. */
  readonly maxValueBytes?: number;
  /** Overrides the mix's cluster options. */
  readonly cluster?: Partial<Omit<ClusterOptions, "seed" | "nodes">>;
}

export interface SimulationResult {
  readonly seed: number;
  readonly ok: boolean;
  /** All problems found, as sentences. */
  readonly problems: readonly string[];
  readonly events: readonly HistoryEvent[];
  readonly operations: readonly Operation[];
  readonly acknowledged: number;
  /** How many ranges, or slices of slots, have moved. */
  readonly moves?: number;
  /** The completed migrations, such as `raft to chain`. */
  readonly migrations?: readonly string[];
  /** For a swarm: the actions that took effect, and the ingredients that met. */
  readonly actions?: readonly string[];
  readonly pairs?: readonly Pair[];
  /** How much the oracle checked while the faults lasted. */
  readonly oracle?: OracleCounts;
  /** The strikes that were carried out, in order. */
  readonly strikes: readonly StrikeReport[];
  readonly knobs: readonly string[];
  /** The most recent node events. */
  readonly timeline: readonly TimelineEvent[];
  /** The names of all machines, also of those that are gone. */
  readonly hosts: readonly string[];
  /** Equal for two runs with one seed. */
  readonly hash: string;
  readonly schedulerEvents: number;
  readonly virtualMilliseconds: number;
}

/** The keyspace that clients use; `default` exists beside it. */
export const KEYSPACE = "sim";
const SMALL_VALUE_BYTES = 1000;
/** A commit that fills or indexes a table. */
const ROWS_COMMIT_BYTES = 64 * 1024;
const CREATE_LIMIT_MS = 20_000;
const START_LIMIT_MS = 30_000;
/** The cluster must recover within this time after all faults have ended. */
const HEAL_LIMIT_MS = 30_000;
/** After recovery, an operation must succeed within this time. */
const ANSWER_LIMIT_MS = 5000;
/** A write to a chain of three, from a node in another region. */
const ROUND_TRIPS_OF_A_STEP = 3;
const SAMPLE_INTERVAL_MS = 250;
/** After the last operation, watchers have heard of everything within this time. */
const WATCHERS_LIMIT_MS = 5000;

/** Below the timeout of an application's calls, so that a call that is stuck counts as a failure. */
const COMPANION_LIMIT_MS = 50_000;

/** Something with promises that runs beside the workload. It gets time only during a `Wait`. */
export interface Companion {
  readonly isReady: boolean;
  start(): void;
  /** Ends its faults, and lets it finish. */
  heal(): void;
  readonly hasEnded: boolean;
  /** Stops it. Returns what was wrong, as sentences. */
  end(): readonly string[];
}

/** Asks for time to pass as in `Scheduler.runUntil`, whose result is the answer. */
export interface Wait {
  readonly scheduler: Scheduler;
  readonly until: () => boolean;
  readonly limit: number;
}

export const isCalm = ({ mix, schedule, faults }: SimulationOptions): boolean =>
  mix === "calm" && (schedule ?? faults) === undefined;

/** Like `simulate`, but reports an exception, such as a broken invariant, as a problem. */
export function trySimulation(options: SimulationOptions): SimulationResult {
  try {
    return simulate(options);
  } catch (error) {
    return resultOfException(options, error);
  }
}

export function resultOfException(options: SimulationOptions, error: unknown): SimulationResult {
  const thrown = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return {
    seed: options.seed,
    ok: false,
    problems: [`thrown: ${thrown}`],
    events: [],
    operations: [],
    acknowledged: 0,
    strikes: [],
    knobs: [],
    timeline: [],
    hosts: [],
    hash: thrown,
    schedulerEvents: 0,
    virtualMilliseconds: 0,
  };
}

export function simulate(options: SimulationOptions): SimulationResult {
  invariant(
    (options.application ?? options.swarm) === undefined,
    "an application needs its promises settled",
  );
  const phases = phasesOf(options);
  let step = phases.next();
  while (step.done !== true)
    step = phases.next(step.value.scheduler.runUntil(step.value.until, step.value.limit));
  return step.value;
}

/** The simulation itself. Its caller lets the time pass in which a companion may be running. */
export function* phasesOf(
  options: SimulationOptions,
  companionOf?: (cluster: SimulatedCluster) => Companion,
): Generator<Wait, SimulationResult, boolean> {
  const { seed, nodes, maxValueBytes } = options;
  const mix = mixOf(options.mix);
  const random = new SimulatedRandom(seed);
  const { turned, options: world }: ReturnType<typeof turnKnobs> = mix.knobs
    ? turnKnobs(random.fork("knobs"), mix.world ?? {})
    : { turned: [], options: mix.world ?? {} };
  const workload: Workload = WORKLOADS[options.workload].make(`${KEYSPACE}:`);
  const placement = options.placement ?? workload.placement;
  // The watch checker assumes that keys never change shards.
  const prefixes = placement === undefined && options.reshard !== true ? workload.watched : undefined;
  const schedule =
    options.schedule ??
    drawSchedule(random.fork("schedule"), {
      faults: options.faults ?? mix.faults,
      interval: mix.interval,
      duration: options.duration,
    });
  const scales = isScaling(schedule);
  // The default keyspace is unused, so give it a single shard.
  const clusterOptions = {
    defaultShards: 1,
    realLink: options.realLink ?? false,
    ...world,
    ...(scales && {
      siteOf: siteOfScaled,
      placement: { ...world.placement, replaceAfter: REPLACE_AFTER_MS },
    }),
    ...(options.mesh && meshLayout(options.mesh)),
    ...(options.readers && READER_LAYOUT),
    ...options.cluster,
    ...(maxValueBytes && {
      node: { ...options.cluster?.node, defaultKeyspace: { limits: { maxValueBytes } } },
    }),
    seed,
    nodes,
  };
  const cluster = new SimulatedCluster(clusterOptions);
  const { scheduler } = cluster;
  const reshaper = placement && new Reshaper(cluster, KEYSPACE, "reshaper");
  const resharder = options.reshard === true ? new Resharder(cluster, KEYSPACE, "resharder") : undefined;
  if (options.readers !== undefined) separateRegions(cluster);
  const readerChanger =
    options.readers === "changing" ? new ReaderChanger(cluster, KEYSPACE, "reader changer") : null;
  const own = { ...checkedChoice(options), ...(options.ack && { ack: options.ack }) };
  const others = options.migrate?.map((replication) => checkedChoice({ replication }));
  const migrator = others && new Migrator(cluster, KEYSPACE, [own, ...others]);
  const clients = new Clients(cluster, workload, {
    clients: options.clients,
    pause: workload.pause * (mix.slowdown ?? 1),
    ack: options.callAck ?? null,
    mayExpireEarly: allowanceFor(schedule, nodes).early === Infinity,
    onPlanned: (operation) => reshaper?.note(operation),
    onBegin: (operation) => oracle?.begin(operation),
  });
  const nemesis = new Nemesis(cluster, schedule, KEYSPACE, options.keep);
  const valueBytes =
    options.application === "object-tables" ? ROWS_COMMIT_BYTES : (maxValueBytes ?? workload.valueBytes);
  const memory = new BoundedChecker(memoryLimits(clusterOptions, valueBytes ?? SMALL_VALUE_BYTES));
  const problems: string[] = [];
  const sample = (): void => {
    for (const host of cluster.hosts) {
      const gauges = host.node?.gauges() ?? {};
      for (const [gauge, value] of Object.entries(gauges))
        memory.observe({ time: scheduler.now(), node: host.name, gauge, value });
    }
    scheduler.after(SAMPLE_INTERVAL_MS, sample);
  };

  cluster.start();
  if (!cluster.untilReady(START_LIMIT_MS))
    problems.push(`the cluster was not ready after ${START_LIMIT_MS} ms`);
  createKeyspace(cluster, options, workload, problems);
  if (options.countFrom !== undefined) raiseCommandNumbers(cluster, options.countFrom, problems);
  const wait = (limit: number, until = (): boolean => false): Wait => ({ scheduler, until, limit });
  const companion = companionOf?.(cluster);
  if (companion) yield wait(scheduler.now() + START_LIMIT_MS, () => companion.isReady);
  sample();
  const watchers = new Watchers(cluster, groupsOf(cluster), prefixes ?? []);
  const placed = scales ? new PlacementChecker(cluster, KEYSPACE) : null;
  placed?.start();
  const oracle: Oracle | null = Oracle.start(cluster, nemesis, {
    keyspace: KEYSPACE,
    ack: options.callAck ?? null,
    migratesTo: others ?? [],
    fewestReplicasSince: placed && ((since) => placed.fewestReplicasSince(since)),
    hasFixedLayout: !scales && !placement && !resharder && !migrator && !readerChanger && !options.mesh,
    startsCalm: Object.keys(world).length === 0 && options.cluster === undefined && !options.mesh,
  });
  watchers.start();
  const residents = new ResidentWatchers(cluster, prefixes === undefined ? [] : groupsOf(cluster));
  residents.start();
  clients.start();
  companion?.start();
  nemesis.start();
  migrator?.start(500);
  resharder?.start(1200);
  readerChanger?.start(2000);
  // Moves cost more than all else in a history: a workload that runs with every protocol gets fewer.
  reshaper?.start(options.placement === undefined ? 2000 : 300);
  yield wait(scheduler.now() + options.duration);

  oracle?.stopProbing();
  residents.stop();
  problems.push(...residents.problems);
  nemesis.heal();
  clients.heal();
  companion?.heal();
  const healedAt = scheduler.now();
  const deadline = healedAt + HEAL_LIMIT_MS;
  // Keep the clients running briefly: recovery must not depend on an idle cluster.
  yield wait(healedAt + 1000);
  clients.stop();
  reshaper?.stop();
  migrator?.stop();
  resharder?.stop();
  readerChanger?.stop();
  if (!(yield wait(deadline, () => clients.idle)))
    problems.push("some operations got no answer after everything had healed");
  if (companion) {
    yield wait(healedAt + COMPANION_LIMIT_MS, () => companion.hasEnded);
    problems.push(...companion.end());
  }
  scheduler.runUntil(() => nemesis.settled, deadline);
  problems.push(...(placed?.settle(HEAL_LIMIT_MS) ?? []));
  const allReady = (): boolean => cluster.hosts.every((host) => host.node?.ready === true);
  if (!scheduler.runUntil(allReady, deadline)) problems.push(notReady(cluster));
  problems.push(...(reshaper?.settle(HEAL_LIMIT_MS) ?? []));
  problems.push(...(resharder?.settle(HEAL_LIMIT_MS) ?? []));
  problems.push(...(migrator?.settle(HEAL_LIMIT_MS) ?? []));
  // If writes can be lost, logs may differ in committed entries.
  const losesWrites =
    workload.toleratesLoss === true && (options.ack === "primary" || own.answer === "first");
  problems.push(...failedReplicas(cluster), ...(losesWrites ? [] : cluster.violations()));
  if (workload.settle !== undefined) scheduler.run(scheduler.now() + workload.settle);

  const recoveredAt = scheduler.now();
  const lastReads = workload.keys.map(workload.lastRead);
  const answerLimit = answerLimitOf(cluster, lastReads, 2 * (clusterOptions.regionDelay?.max ?? 0));
  for (const host of cluster.hosts) clients.inTurn(host.name, lastReads, answerLimit);
  if (workload.lastOfSession !== undefined) clients.inSessions(workload.keys.map(workload.lastOfSession));
  scheduler.runUntil(() => clients.idle, recoveredAt + HEAL_LIMIT_MS);

  if (prefixes !== undefined) {
    watchers.settle();
    scheduler.run(scheduler.now() + WATCHERS_LIMIT_MS);
  }

  problems.push(...openTransactions(cluster), ...checkRegionsSurvived(cluster));
  if (workload.comparesReplicas === true || (migrator ?? resharder ?? options.readers) !== undefined)
    problems.push(...compareReplicas(cluster));

  const operations = pairOperations(clients.events);
  const liveness = checkLiveness(withoutExcused(operations, nemesis), {
    healedAt: recoveredAt - answerLimit,
    within: answerLimit,
    endedAt: Infinity,
  });
  const judged = judge(workload, operations, circumstancesOf(cluster, nemesis, schedule)).map(
    ({ verdict }) => verdict,
  );
  const watched =
    prefixes === undefined
      ? ACCEPTED
      : losesWrites
        ? checkWatchesAcrossLosses(watchers.streams)
        : checkWatches(watchers.streams, operations, groupOfKeyIn(cluster));
  const stalls = mix.maxStall === undefined ? ACCEPTED : checkStalls(clients.events, mix.maxStall);
  for (const verdict of [
    ...judged,
    ...(oracle?.verdicts() ?? []),
    liveness,
    stalls,
    memory.verdict(),
    watched,
  ])
    if (verdict.ok !== true) problems.push(formatVerdict(verdict));
  const layout = reshaper?.layout ?? resharder?.keyspace?.layout;
  return {
    seed,
    ok: problems.length === 0,
    problems,
    events: clients.events,
    operations,
    acknowledged: clients.events.filter((event) => event.type === "ok").length,
    ...(layout && { moves: layout.totals.moves }),
    ...(migrator && { migrations: [...migrator.switches.values()] }),
    ...(oracle && { oracle: oracle.counts }),
    strikes: nemesis.done,
    knobs: turned,
    timeline: cluster.timeline.events,
    hosts: [...cluster.hosts, ...cluster.retired].map(({ name }) => name).sort(),
    hash: scheduler.hash,
    schedulerEvents: scheduler.events,
    virtualMilliseconds: scheduler.now(),
  };
}

function createKeyspace(
  cluster: SimulatedCluster,
  options: SimulationOptions,
  { conflicts, placement = options.placement }: Workload,
  problems: string[],
): void {
  const { replication, quorum, ack, shards, maxValueBytes } = options;
  const { scheduler } = cluster;
  const request: AdminRequest = {
    type: "keyspace-create",
    spec: {
      name: KEYSPACE,
      ...checkedChoice(options),
      shards,
      ...(quorum === undefined ? {} : { quorum }),
      ...(ack === undefined ? {} : { ack }),
      ...(canSurviveRegion(cluster.hosts) && { survives: "region" }),
      ...(options.readers && WITH_READERS),
      ...(conflicts === undefined ? {} : { conflicts }),
      ...(placement === undefined ? {} : { placement, limits: SMALL_RANGES }),
      ...(maxValueBytes && { limits: { ...(placement && SMALL_RANGES), maxValueBytes } }),
    },
  };
  const ask = (): AdminResult => {
    let answer: AdminResult | null = null;
    cluster.hosts
      .find((host) => host.node?.ready === true)
      ?.node?.admin(request, (result) => {
        answer = result;
      });
    scheduler.runUntil(() => answer !== null, scheduler.now() + START_LIMIT_MS);
    return answer ?? { ok: false, code: "timeout", message: "no answer" };
  };
  const giveUpAt = scheduler.now() + CREATE_LIMIT_MS;
  let result = ask();
  // Retry, since messages may be lost. `exists` means that an earlier attempt succeeded.
  while (!result.ok && result.code !== "exists" && scheduler.now() < giveUpAt) {
    scheduler.run(scheduler.now() + 100);
    result = ask();
  }
  if (!result.ok && result.code !== "exists")
    problems.push(`the keyspace could not be created: ${result.message}`);
  const shardsAt = (host: SimulatedHost) =>
    host.node?.shards().filter(({ keyspace }) => keyspace === KEYSPACE) ?? [];
  const led = (): GroupId[] =>
    cluster.hosts.flatMap(shardsAt).flatMap(({ group, leader }) => (leader === null ? [] : [group]));
  const held = (): GroupId[] =>
    cluster.hosts.flatMap(
      ({ node }) =>
        node
          ?.status()
          .replicas.filter(({ keyspace, role }) => keyspace === KEYSPACE && role === "holder")
          .map(({ group }) => group) ?? [],
    );
  const isKnown = (): boolean =>
    cluster.hosts.every((host) => shardsAt(host).length === shards) &&
    new Set(promisesOf(replication).leader ? led() : held()).size === shards;
  if (!scheduler.runUntil(isKnown, scheduler.now() + START_LIMIT_MS))
    problems.push("the keyspace did not come to life");
}

/**
 * A transaction that meets a held key starts again, prepares its shards one after the other, and is decided.
 * Between continents those steps alone take longer than `ANSWER_LIMIT_MS`, so their travel is added to it.
 */
function answerLimitOf(
  cluster: SimulatedCluster,
  reads: readonly PlannedOperation[],
  roundTrip: number,
): number {
  const node = anyNodeOf(cluster);
  const shardsOf = ({ calls }: PlannedOperation): number =>
    new Set(calls.flatMap(keysOf).map((key) => node?.groupOfKey(key, 0))).size;
  const shards = Math.max(0, ...reads.map(shardsOf));
  return ANSWER_LIMIT_MS + (shards > 1 ? (shards + 2) * ROUND_TRIPS_OF_A_STEP * roundTrip : 0);
}

function circumstancesOf(
  cluster: SimulatedCluster,
  { lostDisks }: Nemesis,
  schedule: readonly Strike[],
): Circumstances {
  const keyspace = anyNodeOf(cluster)
    ?.keyspaces()
    .find(({ name }) => name === KEYSPACE);
  const { r, w, sloppy } = keyspace?.quorum ?? { r: 1, w: 1, sloppy: true };
  const { early, late } = allowanceFor(schedule, cluster.hosts.length);
  return {
    // At most one disk is lost at a time: the nemesis waits until the first machine has fully recovered.
    // Scaling loses a disk only while three replicas count, whatever W is in the end.
    damage: { lostDisks: Math.min(1, lostDisks), copies: Math.min(w, isScaling(schedule) ? 2 : w) },
    fresh: !sloppy && r + w > (keyspace?.replicas ?? 1),
    clocksApart: (at) => clocksApart(schedule) + at * CLOCK_DRIFT + early,
    lateness: (at) => clocksApart(schedule) + at * CLOCK_DRIFT + late,
  };
}

/** The maximum clock skew: a jump offsets a clock by its amount, and accumulated drift remains. */
function clocksApart(schedule: readonly Strike[]): number {
  const amounts = (name: FaultName): readonly number[] =>
    schedule.filter(({ fault }) => fault === name).map(({ amount, lasts }) => amount * Math.max(1, lasts));
  const jumps = [0, ...amounts("clock-jump")];
  const drifts = amounts("clock-drift").reduce((sum, drift) => sum + Math.abs(drift), 0);
  const freezes = schedule.map(({ fault, lasts }) => (fault === "freeze" ? lasts : 0));
  return Math.max(...jumps) - Math.min(...jumps) + drifts + Math.max(0, ...freezes);
}

/**
 * Leaves out the failed reads of typed clients after a disk was lost: what their session has seen may have been
 * on that disk alone.
 */
const withoutExcused = (operations: readonly Operation[], { lostDisks }: Nemesis): readonly Operation[] =>
  lostDisks === 0
    ? operations
    : operations.filter(
        ({ node, error }) => node !== undefined || (error !== "behind" && error !== "timeout"),
      );

const anyNodeOf = ({ hosts }: SimulatedCluster) => hosts.find(({ node }) => node !== null)?.node;

function groupsOf(cluster: SimulatedCluster): readonly GroupId[] {
  const shards = anyNodeOf(cluster)?.shards() ?? [];
  return shards.filter(({ keyspace }) => keyspace === KEYSPACE).map(({ group }) => group);
}

function groupOfKeyIn(cluster: SimulatedCluster): (key: string) => GroupId {
  return (key) => {
    const group = anyNodeOf(cluster)?.groupOfKey(binaryBytes(key), 0);
    invariant(group !== undefined && group !== null, `a shard has ${key}`);
    return group;
  };
}

function notReady(cluster: SimulatedCluster): string {
  const states = cluster.hosts.map((host) => {
    const waiting = host.node?.status().waiting;
    return `${host.name}: ${host.refusal ?? waiting?.reason ?? (host.node === null ? "no node" : "ready")}`;
  });
  return `not ready ${HEAL_LIMIT_MS} ms after everything had healed: ${states.join("; ")}`;
}

/** Reports transactions that are still open, after giving recovery time to resolve them. */
export function openTransactions({ hosts, scheduler }: SimulatedCluster): string[] {
  const open = (): string[] =>
    hosts.flatMap(({ name, node }) => {
      const { transactions_prepared: prepared = 0, transactions_decided: decided = 0 } =
        node?.metrics().gauges ?? {};
      return prepared + decided === 0
        ? []
        : [`transactions stay open at ${name}: ${prepared} prepared, ${decided} decided`];
    });
  const deadline = scheduler.now() + HEAL_LIMIT_MS;
  let left = open();
  while (left.length > 0 && scheduler.now() < deadline) {
    scheduler.run(scheduler.now() + SAMPLE_INTERVAL_MS);
    left = open();
  }
  return left;
}

export function failedReplicas(cluster: SimulatedCluster): string[] {
  return cluster.hosts.flatMap((host) =>
    (host.node?.status().replicas ?? [])
      .filter((replica) => replica.failed !== null)
      .map(
        (replica) => `${host.name}: the replica of group ${replica.group} stopped itself: ${replica.failed}`,
      ),
  );
}

/** As a restore without keys does. It is repeated, since messages may be lost. */
function raiseCommandNumbers(cluster: SimulatedCluster, floor: number, problems: string[]): void {
  const { scheduler } = cluster;
  const left = new Set(groupsOf(cluster));
  for (const end = scheduler.now() + CREATE_LIMIT_MS; left.size > 0 && scheduler.now() < end;) {
    const node = cluster.hosts.find((host) => host.node?.ready === true)?.node;
    for (const group of left)
      node?.backup?.ask(group, internalCallOf(".restore", [floor, ""]), (reply) => {
        if (Array.isArray(reply)) left.delete(group);
      });
    scheduler.run(scheduler.now() + 500);
  }
  if (left.size > 0) problems.push(`the command numbers could not be raised to ${floor}`);
}
