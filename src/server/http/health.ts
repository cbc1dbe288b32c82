/** Liveness and readiness probes for orchestrators. */
import { setTimeout as sleep } from "node:timers/promises";
import type { FastifyInstance } from "fastify";
import type { NodeStatus } from "../../api/status.ts";
import type { KvorumNode } from "../../node/api.ts";
import { observeProgress, type Wait } from "../../node/report/caught-up.ts";
import { assembleView, type ClusterView, type NodeView } from "../../node/report/cluster-view.ts";
import { obstacleFor } from "../../node/report/cut-off.ts";
import { isBetterLeft } from "../../node/report/gives-way.ts";
import { whyCatchingUp } from "../../node/report/maintenance.ts";
import type { AskingNode } from "../processes/stop-claim.ts";

interface ReadyQuery {
  readonly keyspace?: string;
  readonly caughtUp?: string;
  readonly fast?: string;
}

interface Health {
  readonly ready: boolean;
  /** For programs: `Obstacle.problem`, `catching-up` or `gives-way`. */
  readonly problem?: string;
  /** For people. */
  readonly reason?: string;
  readonly waitingMilliseconds?: number;
}

const GIVES_WAY: Health = {
  ready: false,
  problem: "gives-way",
  reason: "it is much slower than other nodes",
};

/**
 * A node is live unless it needs a restart. Killing a node that is catching up, waiting for a leader or out
 * of disk space does not help, so liveness probes should not check readiness.
 */
export function serveHealth(app: FastifyInstance, node: KvorumNode, fatalError: () => Error | null): void {
  app.get("/health/live", async (_request, reply) => {
    const error = fatalError();
    return error === null ? { live: true } : reply.code(503).send({ live: false, reason: error.message });
  });
  const catchUp = new CatchUpTracker(node);
  app.get<{ Querystring: ReadyQuery }>("/health/ready", async ({ query }, reply) => {
    const status = despiteFullDisks(node);
    const reason = query.caughtUp === "true" ? await catchUp.waitsFor(status) : null;
    const health: Health =
      reason !== null && status.ready
        ? { ready: false, problem: "catching-up", reason }
        : healthOf(status, query.keyspace);
    if (health.ready && query.fast === "true" && isBetterLeft(node, status.id!))
      return reply.code(503).send(GIVES_WAY);
    return reply.code(health.ready ? 200 : 503).send(health);
  });
  app.get("/health", async (_request, reply) => {
    const health = healthOf(despiteFullDisks(node));
    return reply.code(health.ready ? 200 : 503).send({ live: fatalError() === null, ...health });
  });
}

/** Equal disks fill together. Once most are full, clients need these nodes to read and to delete. */
function despiteFullDisks(node: KvorumNode): NodeStatus {
  const status = node.status();
  if (status.obstacle?.problem !== "disk-full" || node.isCutOff()) return status;
  const running = status.nodes.filter(({ up }) => up);
  const full = running.filter(({ id }) => node.isFull?.(id) === true);
  return 2 * full.length > running.length ? { ...status, obstacle: null, ready: true } : status;
}

function healthOf(status: NodeStatus, keyspace?: string): Health {
  const obstacle = keyspace === undefined ? status.obstacle : obstacleFor(keyspace, status);
  if (obstacle === null) return { ready: true };
  const { problem, reason, milliseconds } = obstacle;
  return { ready: false, problem, reason, waitingMilliseconds: Math.round(milliseconds) };
}

/**
 * Tracks whether a node has caught up since it was last not ready, or cut off from all others. Later lag does not
 * count: a burst of writes would otherwise take all nodes out of service at once.
 */
export class CatchUpTracker {
  readonly #node: AskingNode;
  readonly #wait: Wait;
  #caughtUpIn: string | null = null;
  /** Shared, because the probe needs no login and each look costs every node a status. */
  #looking: Promise<string | null> | null = null;

  constructor(node: AskingNode, wait: Wait = sleep) {
    this.#wait = wait;
    this.#node = node;
  }

  /** What the node waits for; null if it is ready and has caught up. */
  async waitsFor(own: NodeStatus): Promise<string | null> {
    if (own.obstacle !== null) {
      this.#caughtUpIn = null;
      return own.obstacle.reason;
    }
    if (this.#caughtUpIn === presenceOf(own)) return null;
    return (this.#looking ??= this.#check(own).finally(() => (this.#looking = null)));
  }

  async #check(before: NodeStatus): Promise<string | null> {
    const view = await observeProgress(() => this.#look(), this.#wait);
    const reason = whyCatchingUp(view, before);
    if (reason === null) this.#caughtUpIn = presenceOf(before);
    return reason;
  }

  async #look(): Promise<ClusterView> {
    const own = this.#node.status();
    const nodes = await Promise.all(
      own.nodes.map(async (info): Promise<NodeView> => {
        const status = await new Promise<NodeStatus | null>((done) =>
          this.#node.inquiries.ask<NodeStatus>(info.id, "status", null, done),
        );
        return { info, status, problem: status !== null || info.up ? null : "unreachable" };
      }),
    );
    return assembleView({ url: "", status: own }, nodes);
  }
}

/** Changes when a node has to catch up again: it has healed, and so has a new id, or it was cut off. */
const presenceOf = ({ id, isolations }: NodeStatus): string => `${id} ${isolations}`;
