/** Connects the detector to this node's gauges, clock and peers. Nothing here waits for the disk or the thread pool. */
import type { SlowDisk, SlowNode } from "../../../api/status.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { NodeContext } from "../../context.ts";
import { encodeJsonFrame } from "../../network/peers/frames.ts";
import type { OpenStorage } from "../../replicas/storage/open-storage.ts";
import { SlownessDetector, type Input, type SpeedReport } from "./detector.ts";
import { LOG_LIMIT_MS, type Totals } from "./verdict.ts";

export type { SpeedReport };

const TICK_MS: Millis = 250;

interface Host {
  /** Healing ends only when the node is in all its views. */
  isHealing(): boolean;
  isBackedUp(): boolean;
  /** Called every tick while any node is in doubt, and once afterwards. */
  onTick(): void;
}

export class SlowNodes {
  readonly #node: NodeContext;
  readonly #storage: OpenStorage;
  readonly #host: Host;
  readonly #detector = new SlownessDetector();
  #totals: Totals;

  constructor(node: NodeContext, storage: OpenStorage, host: Host) {
    this.#node = node;
    this.#storage = storage;
    this.#host = host;
    this.#totals = this.#readTotals();
  }

  /** Null unless this node's disk is over one of its limits. */
  get disk(): SlowDisk | null {
    const { state } = this.#detector;
    return state.type === "slow" ? state.disk : null;
  }

  /** Null unless this node gives way to faster ones. */
  get own(): SlowNode | null {
    const { state } = this.#detector;
    return state.type === "slow" && state.faster.length > 0 ? { cause: state.cause } : null;
  }

  /** The nodes that give way, but still get every write (SN6). */
  get standby(): readonly NodeId[] {
    return [this.#node.self, ...this.#detector.heard.keys()].filter(
      (node) => this.isSlow(node) && this.of(node).keepsUp === true,
    );
  }

  /** How long this node's log or event loop has just held it up; 0 if neither was late. */
  get delay(): Millis {
    const delay = Math.max(this.#storage.log.latency.current, this.#node.options.loopLag());
    return delay >= LOG_LIMIT_MS ? delay : 0;
  }

  /** The latest report of this or another node. */
  of(node: NodeId): SpeedReport {
    return node === this.#node.self ? this.#detector.report : this.#detector.of(node);
  }

  isSlow(node: NodeId): boolean {
    return this.of(node).state === "slow";
  }

  /** To be called once a second. */
  sweep(): void {
    if (!this.#detector.isWatching) this.#sample();
  }

  onReport(from: NodeId, report: SpeedReport): void {
    this.#step({ type: "report", from, report });
  }

  /** A node with long stalls may have no link at any of its ticks. */
  onPeerUp(): void {
    this.#step({ type: "peer-up" });
  }

  #readTotals(): Totals {
    const { stalledTime, blockedTime } = this.#node.options;
    const { sum, squares } = this.#storage.log.latency.totals;
    return { stalled: stalledTime(), blocked: blockedTime?.() ?? 0, sum, squares };
  }

  #sample(): void {
    const { isStopped, options, table, roundTrips, replicas, self } = this.#node;
    if (isStopped()) return;
    const { log, state } = this.#storage;
    const before = this.#totals;
    this.#totals = this.#readTotals();
    const reading = {
      log: log.latency,
      scans: state.latencyOf("scans"),
      writes: state.latencyOf("writes"),
      lag: options.loopLag(),
      busy: options.busyShare(),
      before,
      totals: this.#totals,
      compares: !this.#host.isHealing(),
      isBackedUp: this.#host.isBackedUp(),
      isReturning: () =>
        table().catalog.groups.some(({ view }) => view?.learners.includes(self)) &&
        ![...replicas.all()].some((replica) => replica.kind === "ordered" && replica.isLeader),
      roundTripTo: (node: NodeId) => roundTrips.to([node]),
    };
    this.#step({ type: "sample", reading });
  }

  #step(input: Input): void {
    const { clock, logger } = this.#node;
    for (const effect of this.#detector.step(clock.now(), input)) {
      if (effect.type === "log") logger[effect.level]({ ...effect.fields }, effect.text);
      else if (effect.type === "tell") this.#tell(effect.to === "all");
      else if (effect.type === "probe") {
        if (effect.gauge === "log") this.#storage.log.probe();
        else this.#storage.state.probe(effect.gauge);
      } else if (effect.type === "reconcile") this.#host.onTick();
      else if (effect.type === "sample-now") this.#sample();
      // After a stall, timers fire before the reports that came meanwhile are read.
      else clock.setTimer(TICK_MS, () => clock.defer(() => this.#sample()));
    }
  }

  #tell(toAll: boolean): void {
    const { self, table, isUp, send } = this.#node;
    const frame = encodeJsonFrame("disk", this.#detector.report);
    for (const { id } of table().catalog.nodes)
      if (id !== self && isUp(id) && (toAll || this.of(id).state !== "quick")) send(id, frame);
  }
}
