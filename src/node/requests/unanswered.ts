/**
 * Says why a request got no answer in time. The code `no-leader` stands for every definite expiry, since
 * clients try again after it. So the message has to tell the causes apart, and it states only what this node sees.
 */
import type { GroupId } from "../../core/ids.ts";
import type { NodeContext } from "../context.ts";
import type { Request } from "../replicas/request.ts";

export function whyUnanswered(node: NodeContext, request: Request): string {
  const { group, hindrance, sentTo } = request;
  const table = node.table();
  const title = table.titleOf(group);
  if (table.isExternal(group)) return "etcd did not answer before the deadline.";
  if (hindrance !== null) return hindrance;
  if (sentTo !== null) {
    const name = table.catalog.nodes.find(({ id }) => id === sentTo)?.name ?? `node ${sentTo}`;
    return `The request for ${title} was passed on to ${name}, which did not answer before the deadline.`;
  }
  const replica = node.replicas.get(group);
  if (request.isParked || replica === undefined) return whyUnserved(node, group);
  if (replica.kind !== "ordered")
    return whyStopped(node, group) ?? `The replicas of ${title} did not answer before the deadline.`;
  if (replica.isOccupied) return `The request waited behind other work of ${title} until the deadline.`;
  if (replica.leader === null) return whyUnserved(node, group);
  const { cutOff } = replica;
  return cutOff === null
    ? `The request waited for the replicas of ${title} until the deadline.`
    : `${node.options.name} could not serve ${title} before the deadline: ${cutOff}.`;
}

/** Why this node has found no replica that takes the group's requests. */
export function whyUnserved(node: NodeContext, group: GroupId): string {
  const table = node.table();
  const title = table.titleOf(group);
  const replica = node.replicas.get(group);
  const stopped = whyStopped(node, group);
  if (stopped !== null) return stopped;
  if (replica?.kind !== "ordered" || replica.isWithdrawn) {
    const isAnyUp = table.group(group)?.replicas.some(node.isUp) === true;
    return `No replica of ${title} ${isAnyUp ? "took the request" : "could be reached"} before the deadline.`;
  }
  if (replica.leader === null) return "The group had no leader before the deadline.";
  const { cutOff } = replica;
  return cutOff === null
    ? `The leader of ${title} did not take the request before the deadline.`
    : `${node.options.name} could not serve ${title} before the deadline: ${cutOff}.`;
}

/** Null unless this node's replica of the group has failed. */
export function whyStopped(node: NodeContext, group: GroupId): string | null {
  const failure = node.replicas.get(group)?.failure ?? null;
  if (failure === null) return null;
  const cause = failure.message.replace(/\.$/, "");
  return `The replica of ${node.table().titleOf(group)} on ${node.options.name} has stopped: ${cause}.`;
}
