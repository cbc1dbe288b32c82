/**
 * Decides whether this node is slow, and to which others it gives way (SPEC.md). A pure machine: samples and the
 * reports of peers go in, and effects come out. It asks for no timer while all nodes are quick.
 *
 *   quick ──late──▶ suspect ──lastingly over a limit, or far behind two others──▶ slow
 *     ▲◀── in time ───┘                                                            │
 *     └──────────────────────── in time for the probation ─────────────────────────┘
 */
import type { SlowDisk, SlowNode } from "../../../api/status.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { invariant } from "../../../core/assert.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import * as verdict from "./verdict.ts";

const SLOW_TICKS = 5;
const PROBE_AFTER_MS: Millis = 400;
/** An older report does not show that its sender is fast: a write may be blocking its event loop. */
const FRESH_MS: Millis = 600;
const FORGOTTEN_MS: Millis = 5000;
/** A node that turns late this soon after another gave way is late from the work that it took over. */
const TAKEOVER_MS: Millis = 4000;
/** Doubles while the node keeps falling back. */
const PROBATION: Backoff = { base: 3000, cap: 60_000 };

export interface SpeedReport extends verdict.Speed {
  readonly state: State["type"];
  /** The nodes that a slow one gives way to. */
  readonly faster: readonly NodeId[];
  /** What it is sent piles up in its memory. */
  readonly isBackedUp: boolean;
  /** Its disk is within its limits, so it still serves. Absent before 1.3.0. */
  readonly keepsUp?: boolean;
}

/** `lateTicks`: the consecutive samples in which the disk was over a limit, the last of them at `lateAt`. */
type State =
  | { readonly type: "quick" }
  | { readonly type: "suspect"; readonly lateTicks: number }
  | ({ readonly type: "slow"; readonly faster: readonly NodeId[] } & SlowNode & DiskState);
type DiskState = { readonly disk: SlowDisk | null; readonly lateTicks: number; readonly lateAt: Millis };

export type Input =
  | { readonly type: "sample"; readonly reading: verdict.Reading }
  | { readonly type: "report"; readonly from: NodeId; readonly report: SpeedReport }
  | { readonly type: "peer-up" };

export type Effect =
  | { readonly type: "log"; readonly level: "info" | "warn"; readonly fields: object; readonly text: string }
  | { readonly type: "tell"; readonly to: "all" | "doubted" }
  | { readonly type: "probe"; readonly gauge: verdict.Gauge }
  /** `reconcile` follows every sample while any node is in doubt, and one more. */
  | { readonly type: "sample-now" | "sample-soon" | "reconcile" };

const QUICK: SpeedReport = { slowness: 0, state: "quick", faster: [], isBackedUp: false, keepsUp: true };
const IN_TIME: DiskState = { disk: null, lateTicks: 0, lateAt: -Infinity };

const log = (level: "info" | "warn", text: string, fields = {}): Effect => ({
  type: "log",
  level,
  fields,
  text,
});

export class SlownessDetector {
  state: State = { type: "quick" };
  report = QUICK;
  /** Some node is in doubt, so a `sample-soon` is pending. */
  isWatching = false;
  readonly heard = new Map<NodeId, { readonly at: Millis; readonly report: SpeedReport }>();
  #samples: readonly verdict.Sample[] = [];
  /** When the node was last in time, far behind others, and slow, and when a peer last began to give way. */
  readonly #last = { quick: -Infinity, behind: -Infinity, slow: -Infinity, takeover: -Infinity };
  #episodes = 1;

  of(peer: NodeId): SpeedReport {
    return this.heard.get(peer)?.report ?? QUICK;
  }

  step(now: Millis, input: Input): readonly Effect[] {
    if (input.type === "sample") return this.#onSample(now, input.reading);
    if (input.type === "peer-up") return this.isWatching ? [this.#tell(this.state)] : [];
    const { from, report } = input;
    if (report.faster.length > 0 && this.of(from).faster.length === 0) this.#last.takeover = now;
    this.heard.set(from, { at: now, report });
    return !this.isWatching && report.state !== "quick" ? [{ type: "sample-now" }] : [];
  }

  #onSample(now: Millis, reading: verdict.Reading): readonly Effect[] {
    const [before, wasWatching, effects] = [this.state, this.isWatching, [] as Effect[]];
    invariant(wasWatching || before.type === "quick", "a node in doubt was not watched");
    for (const [node, { at }] of this.heard) if (now - at > FORGOTTEN_MS) this.heard.delete(node);
    const peers = [...this.heard.values()].map(({ report }) => report);
    this.#judge(now, reading, verdict.isUnsteady(reading, peers), effects);
    const inDoubt = [this.report, ...peers].filter(({ state }) => state !== "quick");
    this.isWatching = inDoubt.length > 0;
    // The first sample of a node that was asked precedes its probes.
    if (wasWatching || this.state.type !== "quick") effects.push(this.#tell(before));
    // Disks that are merely not fast would keep each other probing for ever.
    if (inDoubt.some(({ state, slowness }) => state === "slow" || slowness >= 1)) {
      for (const gauge of verdict.GAUGES)
        if (reading[gauge].idleFor >= PROBE_AFTER_MS) effects.push({ type: "probe", gauge });
      // A scan may be long for its large values or its tombstones. A probe then overtakes it.
      if (verdict.slownessOf(reading, "scans") >= 1) effects.push({ type: "probe", gauge: "scans" });
    }
    if (this.isWatching) effects.push({ type: "sample-soon" });
    return wasWatching || this.isWatching ? [...effects, { type: "reconcile" }] : effects;
  }

  /** A quick node only answers, except to say that it has become quick. */
  #tell(before: State): Effect {
    return { type: "tell", to: before.type === "quick" && this.state.type === "quick" ? "doubted" : "all" };
  }

