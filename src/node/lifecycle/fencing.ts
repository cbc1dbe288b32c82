/**
 * Deals with the nodes of a cluster that `kvorum recover` has replaced. They cannot harm the new cluster, whose
 * id they lack, but they would serve clients again. So new nodes call every old node that connects, and the
 * others at their old addresses.
 *
 * The recovery may have been a rehearsal on a copy. Unless the operator has ordered a fence, the call is
 * therefore only a notice:
 *
 * - An old node that has reached a majority of its cluster since the first notice ignores it.
 * - Any other refuses clients until it does.
 * - If that lasts, and the new cluster runs at an address of the old one, the node fences itself.
 *
 * A node from before 1.3.0 takes no calls from this version, so the recovery warns of it.
 */
import type { Millis } from "../../core/replication/machine.ts";
import { type Address, isSameAddress } from "../../core/world.ts";
import { FencedError, writeFence } from "../../io/storage/fence.ts";
import { formatAddress } from "../../io/transport/address.ts";
import type { Predecessor } from "../catalog/state.ts";
import type { FenceCall, FenceHandler } from "../cluster/formation.ts";
import type { StartupContext } from "../cluster/startup-context.ts";
import type { NodeState } from "../running/node-state.ts";

/** After this long, the old addresses probably belong to something else. */
const SEARCH_MS = 7 * 24 * 3_600_000;
const CALL_TIMEOUT_MS = 2000;
/** Notices and their answers come once a second, and count for this long. */
const NOTICE_LIFETIME_MS = 5000;
/** Enough for a node that starts to connect to its peers. */
const FIND_MAJORITY_MS = 5000;
/** The answer of an old node that goes on serving. */
const SERVING = '{"serving":true}';

const REFUSAL = "This node reaches no majority of its cluster, of which kvorum recover has made a new one.";

export class Fencing implements FenceHandler {
  readonly #context: StartupContext;
  readonly #state: NodeState;
  #isFenced = false;
  /** The successor beside which this node has reached a majority. */
  #outlived: string | null = null;
  /** The first and last of the notices because of which clients are refused. */
  #notices: { readonly first: Millis; readonly last: Millis } | null = null;
  #predecessorSeenAt: Millis = -Infinity;

  constructor(context: StartupContext, state: NodeState) {
    this.#context = context;
    this.#state = state;
  }

  sweep(): void {
    const now = this.#context.clock.now();
    if (now - this.#predecessorSeenAt > NOTICE_LIFETIME_MS) this.#state.livePredecessor = null;
    if (this.#notices !== null && now - this.#notices.last > NOTICE_LIFETIME_MS) this.#resume();
    for (const old of this.#context.catalog().predecessors ?? []) {
      if (this.#context.clock.wall() > old.at + SEARCH_MS) continue;
      for (const address of old.peers) if (!this.#isOwn(address)) this.#tell(old, address);
    }
  }

  /** A node of another cluster has tried to connect. */
  onSought(cluster: string, by: Address): void {
    const old = this.#context.catalog().predecessors?.find((each) => each.cluster === cluster);
    if (old !== undefined) this.#tell(old, by);
  }

  onPeerUp(): void {
    if (this.#notices !== null && this.#reachesMajority()) this.#resume();
  }

  /** Returns the answer. */
  onCall(call: FenceCall): Uint8Array {
    const isMeant = call.cluster === this.#context.identity().cluster && !this.#isFenced;
    if (isMeant && call.type === "fence") this.#fence(call.successor);
    else if (isMeant && this.#state.running !== null) this.#onNotice(call);
    return new TextEncoder().encode(isMeant && this.#outlived === call.successor ? SERVING : "{}");
  }

  #onNotice({ type, successor }: FenceCall): void {
    if (this.#outlived === successor) return;
    if (this.#reachesMajority()) {
      this.#outlived = successor;
      this.#resume();
      this.#context.logger.warn({ successor }, "a recovered copy of this cluster runs beside it: both serve");
      return;
    }
    const now = this.#context.clock.now();
    this.#notices = { first: this.#notices?.first ?? now, last: now };
    this.#state.unrecoverable ??= REFUSAL;
    if (type === "displaced" && now - this.#notices.first >= FIND_MAJORITY_MS) this.#fence(successor);
  }

  #reachesMajority(): boolean {
    const { systemVoters } = this.#context.catalog();
    const voters = systemVoters.length > 0 ? systemVoters : this.#state.identity.members.map(({ id }) => id);
    return 2 * voters.filter((id) => this.#state.running?.context.isUp(id)).length > voters.length;
  }

  #resume(): void {
    this.#notices = null;
    if (this.#state.unrecoverable === REFUSAL) this.#state.unrecoverable = null;
  }

  #fence(successor: string): void {
    this.#isFenced = true;
    const { disk, logger } = this.#context;
    const fence = { why: "replaced", successor } as const;
    writeFence(disk, fence, (error) => {
      if (error !== null)
        logger.error({ problem: error.message }, "could not mark the data directory as fenced");
      this.#context.onFatal(new FencedError(fence));
    });
  }

  #isOwn(address: Address): boolean {
    // The catalog of a recovered node has its old address until it has announced the new one.
    const { identity, running } = this.#state;
    const own = running?.context.options.addresses.peer;
    const others = this.#context.catalog().nodes.filter(({ id }) => id !== identity.node);
    return (
      (own !== undefined && isSameAddress(own, address)) ||
      others.some(({ peer }) => isSameAddress(peer, address))
    );
  }

  #tell({ cluster, peers, fence }: Predecessor, address: Address): void {
    const { transport, clock } = this.#context;
    const notice = peers.some((peer) => this.#isOwn(peer)) ? "displaced" : "recovered";
    const successor = this.#context.identity().cluster!;
    const call: FenceCall = { type: fence === true ? "fence" : notice, cluster, successor };
    transport.call(
      address,
      new TextEncoder().encode(JSON.stringify(call)),
      CALL_TIMEOUT_MS,
      (error, answer) => {
        // Usually nothing listens there; a node that does gets the next call.
        if (error !== null || new TextDecoder().decode(answer) !== SERVING) return;
        this.#predecessorSeenAt = clock.now();
        this.#state.livePredecessor = { cluster, address: formatAddress(address) };
      },
    );
  }
}
