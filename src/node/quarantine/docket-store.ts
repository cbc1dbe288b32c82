/**
 * Stores this node's copy of the quarantine docket, and the reports that the catalog does not have yet. Both
 * are persisted: a restarted node replays its logs before its catalog is current, and the poison request may
 * have cost the system group its majority.
 */
import { parseStored } from "../../core/formats.ts";
import type { Millis } from "../../core/machine.ts";
import type { Case } from "../../api/quarantine.ts";
import { MAX_CASES, openCases } from "./judging/cases.ts";
import type { Clock } from "../../core/world.ts";
import { type Docket, EMPTY_DOCKET, type QuarantineReport, withReport, type CatalogView } from "./docket.ts";
import type { BlackBox } from "./black-box.ts";
import { WatchList } from "./operations.ts";

export interface DocketStoreHost {
  readonly clock: Clock;
  readonly box: BlackBox;
  /** Instance id of the data directory. State saved by another instance is ignored. */
  readonly instance: string;
  catalog(): CatalogView;
  file(testimony: QuarantineReport, done: (isAccepted: boolean) => void): void;
  onChange(): void;
}

const FORMAT = 1;

export interface Kept {
  readonly docket: Docket;
  readonly unfiled: readonly QuarantineReport[];
}

/** Throws `DiskError`. */
export function readKept(box: Pick<BlackBox, "kept">, instance: string): Kept | null {
  const text = box.kept(instance);
  return text === null ? null : parseStored<Kept>(text, `quarantine-${instance}`, FORMAT);
}

export class DocketStore {
  readonly #host: DocketStoreHost;
  /** The docket as committed in the catalog. Only its rulings count. */
  docket = EMPTY_DOCKET;
  unfiled: readonly QuarantineReport[] = [];
  /** The docket with the unfiled reports applied. */
  expected = EMPTY_DOCKET;
  quarantined = new WatchList<Case>();
  suspected = new WatchList<Case>();
  /** Whether the current state is on disk. */
  isKept = true;
  /** When the next case ends, by the wall clock. */
  #nextEnd: Millis = Infinity;
  #isFiling = false;
  #keptContent = "";
  readonly #accepted = new WeakSet<QuarantineReport>();

  constructor(host: DocketStoreHost) {
    this.#host = host;
  }

  start(): void {
    const kept = readKept(this.#host.box, this.#host.instance);
    if (kept === null) return;
    this.docket = kept.docket;
    this.unfiled = kept.unfiled;
    this.#derive();
  }

  /**
   * Adds reports, which take effect locally at once. Returns those that may be sent to peers: never a pledge
   * that a restart would forget.
   */
  add(testimonies: readonly QuarantineReport[]): readonly QuarantineReport[] {
    const catalog = this.#host.catalog();
    const known = new Set(this.unfiled.map((each) => JSON.stringify(each)));
    const news = testimonies.filter(
      (each) =>
        !known.has(JSON.stringify(each)) && withReport(catalog, this.expected, each) !== this.expected,
    );
    if (news.length === 0) return news;
    const all = [...this.unfiled, ...news];
    this.unfiled = all.filter((each, at) => "write" in each || at >= all.length - MAX_CASES);
    this.#update();
    return this.tellable.filter((each) => news.includes(each));
  }

  get tellable(): readonly QuarantineReport[] {
    return this.unfiled.filter(({ type }) => this.isKept || type !== "quarantine-pledge");
  }

  follow({ quarantine = EMPTY_DOCKET }: CatalogView): void {
    if (quarantine === this.docket || quarantine.version < this.docket.version) return;
    this.docket = quarantine;
    this.#update();
  }

  sweep(): void {
    if (!this.isKept || this.#host.clock.wall() >= this.#nextEnd) this.#update();
    this.file();
  }

  /** Submits the unfiled reports one at a time, in order. After a failure the next sweep resumes. */
  file(): void {
    const next = this.tellable.find((each) => !this.#accepted.has(each));
    if (next === undefined || this.#isFiling) return;
    this.#isFiling = true;
    this.#host.file(next, (isAccepted) => {
      this.#isFiling = false;
      if (!isAccepted) return;
      this.#accepted.add(next);
      this.file();
    });
  }

  #update(): void {
    this.#derive();
    // Cases reported by proxies are not worth a sync.
    const cases = this.docket.cases.filter(({ service }) => service === null);
    const content = JSON.stringify([cases, this.docket.holds, this.unfiled]);
    if (content !== this.#keptContent || !this.isKept) {
      const kept: Kept = { docket: { ...this.docket, cases }, unfiled: this.unfiled };
      this.isKept = this.#host.box.keep(this.#host.instance, JSON.stringify(kept));
      this.#keptContent = content;
    }
    this.#host.onChange();
  }

  #derive(): void {
    const catalog = this.#host.catalog();
    const now = this.#host.clock.wall();
    const unfiled: QuarantineReport[] = [];
    this.expected = this.docket;
    for (const testimony of this.unfiled) {
      if ("accusation" in testimony && testimony.accusation.until <= now) continue;
      const next = withReport(catalog, this.expected, testimony);
      if (next !== this.expected) unfiled.push(testimony);
      // Take rulings only from the catalog: a ruling that is merely expected must not make a later pledge
      // look redundant.
      this.expected = {
        ...next,
        holds: next.holds.map((hold) =>
          this.docket.holds.includes(hold) ? hold : { ...hold, ruling: null },
        ),
      };
    }
    this.unfiled = unfiled;
    const cases = openCases(this.expected.cases, now).filter(({ service }) => service === null);
    const listOf = (state: Case["state"]): WatchList<Case> =>
      new WatchList(cases.filter((each) => each.state === state).map((each) => [each.fingerprint, each]));
    this.quarantined = listOf("quarantined");
    this.suspected = listOf("suspected");
    this.#nextEnd = Math.min(...cases.map(({ until }) => until));
  }
}
