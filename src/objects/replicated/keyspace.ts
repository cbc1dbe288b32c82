/** A keyspace of replicated objects, all of one class. */
import { REPLICATED_PREFIX, replicatedName } from "../../api/objects/replicated.ts";
import type { Caller } from "../../client/calls/caller.ts";
import { checkOptions, type OptionNames } from "../../client/calls/check-options.ts";
import { nameText } from "../../client/calls/name-text.ts";
import { KeyOperations, Keyspace } from "../../client/keyspaces/keyspace.ts";
import type { Names } from "../../client/schema/names.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Definition } from "../classes/definition.ts";
import { ACCESS, type ObjectAccess } from "../classes/access.ts";
import { RECEIVER, type Receiver } from "../classes/receiver.ts";
import { admit, type StoredObject } from "../classes/releases/admission.ts";
import type { Layout } from "../classes/releases/layout.ts";
import { type ClassMetrics, METRICS, type MetricsSource, metricsText } from "../classes/telemetry/metrics.ts";
import type { TraceHook } from "../classes/telemetry/trace.ts";
import { upgradeAll, type UpgradeReport } from "../classes/upgrade.ts";
import { ReplicatedAccess } from "./access.ts";
import { checkTimeout, Copy } from "./copy.ts";
import { codeOf } from "./errors.ts";
import { logDivergence } from "./follower/divergence.ts";
import { Follower, type FollowerOptions } from "./follower/follower.ts";
import { IdleBudget, overrule } from "./follower/snapshots.ts";
import { CallTelemetry } from "./follower/telemetry.ts";
import { replay } from "./replica/loading.ts";
import type { Classes } from "./replica/runner.ts";
import type { CopySetup } from "./replica/setup.ts";
import { Appends } from "./storage/appends.ts";
import { LogWatches } from "./storage/log-watches.ts";
import { LogStore } from "./storage/store.ts";
import { currentMaker } from "../classes/maker.ts";

export interface OpenOptions {
  /** Receives each new `error` of the copy, and the errors of subscribers. Default: `console.error`. */
  readonly onError?: (error: Error) => void;
  /**
   * Is told, once for each method, that the copy has computed another effect than the caller and has taken the
   * caller's, or that it loads a repaired state. Without it, the copy stops with `diverged` after a repair or at a
   * method that is not deterministic, and only logs a warning where the caller has other code.
   */
  readonly onDiverged?: (notice: Error) => void;
  /**
   * How long a call is tried, as while the copy is offline. May be `Infinity`. Default: the client's timeout,
   * and ten minutes for optimistic calls.
   */
  readonly timeout?: Millis;
}

const OPEN_OPTIONS: OptionNames<OpenOptions> = {
  onError: "error onStop",
  onDiverged: "onDivergence",
  timeout: "offlineTimeout",
};
const OPTIMISTIC_TIMEOUT_MS = 600_000;

const log = (error: Error): void => console.error(error);

type Use = Pick<FollowerOptions, "onError" | "onDiverged" | "isShared">;
/** A later version stops all of a gateway's copies in a deploy. Those who still use one get that error themselves. */
const logUnlessMigrated = (error: Error): void => ("storedVersion" in error ? undefined : log(error));
const SHARED: Use = { onError: logUnlessMigrated, onDiverged: logDivergence, isShared: true };

/** Lists the keys of logs. */
class Logs extends Keyspace<KeyOperations> {}

export class ReplicatedKeyspace<T extends object, Checked extends string = string> {
  /** Only a type: the methods that have schemas. As a parameter of a method, they keep no two builds apart. */
  declare readonly "~checked"?: { has(method: Checked): void };
  readonly #caller: Caller;
  readonly #names: Names;
  readonly #classes: Classes<T>;
  readonly #snapshotEvery: number;
  readonly #watches: LogWatches;
  readonly #appends: Appends;
  readonly #telemetry: CallTelemetry;
  readonly #budget = new IdleBudget();
  #access: ReplicatedAccess<T> | undefined;
  #admission: Promise<Layout | undefined> | undefined;

  constructor(caller: Caller, names: Names, classes: Classes<T>, snapshotEvery: number, trace?: TraceHook) {
    this.#caller = caller;
    this.#names = names;
    this.#classes = classes;
    this.#snapshotEvery = snapshotEvery;
    this.#watches = new LogWatches(caller.driver);
    this.#appends = new Appends(caller, names.keyspace);
    this.#telemetry = new CallTelemetry(caller, names.keyspace, classes[0], trace);
  }

  /** The keyspace's name in the catalog. */
  get name(): string {
    return this.#names.keyspace;
  }

  /**
   * Returns a new copy of the object, with every call that was completed before. The first call creates an
   * object. One of an earlier version is upgraded, and one of a later version is refused as `outdated`.
   */
  async open(name: string, options: OpenOptions = {}): Promise<Copy<T>> {
    checkOptions(options, OPEN_OPTIONS);
    const { onError = log, onDiverged, timeout } = options;
    if (typeof onError !== "function") throw new KvorumError("bad-request", "onError is a function.");
    if (onDiverged !== undefined && typeof onDiverged !== "function")
      throw new KvorumError("bad-request", "onDiverged is a function.");
    checkTimeout(timeout);
    const setup = this.#setup(name);
    const settings = {
      keyspace: this.name,
      definition: this.#classes[0],
      transport: setup.driver.transport,
      clock: setup.driver.clock,
      requestTimeout: this.#caller.defaultTimeout,
      timeout: timeout ?? this.#caller.defaultTimeout,
      optimisticTimeout: timeout ?? OPTIMISTIC_TIMEOUT_MS,
    };
    return new Copy(
      setup.store.name,
      settings,
      await this.#follow(setup, { onError, onDiverged, isShared: false }),
    );
  }

