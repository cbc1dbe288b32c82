/**
 * Finds out that this node has been removed or replaced. The members stop talking to a node as they forget
 * it, so its own catalog may never say so. With `rejoins`, a node that was started after its removal began sets
 * its directory aside and joins as a new member. That takes proof of the removal: members that have returned to
 * old snapshots do not know the node either, and its directory may then have the only copy of later writes.
 */
import type { NodeId } from "../../core/ids.ts";
import { SINCE } from "../../core/versions.ts";
import type { Address } from "../../core/world.ts";
import { type Formation, type KnownMembers, othersOf } from "../cluster/formation.ts";
import type { Healing } from "../cluster/healing.ts";
import type { StartupContext } from "../cluster/startup-context.ts";
import type { NodeOptions } from "../options.ts";
import type { NodeState } from "../running/node-state.ts";
import type { Running } from "../running/running.ts";

export class Removal {
  readonly #context: StartupContext;
  readonly #state: NodeState;
  readonly #options: NodeOptions;
  readonly #formation: Formation;
  readonly #healing: Healing;
  /** The id with which this process has started. Under any other, it has joined by itself. */
  readonly #firstId: NodeId | null;
  /** This process has run as a member that was not leaving. Its removal is then meant to last. */
  #wasStaying = false;
  #isAsking = false;

  constructor(
    context: StartupContext,
    state: NodeState,
    options: NodeOptions,
    formation: Formation,
    healing: Healing,
  ) {
    this.#context = context;
    this.#state = state;
    this.#options = options;
    this.#formation = formation;
    this.#healing = healing;
    this.#firstId = state.identity.node;
  }

  sweep(running: Running): void {
    const { identity, catalogCurrent, isRemoved } = this.#state;
    const members = running.newestMembers();
    const own = members.find(({ id }) => id === identity.node);
    if (identity.node !== this.#firstId || (catalogCurrent && own?.leaving === false))
      this.#wasStaying = true;
    if (own !== undefined || isRemoved || this.#isAsking) return;
    this.#isAsking = true;
    const witnesses: Address[] = [];
    let isReplaced = false;
    const hear = (known: KnownMembers, from: Address): void => {
      if (known.cluster !== identity.cluster || known.members.some(({ id }) => id === identity.node)) return;
      witnesses.push(from);
      isReplaced ||= known.members.some(({ name }) => name === identity.name);
    };
    this.#formation.askMembers(othersOf({ ...identity, members }, this.#options), hear, () =>
      // A list may be from before this node joined. Holdings are told only after a linearizable read.
      this.#formation.askHoldings(witnesses, ({ answers, expelled, isRemovalRecorded }) => {
        this.#isAsking = false;
        if (expelled === null || answers.length > 0) return;
        if (running !== this.#state.running || this.#state.isDamaged) return;
        if (isReplaced || isRemovalRecorded || this.#hasLeftUnrecorded(running))
          this.#onRemoved(witnesses, isReplaced);
        else this.#onUnknown();
      }),
    );
  }

  /** Whether the node's own catalog shows its removal, from a cluster that was too old to record it. */
  #hasLeftUnrecorded({ context }: Running): boolean {
    const { catalog, clusterVersion } = context.table();
    const isStaying = catalog.nodes.some(({ id, leaving }) => id === context.self && !leaving);
    return clusterVersion < SINCE.removedNodes && context.self < catalog.nextNode && !isStaying;
  }

  #onUnknown(): void {
    this.#state.isRemoved = true;
    this.#context.logger.warn(
      {},
      "this node is no member, and the cluster has no record of its removal: " +
        "its directory may have writes that the others have lost. " +
        "To join again, start it with an empty directory and --join",
    );
  }

  #onRemoved(members: readonly Address[], isReplaced: boolean): void {
    const { logger } = this.#context;
    if (this.#options.rejoins !== true || this.#wasStaying || isReplaced) {
      this.#state.isRemoved = true;
      const fate = isReplaced ? "replaced by another of its name" : "removed from the cluster";
      logger.warn(
        {},
        `this node was ${fate}: stop it. To join again, start it with an empty directory and --join`,
      );
      return;
    }
    logger.warn({}, "the data directory is that of a removed node: joining again as a new member");
    this.#context.waitingFor("the cluster to take this node back");
    this.#healing.discard(this.#state.identity, "it had been removed from the cluster", members, (empty) =>
      this.#formation.start(empty),
    );
  }
}
