/** The status of an ordered replica. */
import type { ReplicaDescription } from "../../../core/replication/replica-description.ts";
import type { OrderedBase } from "./ordered-base.ts";

/** Describes an ordered replica for the node's status. */
export function describeReplica(replica: OrderedBase): ReplicaDescription {
  const { machine } = replica;
  const { voters, outgoing, learners } = machine.configuration;
  const readers = replica.isLeader ? [...machine.readersLag()] : [];
  return {
    role: replica.failure !== null ? "failed" : replica.isReader ? "reader" : machine.role,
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
    ...(readers.length > 0 && { readerLag: Object.fromEntries(readers) }),
    detail: { asleep: replica.isQuiesced },
  };
}
