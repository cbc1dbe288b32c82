/** Sends requests to any node, as a client does that knows nothing of keyspaces and shards. */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import { type ErrorCode, KvorumError } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { CallOptions } from "../../node/api.ts";
import type { Node } from "../../node/node.ts";
import { currentRuntime } from "../application/globals.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { commandCall, textOf } from "../operations/workload.ts";
import type { SwarmContext } from "./scene.ts";
import { callIn, type DatabaseCall } from "../../data/engine/database-call.ts";

/** The node may have died with the request. */
const GIVE_UP_MS = 5000;

/** Rejects with `unreachable` or `unknown` if the node does not answer. */
export function askAnyNode<T>(
  { hosts, scheduler }: SimulatedCluster,
  ask: (node: Node, done: (answer: T) => void) => void,
  host?: SimulatedHost,
): Promise<T> {
  const caller = currentRuntime()!;
  const { node, clock } = host ?? caller.random.pick(hosts);
  if (node === null || clock === null) return Promise.reject(new KvorumError("unreachable"));
  return new Promise((resolve, reject) => {
    const timer = caller.clock.setTimer(GIVE_UP_MS, () => reject(new KvorumError("unknown")));
    const done = (answer: T): void => {
      if (clock.killed) return;
      timer.cancel();
      caller.clock.setTimer(1, () => resolve(answer));
    };
    scheduler.after(1, () => ask(node, done), clock);
  });
}

/** Rejects with the request's refusal. */
export async function administer({ cluster }: SwarmContext, request: AdminRequest): Promise<void> {
  const result = await askAnyNode<AdminResult>(cluster, (node, done) => node.admin(request, done));
  if (!result.ok) throw new KvorumError(result.code as ErrorCode, result.message);
}

/** Resolves to a node that has caught up with the catalog since the call. */
export async function currentNode({ cluster }: SwarmContext, host?: SimulatedHost): Promise<Node> {
  const ask = (node: Node, done: (current: Node | null) => void): void =>
    node.catalog.catchUp((refusal) => done(refusal === null ? node : null));
  const node = await askAnyNode(cluster, ask, host);
  if (node === null) throw new KvorumError("no-leader");
  return node;
}

/** Runs one command, or several as MULTI does. Resolves to the last reply, or rejects with the first failure. */
export const send = (scene: SwarmContext, ...calls: readonly DatabaseCall[]): Promise<Reply> =>
  sendWith(scene, {}, calls);

export async function sendWith(
  scene: SwarmContext,
  options: CallOptions,
  calls: readonly DatabaseCall[],
): Promise<Reply> {
  const reply = await askAnyNode<Reply>(scene.cluster, (node, done) =>
    calls.length === 1
      ? node.execute(calls[0]!, options, done)
      : node.transaction(calls, [], options, (replies) => {
          if (Array.isArray(replies) && scene.cluster.hosts.some((host) => host.node === node))
            scene.onCommitted?.(node);
          done(replies);
        }),
  );
  const replies = calls.length > 1 && Array.isArray(reply) ? (reply as readonly Reply[]) : [reply];
  const failure = replies.find((each) => each instanceof Failure);
  if (failure !== undefined) throw new KvorumError(failure.code ?? "bad-request", failure.message);
  return replies.at(-1)!;
}

export const push = (key: string, id: number): DatabaseCall => commandCall("rpush", key, String(id));

export async function readIds(scene: SwarmContext, key: string, database = 0): Promise<number[]> {
  const reply = await send(scene, callIn(database, commandCall("lrange", key, "0", "-1")));
  return (reply as readonly Reply[]).map((each) => Number(textOf(each)));
}
