/**
 * Handles callers who would be trusted if there were no users, while a starting node does not yet know
 * whether there are.
 */
import type { KvorumNode } from "../../node/api.ts";
import { Access } from "./access.ts";

/**
 * No roles: enough to ask what the node is waiting for. Everything else fails with `no-leader`, which clients
 * retry.
 */
export const UNDECIDED_ACCESS = new Access(null, []);

export const USERS_LOADING = "The node is starting and has not loaded the current users yet.";

export const whyUndecided = (node: Pick<KvorumNode, "status">): string =>
  `The node is starting: waiting for ${node.status().obstacle?.reason ?? "its catalog"}.`;
