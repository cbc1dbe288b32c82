/**
 * Stores this node's copy of the quarantine state, and the reports that the catalog does not have yet. Both
 * are persisted: a restarted node replays its logs before its catalog is current, and the poison request may
 * have cost the system group its majority.
 */
import type { Case, IncidentReport } from "../../../api/quarantine.ts";
import { parseStored } from "../../../core/encoding/formats.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { BlackBox } from "./black-box.ts";
import type { QuarantineContext } from "./context.ts";
import type { QuarantineMessage } from "./messages.ts";
import { WatchList } from "./operations.ts";
import { MAX_CASES, openCases, refusalOf } from "../../catalog/quarantine/cases.ts";
import {
  type QuarantineState,
  EMPTY_QUARANTINE,
  holdOf,
  type QuarantineReport,
  withReport,
  type CatalogView,
} from "../../catalog/quarantine/state.ts";
import type { Suspicions } from "./suspicions.ts";

export interface QuarantineParts extends QuarantineContext {
  readonly store: QuarantineStore;
  readonly suspicions: Suspicions;
  /** Both calls get their data out of the process before they return. */
  broadcast(message: QuarantineMessage): void;
  report(reports: readonly QuarantineReport[]): void;
}

const FORMAT = 1;

/** The format on disk: `committed` and `pending` of the store. */
export interface SavedQuarantine {
  readonly docket: QuarantineState;
  readonly unfiled: readonly QuarantineReport[];
}

/** Throws `DiskError`. */
export function readSaved(box: Pick<BlackBox, "kept">, instance: string): SavedQuarantine | null {
  const text = box.kept(instance);
  return text === null ? null : parseStored<SavedQuarantine>(text, `quarantine-${instance}`, FORMAT);
}

export class QuarantineStore {
  readonly #context: QuarantineContext;
  readonly #onChange: () => void;
  /** The state as committed in the catalog. Only its decisions count. */
  committed = EMPTY_QUARANTINE;
  /** The reports that the catalog does not have yet. */
  pending: readonly QuarantineReport[] = [];
  /** The committed state with the pending reports applied. */
  expected = EMPTY_QUARANTINE;
  quarantined = new WatchList<Case>();
  suspected = new WatchList<Case>();
  /** Counts the requests that were refused here. */
  refusals = 0;
  /** Whether the current state is on disk. */
  isSaved = true;
  /** When the next case ends, by the wall clock. */
  #nextEnd: Millis = Infinity;
  #isSubmitting = false;
  #savedContent = "";
  readonly #accepted = new WeakSet<QuarantineReport>();

  constructor(context: QuarantineContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
  }

  start(): void {
    const saved = readSaved(this.#context.box, this.#context.instance);
    if (saved === null) return;
    this.committed = saved.docket;
    this.pending = saved.unfiled;
    this.#derive();
  }

  /**
   * Adds reports, which take effect locally at once. Returns those that may be sent to peers: never a promise
   * that a restart would forget.
   */
  add(reports: readonly QuarantineReport[]): readonly QuarantineReport[] {
    const catalog = this.#context.catalog();
    const known = new Set(this.pending.map((each) => JSON.stringify(each)));
    const news = reports.filter(
      (each) =>
        !known.has(JSON.stringify(each)) && withReport(catalog, this.expected, each) !== this.expected,
    );
    if (news.length === 0) return news;
    const all = [...this.pending, ...news];
    this.pending = all.filter((each, at) => "write" in each || at >= all.length - MAX_CASES);
    this.#update();
    return this.sendable.filter((each) => news.includes(each));
  }

  get sendable(): readonly QuarantineReport[] {
    return this.pending.filter(({ type }) => this.isSaved || type !== "quarantine-pledge");
  }

  /** Counts a refusal, and returns its message. */
  refuse(report: IncidentReport): string {
    this.refusals++;
    return refusalOf(report);
  }

  follow({ quarantine = EMPTY_QUARANTINE }: CatalogView): void {
    if (quarantine === this.committed || quarantine.version < this.committed.version) return;
    this.committed = quarantine;
    this.#update();
  }

  sweep(): void {
    if (!this.isSaved || this.#context.clock.wall() >= this.#nextEnd) this.#update();
    this.submit();
  }

  /** Submits the pending reports one at a time, in order. After a failure the next sweep resumes. */
  submit(): void {
    const next = this.sendable.find((each) => !this.#accepted.has(each));
    if (next === undefined || this.#isSubmitting) return;
    this.#isSubmitting = true;
    this.#context.change(next, ({ ok }) => {
      this.#isSubmitting = false;
      if (!ok) return;
      this.#accepted.add(next);
      this.submit();
    });
  }

  #update(): void {
    this.#derive();
    // Cases reported by proxies are not worth a sync.
    const cases = this.committed.cases.filter(({ service }) => service === null);
    const content = JSON.stringify([cases, this.committed.holds, this.pending]);
    if (content !== this.#savedContent || !this.isSaved) {
      const saved: SavedQuarantine = { docket: { ...this.committed, cases }, unfiled: this.pending };
      this.isSaved = this.#context.box.keep(this.#context.instance, JSON.stringify(saved));
      this.#savedContent = content;
    }
    this.#onChange();
  }

  #derive(): void {
    const catalog = this.#context.catalog();
    const now = this.#context.clock.wall();
    const pending: QuarantineReport[] = [];
    this.expected = this.committed;
    for (const report of this.pending) {
      if ("accusation" in report && report.accusation.until <= now) continue;
      const next = withReport(catalog, this.expected, report);
      if (next !== this.expected) pending.push(report);
      // Take decisions only from the catalog: a decision that is merely expected must not make a later promise
      // look redundant.
      this.expected = {
        ...next,
        holds: next.holds.map((hold) =>
          this.committed.holds.includes(hold) || holdOf(this.committed, hold)?.ruling === "skip"
            ? hold
            : { ...hold, ruling: null },
        ),
      };
    }
    this.pending = pending;
    const cases = openCases(this.expected.cases, now).filter(({ service }) => service === null);
    const listOf = (state: Case["state"]): WatchList<Case> =>
      new WatchList(cases.filter((each) => each.state === state).map((each) => [each.fingerprint, each]));
    this.quarantined = listOf("quarantined");
    this.suspected = listOf("suspected");
    this.#nextEnd = Math.min(...cases.map(({ until }) => until));
  }
}
