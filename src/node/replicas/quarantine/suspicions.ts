/**
 * Decides which requests to watch, to explain deaths that leave no report: out of memory, an abort, a signal.
 * Nothing here refuses a request, and every suspicion expires within a minute.
 */
import type { Incident, Fingerprint } from "../../../api/quarantine.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock } from "../../../core/world.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import type { Stage } from "./black-box.ts";
import { kindOf, WatchList } from "./operations.ts";

/** A peer's run of a suspect request. No other node runs it meanwhile. */
export interface Trial {
  readonly fingerprint: Fingerprint;
  readonly stage: Stage;
  /** The incident to record if the peer dies. */
  readonly incident: Incident;
  /** Whether the peer's death would be the second incident. */
  readonly isDecisive: boolean;
}

interface Expiring {
  until: Millis;
}

interface KnownTrial extends Trial, Expiring {
  /** Its peer was lost. */
  isLost: boolean;
}

const ALERT_MS = 60_000;
/** Operations of each command that are noted after a death. */
const NOTES = 64;
/**
 * After repeated deaths of this node, up to `NOTES` to this power are noted: the poison request may be far
 * down a log.
 */
const MAX_ESCALATION = 3;
/** How long a trial keeps others waiting if its peer does not return. */
const LOST_TRIAL_MS = 30_000;
/**
 * How long a trial lasts if its peer is up but does not renew it: the message that ended it may have been
 * dropped.
 */
const TRIAL_MS = 4000;
/** A restarted peer reports the cause of its death within this time. */
const REPORT_MS = 2000;
const MAX_HINTS = 256;

export class Suspicions {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #hints = new Map<Fingerprint, Expiring & { readonly incident: Incident }>();
  readonly #trials = new Map<NodeId, KnownTrial>();
  #alert: (Expiring & { readonly notes: number; readonly used: Map<number, number> }) | null = null;
  /** Requests that this process has survived. */
  readonly harmless = new RecentMap<Fingerprint, true>(4096);
  /** Requests that were unanswered or running at a peer that was lost. */
  hinted = new WatchList<Incident>();
  onTrial = new WatchList<KnownTrial>();

  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get isAlert(): boolean {
    return this.#alert !== null;
  }

  alert(deaths = 1): void {
    const notes = Math.max(NOTES ** Math.min(deaths, MAX_ESCALATION), this.#alert?.notes ?? 0);
    this.#alert = { until: this.#clock.now() + ALERT_MS, notes, used: new Map() };
  }

  /** Whether the alert has a note left for the operation, which then is used. */
  takesNote(operation: Operation, stage: Stage): boolean {
    if (this.#alert === null) return false;
    const kind = stage === "run" ? kindOf(operation) : -1 - kindOf(operation);
    const used = this.#alert.used.get(kind) ?? 0;
    if (used >= this.#alert.notes) return false;
    this.#alert.used.set(kind, used + 1);
    return true;
  }

  /** Whether the operation's check appears to have killed two nodes. */
  awaitsCrashReport(operation: Operation): boolean {
    const trial = this.onTrial.find(operation);
    return trial?.stage === "check" && trial.isLost;
  }

  hint(fingerprints: readonly Fingerprint[], incident: Incident): void {
    const until = this.#clock.now() + ALERT_MS;
    for (const fingerprint of fingerprints) {
      const isVouchedFor = incident.evidence === "bystander" && this.harmless.has(fingerprint);
      const isOutweighed = this.#hints.get(fingerprint)?.incident.evidence === "noted";
      if (!isVouchedFor && !isOutweighed && this.#hints.size < MAX_HINTS)
        this.#hints.set(fingerprint, { incident, until });
    }
    this.#changed();
  }

  /** Drops a suspicion: some node survived the request, or it is quarantined. */
  forget(fingerprint: Fingerprint): void {
    let wasKnown = this.#hints.delete(fingerprint);
    for (const [peer, trial] of this.#trials)
      if (trial.fingerprint === fingerprint) wasKnown = this.#trials.delete(peer);
    if (wasKnown) this.#changed();
  }

  /** `trial` is null if the peer no longer runs one. */
  onTrialAt(peer: NodeId, trial: Trial | null): void {
    if (trial === null) this.#trials.delete(peer);
    else this.#trials.set(peer, { ...trial, isLost: false, until: this.#clock.now() + TRIAL_MS });
    this.#changed();
  }

  /**
   * A dead peer is indistinguishable from a partitioned one, so after the second loss the request waits for
   * that peer's own report.
   */
  onPeerDown(peer: NodeId): void {
    this.alert();
    const trial = this.#trials.get(peer);
    if (trial === undefined) return;
    trial.isLost = true;
    trial.until = this.#clock.now() + LOST_TRIAL_MS;
    if (trial.isDecisive) return;
    this.#trials.delete(peer);
    this.hint([trial.fingerprint], trial.incident);
  }

  onPeerUp(peer: NodeId): void {
    const trial = this.#trials.get(peer);
    if (trial !== undefined) trial.until = this.#clock.now() + REPORT_MS;
  }

  sweep(): void {
    const now = this.#clock.now();
    if (this.#alert !== null && this.#alert.until <= now) this.#alert = null;
    const before = this.#hints.size + this.#trials.size;
    for (const [fingerprint, { until }] of this.#hints) if (until <= now) this.#hints.delete(fingerprint);
    for (const [peer, { until }] of this.#trials) if (until <= now) this.#trials.delete(peer);
    if (this.#hints.size + this.#trials.size < before) this.#changed();
  }

  #changed(): void {
    this.hinted = new WatchList(
      [...this.#hints].map(([fingerprint, { incident }]) => [fingerprint, incident]),
    );
    this.onTrial = new WatchList([...this.#trials.values()].map((trial) => [trial.fingerprint, trial]));
    this.#onChange();
  }
}
