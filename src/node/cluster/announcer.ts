/** Keeps the catalog's entry for this node true: its addresses, and the version it has committed to. */
import { committedVersion } from "../catalog/state.ts";
import type { NodeState } from "../node-state.ts";
import type { Running } from "../running.ts";
import { announcement } from "./announcement.ts";
import type { Identity } from "./formation.ts";
import { laggards } from "./upgrade.ts";

interface AnnouncerHost {
  isDamaged(): boolean;
  /** Adds to the stored identity, unless the disk is full. */
  note(news: Pick<Identity, "peerVersion">, done: () => void): void;
}

export class Announcer {
  readonly #state: Readonly<NodeState>;
  readonly #host: AnnouncerHost;
  #isCommitting = false;

  constructor(state: Readonly<NodeState>, host: AnnouncerHost) {
    this.#state = state;
    this.#host = host;
  }

  /** Steps 1 and 2 of `upgrade.ts`. */
  commitToVersion(running: Running): void {
    const peerVersion = committedVersion(running.host.options.addresses);
    if (
      committedVersion(this.#state.identity) >= peerVersion ||
      this.#isCommitting ||
      !this.#state.catalogCurrent
    )
      return;
    // Healing writes the identity too.
    if (this.#state.closing || this.#host.isDamaged() || this.#state.identity.damaged !== undefined) return;
    if (laggards(this.#state.table.catalog, peerVersion, (node) => running.versionOf(node)).length > 0)
      return;
    this.#isCommitting = true;
    this.#host.note({ peerVersion }, () => {
      this.#isCommitting = false;
      if (this.#state.identity.peerVersion !== peerVersion) return;
      running.host.world.log.info(
        { peerVersion },
        "all nodes are upgraded: older versions refuse this data directory from now on",
      );
      this.announceAddresses(running);
    });
  }

  /** This node has other addresses, or another version, than the catalog knows: tell everybody. */
  announceAddresses(running: Running): void {
    const { node } = running.identity;
    const known = this.#state.table.catalog.nodes.find((candidate) => candidate.id === node);
    if (known === undefined || this.#state.closing || running !== this.#state.running) return;
    const addresses = announcement(known, running.host.options.addresses, this.#state.identity);
    if (addresses === null) return;
    running.administration.change({ type: "node-update", node, addresses }, (result) => {
      if (!result.ok) running.host.world.clock.setTimer(1000, () => this.announceAddresses(running));
    });
  }
}
