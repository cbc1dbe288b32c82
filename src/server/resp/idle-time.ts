/** Any replica may serve a read, and the others do not learn of it. So only a single node knows how long a key was idle. */
import { Failure } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import type { KvorumNode } from "../../node/api.ts";
import { word } from "./values.ts";

const IN_CLUSTER = new Failure(
  "ERR OBJECT IDLETIME needs a cluster of one node, since no node sees all reads. Let unused keys expire, as with GETEX.",
);

/** `args` are those of OBJECT. */
export const refuseIdleTime = (node: KvorumNode, args: Args): Failure | null =>
  word(args[0]) === "IDLETIME" && node.nodes().length > 1 ? IN_CLUSTER : null;
