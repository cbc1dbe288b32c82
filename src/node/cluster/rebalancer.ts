/**
 * Carries out the planner's moves, on the node that leads the system group (catalog/planner/SPEC.md). All
 * progress is in the catalog, so the next leader plans anew and goes on from there.
 */
import type { NodeId } from "../../core/ids.ts";
import { majorityOf } from "../../core/in-sync.ts";
import type { Millis } from "../../core/machine.ts";
import type { PlacementCommand } from "../catalog/placement-commands.ts";
import { askForSamePlan, holdersOf, plan, sameHolders, type Targets } from "../catalog/planner/planner.ts";
import { nextSteps } from "../catalog/planner/steps.ts";
import { type Catalog, type CatalogNode, isPlanned } from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";

/** A node counts as back once it has been up for this long, so one that crashes at each start is lost too. */
const STEADY_MS = 10_000;
/** A node that was removed is not expected back, and is given up sooner. */
const REMOVED_LOST_AFTER_MS = 60_000;

interface Absence {
  readonly since: Millis;
  lastMissedAt: Millis;
}

export class Rebalancer {
  readonly #node: NodeContext;
  readonly #isAlive: (node: NodeId) => boolean;
  readonly #absences = new Map<NodeId, Absence>();
  /** Followed to its end unless nodes or keyspaces change: only a whole plan is sure to be an improvement. */
  #plan: { readonly basis: Catalog; readonly targets: Targets } | null = null;
  /** What the last search for steps that found none was based on. */
  #idle: { readonly catalog: Catalog; readonly up: string } | null = null;
  #isProposing = false;

  /** `isAlive`: other nodes vouch for it, whether or not this one reaches it. */
  constructor(node: NodeContext, isAlive: (node: NodeId) => boolean) {
    this.#node = node;
    this.#isAlive = isAlive;
  }

  /** Called periodically on every node. */
  tend(): void {
    const { table, isUp, leadsSystemGroup } = this.#node;
    const { catalog } = table();
    const voters = catalog.systemVoters;
    // A quiesced leader does not notice that it is cut off, and must not take the others for dead.
    if (
      !leadsSystemGroup() ||
      !isPlanned(catalog) ||
      voters.filter(isUp).length < majorityOf(voters.length)
    ) {
      this.#absences.clear();
      this.#plan = null;
      return;
    }
    const misjudged = catalog.nodes.filter((node) => this.#isLost(node) !== (node.lost === true));
    if (this.#isProposing) return;
    if (misjudged[0] === undefined) this.#advance(catalog);
    else this.#report(misjudged[0]);
  }

  #isLost({ id, lost, leaving }: CatalogNode): boolean {
    const { clock, isUp, options } = this.#node;
    const now = clock.now();
    const replaceAfter = options.placement.replaceAfter || Infinity;
    const timeout = leaving ? Math.min(replaceAfter, REMOVED_LOST_AFTER_MS) : replaceAfter;
    const absence = this.#absences.get(id);
    // Only a connection shows that a lost node is back: a restarted node presumes all others alive.
    if (isUp(id) || (!lost && this.#isAlive(id))) {
      if (absence !== undefined && now - absence.lastMissedAt < Math.min(STEADY_MS, timeout))
        return lost === true;
      this.#absences.delete(id);
      return false;
    }
    if (absence === undefined) this.#absences.set(id, { since: now, lastMissedAt: now });
    else absence.lastMissedAt = now;
    return lost === true || (absence !== undefined && now - absence.since >= timeout);
  }

  #report({ id, name, lost }: CatalogNode): void {
    if (lost) this.#node.logger.info({ node: name }, "a lost node is back: it gets its share of replicas");
    else this.#node.logger.warn({ node: name }, "a node has been down for too long: replacing its replicas");
    this.#propose({ type: "node-lost", node: id, lost: !lost });
  }

  #advance(catalog: Catalog): void {
    const { isUp, options, logger } = this.#node;
    const up = catalog.nodes.map(({ id }) => Number(isUp(id))).join("");
    if (this.#plan !== null && this.#idle?.catalog === catalog && this.#idle.up === up) return;
    const targets = this.#targets(catalog);
    const { movesPerNode } = options.placement;
    const steps = targets.size === 0 ? [] : nextSteps(catalog, targets, { isUp, movesPerNode });
    this.#idle = steps.length === 0 ? { catalog, up } : null;
    if (steps.length === 0) return;
    logger.info({ shards: steps.length, first: steps[0] }, "moving replicas");
    this.#propose({ type: "groups-place", steps });
  }

  #targets(catalog: Catalog): Targets {
    if (this.#plan === null || !isStillOpen(this.#plan.basis, this.#plan.targets, catalog))
      this.#plan = { basis: catalog, targets: plan(catalog) };
    return this.#plan.targets;
  }

  /** A failure needs no handling: the next pass finds the same work, unless the command took effect. */
  #propose(command: PlacementCommand): void {
    this.#isProposing = true;
    this.#node.change(command, () => (this.#isProposing = false));
  }
}

/** Whether a plan that was made for `basis` applies to `catalog` too, and was not completed in between. */
function isStillOpen(basis: Catalog, targets: Targets, catalog: Catalog): boolean {
  if (!askForSamePlan(basis, catalog)) return false;
  if (targets.size === 0)
    return basis.groups.every(({ replicas }, at) => replicas === catalog.groups[at]!.replicas);
  return catalog.groups.some((group) => {
    const target = targets.get(group.id);
    return target !== undefined && !sameHolders(target, holdersOf(group));
  });
}
