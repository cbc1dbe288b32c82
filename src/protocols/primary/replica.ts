/** The state of one replica: a relay that may reign, or be about to. The rules of the protocol are in the files around it; `primary.ts` is the door. */
import type { NodeId } from "../../core/ids.ts";
import type { Ack } from "../../core/machine.ts";
import type { Outlet } from "../ordered/outbox.ts";
import type { Learners } from "../relay/learners.ts";
import { STALLED_MEMBER_RETRIES } from "../relay/options.ts";
import type { RelayRecovered } from "../relay/recovery.ts";
import { Relay } from "../relay/relay.ts";
import { Alone } from "./alone.ts";
import type { PrimaryVocabulary } from "./messages.ts";
import type { PrimaryOptions } from "./options.ts";
import type { Reign } from "./reign.ts";
import type { Takeover } from "./takeover.ts";

export class Replica<Out extends Outlet<PrimaryVocabulary> = Outlet<PrimaryVocabulary>> extends Relay<Out> {
  /** Set while we are about to reign. */
  takeover: Takeover | null = null;
  /** Set while we reign. Then everybody else gets our log; otherwise only the one that takes over, when it needs what we have. */
  reign: Reign | null = null;
  /** What proposals ask for that do not say. */
  ack: Ack;
  readonly alone = new Alone();

  constructor(options: PrimaryOptions, recovered: RelayRecovered, out: Out) {
    super(options, recovered, out);
    this.ack = options.ack;
  }

  /** Reigns, and everything that was acknowledged before is committed. */
  get ready(): boolean {
    return this.reign !== null && this.commitIndex >= this.reign.start;
  }

  get tends(): Learners | null {
    return this.reign;
  }

  get source(): NodeId | null {
    return this.takeover === null ? this.leader : this.takeover.source;
  }

  override isStalled(node: NodeId): boolean {
    const { takeover } = this;
    if (takeover === null || takeover.shares) return super.isStalled(node);
    if (node === this.id || takeover.retries <= STALLED_MEMBER_RETRIES) return false;
    // Once the source gives us its log, it is the one that sees whether we get further.
    return takeover.source === null ? !takeover.answers.has(node) : takeover.source === node && !this.follows;
  }

  hears(from: NodeId): boolean {
    // Who lent us its log may not have heard yet that we reign.
    if (this.reign !== null) return false;
    if (this.takeover !== null) return this.takeover.source === from;
    if (this.view?.epoch === this.epoch && this.view.members[0] !== from) return false;
    this.leader = from;
    return true;
  }
}
