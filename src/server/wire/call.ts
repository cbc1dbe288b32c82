/** Authorizes and runs one request of the typed client. */
import { Failure } from "../../core/reply.ts";
import type { KvorumNode, ReplyCallback } from "../../node/api.ts";
import {
  type ClientRequest,
  refuseArity,
  refuseUnlessBehind,
  runClientRequest,
} from "../../node/requests/client-request.ts";
import { operationRefusal } from "../security/refusals.ts";
import type { Access } from "../security/access.ts";
import { refuseOutdatedObjects } from "./outdated-objects.ts";

/** Calls back exactly once. `access` null: the client has not logged in. */
export function runCall(
  node: KvorumNode,
  access: Access | null,
  request: ClientRequest,
  done: ReplyCallback,
): void {
  // To a program that is already running, a pending upgrade is an outage: another code would end its workers.
  const pending = node.upgradePending ?? null;
  if (pending !== null) return done(new Failure(pending.message, "no-leader"), null);
  const refusal =
    refuseArity(request) ??
    operationRefusal(request.operation, request.group, access, node) ??
    refuseOutdatedObjects(request.operation);
  if (refusal === null) runClientRequest(node, request, done);
  else if (access === null) done(refusal, null);
  else refuseUnlessBehind(node, request, refusal, done);
}
