/**
 * A term is one incarnation of one primary in one view. It combines the view's epoch with a counter within
 * the view, so terms are ordered like views. A restarted primary may have sent entries that its own disk
 * lost; a new term per incarnation ensures that entries with the same index and term never differ.
 */
import { invariant } from "../../core/assert.ts";

const TERMS_PER_VIEW = 65_536;

/** The epoch of the view that the term belongs to. */
export const epochOf = (term: number): number => Math.floor(term / TERMS_PER_VIEW);

/** The lowest term of a view. It has no primary: members use it until they hear from theirs. */
export const firstTermOf = (epoch: number): number => epoch * TERMS_PER_VIEW;

/** The next term in the view of this epoch, for a node that has seen the term `seen`. */
export function nextTerm(seen: number, epoch: number): number {
  const term = Math.max(seen, firstTermOf(epoch)) + 1;
  invariant(epochOf(term) === epoch, `view ${epoch} has had too many terms`);
  return term;
}
