/** One run of a user's test, on a cluster of its own. */
import type { Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import { scopes, type Witness } from "../../objects/state/calls/scope.ts";
import type { Application, ApplicationFailure } from "../application/application.ts";
import { currentRuntime } from "../application/globals.ts";
import type { Incarnation } from "../application/incarnation.ts";
import { Nemesis } from "../faults/nemesis.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import type { Settings } from "./settings.ts";
import { Stage, type Test } from "./stage.ts";
import type { Run } from "./types.ts";

export interface Outcome extends Run {
  readonly failure: ApplicationFailure | null;
  /** For a run that hangs: what has not ended, as sentences. */
  readonly pending: readonly string[] | null;
}

const START_LIMIT_MS = 30_000;
/** Faults without a break could keep a process from connecting, and a test from ever ending. */
const SUSPEND_EVERY_MS = 35_000;

export async function runWithSeed<K extends Keyspaces>(
  { client, faults, nodes, timeLimit }: Settings<K>,
  seed: number,
  test: Test<K>,
): Promise<Outcome> {
  const cluster = startCluster(seed, nodes);
  const { scheduler } = cluster;
  const stage = new Stage(cluster, { seed, client, faults, nemesis: new Nemesis(cluster, [], "default") });
  const { application } = stage;
  const limit = scheduler.now() + timeLimit;
  const lastingPauses = new Set<string>();
  const stopWatching = watchObjects(application, (sentence, remainingMs) => {
    if (scheduler.now() + remainingMs >= limit) lastingPauses.add(sentence);
    // After further random kills, the crash guard would abort work that has done no harm.
    stage.faults.suspend(remainingMs);
  });
  const suspendLater = (): void =>
    void scheduler.after(SUSPEND_EVERY_MS, () => {
      stage.faults.suspend();
      if (!stage.faults.isHealed) suspendLater();
    });
  suspendLater();
  scheduler.after(timeLimit / 2, () => stage.faults.heal());
  await application.runUntil(() => stage.isReady, limit);
  stage.begin(test);
  await application.runUntil(() => stage.hasEnded, limit);
  const pending =
    stage.hasEnded || application.failure !== null ? null : [...stage.pending(), ...lastingPauses];
  if (pending !== null) application.fail("The test hangs");
  const { failure, elapsed: duration } = application;
  stopWatching();
  application.end();
  return { seed, duration, faults: stage.faults.told, fingerprint: scheduler.hash, failure, pending };
}

export function startCluster(seed: number, nodes: number): SimulatedCluster {
  const cluster = new SimulatedCluster({ seed, nodes, defaultShards: 1 });
  cluster.start();
  const isUpToDate = (): boolean => cluster.hosts.every(({ node }) => node?.ready === true);
  if (cluster.scheduler.runUntil(isUpToDate, START_LIMIT_MS)) return cluster;
  throw new KvorumError("internal", `The simulated cluster of seed ${seed} did not start.`);
}

const witnesses = new Map<Application, Witness>();

function currentWitness(): Witness | undefined {
  for (const [{ incarnations }, witness] of witnesses)
    if (incarnations.has(currentRuntime() as Incarnation)) return witness;
  return undefined;
}

/**
 * Fails a simulation in which two runs of one call of a replicated object have different effects.
 *
 * Returns the function that ends it.
 */
function watchObjects(application: Application, onPause: Witness["onPause"]): () => void {
  const effects = new WeakMap<object, Map<string, string>>();
  const onDivergence = (problem: string): void =>
    application.fail(
      "The copies of a replicated object can differ",
      new KvorumError("nondeterministic", problem),
    );
  witnesses.set(application, {
    onDivergence,
    onPause,
    onEffect(declaration, cause, effect, what) {
      const known = effects.get(declaration) ?? new Map<string, string>();
      if ((known.get(cause) ?? effect) !== effect)
        onDivergence(
          `${what} had two different effects. It may depend only on its state, its arguments and context().`,
        );
      effects.set(declaration, known.set(cause, effect));
    },
  });
  scopes().witness = currentWitness;
  return () => void witnesses.delete(application);
}