  /**
   * Brings every object to this program's version, with a snapshot of all its calls. If none has `failed`,
   * only backups still need `previous` and the migrations.
   */
  async upgrade(): Promise<UpgradeReport> {
    return upgradeAll(this.list(), async (name) => {
      const follower = await this.#follow(this.#setup(name), SHARED);
      await follower.upkeep.complete().finally(() => follower.close());
      return follower.firstVersion < this.#classes[0].version ? "upgraded" : "current";
    });
  }

  /** Returns whether the object has had a call since it was last deleted. */
  async exists(name: string): Promise<boolean> {
    return this.#store(name).exists();
  }

  /** Deletes the object, and returns whether it existed. Its open copies get the error `deleted`. */
  async delete(name: string): Promise<boolean> {
    currentMaker()?.rerun?.refuse(
      "The deletion of a replicated object",
      "Delete it in a job, enqueued through writes(db)",
    );
    return this.#store(name).delete();
  }

  /** Iterates over the names of the objects that begin with `prefix`, in no particular order. */
  async *list(options: { readonly prefix?: string } = {}): AsyncGenerator<string, void, undefined> {
    checkOptions(options, { prefix: "match pattern startsWith" });
    const prefix = nameText(options.prefix ?? "", "A prefix");
    const logs = new Logs(this.#caller, new KeyOperations(this.#names), "stream");
    for await (const key of logs.keys({ prefix: REPLICATED_PREFIX + prefix })) {
      const name = replicatedName(key);
      if (name?.startsWith(prefix) === true) yield name;
    }
  }

  /**
   * Makes what this program computes from the log the state of the object, whatever other copies have
   * stored since the oldest kept snapshot. For after a wrong method was corrected. Open copies with another
   * state stop, unless they have `onDiverged`. Calls that Kvorum refused do not run.
   * `firstCall` is the number of the first call that was run again: the
   * effects of earlier ones stay. Throws `conflict` if a copy writes a snapshot meanwhile.
   */
  async repair(name: string): Promise<{ readonly firstCall: number }> {
    await this.#admit();
    return { firstCall: await overrule(this.#setup(name)) };
  }

  /** Metrics of this client's calls by method in Prometheus' text format, with those of other keyspaces or servers. */
  metrics(...others: readonly MetricsSource[]): string {
    return metricsText([this, ...others]);
  }

  [METRICS](): ClassMetrics {
    const { methods } = this.#telemetry;
    return { keyspace: this.name, className: this.#classes[0].name, objects: this.#watches.copies, methods };
  }

  [ACCESS](): ObjectAccess & Receiver {
    const open = (name: string): Promise<Follower<T>> => this.#follow(this.#setup(name), SHARED);
    const exists = (name: string): Promise<boolean> => this.exists(name);
    const keyspace = { open, exists, admit: () => this.#admit() };
    return (this.#access ??= new ReplicatedAccess(this.#caller, this.#names, this.#classes[0], keyspace));
  }

  get [RECEIVER](): Receiver {
    return this[ACCESS]();
  }

  /** A replicated class has no server, so it starts when a client first needs an object. */
  #admit(): Promise<Layout | undefined> {
    return (this.#admission ??= admit({
      caller: this.#caller,
      names: this.#names,
      definition: this.#classes[0] as unknown as Definition,
      time: () => 0,
      servers: async () => [],
      objects: () => this.list(),
      stored: (name) => this.#stored(name),
    }).catch((error: unknown) => {
      // A user who may see only some objects cannot tell.
      if (codeOf(error) === "forbidden") return undefined;
      this.#admission = undefined;
      throw error;
    }));
  }

  async #stored(name: string): Promise<StoredObject | null> {
    const onlooker = { writer: "", onSettled: () => undefined, onDiverged: () => undefined };
    const { version, state } = (await replay(this.#setup(name), onlooker)).replica.runner;
    return version === 0 ? null : { version, graph: state.graph, tables: [] };
  }

  async #follow(setup: CopySetup<T>, use: Use): Promise<Follower<T>> {
    await this.#admit();
    const [timeout, snapshotEvery] = [this.#caller.defaultTimeout, this.#snapshotEvery];
    const follower = new Follower(setup, {
      timeout,
      snapshotEvery,
      budget: this.#budget,
      telemetry: this.#telemetry,
      ...use,
    });
    await follower.open(this.#watches);
    return follower;
  }

  #setup(name: string): CopySetup<T> {
    const { driver } = this.#caller;
    const part = (): string => Math.floor(driver.random.next() * 2 ** 32).toString(36);
    return { driver, store: this.#store(name), classes: this.#classes, writer: `${part()}.${part()}` };
  }

  #store(name: string): LogStore {
    return new LogStore(this.#caller, this.#names, this.#appends, name);
  }
}
