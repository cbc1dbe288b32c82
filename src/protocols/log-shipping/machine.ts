/** The base class of the primary-backup, chain and active replication machines. */

import type { NodeId } from "../../core/ids.ts";
import type { Members } from "../../core/replication/ordered.ts";
import { LogMachine } from "../ordered/machine.ts";
import type { StepEffects } from "../ordered/outbox.ts";
import type { ShippingRecord, ShippingVocabulary } from "./messages.ts";
import type { ShippingReplica } from "./shipping-replica.ts";

/** `M`: the protocol's messages. */
export abstract class ShippingMachine<
  M,
  R extends ShippingReplica<StepEffects<ShippingVocabulary<M>>>,
> extends LogMachine<ShippingVocabulary<M>, R> {
  /** Always false: these protocols hold no elections. */
  readonly isReadyToCampaign = false;

  get isQuiesced(): boolean {
    return this.replica.timers.size === 0;
  }

  /** The members of the latest view. */
  get configuration(): Members {
    const { members = [], learners = [] } = this.replica.view ?? {};
    return {
      voters: members.toSorted((a, b) => a - b),
      outgoing: [],
      learners: learners.toSorted((a, b) => a - b),
    };
  }

  readersLag(): ReadonlyMap<NodeId, number> {
    const r = this.replica;
    const readers = r.feedsNonMembers ? [...r.peers].filter(([peer]) => r.isReader(peer)) : [];
    return new Map(readers.map(([peer, { match }]) => [peer, r.log.lastIndex - match]));
  }

  /** The inverse of recovery.ts. */
  checkpoint(): readonly ShippingRecord[] {
    const { term, log, history, needsSnapshot, incoming, questions } = this.replica;
    const { startIndex: index, entries } = log;
    const records: ShippingRecord[] = [
      { type: "term", term },
      { type: "log-start", index, runs: history.upTo(index), needsSnapshot },
    ];
    if (entries.length > 0) records.push({ type: "entries", start: index + 1, entries: [...entries] });
    if (incoming?.installing === true && !needsSnapshot) {
      records.push({ type: "installing", index: incoming.snapshot.index, runs: incoming.runs });
    }
    if (questions.incarnation > 0) records.push({ type: "incarnation", incarnation: questions.incarnation });
    return records;
  }

  stalledMembers(): readonly NodeId[] {
    const r = this.replica;
    return r.timers.size === 0 || r.view === null
      ? []
      : r.view.members.filter((member) => r.isStalled(member));
  }
}