  #judge(now: Millis, reading: verdict.Reading, isUnsteady: boolean, effects: Effect[]): void {
    const { busy, compares } = reading;
    const was = this.state.type === "slow" ? this.state : null;
    const samples = (this.#samples = verdict.withSample(this.#samples, now, reading, isUnsteady));
    const isLate = compares && verdict.isSuspect(samples);
    if (!isLate) this.#last.quick = now;
    const { disk, lateTicks, lateAt } = this.#judgeDisk(now, reading);
    if (disk && !was?.disk)
      effects.push(log("warn", "the disk hangs or is slow: faster nodes take over what they can", disk));
    if (!disk && was?.disk) effects.push(log("info", "the disk answers in time again"));
    let trouble = compares ? verdict.troubleOf(samples, isUnsteady ? 0 : busy) : null;
    if (lateTicks >= SLOW_TICKS)
      trouble = {
        cause: "disk",
        slowness: Math.min(...samples.slice(-SLOW_TICKS).map(({ worst }) => worst)),
      };
    const faster = this.#fasterNodes(now, reading, trouble, disk !== null);
    invariant(disk !== null || faster.length !== 1, "a node within the limits gives way to a single peer");
    if (disk !== null || faster.length > 0) {
      const cause = trouble?.cause ?? was?.cause;
      invariant(cause !== undefined, "a node turns slow without a cause");
      if (!was) this.#episodes = now - this.#last.slow > PROBATION.cap ? 1 : this.#episodes + 1;
      if (!was && !disk)
        effects.push(
          log("warn", "this node is slow: faster ones take over what they can", {
            cause,
            slowness: trouble?.slowness,
            busy,
          }),
        );
      this.#last.slow = now;
      this.state = { type: "slow", cause, faster, disk, lateTicks, lateAt };
    } else {
      if (this.report.faster.length > 0) effects.push(log("info", "this node no longer gives way"));
      this.state = isLate || lateTicks > 0 ? { type: "suspect", lateTicks } : { type: "quick" };
    }
    const [slowness, isBackedUp] = [verdict.reportedSlowness(samples), disk !== null && reading.isBackedUp];
    this.report = { slowness, busy, state: this.state.type, faster, isBackedUp, keepsUp: disk === null };
  }

  #judgeDisk(now: Millis, reading: verdict.Reading): DiskState {
    const { disk, lateTicks, lateAt } = { ...IN_TIME, ...this.state };
    const late = verdict.overLimit(reading);
    if (late === null) return this.#isOnProbation(now, lateAt) ? { disk, lateTicks: 0, lateAt } : IN_TIME;
    return { disk: lateTicks + 1 >= SLOW_TICKS ? late : disk, lateTicks: lateTicks + 1, lateAt: now };
  }

  #isOnProbation(now: Millis, since: Millis): boolean {
    return now - since < delayAfter(this.#episodes, PROBATION);
  }

  #fasterNodes(now: Millis, reading: verdict.Reading, trouble: verdict.Trouble | null, isOverLimit: boolean) {
    const [before, last] = [this.report.faster, this.#last];
    const faster = [...this.heard].flatMap(([node, { at, report }]) => {
      if (before.includes(node))
        return report.state !== "slow" || verdict.isStillFaster(report, trouble?.slowness ?? 0) ? node : [];
      // The link may be down, since a long stall closes it.
      if (trouble === null || now - at > FRESH_MS || (!isOverLimit && report.state === "slow")) return [];
      const roundTrip = isOverLimit ? 0 : Math.max(0, reading.roundTripTo(node) - reading.lag);
      return verdict.isMuchFaster({ ...report, roundTrip }, trouble) ? node : [];
    });
    if (trouble !== null && trouble.isOver !== true)
      if (faster.some((node) => verdict.isStillFaster(this.of(node), trouble.slowness))) last.behind = now;
    const hasInherited = before.length === 0 && Math.abs(last.quick - last.takeover) <= TAKEOVER_MS;
    const helps = faster.length >= 2 && !hasInherited && this.#isOnProbation(now, last.behind);
    return isOverLimit || helps ? faster : [];
  }
}
