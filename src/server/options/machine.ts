/** What the nodes of one machine have in common, and what their options leave unprotected. */
import { isOnMachine, type Safeguards } from "../../node/cluster/safeguards.ts";
import type { ServerOptions } from "./schema.ts";

export interface Machine extends Safeguards {
  /** The data directory of its first process. */
  readonly dataDir: string;
  /** The options name nodes of other machines. */
  readonly hasOthers: boolean;
}

/** Takes the options as the operator gave them, before they are expanded for several processes. */
export function machineOf(options: ServerOptions): Machine {
  const { name, dataDir, initial, join, clusterId, peerPort, tls, insecure } = options;
  const hasOthers = join.length > 0 || initial.some((member) => !isOnMachine(name, member.name));
  return {
    machine: name,
    dataDir,
    hasOthers,
    // With a new port at each start, a node has no lasting place in a cluster.
    foundsAlone: !hasOthers && clusterId === null && peerPort !== 0,
    lacksTls: tls.cert === null && !insecure,
  };
}
