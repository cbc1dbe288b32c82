/** The processes that use one feature, and the history of their calls. */
import type { ClientOptions, Database, Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import type { AppType } from "../../objects/protocol/app.ts";
import type { ApplicationFaults } from "../application/faults.ts";
import { Incarnation } from "../application/incarnation.ts";
import { ApplicationProcess } from "../application/process.ts";
import { type GatewayProcess, Visitor } from "../application/visitor.ts";
import { checkAppends, checkNumbers, checkUnknowns, keyspacesOf } from "../checkers/features/resets.ts";
import { ACCEPTED, refusedFor, type Verdict } from "../checkers/verdict.ts";
import type { HistoryValue, Operation } from "../history/event.ts";
import { pairOperations } from "../history/pair.ts";
import type { SimulatedVisitor, VisitOptions } from "../application/visitor-types.ts";
import { below } from "../workloads/objects/journal.ts";
import { Recorder } from "../workloads/objects/recorder.ts";
import { FEATURE_NAMES, type FeatureName } from "./ingredients.ts";
import type { Activity } from "./pairs.ts";
import { KEYSPACES, type KeyspaceName, type SwarmContext, sleep } from "./scene.ts";

/** Starts a feature's processes. Returns its checks beyond those of `checkers/features/resets.ts`. */
export type Feature = (
  team: Team,
  scene: SwarmContext,
) => (operations: readonly Operation[]) => readonly Verdict[];

const TIMEOUT_MS = 15_000;
/** For each feature of the run, so that a large swarm costs little more than a small one. */
const MAX_PAUSE_MS = 300;

export class Team {
  readonly name: FeatureName;
  readonly recorder: Recorder;
  readonly #scene: SwarmContext;
  readonly #faults: ApplicationFaults;
  readonly #processes: { readonly hasReturned: boolean }[] = [];
  readonly #check: ReturnType<Feature>;

  constructor(name: FeatureName, feature: Feature, scene: SwarmContext, faults: ApplicationFaults) {
    this.name = name;
    this.recorder = new Recorder(scene.cluster.scheduler);
    this.#scene = scene;
    this.#faults = faults;
    this.#check = feature(this, scene);
  }

  get hasEnded(): boolean {
    return this.#processes.every(({ hasReturned }) => hasReturned);
  }

  /** Between two steps of a process. */
  get maxPause(): number {
    return MAX_PAUSE_MS * FEATURE_NAMES.filter((name) => this.#scene.has(name)).length;
  }

  /** Starts a process that faults can hit. The run lasts until `main` has returned. */
  spawn<K extends Keyspaces>(keyspaces: K, main: (db: Database<K>) => Promise<unknown>): GatewayProcess {
    const declared = Object.keys(keyspaces).map((name) => `${name}:`);
    const process = new ApplicationProcess<K, unknown>(this.#scene.application, {
      name: `${this.name} ${this.#processes.length + 1}`,
      client: { keyspaces, ensure: false, timeout: TIMEOUT_MS } as ClientOptions<K>,
      main,
      exits: false,
      open: async (connect) => {
        let db: Database<K> | null = null;
        await this.call("connect", declared.join(" "), async () => void (db = await connect()));
        return db;
      },
    });
    this.#processes.push(process);
    this.#faults.add(process);
    return process;
  }

  /** Starts an operator's process, which no fault hits. The run lasts until `main` has returned. */
  operate(main: () => Promise<unknown>): void {
    const process = { hasReturned: false };
    const number = this.#processes.push(process);
    new Incarnation(this.#scene.application, this.name, number, `The operator of ${this.name}`).start(
      async () => {
        await main();
        process.hasReturned = true;
      },
    );
  }

  /** Opens a page whose line faults can hit. */
  visit<App extends AppType>(
    name: string,
    gateways: readonly GatewayProcess[],
    options: VisitOptions,
  ): SimulatedVisitor<App> {
    return this.#faults.addVisitor(new Visitor<App>(this.#scene.application, name, gateways, options));
  }

  /** Repeats `step` until the cluster is calm, and then once more. */
  async repeat(step: () => Promise<unknown>): Promise<void> {
    for (; !this.#scene.isCalm; await sleep(1 + below(this.maxPause))) await step();
    await step();
  }

  /** Starts a process that repeats `step` in both keyspaces side by side. */
  work<K extends Keyspaces>(
    keyspaces: K,
    step: (db: Database<K>, name: KeyspaceName) => Promise<unknown>,
  ): void {
    this.spawn(keyspaces, (db) => Promise.all(KEYSPACES.map((name) => this.repeat(() => step(db, name)))));
  }

  /** Starts a process that declares no keyspace, and repeats `step`. */
  workRaw(step: () => Promise<unknown>): void {
    this.spawn({}, () => this.repeat(step));
  }

  /** Records a call, and gives it an id of its own. Resolves to its result, or to null if it failed. */
  async call<T extends HistoryValue | void>(
    f: string,
    key: string,
    call: (id: number) => Promise<T>,
  ): Promise<T | null> {
    const id = this.recorder.nextId();
    let result: T | null = null;
    await this.recorder.call({ session: `${this.name} ${id}`, f, key, value: id }, async () => {
      result = await call(id).catch((error: unknown) => {
        // No fault excuses these, and the recorder would keep only their code.
        const isBug = error instanceof KvorumError && ["contradiction", "internal"].includes(error.code);
        throw isBug ? new Error(`${f} ${key}: ${error.message}`) : error;
      });
      return result ?? null;
    });
    return result;
  }

  operations(): readonly Operation[] {
    return this.recorder.events.length === 0 ? [] : pairOperations(this.recorder.events);
  }

  verdicts(): readonly Verdict[] {
    const { resets, absences, calmFrom } = this.#scene;
    const operations = this.operations();
    const late = operations.find(({ invoked, error }) => invoked >= calmFrom && error !== undefined);
    return [
      checkAppends(operations, resets),
      checkNumbers(operations, resets),
      checkUnknowns(operations, absences),
      ...this.#check(operations),
      late === undefined ? ACCEPTED : refusedFor(`${late.error} after everything had healed`, [late]),
    ];
  }

  /** The last round of calls, which always comes, does not count. */
  activities(): readonly Activity[] {
    const { keyspaces, calmFrom } = this.#scene;
    const done = this.operations().filter(
      ({ f, outcome, completed }) => f !== "connect" && outcome === "ok" && completed < calmFrom,
    );
    return keyspaces.flatMap((keyspace) => {
      const times = done.filter((each) => keyspacesOf(each).includes(keyspace)).map((each) => each.completed);
      if (times.length === 0) return [];
      return { ingredient: this.name, keyspace, from: Math.min(...times), until: Math.max(...times) };
    });
  }
}
