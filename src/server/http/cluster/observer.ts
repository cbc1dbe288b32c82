/**
 * Keeps this node's event journal, and collects the statuses and journals of other nodes while there are
 * readers.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus, ReplicaStatus } from "../../../api/status.ts";
import { untilNextPeriod } from "../../../core/algorithms/periods.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { type Behind, findBehind } from "../../../node/report/caught-up.ts";
import {
  assembleView,
  type ClusterView,
  type NodeView,
  unjoined,
} from "../../../node/report/cluster-view.ts";
import { EventJournal, latestEvents, type Observation } from "../../../node/report/journal.ts";
import { type ClusterEvent, timelineOf } from "../../../node/report/timeline.ts";
import type { Reports } from "./overview.ts";

/** A status costs time for each replica, so nodes with many of them are looked at less often. */
const LOOK_MS = { least: 250, perReplica: 3 };
/** An idle node wakes up this often for its peers anyway. It then compares only which of them are up. */
const IDLE_CHECK_MS = 500;
const IDLE_LOOK_MS = 2000;
/** A node counts as idle once its groups are quiesced, and it has had no event for this long. */
const IDLE_AFTER_MS = 5000;
const REUSE_MS_PER_REPLICA = 4;
/** While all nodes are idle, live topics ask the others this often. */
const IDLE_REUSE_MS = 3500;

type Observed = Pick<KvorumNode, "status" | "nodes" | "inquiries">;

export class ClusterObserver {
  readonly #node: Observed;
  readonly #surveyWaiting: () => Promise<Partial<NodeStatus>>;
  readonly #journal = new EventJournal();
  /** Keyed by node name, so that a node's events outlive its process. */
  #journals = new Map<string, readonly Observation[]>();
  #reports: Promise<Reports> | null = null;
  #reportsUntil: Millis = 0;
  #hasNews = false;
  #behind: Behind = new Map();
  #isJudging = false;
  #events: Promise<readonly ClusterEvent[]> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #isIdle = false;
  #activeAt: Millis = 0;
  /** Until when the last look is as recent as that of a busy node. */
  #freshUntil: Millis = 0;
  /** Until when the last reports stand for an idle cluster. */
  #idleUntil: Millis = 0;
  /** The events that go with the last reports. */
  #liveEvents: Promise<readonly ClusterEvent[]> | null = null;

  constructor(node: Observed, surveyWaiting = async (): Promise<Partial<NodeStatus>> => ({})) {
    this.#surveyWaiting = surveyWaiting;
    this.#node = node;
  }

