/**
 * A server's part in finding dead servers (src/node/network/call-relay/SPEC.md): it tells the nodes how long to wait
 * for its heartbeats, and which other servers hold leases.
 */
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import type { Timeouts } from "../../../api/wire/relay-messages.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { ServerTerms } from "../options.ts";
import type { Backend } from "../base/backend.ts";
import { HEARTBEAT_MS, type Heartbeats } from "./relay-link.ts";

/**
 * The lease of a server that nodes watch. It runs out only if the server dies together with the whole cluster,
 * and nobody calls or serves afterwards.
 */
export const WATCHED_LEASE_MS = 300_000;
/** For so long a server that is alone keeps its objects at a breakpoint. */
const MAX_BREAKPOINT_MS = 3_600_000;

/** What a server needs to connect again, besides the round trips of TCP, TLS, the login and the hello. */
const RECONNECT_MS = 200;
const RECONNECT_ROUND_TRIPS = 6;
const PAUSE_HALF_LIFE_MS = 600_000;
const SURVEY_PERIOD_MS = 1_000;
/** So many round trips are kept. The shortest tells the distance, and the others mostly the load. */
const ROUND_TRIPS = 32;

interface LivenessListener {
  /** `isRecent` may have become true. */
  onBeat(): void;
  onServers(others: readonly string[]): void;
  onError(error: unknown): void;
}

export class Liveness implements Heartbeats {
  /**
   * The cluster's time when the list of servers was last found changed, as it is at first. Any change may hide a
   * death, since a server can come and go between two surveys.
   */
  changedAt = 0;
  readonly #backend: Backend;
  readonly #terms: ServerTerms;
  readonly #listener: LivenessListener;
  readonly #roundTrips: Millis[] = [];
  /** The longest recent pause of this process. */
  #pause: Millis = 0;
  #tickedAt: Millis = 0;
  #confirmedAt: Millis = -Infinity;
  #nextSurveyAt: Millis = -Infinity;
  #cursor = 0;
  #others: readonly string[] = [];
  /** Those who wait for the next survey that begins. */
  #askers: ((changedAt: number) => void)[] = [];

  constructor(backend: Backend, terms: ServerTerms, listener: LivenessListener) {
    this.#backend = backend;
    this.#terms = terms;
    this.#listener = listener;
  }

  /** False if this server has been silent for so long that another one may have its objects. */
  get isRecent(): boolean {
    return this.#now - this.#confirmedAt < this.#silence + 2 * (this.#roundTrips.at(-1) ?? 0);
  }

  /** The lease to ask for, which is renewed after half of its time. */
  get leaseMs(): Millis {
    return WATCHED_LEASE_MS + 2 * this.#breakpointMs;
  }

  get #breakpointMs(): Millis {
    return this.#backend.caller.driver.clock.real === undefined ? 0 : MAX_BREAKPOINT_MS;
  }

  timeouts(roundTrip: Millis): Timeouts {
    const distance = Math.min(roundTrip, ...this.#roundTrips);
    return {
      silence: this.#silence + 2 * roundTrip,
      silenceAlone: this.#terms.ttl + this.#breakpointMs,
      reconnect: RECONNECT_MS + RECONNECT_ROUND_TRIPS * distance,
    };
  }

  onConfirmed(sentAt: Millis): void {
    if (this.#roundTrips.push(this.#now - sentAt) > ROUND_TRIPS) this.#roundTrips.shift();
    this.#confirmedAt = sentAt;
    this.#listener.onBeat();
  }

  start(): void {
    this.#tickedAt = this.#now;
  }

  /** Called every `HEARTBEAT_MS`. */
  tick(): void {
    const now = this.#now;
    const passed = now - this.#tickedAt;
    this.#tickedAt = now;
    this.#pause = Math.max(passed - HEARTBEAT_MS, this.#pause * 0.5 ** (passed / PAUSE_HALF_LIFE_MS));
    if (now >= this.#nextSurveyAt) this.#survey();
  }

  /** Resolves to `changedAt` after a survey that begins now or later. */
  checkForChange(): Promise<number> {
    const asked = new Promise<number>((resolve) => this.#askers.push(resolve));
    if (this.#nextSurveyAt !== Infinity) this.#survey();
    return asked;
  }

  get #now(): Millis {
    return this.#backend.caller.driver.realClock.now();
  }

  get #silence(): Millis {
    const { suspectAfter, ttl } = this.#terms;
    return HEARTBEAT_MS + Math.max(suspectAfter, Math.min(ttl, 2 * this.#pause));
  }

  /** After a restart, nodes know nothing of a server that has died meanwhile. */
  #survey(): void {
    const { directory, server } = this.#backend;
    this.#nextSurveyAt = Infinity;
    const askers = this.#askers.splice(0);
    directory.send(directoryCalls.changes(this.#cursor), (result) => {
      this.#nextSurveyAt = this.#now + SURVEY_PERIOD_MS;
      if (!result.ok || result.value.servers !== null) this.changedAt = this.#backend.time();
      for (const resolve of askers) resolve(this.changedAt);
      if (this.#askers.length > 0) queueMicrotask(() => this.#nextSurveyAt !== Infinity && this.#survey());
      if (!result.ok) return isTransient(result.error) ? undefined : this.#listener.onError(result.error);
      const { version, servers } = result.value;
      this.#cursor = version;
      if (servers !== null) this.#others = servers.flatMap(({ name }) => (name === server ? [] : name));
      this.#listener.onServers(this.#others);
    });
  }
}
