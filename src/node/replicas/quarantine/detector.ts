/**
 * Detects poison requests: tracks the running operation, and reports it if it throws, stalls or terminates
 * the process. A normal operation costs a few memory writes. Only a suspected or long-running one is hashed
 * and noted outside the process.
 */
import type { IncidentReport, Incident, Fingerprint } from "../../../api/quarantine.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { CodecError } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import type { BlackBox, Interrupts, Stage } from "./black-box.ts";
import { describeOperation, identify, isRefusable, partsOf } from "./operations.ts";
import type { QuarantineReport } from "../../catalog/quarantine/state.ts";
import type { QuarantineParts } from "./store.ts";

/** The log entry that is being applied. */
export interface Site {
  readonly group: GroupId;
  readonly index: LogIndex;
  /** As in `HoldPromise`. */
  readonly untouched: boolean;
  /** How often the catalog had ruled to run it. */
  readonly runs: number;
}

export interface Applying {
  site(): Site;
  /** Returns the promises for a write of this entry that this process will never complete. */
  lastPromises(fingerprint: Fingerprint): readonly QuarantineReport[];
}

interface Note {
  readonly instance: string;
  /** How often this node died in quick succession before this incarnation. */
  readonly deaths: number;
  readonly accusation?: IncidentReport;
  readonly site?: Site | undefined;
}

/** Tracking state of the running operation. */
interface Tracking {
  /** Its last incident is this process' own. */
  accusation: IncidentReport;
  isAnnounced: boolean;
  isSlow: boolean;
  isProven: boolean;
}

/** Well before followers elect another leader, and before the heap is full. */
const SLOW_MS = 50;
/**
 * One in this many small operations is remembered as harmless, which covers every frequent one. Prime,
 * because workloads are periodic.
 */
const SAMPLE = 251;
const SAMPLED_BYTES = 4096;

export class Detector implements Interrupts {
  readonly #parts: QuarantineParts;
  readonly #box: BlackBox;
  readonly #slowButHarmless = new RecentMap<Fingerprint, true>(1024);
  /** Operations whose check was noted once and did no harm. */
  readonly #checked = new RecentMap<Fingerprint, true>(1024);
  #stage: Stage = "run";
  #operation: Operation | null = null;
  #applying: Applying | null = null;
  #tracking: Tracking | null = null;
  #untilSample = SAMPLE;
  #deaths = 0;
  /** Operations that were noted outside the process. */
  notes = 0;
  /** Where the previous process died. */
  crashSite: Site | null = null;

  constructor(parts: QuarantineParts) {
    this.#parts = parts;
    this.#box = parts.box;
  }

