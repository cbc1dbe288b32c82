/** A request that names what this node does not know waits for a current catalog (node/requests/catalog-reader.ts). */
import type { preHandlerHookHandler } from "fastify";
import type { Failure } from "../../../core/reply.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { CATALOG_BEHIND } from "../../../node/requests/catalog-reader.ts";
import { type HttpProblem, problem } from "../problems.ts";

export const lacksKeyspace = (node: KvorumNode, name: string | undefined): boolean =>
  name !== undefined && node.keyspaceOfKey(Buffer.from(`${name}:`), 0) !== name;

export const behind = (): HttpProblem => problem("no-leader", CATALOG_BEHIND);

/** Rejects with `no-leader` if the node cannot catch up. */
export async function catchUp(node: KvorumNode): Promise<void> {
  if ((await new Promise<Failure | null>((done) => node.catalog.catchUp(done))) !== null) throw behind();
}

/** For lists, which are also needed in an outage: the answer then says that it may be out of date. */
export const catchingUp =
  (node: KvorumNode): preHandlerHookHandler =>
  (_request, reply, done) =>
    node.catalog.catchUp((refusal) => {
      if (refusal !== null) void reply.header("kvorum-catalog", "unconfirmed");
      done();
    });
