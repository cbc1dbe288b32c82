/** Callers who would be trusted if there were no users, at a node that cannot tell yet whether there are. */
import type { KvorumNode } from "../../node/api.ts";
import { Access } from "./access.ts";

/** No role: enough to ask what the node waits for. All else is refused with `no-leader`, which clients retry. */
export const UNDECIDED_ACCESS = new Access(null, []);

export const USERS_LOADING = "The node is starting and has not loaded the current users yet.";

export const whyUndecided = (node: Pick<KvorumNode, "status">): string =>
  `The node is starting: waiting for ${node.status().obstacle?.reason ?? "its catalog"}.`;
