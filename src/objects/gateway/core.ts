/**
 * What the connections of a gateway share: its settings, its open objects and what it knows of the cluster. It takes
 * time and randomness from the client's driver, so it runs in the simulator.
 */
import type { ClientDriver } from "../../client/driver.ts";
import { asyncHooks } from "../../client/process/modules.ts";
import { logError, notify, readable } from "../../client/user-code.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { ObjectAccess } from "../classes/access.ts";
import { readClusterTime } from "../served/network/network.ts";
import { contained, containRejections, logFailure } from "../state/calls/floating.ts";
import { recordOf } from "../state/errors.ts";
import { BusyObjects } from "./busy-objects.ts";
import { PageSearches } from "./searches.ts";
import { type AnyExposure, Exposed } from "./exposed.ts";
import { forbidden, hasCode } from "./failures.ts";
import { type ObjectName, objectKey } from "./object-name.ts";
import { OpenObject, type Viewer } from "./open-object.ts";
import { ReportThrottle } from "../classes/telemetry/report-throttle.ts";
import type { Presence } from "./presence/contract.ts";
import { openPresence } from "./presence/presence.ts";
import { TokenBucket, Quotas } from "./quota.ts";
import { LaterObjects } from "./later-objects.ts";
import { Revocations } from "./revocations.ts";
import { type AnyOptions, refuseOption, type Settings, settingsOf } from "./settings.ts";
import { RefusedClass } from "./refused-class.ts";
import { checkVersions, type VersionCheck } from "./version-check.ts";

/** After so long without the cluster, pages are better off at another gateway. */
const MAX_CUT_OFF_MS = 8_000;
/** After so many ticks without an answer of the cluster, pages that wait for calls are sent to another gateway. */
const STALLED_TICKS = 4;
/** Pages can cause errors at will, which must not fill the server's log. */
const REPORTS_PER_SECOND = 10;
const READ_TIME_EVERY_MS = 15_000;

/** These guard the gateway against the network, and not against its own server. JSON has no Infinity. */
const NO_TRAFFIC_LIMITS = {
  rate: Number.MAX_SAFE_INTEGER,
  bytesPerSecond: Number.MAX_SAFE_INTEGER,
  frameBytes: Number.MAX_SAFE_INTEGER,
  connections: Number.MAX_SAFE_INTEGER,
};

/** The cluster's time, with which pages stamp their calls. The server's own clock may be far off. */
class ClusterClock {
  readonly #access: ObjectAccess;
  /** The cluster's time minus the driver's. */
  #offset: Millis = 0;
  #readAt = -Infinity;
  #reading: Promise<void> | null = null;

  constructor(access: ObjectAccess) {
    this.#access = access;
  }

