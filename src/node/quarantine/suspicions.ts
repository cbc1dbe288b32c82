/**
 * Which requests get care, for deaths that leave no last words: out of memory, an abort, a signal. Nothing here refuses a request, and every
 * suspicion lapses within a minute.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Incident } from "./judging/cases.ts";
import type { Fingerprint } from "./judging/fingerprint.ts";
import { Recent } from "./judging/recent.ts";
import type { Clock } from "../../core/world.ts";
import type { Operation } from "../../data/shard/batch.ts";
import { kindOf, WatchList } from "./operations.ts";
import type { Stage } from "./black-box.ts";

/** A peer runs a suspect: nobody else does meanwhile. */
export interface Trial {
  readonly fingerprint: Fingerprint;
  readonly stage: Stage;
  /** What its death would be. */
  readonly incident: Incident;
  /** Its death would be the second. */
  readonly isDecisive: boolean;
}

interface Lapsing {
  until: Millis;
}

interface KnownTrial extends Trial, Lapsing {
  /** Its peer was lost. */
  isLost: boolean;
}

const ALERT_MS = 60_000;
/** Operations of each command that are noted after a death. */
const NOTES = 64;
/** After deaths of this node in quick succession there are up to `NOTES` to this power: the killer may be far down a log. */
const MOST_ESCALATION = 3;
/** How long a trial keeps others waiting if its peer does not return. */
const LOST_TRIAL_MS = 30_000;
/** The same while its peer is up and does not repeat it: the message that ended it may have been dropped. */
const TRIAL_MS = 4000;
/** A peer that has returned tells within this time what it died of. */
const TESTIFY_MS = 2000;
const MOST_HINTS = 256;

export class Suspicions {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #hints = new Map<Fingerprint, Lapsing & { readonly incident: Incident }>();
  readonly #trials = new Map<NodeId, KnownTrial>();
  #alert: (Lapsing & { readonly notes: number; readonly used: Map<number, number> }) | null = null;
  /** This process has survived them. */
  readonly harmless = new Recent<Fingerprint>(4096);
  /** They were unanswered, or running, at a peer that was lost. */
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
    const notes = Math.max(NOTES ** Math.min(deaths, MOST_ESCALATION), this.#alert?.notes ?? 0);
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

  /** Its check has been the end of two nodes, it seems. */
  isAwaitingVerdict(operation: Operation): boolean {
    const trial = this.onTrial.find(operation);
    return trial?.stage === "check" && trial.isLost;
  }

  hint(fingerprints: readonly Fingerprint[], incident: Incident): void {
    const until = this.#clock.now() + ALERT_MS;
    for (const fingerprint of fingerprints) {
      const isVouchedFor = incident.evidence === "bystander" && this.harmless.has(fingerprint);
      const isOutweighed = this.#hints.get(fingerprint)?.incident.evidence === "noted";
      if (!isVouchedFor && !isOutweighed && this.#hints.size < MOST_HINTS)
        this.#hints.set(fingerprint, { incident, until });
    }
    this.#changed();
  }

  /** It was survived, here or elsewhere, or has its verdict. */
  forget(fingerprint: Fingerprint): void {
    let wasKnown = this.#hints.delete(fingerprint);
    for (const [peer, trial] of this.#trials)
      if (trial.fingerprint === fingerprint) wasKnown = this.#trials.delete(peer);
    if (wasKnown) this.#changed();
  }

  /** Null: it runs none any more. */
  onTrialAt(peer: NodeId, trial: Trial | null): void {
    if (trial === null) this.#trials.delete(peer);
    else this.#trials.set(peer, { ...trial, isLost: false, until: this.#clock.now() + TRIAL_MS });
    this.#changed();
  }

  /** A dead peer looks like one that is cut off. So after the second, the request waits for that one's own word. */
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
    if (trial !== undefined) trial.until = this.#clock.now() + TESTIFY_MS;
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
