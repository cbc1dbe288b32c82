/**
 * Proposal numbers. A `prepare` asks for an even round; an `accept` reserves the next odd one for the same
 * proposer.
 */
import { type NodeId, nodeId } from "../../core/ids.ts";

export interface Ballot {
  readonly round: number;
  readonly node: NodeId;
  /** The proposer's incarnation, drawn at start so that it need not store which ballots it has used. */
  readonly incarnation: number;
}

/** Lower than every real ballot. */
export const NO_BALLOT: Ballot = { round: 0, node: nodeId(0), incarnation: 0 };

export const compare = (a: Ballot, b: Ballot): number =>
  a.round - b.round || a.node - b.node || a.incarnation - b.incarnation;

export const isSame = (a: Ballot, b: Ballot): boolean => compare(a, b) === 0;

export const higher = (a: Ballot, b: Ballot): Ballot => (compare(a, b) < 0 ? b : a);

/** What accepting `ballot` promises: the proposer's next change needs no `prepare`. */
export const successor = ({ round, node, incarnation }: Ballot): Ballot => ({
  round: round + 1 + (round % 2),
  node,
  incarnation,
});

/** Whether a promised ballot shows that its proposer is between `prepare` and `accept`. */
export const isPrepared = ({ round }: Ballot): boolean => round > 0 && round % 2 === 0;

/** A lead large enough to pass the few accepts that a rival may have in flight. */
const LEAD = 8;
const MAX_DOUBLINGS = 7;

/** A round above `round`, by a margin that grows with the proposer's losses. */
export const roundAbove = (round: number, losses: number): number =>
  round - (round % 2) + LEAD * 2 ** Math.min(losses, MAX_DOUBLINGS);