  /** Known once `sync` has succeeded. */
  readonly now = (): number => Math.floor(this.#access.caller.driver.realClock.now() + this.#offset);

  /** Reads the time, unless that was done lately. */
  async sync(): Promise<void> {
    const { caller, names } = this.#access;
    const { clock } = caller.driver;
    // The monotonic clock stands still while a machine is suspended.
    const wall = clock.wall?.() ?? clock.now();
    if (Math.abs(wall - this.#readAt) < READ_TIME_EVERY_MS) return;
    const read = async (): Promise<void> => {
      this.#offset = (await readClusterTime(caller, names)) - caller.driver.realClock.now();
      this.#readAt = wall;
    };
    await (this.#reading ??= read().finally(() => (this.#reading = null)));
  }
}

function reportOf(what: string, thrown: unknown): Error {
  const cause = readable(thrown);
  return new Error(`${what} failed: ${recordOf(cause).message}`, { cause });
}

export class GatewayCore {
  readonly settings: Settings;
  readonly driver: ClientDriver;
  readonly clock: ClientDriver["clock"];
  readonly clusterClock: ClusterClock;
  readonly quotas: Quotas;
  /** For `app.as`. */
  readonly localQuotas: Quotas;
  readonly revocations: Revocations;
  readonly keyspaces: readonly ObjectAccess[];
  readonly busyObjects: BusyObjects = new BusyObjects(this);
  readonly searches: PageSearches = new PageSearches();
  readonly #db: object;
  readonly #exposed = new Map<string, Exposed>();
  readonly #presences = new Map<Exposed, Presence>();
  readonly #objects = new Map<string, OpenObject>();
  readonly #laterObjects = new Map<Exposed, LaterObjects>();
  readonly #versionChecks: readonly (VersionCheck | LaterObjects | RefusedClass)[];
  readonly #reports = new TokenBucket(REPORTS_PER_SECOND);
  readonly #outdatedReports = new ReportThrottle();
  readonly #allowReports = new ReportThrottle();
  /** When the first of the reads began that have failed since the cluster last answered. */
  #failingSince: Millis = Infinity;
  /** Ticks are counted, not time, so that a process that was busy itself does not blame the cluster. */
  #unansweredTicks = 0;

  /** Throws `bad-request`. */
  constructor(db: object, options: AnyOptions, onRevoked: () => void) {
    this.settings = settingsOf(options);
    this.#db = db;
    if (asyncHooks() !== undefined) containRejections();
    for (const [name, exposure] of Object.entries(options.objects))
      this.#exposed.set(
        name,
        new Exposed(name, (db as Record<string, unknown>)[name], exposure as AnyExposure, this.report),
      );
    this.keyspaces = Array.from(this.#exposed.values(), ({ access }) => access);
    this.driver = this.keyspaces[0]!.caller.driver;
    this.clock = this.driver.clock;
    this.clusterClock = new ClusterClock(this.keyspaces[0]!);
    const time = (): Promise<number> => this.clusterClock.sync().then(this.clusterClock.now);
    this.quotas = new Quotas(this.settings.limits);
    this.localQuotas = new Quotas({ ...this.settings.limits, ...NO_TRAFFIC_LIMITS });
    this.revocations = new Revocations(this.keyspaces, onRevoked, (advice) => this.#tell(advice));
    const reportHealth = (error: unknown): void => this.report("The health check", error);
    for (const [name, exposed] of this.#exposed) {
      if (exposed.definition.isReplicated)
        this.#laterObjects.set(exposed, new LaterObjects(exposed, this.clusterClock.now, reportHealth));
      const report = (error: unknown, call?: string): void =>
        this.report(`Presence in ${name}${call ? ` (${call})` : ""}`, error);
      this.#presences.set(
        exposed,
        openPresence(exposed.access, exposed.presence, report, time, exposed.allowMethod),
      );
      exposed.releases.start(this.settings.release, [...this.#exposed.keys()], time, (error) =>
        this.report(`Publishing the methods of ${name}`, error),
      );
    }
    this.#versionChecks = [
      ...checkVersions(this.keyspaces, reportHealth),
      ...this.#laterObjects.values(),
      ...Array.from(this.#laterObjects.keys(), ({ access }) => new RefusedClass(access, reportHealth)),
    ];
  }

  get openObjects(): number {
    return this.#objects.size;
  }

  /** A check that has found objects which no server can load. One that makes the gateway outdated comes first. */
  get failedVersionCheck(): VersionCheck | LaterObjects | RefusedClass | undefined {
    const failed = this.#versionChecks.filter(({ problem }) => problem !== undefined);
    return failed.find(({ isOutdated }) => isOutdated) ?? failed[0];
  }

  /** Whether `error` says that an object has a version which no running program can load. */
  async failsEverywhere(exposed: Exposed, name: string, error: unknown): Promise<boolean> {
    const { keyspace } = exposed.access.names;
    return (
      this.#laterObjects.get(exposed)?.failsEverywhere(name, error) ??
      this.#versionChecks.some(
        (check) => "keyspace" in check && check.keyspace === keyspace && check.problem !== undefined,
      )
    );
  }

  /** Whether the last read from the cluster has failed. */
  get isFailing(): boolean {
    return this.#failingSince !== Infinity;
  }

  /** Whether the cluster has not answered for three seconds. */
  get isStalled(): boolean {
    return this.#unansweredTicks >= STALLED_TICKS;
  }

  get isCutOff(): boolean {
    return this.clock.now() - this.#failingSince > MAX_CUT_OFF_MS;
  }

  /** The time by which logins expire. */
  wallTime(): number {
    return Math.floor(this.clock.wall?.() ?? this.clock.now());
  }

  /** Throws a `Refusal`. */
  exposed(keyspace: string): Exposed {
    const exposed = this.#exposed.get(keyspace);
    if (exposed === undefined) throw forbidden();
    return exposed;
  }

  /** Whether `refuseKeyspace` has to decide, since another build of this release may expose the keyspace. */
  lacks(keyspace: string): boolean {
    return this.settings.release !== undefined && !this.#exposed.has(keyspace);
  }

  /** Rejects as `Releases.refuseMethod` does. */
  async refuseKeyspace(keyspace: string): Promise<never> {
    for (const { releases } of this.#exposed.values())
      await releases.checkKeyspace(keyspace, keyspace in this.#db, this.clusterClock.now());
    throw forbidden();
  }

  enter(exposed: Exposed, target: ObjectName, viewer: Viewer): OpenObject {
    let object = this.#objects.get(objectKey(target));
    if (object === undefined) {
      object = new OpenObject(this, exposed, this.#presences.get(exposed)!, target.name);
      this.#objects.set(objectKey(target), object);
    }
    object.viewers.add(viewer);
    return object;
  }

  leave(target: ObjectName, viewer: Viewer): void {
    const object = this.#objects.get(objectKey(target))!;
    object.viewers.delete(viewer);
    object.waiting.delete(viewer);
    if (object.viewers.size > 0) return;
    this.#objects.delete(objectKey(target));
    object.close();
  }

  /** Lists a page that shows a view of this object for operators, until the result is called. */
  listPage(exposed: Exposed, name: string, key: string, id: string): () => void {
    return this.#presences.get(exposed)!.list(name, { id, key, since: this.wallTime() });
  }

  /** As `Presence.handOver`, in all keyspaces. */
  async handOver(keys: ReadonlySet<string>): Promise<void> {
    await Promise.all(Array.from(this.#presences.values(), (presence) => presence.handOver(keys)));
  }

  async vacated(): Promise<void> {
    await Promise.all(Array.from(this.#presences.values(), (presence) => presence.vacated()));
  }

  /** Whether any gateway runs this release of the application. */
  async isRunning(release: string): Promise<boolean> {
    const now = this.clusterClock.now();
    const answers = Array.from(this.#exposed.values(), ({ releases }) => releases.isRunning(release, now));
    return (await Promise.all(answers)).includes(true);
  }

  /** Learns the time and the newest revocations, and resolves to whether that has worked. */
  async reachCluster(): Promise<boolean> {
    const began = this.clock.now();
    try {
      await Promise.all([this.revocations.sync(), this.clusterClock.sync()]);
      this.#failingSince = Infinity;
      this.#unansweredTicks = 0;
      return true;
    } catch (error) {
      if (!this.isFailing && !isTransient(error)) this.report("Reading from the cluster", error);
      this.#failingSince = Math.min(this.#failingSince, began);
      return false;
    }
  }

  readonly report = (what: string, thrown: unknown): void => {
    if (this.#mayReport()) this.#tell(reportOf(what, thrown));
  };

  /**
   * As `report`, for a page's request. In a deploy, each attempt of each page may be `outdated`, which is no defect.
   * A login has the keyspace "".
   */
  reportRequest(what: string, keyspace: string, thrown: unknown): void {
    if (!hasCode(thrown, "outdated")) return this.report(what, thrown);
    if (this.driver.closed || !this.#outdatedReports.admits(keyspace, this.clock.now())) return;
    const error = reportOf(what, thrown);
    // A log gets one line, without the stacks of the error and its cause.
    const line =
      (error.stack = `${error.message} That is usual during a deploy, and reported once a minute.`);
    this.#tell(Object.defineProperty(error, Symbol.for("nodejs.util.inspect.custom"), { value: () => line }));
  }

  /** For a function `allow` that fails for open views and streams, each of which asks again every second. */
  reportAllow({ access }: Exposed, thrown: unknown): void {
    const { keyspace } = access.names;
    if (this.#allowReports.admits(keyspace, this.clock.now()))
      this.report(`Asking allow again for what pages have open of ${keyspace}`, thrown);
  }

  #mayReport(): boolean {
    // Closing the client fails all that is under way.
    return !this.driver.closed && this.#reports.take(this.clock.now());
  }

  #tell(error: Error): void {
    notify(() => contained("onError", logFailure, () => this.settings.onError(error)), logError);
  }

  async revoke(visitorId: string): Promise<void> {
    if (typeof visitorId !== "string" || visitorId === "") refuseOption("revoke takes the id of a visitor.");
    const time = this.wallTime();
    // The `iat` of a JWT counts whole seconds. Timers may fire a moment early.
    await Promise.all([this.revocations.add(visitorId, time), this.driver.sleep(1_005 - (time % 1_000))]);
  }

  onTick(): void {
    this.#unansweredTicks++;
    void this.reachCluster();
  }

  async close(): Promise<void> {
    for (const { releases } of this.#exposed.values()) releases.stop();
    for (const check of this.#versionChecks) check.stop();
    await Promise.all(Array.from(this.#presences.values(), (presence) => presence.close()));
  }
}
