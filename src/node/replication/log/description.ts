/** The status of an ordered replica. */
import type { ReplicaDescription } from "../../../core/replica-description.ts";
import type { OrderedReplica } from "./ordered-replica.ts";

/** Describes an ordered replica for the node's status. */
export function describeReplica(replica: OrderedReplica): ReplicaDescription {
  const { machine } = replica;
  const { voters, outgoing, learners } = machine.configuration;
  return {
    role: replica.failure === null ? machine.role : "failed",
    term: machine.term,
    leader: replica.leader,
    lastIndex: machine.lastIndex,
    ...(replica.hasViews && { lastTerm: machine.log.lastTerm }),
    commitIndex: machine.commitIndex,
    appliedIndex: replica.appliedIndex,
    voters,
    ...(outgoing.length > 0 && { outgoing }),
    learners,
    lag: replica.isLeader
      ? Object.fromEntries([...machine.peersLag()].map(([node, lag]) => [String(node), lag]))
      : {},
    detail: { asleep: replica.isQuiesced },
  };
}