  start(): void {
    this.#node.inquiries.serve("status", () => briefly(this.#node.status()));
    this.#node.inquiries.serve("journal", (since: Millis) => {
      this.#catchUp();
      return this.#journal.since(since);
    });
    this.#lookIn(0);
  }

  stop(): void {
    this.#isIdle = false;
    clearTimeout(this.#timer);
  }

  reports(): Promise<Reports> {
    this.#catchUp();
    if (this.#reports === null || this.#hasNews || performance.now() >= this.#reportsUntil)
      this.#reports = this.#collectReports();
    return this.#reports;
  }

  events(): Promise<readonly ClusterEvent[]> {
    return (this.#events ??= this.#collectEvents().finally(() => (this.#events = null)));
  }

  /** Like `reports`, for a reader that keeps asking. */
  liveReports(): Promise<Reports> {
    return this.#isClusterIdle() ? this.#reports! : this.reports();
  }

  /** Like `events`, for a reader that keeps asking. */
  liveEvents(): Promise<readonly ClusterEvent[]> {
    if (!this.#isClusterIdle() || this.#liveEvents === null) this.#liveEvents = this.events();
    return this.#liveEvents;
  }

  #isClusterIdle(): boolean {
    this.#catchUp();
    return this.#isIdle && performance.now() < this.#idleUntil;
  }

  /** The journal of an idle node may be seconds behind. */
  #catchUp(): void {
    if (!this.#isIdle || performance.now() < this.#freshUntil) return;
    clearTimeout(this.#timer);
    this.#look();
  }

  #lookIn(delay: Millis): void {
    this.#timer = setTimeout(() => this.#look(), delay).unref();
  }

  #look(): void {
    const status = this.#node.status();
    const now = performance.now();
    if (this.#journal.look(Date.now(), status)) {
      this.#hasNews = true;
      this.#activeAt = now;
    }
    const pause = Math.max(LOOK_MS.least, LOOK_MS.perReplica * status.replicas.length);
    this.#freshUntil = now + pause;
    this.#isIdle = now - this.#activeAt >= IDLE_AFTER_MS && isAtRest(status);
    if (this.#isIdle) this.#checkContacts(contactsOf(status.nodes), now + Math.max(pause, IDLE_LOOK_MS));
    else this.#lookIn(pause);
  }

  #checkContacts(contacts: string, lookAt: Millis): void {
    const check = (): void => {
      if (performance.now() >= lookAt || contactsOf(this.#node.nodes()) !== contacts) this.#look();
      else this.#checkContacts(contacts, lookAt);
    };
    this.#timer = setTimeout(check, untilNextPeriod(IDLE_CHECK_MS, Date.now())).unref();
  }

  async #collectReports(): Promise<Reports> {
    const own = this.#node.status();
    this.#reportsUntil = Infinity;
    this.#hasNews = false;
    this.#liveEvents = null;
    const [nodes, waiting] = await Promise.all([this.#askAll(own), this.#surveyWaiting()]);
    Object.assign(own, waiting);
    if (nodes.every(({ status }) => status?.slow === undefined)) this.#behind = new Map();
    else if (!this.#isJudging) void this.#judge(assembleView({ url: "", status: own }, nodes));
    const replicas = nodes.reduce((sum, { status }) => sum + (status?.replicas.length ?? 0), 0);
    this.#reportsUntil = performance.now() + REUSE_MS_PER_REPLICA * replicas;
    const areIdle = nodes.every(({ status }) => status !== null && isAtRest(status));
    this.#idleUntil = areIdle ? performance.now() + IDLE_REUSE_MS : 0;
    return { own, nodes: nodes.length === 0 ? [unjoined(own, "")] : nodes, behind: this.#behind };
  }

  /** It takes seconds, and waits for the slow node. So readers get the last verdict instead of waiting too. */
  async #judge(first: ClusterView): Promise<void> {
    const look = async (): Promise<ClusterView> => {
      const status = this.#node.status();
      return assembleView({ url: "", status }, await this.#askAll(status));
    };
    this.#isJudging = true;
    this.#behind = await findBehind(first, look, (time) => sleep(time, undefined, { ref: false }));
    this.#isJudging = false;
  }

  #askAll(own: NodeStatus): Promise<NodeView[]> {
    return Promise.all(
      own.nodes.map(async (info) => {
        const status = info.id === own.id ? own : await this.#ask<NodeStatus>(info.id, "status", null);
        return { info, status, problem: status !== null || info.up ? null : "unreachable" };
      }),
    );
  }

  async #collectEvents(): Promise<readonly ClusterEvent[]> {
    const journals = this.#node.nodes().map(async ({ id, name }) => {
      const known = this.#journals.get(name) ?? [];
      const news = await this.#ask<readonly Observation[]>(id, "journal", known.at(-1)?.at ?? 0);
      return [name, latestEvents([...known, ...(news ?? [])])] as const;
    });
    this.#journals = new Map(await Promise.all(journals));
    return timelineOf([...this.#journals.values()].flat());
  }

  #ask<Answer>(node: NodeId, topic: string, question: unknown): Promise<Answer | null> {
    return new Promise((done) => this.#node.inquiries.ask<Answer>(node, topic, question, done));
  }
}

const isQuiesced = ({ detail }: ReplicaStatus): boolean =>
  typeof detail === "object" && detail !== null && "asleep" in detail && detail.asleep === true;

const isAtRest = ({ ready, replicas }: NodeStatus): boolean => ready && replicas.every(isQuiesced);

const contactsOf = (nodes: NodeStatus["nodes"]): string => nodes.map(({ up }) => up).join();

/** Strips what the requesting node has in its own catalog or does not show. */
function briefly(status: NodeStatus): NodeStatus {
  // Copying this getter would compute a plan, which the asking node has itself.
  Reflect.deleteProperty(status, "placement");
  return {
    ...status,
    keyspaces: [],
    replicas: status.replicas.map((replica) => ({
      ...replica,
      detail: isQuiesced(replica) ? { asleep: true } : null,
    })),
  };
}
