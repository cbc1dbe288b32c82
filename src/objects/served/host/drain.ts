/** Lets work finish before a server hands its objects over (SPEC.md, "Draining"). */
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import type { DirectoryServer } from "../../../api/types/directory/replies.ts";
import type { Serving } from "../../../client/directory/serving.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { NEXT_DRAIN_MS, resetDrainTime, timedDrain } from "../drain-time.ts";
import { WATCHED_LEASE_MS } from "../network/liveness.ts";
import type { HostServices } from "../owner/owned-object.ts";
import type { OpenStreams } from "../streams/streams.ts";
import type { LiveObject } from "./live-object.ts";

const CHECK_MS = 50;
/** New work waits this long at most. Work that takes less neither prolongs a drain nor is interrupted by it. */
const ROUND_MS = 4_000;

type Host = HostServices & {
  readonly objects: ReadonlyMap<string, LiveObject>;
  readonly serving: Serving;
  readonly streams: OpenStreams;
};

/** The open servers of each client. Their work may call each other's objects. */
const serversOfClients = /* @__PURE__ */ new WeakMap<ClientDriver, Set<ServerDrain>>();

const hasWork = (live: LiveObject): boolean => live.hasWorkToFinish;

export class ServerDrain {
  hasBegun = false;
  readonly #host: Host;
  readonly #ofClient: Set<ServerDrain>;
  /** Set while the drain of another server of this client holds this one's new work. */
  #heldUntil: Millis | null = null;
  /** Whether another server of the keyspace is up and stays. */
  #hasSuccessor = false;
  /** The servers that were seen draining. One that is up again only stands in. */
  readonly #leaving = new Set<string>();
  #isSurveying = false;
  /** Its wait is over for good, also for a drain with a longer timeout. */
  #isLeaving = false;
  #hasLostObjects = false;

  constructor(host: Host) {
    const { driver } = host.caller;
    this.#host = host;
    this.#ofClient = (serversOfClients.get(driver) ?? new Set<ServerDrain>()).add(this);
    serversOfClients.set(driver, this.#ofClient);
    resetDrainTime(driver);
  }

  /** Whether new background work waits for the next round, or the next owner. */
  get holdsWork(): boolean {
    return this.hasBegun || this.#heldUntil !== null;
  }

  /** Resolves when the server has left the directory. */
  run(timeout: Millis | undefined): Promise<void> {
    const { caller, serving } = this.#host;
    this.hasBegun = true;
    return timedDrain(caller.driver, timeout, async (time) => {
      // The directory stops renewing the lease of a draining server that releases nothing.
      await this.#finishWork(Math.min(time, WATCHED_LEASE_MS));
      serving.keep(new Set());
      await serving.drain();
      if (this.#hasLostObjects) throw new KvorumError("fenced", "The lease was lost during the drain.");
    });
  }

  onLost(): void {
    if (this.hasBegun && !this.#isLeaving) this.#hasLostObjects = this.#isLeaving = true;
  }

  /** Called regularly. */
  tick(): void {
    if (this.#heldUntil === null || this.#host.caller.driver.clock.now() < this.#heldUntil) return;
    this.#heldUntil = null;
    if (!this.hasBegun) for (const live of this.#objects) live.beginHeldWork();
  }

  close(): void {
    this.#isLeaving = true;
    this.#ofClient.delete(this);
  }

  get #objects(): LiveObject[] {
    return [...this.#host.objects.values()];
  }

  /** The servers whose work may need this one: a successor can serve those that do not drain (HS3). */
  get #awaited(): ServerDrain[] {
    const { keyspace } = this.#host.names;
    return [...this.#ofClient].filter(
      (each) => each.hasBegun || (!this.#hasSuccessor && each.#host.names.keyspace !== keyspace),
    );
  }

  async #finishWork(timeout: Millis): Promise<void> {
    const { caller, serving, streams } = this.#host;
    const { clock } = caller.driver;
    const start = clock.now();
    const roundsLeft = (): number => Math.ceil((start + timeout - clock.now()) / ROUND_MS);
    let working = [...this.#ofClient].flatMap((each) => each.#objects.filter(hasWork));
    let withoutPause = working;
    for (let round = roundsLeft(); roundsLeft() > 0 && !this.#isLeaving;) {
      const awaited = this.#awaited;
      const counts = (live: LiveObject): boolean =>
        hasWork(live) && awaited.some((each) => each === live.host.drain);
      [working, withoutPause] = [working.filter(counts), withoutPause.filter(counts)];
      if (working.length === 0 && !awaited.some((each) => each.#hasCallsToFinish(start))) break;
      const own = working.filter(({ host }) => host.drain === this).map(({ name }) => name);
      serving.keep(new Set([...own, ...streams.objectsRead]));
      for (const each of awaited) each.#heldUntil = clock.now() + NEXT_DRAIN_MS;
      if (!this.#isSurveying) void this.#survey();
      // Otherwise each round would wait for the work of the one before.
      if (roundsLeft() < round && withoutPause.length > 0) {
        working = awaited.flatMap((each) => each.#objects);
        for (const live of working) live.beginHeldWork();
      }
      round = roundsLeft();
      await caller.driver.sleep(CHECK_MS);
    }
    this.#isLeaving = true;
  }

  /** Later methods do not count, since a busy server always runs one. */
  #hasCallsToFinish(start: Millis): boolean {
    const { running, streams } = this.#host;
    return (
      [...running.values()].some((since) => since <= start) ||
      (this.hasBegun && streams.objectsRead.length > 0)
    );
  }

  /** Has the directory take objects from this server for as long as another one can have them (HS2). */
  async #survey(): Promise<void> {
    const { directory, server } = this.#host;
    this.#isSurveying = true;
    try {
      const { servers } = await directory.ask(directoryCalls.info());
      const isUp = ({ status }: DirectoryServer): boolean => status === "up";
      for (const { name, status } of servers) if (status === "draining") this.#leaving.add(name);
      this.#hasSuccessor = servers.some(
        (each) => isUp(each) && each.name !== server && !this.#leaving.has(each.name),
      );
      const status = this.#isLeaving ? undefined : servers.find(({ name }) => name === server)?.status;
      if (status === "up" && this.#hasSuccessor) await directory.ask(directoryCalls.drain(server));
      else if (status === "draining" && !servers.some(isUp))
        await directory.ask(directoryCalls.resume(server));
    } catch (error) {
      // The server may have left meanwhile. After any other error, the objects move when the work has ended.
      if (!isTransient(error) && !this.#isLeaving) return this.#host.report(error);
    }
    this.#isSurveying = false;
  }
}
