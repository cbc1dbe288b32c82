/**
 * Finds out whether this node is slow, and knows that of the others (SPEC.md). A node whose disk or process is late
 * tells the others, which answer with their own speed. It gives way only to nodes that are much faster, so nothing
 * moves when all are slow alike. Nothing here waits for the disk or the thread pool, and no timer runs while all
 * nodes are quick.
 *
 *   quick ──late──▶ suspect ──lastingly over a limit, or far behind two others──▶ slow
 *     ▲◀── in time ───┘                                                            │
 *     └──────────────────────── in time for the probation ─────────────────────────┘
 */
import type { SlowDisk, SlowNode } from "../../../api/status.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Latency } from "../../../io/storage/latency.ts";
import type { NodeContext } from "../../context.ts";
import { encodeJsonFrame } from "../../network/peers/frames.ts";
import type { OpenStorage } from "../../replicas/storage/open-storage.ts";
import { LATE_MS } from "../loads.ts";
import {
  isMuchFaster,
  isStillFaster,
  isSuspect,
  LOG_LIMIT_MS,
  reportedSlowness,
  type Sample,
  type Speed,
  type Trouble,
  troubleOf,
  WINDOW_MS,
} from "./verdict.ts";

const TICK_MS: Millis = 250;
const SLOW_TICKS = 5;
const PROBE_AFTER_MS: Millis = 400;
/** The latency of a log that has been idle for this long raises no suspicion. */
const IDLE_MS: Millis = 1000;
/** An older report does not show that its sender is fast: a write may be blocking its event loop. */
const FRESH_MS: Millis = 600;
const FORGOTTEN_MS: Millis = 5000;
/** A node that turns late this soon after another gave way is late from the work that it took over. */
const TAKEOVER_MS: Millis = 4000;
/** Doubles while the node keeps falling back. */
const PROBATION: Backoff = { base: 3000, cap: 60_000 };
/** Event-loop turns that an operation may have to wait for. A flush yields in each layer of the store. */
const TURNS: Readonly<Record<SlowDisk["part"], number>> = { log: 2, store: 8 };
/** The limit of the event loop's lag, which is the worst of a second rather than a usual wait. */
const LAG_LIMIT_MS: Millis = 1000;

export interface SpeedReport extends Speed {
  readonly state: "quick" | "suspect" | "slow";
  /** The nodes that a slow one gives way to. */
  readonly faster: readonly NodeId[];
  /** What it is sent piles up in its memory. */
  readonly isBackedUp: boolean;
  /** Its disk is within its limits, so it still serves. Absent before 1.3.0. */
  readonly keepsUp?: boolean;
}

interface Gauge {
  readonly part: SlowDisk["part"];
  readonly latency: Latency;
  readonly limit: Millis;
  probe(): void;
}

interface Host {
  /** Healing ends only when the node is in all its views. */
  isHealing(): boolean;
  isBackedUp(): boolean;
  /** Called every tick while any node is in doubt, and once afterwards. */
  onTick(): void;
}

const QUICK: SpeedReport = { slowness: 0, state: "quick", faster: [], isBackedUp: false, keepsUp: true };

const slownessOf = ({ latency, limit }: Gauge, excused: Millis = 0): number =>
  (latency.current - excused) / limit;

export class SlowNodes {
  readonly #node: NodeContext;
  readonly #host: Host;
  readonly #log: Gauge;
  readonly #scans: Gauge;
  readonly #gauges: readonly Gauge[];
  readonly #heard = new Map<NodeId, { readonly at: Millis; readonly report: SpeedReport }>();
  #report = QUICK;
  #samples: readonly Sample[] = [];
  #stalled: Millis;
  #lateTicks = 0;
  /** When the disk was last over a limit, and when the node was last far behind others. */
  #lateAt: Millis = -Infinity;
  #behindAt: Millis = -Infinity;
  #quickAt: Millis = -Infinity;
  #tookOverAt: Millis = -Infinity;
  #disk: SlowDisk | null = null;
  #cause: SlowNode["cause"] = "disk";
  #episodes = 0;
  #slowAt: Millis = -Infinity;
  #isTicking = false;
  #toldAll = false;

