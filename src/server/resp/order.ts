/**
 * A connection's commands take effect in their order (SPEC.md). A command starts when all earlier ones are
 * answered, unless they are in its *lane*, which keeps them in order by itself (`lanes.ts`).
 */
import { ReadOrder } from "../../node/requests/read-order.ts";
import type { Lane, Route } from "./lanes.ts";
import type { Window } from "./window.ts";

/** So many commands in a row that wait for nothing are worth a round of their own. */
export const LONG_STRETCH = 32;

export abstract class PipelinedCommand {
  /** Its way by the present catalog. Null: it runs alone. */
  abstract findRoute(): Route | null;
  /** Runs the operation, which must eventually call `CommandOrder.finished`. Called once. */
  abstract start(): void;

  /** Asked when nothing is under way. True: it takes waiting commands along, and so runs alone. */
  gathers(): boolean {
    return false;
  }

  /** The fields below are owned by `CommandOrder`. */
  route: Route | null = null;
  /** Set from its start, unless it runs alone. */
  traffic: Traffic | null = null;
}

/** The unanswered commands of one lane. Among writes, a read goes through the log. */
export interface Traffic {
  readonly lane: Lane;
  readonly access: Route["access"];
  count: number;
  /** For linearizable reads of a shard, which may be served in any order. */
  readonly reads: ReadOrder | null;
}

/** The place of something that the connection does by itself. */
class Turn extends PipelinedCommand {
  readonly start: () => void;

  constructor(start: () => void) {
    super();
    this.start = start;
  }

  findRoute(): null {
    return null;
  }
}

const isShard = (lane: Lane): boolean => typeof lane === "number";

export class CommandOrder {
  readonly #window: Pick<Window, "isOpen" | "drained">;
  #waitsForWindow = false;
  /** More than one only for a cluster-aware client. */
  readonly #traffic: Traffic[] = [];
  #runsAlone = false;
  #waiting: PipelinedCommand[] = [];
  #head = 0;
  /** Commands start in a loop, so that those that finish at once do not nest. */
  #isStarting = false;
  #stopped = false;

  constructor(window: Pick<Window, "isOpen" | "drained">) {
    this.#window = window;
  }

  submit(operation: PipelinedCommand): void {
    if (this.#stopped) return;
    operation.route = operation.findRoute();
    const others = this.#waiting.push(operation) - this.#head - 1;
    const mayFreeRead = operation.route?.access === "write" && this.waiting(0)!.route?.access === "read";
    if (others === 0 || (mayFreeRead && others <= LONG_STRETCH)) this.#advance(operation);
  }

  get isIdle(): boolean {
    return !this.#runsAlone && this.#traffic.length === 0 && this.#head === this.#waiting.length;
  }

  afterEarlier(work: () => void): void {
    const turn: Turn = new Turn(() => {
      this.finished(turn);
      work();
    });
    this.submit(turn);
  }

  /** The waiting command that has so many others before it. */
  waiting(others: number): PipelinedCommand | undefined {
    return this.#waiting[this.#head + others];
  }

  finished(operation: PipelinedCommand): void {
    const { traffic } = operation;
    operation.route = operation.traffic = null;
    if (traffic === null) this.#runsAlone = false;
    else if (--traffic.count > 0) {
      this.resume();
      return;
    } else {
      const last = this.#traffic.pop()!;
      if (last !== traffic) this.#traffic[this.#traffic.indexOf(traffic)] = last;
    }
    this.#advance(null);
  }

  /** The window may have opened. */
  resume(): void {
    if (this.#waitsForWindow) this.#advance(null);
  }

  /** Discards waiting operations, because the client is gone. */
  stop(): void {
    this.#stopped = true;
    this.#waiting = [];
    this.#head = 0;
  }

  #advance(justRouted: PipelinedCommand | null): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    try {
      for (let next = this.waiting(0); next !== undefined && !this.#runsAlone; next = this.waiting(0)) {
        this.#waitsForWindow = !this.#window.isOpen;
        if (this.#waitsForWindow) return;
        // The catalog may have changed while it waited.
        if (next !== justRouted) next.route = next.findRoute();
        if (!this.#admits(next)) return;
        this.#shift();
        next.start();
      }
    } finally {
      this.#isStarting = false;
    }
  }

  #shift(): void {
    if (++this.#head === this.#waiting.length) {
      if (this.#head === 1) this.#waiting.pop();
      else this.#waiting = [];
      this.#head = 0;
      this.#window.drained();
    } else if (this.#head > 64 && this.#head * 2 > this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#head);
      this.#head = 0;
    }
  }

  #admits(operation: PipelinedCommand): boolean {
    const { route } = operation;
    const isIdle = this.#traffic.length === 0;
    if (route === null || (isIdle && operation.gathers())) return (this.#runsAlone = isIdle);
    if (route.access === "write") return this.#joins(operation, route.lane, "write");
    const isAmongReads = this.#trafficOf(route.lane)?.access === "read";
    return !isAmongReads && this.#holdsUpWrite(route)
      ? this.#joins(operation, route.logLane!, "write")
      : this.#joins(operation, route.lane, "read");
  }

  /** Whether a write waits close behind the first read. Waiting for the read would cost it a round. */
  #holdsUpWrite({ logLane }: Route): boolean {
    if (logLane === null) return false;
    for (let others = 1; others <= LONG_STRETCH; others++) {
      const route = this.waiting(others)?.route;
      if (route === undefined || route === null) break;
      if (route.logLane !== logLane) {
        if (!route.isClusterAware) break;
      } else if (route.access === "write") return true;
    }
    return false;
  }

  #trafficOf(lane: Lane): Traffic | undefined {
    for (const traffic of this.#traffic) if (traffic.lane === lane) return traffic;
    return undefined;
  }

  #joins(operation: PipelinedCommand, lane: Lane, access: Route["access"]): boolean {
    const other = this.#traffic[0];
    const passesOtherShards =
      operation.route!.isClusterAware && isShard(lane) && isShard(other?.lane ?? lane);
    if (!passesOtherShards && other !== undefined && (other.lane !== lane || this.#traffic.length > 1))
      return false;
    let traffic = this.#trafficOf(lane);
    if (traffic === undefined) {
      traffic = {
        lane,
        access,
        count: 0,
        reads: access === "read" && isShard(lane) ? new ReadOrder() : null,
      };
      this.#traffic.push(traffic);
    } else if (traffic.access !== access) return false;
    traffic.count++;
    operation.traffic = traffic;
    return true;
  }
}
