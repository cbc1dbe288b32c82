/** Runs a simulation in which an application with promises works beside the workload. */
import { inspect } from "node:util";
import type { Keyspaces } from "../client/connect.ts";
import { invariant } from "../core/assert.ts";
import { FAULT_KINDS } from "./application/fault-kinds.ts";
import { withVirtualGlobals } from "./application/globals.ts";
import { checkObjects } from "./checkers/features/objects.ts";
import { ACCEPTED, formatVerdict, worst } from "./checkers/verdict.ts";
import { pairOperations } from "./history/pair.ts";
import {
  type Companion,
  isCalm,
  phasesOf,
  resultOfException,
  type SimulationOptions,
  type SimulationResult,
  trySimulation,
} from "./simulate.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import { Stage } from "./testing/stage.ts";
import { backgroundWork } from "./workloads/objects/background.ts";
import { replicatedDeploys } from "./workloads/objects/deploys.ts";
import { objectMessages } from "./workloads/objects/messages.ts";
import type { ApplicationName } from "./workloads/objects/names.ts";
import { type ObjectWorkload, Recorder } from "./workloads/objects/recorder.ts";
import { replicatedObjects } from "./workloads/objects/replicated.ts";
import { servedObjects } from "./workloads/objects/served.ts";
import { servedDeploys } from "./workloads/objects/served-deploys.ts";
import { objectTables } from "./workloads/objects/tables.ts";
import { namedViews } from "./workloads/objects/views.ts";
import { visitors } from "./workloads/objects/visitors.ts";
import type { EndpointsOf } from "./workloads/subscribers/endpoints.ts";
import { MAX_VALUE_BYTES } from "./workloads/subscribers/publishers.ts";
import { subscribers } from "./workloads/subscribers/subscribers.ts";

/** Like `trySimulation`, for options with or without an application. Only `subscribers` needs endpoints. */
export async function trySimulationWithApplication(
  options: SimulationOptions,
  endpointsOf?: EndpointsOf,
): Promise<SimulationResult> {
  const { application } = options;
  if (application === undefined) return trySimulation(options);
  try {
    return await withVirtualGlobals(() => RUNNERS[application](options, endpointsOf));
  } catch (error) {
    return resultOfException(options, error);
  }
}

type Runner = (options: SimulationOptions, endpointsOf?: EndpointsOf) => Promise<SimulationResult>;

const RUNNERS: Readonly<Record<ApplicationName, Runner>> = {
  "replicated-objects": (options) => simulateWith(replicatedObjects(options), options),
  "replicated-deploys": (options) => simulateWith(replicatedDeploys(options), options),
  "served-deploys": (options) => simulateWith(servedDeploys(options), options),
  "object-tables": (options) => simulateWith(objectTables(options), options),
  "object-messages": (options) => simulateWith(objectMessages(options), options),
  "served-objects": (options) => simulateWith(servedObjects(options), options),
  "background-work": (options) => simulateWith(backgroundWork(options), options),
  "named-views": (options) => simulateWith(namedViews(options), options),
  visitors: (options) => simulateWith(visitors(options), options),
  subscribers: (options, endpointsOf) => {
    invariant(endpointsOf !== undefined, "subscribers have endpoints");
    return simulateWith(subscribers(options, endpointsOf), { ...options, maxValueBytes: MAX_VALUE_BYTES });
  },
};

export async function simulateWith<K extends Keyspaces>(
  workload: ObjectWorkload<K>,
  options: SimulationOptions,
): Promise<SimulationResult> {
  let companion!: ObjectCompanion<K>;
  const phases = phasesOf(
    options,
    (cluster) => (companion = new ObjectCompanion(cluster, workload, options)),
  );
  let step = phases.next();
  while (step.done !== true) {
    const { scheduler, until, limit } = step.value;
    const { application } = companion.stage;
    await application.runUntil(until, limit);
    // After a failure of the application, the cluster goes on without it.
    if (application.failure !== null) application.end();
    step = phases.next(application.failure === null ? until() : scheduler.runUntil(until, limit));
  }
  const { events } = companion.recorder;
  const acknowledged = events.filter(({ type }) => type === "ok").length;
  return { ...step.value, events, operations: acknowledged > 0 ? pairOperations(events) : [], acknowledged };
}

class ObjectCompanion<K extends Keyspaces> implements Companion {
  readonly stage: Stage<K>;
  readonly recorder: Recorder;
  readonly #workload: ObjectWorkload<K>;

  constructor(cluster: SimulatedCluster, workload: ObjectWorkload<K>, options: SimulationOptions) {
    const { seed } = options;
    // The cluster's faults last longer here than in a program's tests, and a workload takes a failed call for a stuck one.
    const client = { timeout: 60_000, ...workload.client };
    this.stage = new Stage(cluster, {
      seed,
      client,
      faults: isCalm(options) ? [] : FAULT_KINDS,
      nemesis: null,
    });
    this.recorder = new Recorder(cluster.scheduler);
    this.#workload = workload;
  }

  get isReady(): boolean {
    return this.stage.isReady || this.hasEnded;
  }

  get hasEnded(): boolean {
    return this.stage.hasEnded || this.stage.application.failure !== null;
  }

  start(): void {
    const { stage, recorder } = this;
    stage.begin((simulation) =>
      this.#workload.test(simulation, recorder, () => stage.faults.isHealed, stage.application),
    );
  }

  heal(): void {
    this.stage.faults.heal();
  }

  end(): readonly string[] {
    const { stage, recorder } = this;
    const { failure } = stage.application;
    const problems: string[] = [];
    if (failure !== null) problems.push(`thrown: ${failure.what}: ${describeCause(failure.cause)}`);
    else if (!stage.hasEnded)
      problems.push(["objects gave no answer after everything had healed.", ...stage.pending()].join(" "));
    stage.application.end();
    if (recorder.events.length === 0) return problems;
    const verdict = worst([
      this.#workload.verdict?.() ?? ACCEPTED,
      checkObjects(pairOperations(recorder.events), this.#workload.promises),
    ]);
    return verdict.ok === true ? problems : [formatVerdict(verdict), ...problems];
  }
}

/** Anything may have been thrown, and `inspect` runs none of its code. */
export const describeCause = (cause: unknown): string => (typeof cause === "string" ? cause : inspect(cause));
