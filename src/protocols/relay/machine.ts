/** The base class of the primary-backup, chain and active replication machines. */

import type { NodeId } from "../../core/ids.ts";
import type { Members, OrderedVocabulary } from "../../core/ordered.ts";
import { LogMachine } from "../ordered/machine.ts";
import type { Outbox } from "../ordered/outbox.ts";
import type { Relay } from "./relay.ts";
import { membersOf } from "./status.ts";

/** The machine of a protocol whose replicas are relays. */
export abstract class RelayMachine<
  V extends OrderedVocabulary,
  R extends Relay<Outbox<V>>,
> extends LogMachine<V, R> {
  /** Always false: these protocols hold no elections. */
  readonly isReadyToCampaign = false;

  get isQuiesced(): boolean {
    return this.replica.timers.size === 0;
  }

  /** The members of the latest view. */
  get configuration(): Members {
    return membersOf(this.replica.view);
  }

  stalledMembers(): readonly NodeId[] {
    const r = this.replica;
    return r.timers.size === 0 || r.view === null
      ? []
      : r.view.members.filter((member) => r.isStalled(member));
  }
}