  constructor(node: NodeContext, { log, state }: OpenStorage, host: Host) {
    this.#node = node;
    this.#host = host;
    this.#stalled = node.options.stalledTime();
    this.#log = { part: "log", latency: log.latency, limit: LOG_LIMIT_MS, probe: () => log.probe() };
    this.#scans = {
      part: "store",
      latency: state.latencyOf("scans"),
      limit: 500,
      probe: () => state.probe("scans"),
    };
    // Every write waits for the log, some commands wait for scans, and none waits for a flush.
    this.#gauges = [
      this.#log,
      this.#scans,
      { part: "store", latency: state.latencyOf("writes"), limit: 1000, probe: () => state.probe("writes") },
    ];
  }

  /** Null unless this node's disk is over one of its limits. */
  get disk(): SlowDisk | null {
    return this.#disk;
  }

  /** Null unless this node gives way to faster ones. */
  get own(): SlowNode | null {
    return this.#report.faster.length > 0 ? { cause: this.#cause } : null;
  }

  /** The nodes that give way, but still get every write (SN6). */
  get standby(): readonly NodeId[] {
    return [this.#node.self, ...this.#heard.keys()].filter(
      (node) => this.isSlow(node) && this.of(node).keepsUp === true,
    );
  }

  /** How long this node's log or event loop has just held it up; 0 if neither was late. */
  get delay(): Millis {
    const delay = Math.max(this.#log.latency.current, this.#node.options.loopLag());
    return delay >= LOG_LIMIT_MS ? delay : 0;
  }

  /** The latest report of this or another node. */
  of(node: NodeId): SpeedReport {
    return node === this.#node.self ? this.#report : (this.#heard.get(node)?.report ?? QUICK);
  }

  isSlow(node: NodeId): boolean {
    return this.of(node).state === "slow";
  }

  /** To be called once a second. */
  sweep(): void {
    if (!this.#isTicking) this.#tick();
  }

  onReport(from: NodeId, report: SpeedReport): void {
    const at = this.#node.clock.now();
    if (report.faster.length > 0 && this.of(from).faster.length === 0) this.#tookOverAt = at;
    this.#heard.set(from, { at, report });
    if (!this.#isTicking && report.state !== "quick") this.#tick();
  }

  /** A node with long stalls may have no link at any of its ticks. */
  onPeerUp(): void {
    this.#tell();
  }

  #tick(): void {
    const { clock, isStopped, self } = this.#node;
    if (isStopped()) return;
    const now = clock.now();
    for (const [node, { at }] of this.#heard) if (now - at > FORGOTTEN_MS) this.#heard.delete(node);
    this.#judge(now);
    this.#tell();
    const inDoubt = [self, ...this.#heard.keys()]
      .map((node) => this.of(node))
      .filter(({ state }) => state !== "quick");
    if (!this.#isTicking && inDoubt.length === 0) return;
    this.#isTicking = inDoubt.length > 0;
    // Disks that are merely not fast would keep each other probing for ever.
    if (inDoubt.some(({ state, slowness }) => state === "slow" || slowness >= 1)) {
      for (const gauge of this.#gauges) if (gauge.latency.idleFor >= PROBE_AFTER_MS) gauge.probe();
      // A scan may be long for its large values or its tombstones. A probe then overtakes it.
      if (slownessOf(this.#scans) >= 1) this.#scans.probe();
    }
    // After a stall, timers fire before the reports that came meanwhile are read.
    if (this.#isTicking) clock.setTimer(TICK_MS, () => clock.defer(() => this.#tick()));
    this.#host.onTick();
  }

  #judge(now: Millis): void {
    const { options, logger, table } = this.#node;
    const isUnsteady = this.#lagsAlone() && this.#isReturning();
    this.#sample(now, isUnsteady);
    const compares = table().clusterVersion >= SINCE.slowNodes && !this.#host.isHealing();
    const isLate = compares && isSuspect(this.#samples);
    if (!isLate) this.#quickAt = now;
    const overLimit = this.#judgeDisk(now);
    const busy = options.busyShare();
    const trouble = overLimit ?? (compares ? troubleOf(this.#samples, isUnsteady ? 0 : busy) : null);
    const faster = this.#fasterNodes(now, trouble);
    const isSlow = this.#disk !== null || faster.length > 0;
    if (isSlow && this.#report.state !== "slow") {
      this.#episodes = now - this.#slowAt > PROBATION.cap ? 1 : this.#episodes + 1;
      if (this.#disk === null)
        logger.warn({ ...trouble }, "this node is slow: faster ones take over what they can");
    }
    if (isSlow) this.#slowAt = now;
    else if (this.#report.faster.length > 0) logger.info({}, "this node no longer gives way");
    this.#report = {
      slowness: reportedSlowness(this.#samples),
      busy,
      state: isSlow ? "slow" : isLate || this.#lateTicks > 0 ? "suspect" : "quick",
      faster,
      isBackedUp: this.#disk !== null && this.#host.isBackedUp(),
      keepsUp: this.#disk === null,
    };
  }

  #lagsAlone(): boolean {
    const lag = this.#node.options.loopLag();
    return (
      lag >= LATE_MS &&
      [...this.#heard.values()].every(({ report }) => isStillFaster(report, lag / LAG_LIMIT_MS))
    );
  }

  /** A node that waits to join a view and leads nothing has no work to excuse its lag (SN5). */
  #isReturning(): boolean {
    const { self, table, replicas } = this.#node;
    return (
      table().catalog.groups.some(({ view }) => view?.learners.includes(self)) &&
      ![...replicas.all()].some((replica) => replica.kind === "ordered" && replica.isLeader)
    );
  }

  #sample(at: Millis, isUnsteady: boolean): void {
    const { loopLag, busyShare, stalledTime } = this.#node.options;
    const before = this.#stalled;
    this.#stalled = stalledTime();
    const isIdle = this.#log.latency.idleFor >= IDLE_MS;
    const sample = {
      at,
      log: isIdle ? 0 : slownessOf(this.#log, TURNS.log * loopLag() * busyShare()),
      stalled: isUnsteady ? at - (this.#samples.at(-1)?.at ?? at) : this.#stalled - before,
      worst: Math.max(loopLag() / LAG_LIMIT_MS, ...this.#gauges.map((gauge) => slownessOf(gauge))),
    };
    this.#samples = [...this.#samples.filter((each) => at - each.at <= WINDOW_MS), sample];
  }

  /** Returns null unless the disk has been over a limit in each of the last `SLOW_TICKS` samples. */
  #judgeDisk(now: Millis): Trouble | null {
    const { logger, options } = this.#node;
    const late = this.#gauges.find((gauge) => slownessOf(gauge, TURNS[gauge.part] * options.loopLag()) >= 1);
    if (late === undefined) {
      this.#lateTicks = 0;
      if (this.#disk === null || this.#isOnProbation(now, this.#lateAt)) return null;
      this.#disk = null;
      logger.info({}, "the disk answers in time again");
      return null;
    }
    this.#lateAt = now;
    if (++this.#lateTicks < SLOW_TICKS) return null;
    const found = { part: late.part, milliseconds: Math.round(late.latency.current) };
    if (this.#disk === null)
      logger.warn(found, "the disk hangs or is slow: faster nodes take over what they can");
    this.#disk = found;
    return {
      cause: "disk",
      slowness: Math.min(...this.#samples.slice(-SLOW_TICKS).map(({ worst }) => worst)),
    };
  }

  #isOnProbation(now: Millis, since: Millis): boolean {
    return now - since < delayAfter(Math.max(1, this.#episodes), PROBATION);
  }

  #fasterNodes(now: Millis, trouble: Trouble | null): readonly NodeId[] {
    const { roundTrips, options } = this.#node;
    const before = this.#report.faster;
    const faster = [...this.#heard].filter(([node, { at, report }]) => {
      if (before.includes(node))
        return report.state !== "slow" || isStillFaster(report, trouble?.slowness ?? 0);
      // The link may be down, since a long stall closes it.
      if (trouble === null || now - at > FRESH_MS) return false;
      if (this.#disk !== null) return isMuchFaster({ ...report, roundTrip: 0 }, trouble);
      return (
        report.state !== "slow" &&
        isMuchFaster(
          { ...report, roundTrip: Math.max(0, roundTrips.to([node]) - options.loopLag()) },
          trouble,
        )
      );
    });
    if (
      trouble !== null &&
      (trouble.cause === "disk" || this.#samples.at(-1)!.stalled > 0) &&
      faster.some(([, { report }]) => isStillFaster(report, trouble.slowness))
    )
      this.#behindAt = now;
    if (trouble !== null) this.#cause = trouble.cause;
    const hasInherited = before.length === 0 && Math.abs(this.#quickAt - this.#tookOverAt) <= TAKEOVER_MS;
    const helps = faster.length >= 2 && !hasInherited && this.#isOnProbation(now, this.#behindAt);
    return this.#disk !== null || helps ? faster.map(([node]) => node) : [];
  }

  #tell(): void {
    const { self, table, isUp, send } = this.#node;
    // The first sample of a node that was asked precedes its probes.
    if (table().clusterVersion < SINCE.diskReports || (this.#report.state === "quick" && !this.#isTicking))
      return;
    const frame = encodeJsonFrame("disk", this.#report);
    // A quick node only answers, except to say that it has become quick.
    const toAll = this.#report.state !== "quick" || this.#toldAll;
    this.#toldAll = this.#report.state !== "quick";
    for (const { id } of table().catalog.nodes)
      if (id !== self && isUp(id) && (toAll || this.of(id).state !== "quick")) send(id, frame);
  }
}