  /** Must be called before any replica runs. */
  start(): void {
    const { instance, logger, suspicions, store } = this.#parts;
    const note = JSON.parse(this.#box.takeNote() ?? "null") as Note | null;
    if (note?.instance === instance) {
      const { deaths, accusation, site = null } = note;
      this.#deaths = deaths + 1;
      this.crashSite = site;
      suspicions.alert(this.#deaths);
      if (accusation !== undefined) {
        logger.warn(
          { fingerprint: accusation.fingerprint, request: accusation.request },
          "the previous process ended while it ran a request",
        );
        store.add([{ type: "quarantine-accuse", accusation }]);
      }
    }
    this.#note();
  }

  sweep(): void {
    if (this.#deaths === 0 || this.#parts.suspicions.isAlert) return;
    this.#deaths = 0;
    this.#note();
  }

  enter(operation: Operation, applying: Applying | null, stage: Stage = "run"): void {
    this.#stage = stage;
    this.#operation = operation;
    this.#applying = applying;
    const { suspicions, store } = this.#parts;
    if (suspicions.isAlert || !suspicions.hinted.isEmpty || !store.suspected.isEmpty)
      this.#consider(operation);
    this.#box.enter(operation, this, stage);
  }

  /** `isDone`: false if it only pauses, or was only checked. */
  leave(isDone: boolean): void {
    const operation = this.#operation;
    if (operation === null) return;
    this.#box.leave();
    this.#operation = null;
    this.#applying = null;
    if (this.#tracking !== null) this.#endTracking(this.#tracking, isDone);
    else if (isDone && --this.#untilSample === 0) this.#sample(operation);
  }

  /** Called instead of `leave` when the operation throws. Returns null if it is not to blame. */
  threw(error: unknown): IncidentReport | null {
    this.#box.leave();
    const tracking = isMachinesFault(error) ? null : this.#beginTracking();
    if (tracking === null) {
      this.leave(false);
      return null;
    }
    this.#reportHarm(tracking, "exception", true, error);
    // The note of a write stays, for the process that replays it.
    if (this.#applying !== null) this.#tracking = null;
    this.leave(false);
    return tracking.accusation;
  }

  onExit(): void {
    const tracking = this.#beginTracking();
    if (tracking !== null) this.#reportHarm(tracking, "death", true);
  }

  onBusy(milliseconds: Millis): void {
    const tracking = milliseconds < SLOW_MS ? null : this.#beginTracking();
    if (tracking === null) return;
    const { stallAfter, endAfter } = this.#parts.options;
    const { fingerprint } = tracking.accusation;
    if (endAfter > 0 && milliseconds >= Math.max(stallAfter, endAfter)) {
      this.#reportHarm(tracking, "stall", true);
      this.#box.end(
        `the request ${fingerprint} has held the event loop for ${Math.round(milliseconds)} ms (quarantine.endAfter)`,
      );
    } else if (milliseconds >= stallAfter) {
      if (!tracking.isProven) this.#reportHarm(tracking, "stall", false);
    } else if (!this.#slowButHarmless.has(fingerprint)) {
      // Announce every time, or peers would take the silence for a death and try the request themselves.
      this.#announce(tracking);
      if (!tracking.isSlow) this.#note(tracking);
      tracking.isSlow = true;
    }
  }

  #consider(operation: Operation): void {
    const { suspicions, store } = this.#parts;
    const isCheck = this.#stage === "check";
    const isSuspect = (this.#hintAt(operation) ?? store.suspected.find(operation)) !== undefined;
    if (
      !isSuspect &&
      (!suspicions.takesNote(operation, this.#stage) || suspicions.harmless.has(identify(operation)))
    )
      return;
    if (isCheck && this.#checked.has(identify(operation))) return;
    const tracking = this.#beginTracking();
    if (tracking === null) return;
    if (isSuspect) this.#announce(tracking);
    // Write the note last, so that an external kill counts against the operation only if it hits the
    // operation itself.
    this.#note(tracking);
  }

  #hintAt(operation: Operation): Incident | undefined {
    const hint = this.#parts.suspicions.hinted.find(operation);
    // A forwarded request had already passed its check.
    return this.#stage === "check" && hint?.evidence === "bystander" ? undefined : hint;
  }

  /** Returns null if no operation is running that could be reported. */
  #beginTracking(): Tracking | null {
    const operation = this.#operation;
    const { options, clock, name, epoch } = this.#parts;
    if (this.#tracking !== null) return this.#tracking;
    if (operation === null || !options.enabled || !isRefusable(operation)) return null;
    const fingerprint = identify(operation);
    const at = Math.floor(clock.wall());
    const earlier = this.#hintAt(operation);
    const own: Incident = {
      victim: name,
      event: `${epoch}.${++this.notes}`,
      at,
      harm: "death",
      evidence: "noted",
    };
    const accusation: IncidentReport = {
      fingerprint,
      service: null,
      request: describeOperation(operation, this.#parts.isPinned),
      incidents: earlier === undefined ? [own] : [earlier, own],
      until: at + options.releaseAfter,
    };
    this.#tracking = { accusation, isAnnounced: false, isSlow: false, isProven: false };
    return this.#tracking;
  }

  #announce(tracking: Tracking): void {
    const { fingerprint, incidents } = tracking.accusation;
    const isDecisive = incidents.length > 1 || this.#parts.store.suspected.get(fingerprint) !== undefined;
    tracking.isAnnounced = true;
    this.#parts.broadcast({
      type: "trial",
      trial: { fingerprint, stage: this.#stage, incident: incidents.at(-1)!, isDecisive },
    });
  }

  #endTracking({ accusation, isAnnounced, isSlow, isProven }: Tracking, isDone: boolean): void {
    this.#note();
    this.#tracking = null;
    const { suspicions, store } = this.#parts;
    const { fingerprint } = accusation;
    const hasSurvived = isDone && !isProven;
    if (isAnnounced)
      this.#parts.broadcast(hasSurvived ? { type: "survived", fingerprint } : { type: "trial", trial: null });
    if (this.#stage === "check") this.#checked.set(fingerprint, true);
    if (!hasSurvived) return;
    if (isSlow) this.#slowButHarmless.set(fingerprint, true);
    suspicions.harmless.set(fingerprint, true);
    suspicions.forget(fingerprint);
    const incidents = accusation.incidents.slice(0, -1).filter(({ evidence }) => evidence === "noted");
    if (incidents.length > 0)
      this.#parts.report([{ type: "quarantine-refute", accusation: { ...accusation, incidents } }]);
    else if (store.suspected.get(fingerprint) !== undefined)
      this.#parts.report([{ type: "quarantine-acquit", fingerprint }]);
  }

  /** `isFinal`: the operation will not be completed. */
  #reportHarm(tracking: Tracking, harm: Incident["harm"], isFinal: boolean, error?: unknown): void {
    const { fingerprint, request, incidents } = tracking.accusation;
    const { clock, logger, options } = this.#parts;
    tracking.isProven = true;
    tracking.accusation = {
      ...tracking.accusation,
      incidents: [...incidents.slice(0, -1), { ...incidents.at(-1)!, harm, evidence: "proof" }],
      until: Math.floor(clock.wall()) + options.releaseAfter,
    };
    this.#note(tracking);
    const promises = isFinal ? (this.#applying?.lastPromises(fingerprint) ?? []) : [];
    this.#parts.report([{ type: "quarantine-accuse", accusation: tracking.accusation }, ...promises]);
    logger.error(
      { fingerprint, request, harm, ...(error !== undefined && { error }) },
      "a request is quarantined",
    );
  }

  #note(tracking?: Tracking): void {
    const running = tracking && { accusation: tracking.accusation, site: this.#applying?.site() };
    const note: Note = { instance: this.#parts.instance, deaths: this.#deaths, ...running };
    this.#box.note(JSON.stringify(note));
  }

  #sample(operation: Operation): void {
    this.#untilSample = SAMPLE;
    const bytes = partsOf(operation).reduce((sum, { length }) => sum + length, 0);
    if (bytes <= SAMPLED_BYTES) this.#parts.suspicions.harmless.set(identify(operation), true);
  }
}

/** Whether any request would have hit this error: a failing disk, corrupt records, out of memory. */
const isMachinesFault = (error: unknown): boolean =>
  error instanceof DiskError ||
  error instanceof CodecError ||
  (error instanceof RangeError && error.message.includes("allocation failed"));
