/** Measures this node's replicas and free space for the planner (catalog/planner/SPEC.md). */
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../../core/ids.ts";
import type { StateStore } from "../../../io/storage/state/state-store.ts";
import { SHED_ABOVE } from "../../catalog/planner/room.ts";
import type { SizeReport } from "../../catalog/planner/sizes.ts";
import type { NodeContext } from "../../context.ts";
import type { Space } from "./space.ts";

/** Asks a node to measure. That takes a while, so it answers with a `REPORT_TOPIC` of its own. */
export const MEASURE_TOPIC = "sizes-measure";
export const REPORT_TOPIC = "sizes-report";
/** Tells the system group's leader that a node is nearly full. */
export const PRESSURE_TOPIC = "sizes-pressure";

const SWEEPS_PER_CHECK = 10;

export class SizeReporter {
  readonly #node: NodeContext;
  readonly #state: StateStore;
  readonly #space: Space;
  /** Who gets the measurement that is under way. */
  #asker: NodeId | null = null;
  #sweeps = 0;

  constructor(node: NodeContext, state: StateStore, space: Space) {
    this.#node = node;
    this.#state = state;
    this.#space = space;
    node.inquiries.serve<NodeId>(MEASURE_TOPIC, (asker) => {
      const isMeasuring = this.#asker !== null;
      this.#asker = asker;
      if (!isMeasuring) this.#measure([...state.groups()], {});
    });
  }

  /** Called once a second. A node with room sends nothing. */
  sweep(): void {
    const { replicas } = this.#node;
    if (++this.#sweeps % SWEEPS_PER_CHECK !== 0) return;
    this.#sizeOf(null, (stored) => {
      if (stored !== null && stored > SHED_ABOVE * (stored + this.#space.spareAt(this.#node.self)))
        this.#tell(replicas.ordered(SYSTEM_GROUP)?.leader ?? null, PRESSURE_TOPIC, null);
    });
  }

  /** One group at a time, to leave the store's threads to requests. */
  #measure(left: GroupId[], shards: Record<GroupId, number>): void {
    const group = left.pop() ?? null;
    this.#sizeOf(group, (bytes) => {
      if (bytes !== null && group !== null) {
        shards[group] = bytes;
        this.#measure(left, shards);
        return;
      }
      const asker = this.#asker;
      this.#asker = null;
      if (bytes === null) return;
      const capacity = Math.min(bytes + this.#space.spareAt(this.#node.self), Number.MAX_SAFE_INTEGER);
      this.#tell(asker, REPORT_TOPIC, { node: this.#node.self, capacity, shards });
    });
  }

  #sizeOf(group: GroupId | null, done: (bytes: number | null) => void): void {
    this.#state.sizeOf(group, (error, bytes) => {
      if (this.#node.isStopped()) return;
      if (error !== null)
        this.#node.logger.warn({ problem: error.message }, "the replicas could not be measured");
      done(error === null ? bytes! : null);
    });
  }

  /** Both kinds of message are repeated, so a lost one needs no handling. */
  #tell(to: NodeId | null, topic: string, report: SizeReport | null): void {
    if (to !== null) this.#node.inquiries.ask(to, topic, report, () => undefined);
  }
}
