/**
 * Keeps a node's identity and the catalog in step: its addresses, the version it has committed to, and
 * whether there are users.
 */
import { committedVersion, isPlanned, type NodeAddresses } from "../catalog/state.ts";
import type { Identity } from "../cluster/identity.ts";
import type { NodeState } from "../running/node-state.ts";
import type { Running } from "../running/running.ts";

/** Adds to the stored identity, unless the disk is full. */
type Note = (news: Pick<Identity, "peerVersion" | "hasUsers">, done: () => void) => void;

export class Announcer {
  readonly #state: Readonly<NodeState>;
  readonly #note: Note;
  #isNoting = false;

  constructor(state: Readonly<NodeState>, note: Note) {
    this.#state = state;
    this.#note = note;
  }

  get #mayNote(): boolean {
    const { catalogCurrent, closing, identity, isDamaged } = this.#state;
    // Healing writes the identity too.
    const isHealing = isDamaged || identity.damaged !== undefined;
    return catalogCurrent && !closing && !isHealing && !this.#isNoting;
  }

  /** Recorded permanently, since the last administrator cannot be deleted. */
  noteUsers(): void {
    const { identity, table } = this.#state;
    if (identity.hasUsers === true || table.catalog.users.length === 0 || !this.#mayNote) return;
    this.#isNoting = true;
    this.#note({ hasUsers: true }, () => (this.#isNoting = false));
  }

  /** Steps 1 and 2 of `node/catalog/upgrade.ts`. */
  commitToVersion(running: Running): void {
    const peerVersion = committedVersion(running.context.options.addresses);
    if (running !== this.#state.running || !this.#mayNote) return;
    const { upgrades } = running.administration;
    const again = (): void => this.commitToVersion(running);
    upgrades.endHoldBelowFloor(again);
    if (committedVersion(this.#state.identity) >= peerVersion || !upgrades.prepareCommit(again)) return;
    this.#isNoting = true;
    this.#note({ peerVersion }, () => {
      this.#isNoting = false;
      if (this.#state.identity.peerVersion !== peerVersion) return;
      running.context.logger.info(
        { peerVersion },
        "all nodes are upgraded: older versions refuse this data directory from now on",
      );
      this.announceAddresses(running);
    });
  }

  /** Updates the catalog if it has outdated addresses or an outdated version for this node. */
  announceAddresses(running: Running): void {
    const { node } = running.identity;
    const known = this.#state.table.catalog.nodes.find((candidate) => candidate.id === node);
    if (known === undefined || this.#state.closing || running !== this.#state.running) return;
    const addresses = announcement(
      known,
      running.context.options.addresses,
      this.#state.identity,
      isPlanned(this.#state.table.catalog),
    );
    if (addresses === null) return;
    running.administration.change({ type: "node-update", node, addresses }, (result) => {
      if (!result.ok) running.context.clock.setTimer(1000, () => this.announceAddresses(running));
    });
  }
}

const placesOf = ({ peer, resp, http, cluster, zone, region, weight, mesh }: NodeAddresses): string =>
  JSON.stringify({ peer, resp, http, cluster, zone, region, weight, mesh });

/**
 * Decides what a node has to tell the catalog about its own addresses and version. The update that the
 * catalog needs about this node, or null if nothing changed. The version is the one it has committed to, not
 * the one it runs.
 */
function announcement(
  known: NodeAddresses,
  { peerVersion: _running, ...places }: NodeAddresses,
  committed: Pick<NodeAddresses, "peerVersion">,
  isPlanned = true,
): NodeAddresses | null {
  const { peerVersion } = committed;
  const addresses: NodeAddresses = {
    // Spelled out, as the catalog keeps a mesh that an update leaves out.
    ...(known.mesh === undefined ? {} : { mesh: "full" }),
    // Until the planner begins, the catalog keeps these too, and the update would be repeated for ever.
    ...(!isPlanned && known.region !== undefined && { region: known.region }),
    ...(!isPlanned && known.weight !== undefined && { weight: known.weight }),
    ...places,
    ...(peerVersion === undefined ? {} : { peerVersion }),
  };
  const isThere = placesOf(known) === placesOf(addresses);
  return isThere && committedVersion(known) >= committedVersion(committed) ? null : addresses;
}
