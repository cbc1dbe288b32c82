/**
 * What clients proposed in a fuzzed history: each is answered at most once, and what was refused for good is never
 * applied.
 */
import { InvariantError } from "../../core/assert.ts";
import { ERRORS } from "../../core/errors.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { RequestOutcome } from "../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../core/replication/ordered.ts";

interface Proposal {
  readonly line: string;
  /** Where it was proposed, and in which incarnation. */
  readonly node: NodeId;
  readonly incarnation: number;
  open: boolean;
}

export class Proposals {
  readonly #all = new Map<RequestId, Proposal>();
  /** Lines that were refused for good. */
  readonly #refused = new Set<string>();
  readonly #applied = new Set<string>();

  add(
    id: RequestId,
    line: string,
    { node, incarnation }: { readonly node: NodeId; readonly incarnation: number },
  ): void {
    this.#all.set(id, { line, node, incarnation, open: true });
  }

  isApplied(line: string): boolean {
    return this.#applied.has(line);
  }

  /** `request`: of whom waits for it here. */
  applied(line: string, request: RequestId | null): void {
    if (this.#refused.has(line)) throw new InvariantError(`${line} was refused for good, and is applied`);
    this.#applied.add(line);
    if (request === null) return;
    const proposal = this.#all.get(request);
    if (proposal?.line !== line) throw new InvariantError(`the result of ${line} goes elsewhere`);
    this.#answer(proposal);
  }

  /** False: `id` is no proposal. */
  replied(id: RequestId, outcome: RequestOutcome<OrderedVocabulary>): boolean {
    const proposal = this.#all.get(id);
    if (proposal === undefined) return false;
    this.#answer(proposal);
    const { line } = proposal;
    if (outcome.ok) throw new InvariantError(`${line} is answered without being applied`);
    if (!ERRORS[outcome.error].definite) return true;
    if (this.#applied.has(line)) throw new InvariantError(`${line} was applied, and is refused for good`);
    this.#refused.add(line);
    return true;
  }

  #answer(proposal: Proposal): void {
    if (!proposal.open) throw new InvariantError(`${proposal.line} is answered twice`);
    proposal.open = false;
  }

  /** By now each is answered, except by a process that has ended since. */
  checkAnswered(incarnationOf: (node: NodeId) => number): void {
    for (const { node, incarnation, line, open } of this.#all.values()) {
      if (open && incarnationOf(node) === incarnation)
        throw new InvariantError(`${line} was never answered at ${node}`);
    }
  }
}
