/**
 * Carries out the planner's moves, on the node that leads the system group (catalog/planner/SPEC.md). All
 * progress is in the catalog, so the next leader plans anew and goes on from there.
 */
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { majorityOf } from "../../core/replication/in-sync.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { SINCE } from "../../core/versions.ts";
import type { CatalogCommand } from "../catalog/command-types.ts";
import { withoutLostHolders } from "../catalog/placement-commands.ts";
import { askForSamePlan, holdersOf, plan, sameHolders, type Targets } from "../catalog/planner/planner.ts";
import { sizesToRecord } from "../catalog/planner/sizes.ts";
import { arrivalsOf, nextSteps, replicaCounts } from "../catalog/planner/steps.ts";
import { votersWithData } from "../catalog/planner/tolerance.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogNode,
  type Fullness,
  isPlanned,
  sameNodes,
} from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";
import { settingAt } from "../settings.ts";
import { recordDownNodes } from "./down-nodes.ts";
import { FullDisks } from "./full-disks.ts";
import { SizeSurvey, type Survey } from "./size-survey.ts";

/** A node counts as back once it has been up for this long, so one that crashes at each start is lost too. */
const STEADY_MS = 10_000;
/** A node that was removed is not expected back, and is given up sooner. */
const REMOVED_LOST_AFTER_MS = 60_000;
/** Allows for a restart, before a node is marked as down, or one that is not worth waiting for is given up. */
const RESTART_MS = 10_000;

export interface Signs {
  /** Other nodes vouch for it, whether or not this one reaches it. */
  isAlive(node: NodeId): boolean;
  /** Its disk has space to spare. */
  hasRoom(node: NodeId): boolean;
}

interface Absence {
  readonly since: Millis;
  lastMissedAt: Millis;
}

export class Rebalancer {
  readonly #node: NodeContext;
  readonly #signs: Signs;
  readonly #absences = new Map<NodeId, Absence>();
  /** The nodes that have not been connected since before any removal. */
  readonly #downUnremoved = new Set<NodeId>();
  readonly #disks = new FullDisks();
  readonly #arrivals = new Arrivals();
  readonly #surveys: SizeSurvey;
  /** The survey and the plan for which the catalog was last found to have the right sizes. */
  #sized: { readonly survey: Survey; readonly targets: Targets } | null = null;
  #counted: { readonly catalog: Catalog; readonly held: ReadonlyMap<NodeId, number> } | null = null;
  /** Followed to its end unless nodes or keyspaces change: only a whole plan is sure to be an improvement. */
  #plan: { readonly basis: Catalog; readonly targets: Targets } | null = null;
  /** The last catalog to which the plan was found to apply. */
  #checked: Catalog | null = null;
  /** What the last search for steps that found none was based on. */
  #idle: { readonly catalog: Catalog; readonly conditions: string } | null = null;
  #isProposing = false;
  #isAsking = false;

  constructor(node: NodeContext, signs: Signs) {
    this.#node = node;
    this.#signs = signs;
    this.#surveys = new SizeSurvey(node, () => {
      if (!node.isStopped()) this.reconcile();
    });
  }

  /** Called periodically on every node. */
  reconcile(): void {
    const { table, isUp, leadsSystemGroup, replicas } = this.#node;
    const { catalog } = table();
    // Not the desired voters, of which some may have died before they got their vote.
    const voters = replicas.ordered(SYSTEM_GROUP)?.configuration.voters ?? [];
    // A quiesced leader does not notice that it is cut off, and must not take the others for dead.
    if (!leadsSystemGroup() || voters.filter(isUp).length < majorityOf(voters.length)) {
      this.#absences.clear();
      this.#downUnremoved.clear();
      this.#disks.clear();
      this.#arrivals.clear();
      this.#plan = null;
      return;
    }
    if (!isPlanned(catalog)) return this.#releaseLostHolders(catalog);
    const misjudged = catalog.nodes.filter((node) => this.#isLost(node) !== (node.lost === true));
    this.#reconcileDownMarks(catalog);
    if (this.#isProposing) return;
    if (misjudged[0] === undefined) this.#advance(catalog);
    else this.#report(misjudged[0]);
  }

  /**
   * A catalog from before the planner knows no lost nodes, and waits for a removed one to hand over its merging
   * shards. One that is gone for good would keep the cluster below the floor.
   */
  #releaseLostHolders(catalog: Catalog): void {
    const gone = catalog.nodes.filter((node) => this.#isLost(node) && node.leaving);
    const { groups } = withoutLostHolders({
      ...catalog,
      nodes: gone.map((node) => ({ ...node, lost: true })),
    });
    const at = groups.findIndex((group, each) => group !== catalog.groups[each]);
    if (at < 0 || this.#isProposing) return;
    const node = catalog.groups[at]!.settled.find((id) => !groups[at]!.settled.includes(id))!;
    this.#propose({ type: "group-held", group: groups[at]!.id, node, held: false });
  }

  #reconcileDownMarks({ nodes }: Catalog): void {
    const { clock, isUp } = this.#node;
    const isOutdated = ({ id, down }: CatalogNode): boolean =>
      down ? isUp(id) : !isUp(id) && clock.now() - (this.#absences.get(id)?.since ?? Infinity) >= RESTART_MS;
    if (this.#isAsking || !nodes.some(isOutdated)) return;
    this.#isAsking = true;
    recordDownNodes(this.#node, () => (this.#isAsking = false));
  }

  #isLost({ id, lost, leaving, maintenance, mesh }: CatalogNode): boolean {
    const { clock, isUp, table } = this.#node;
    const now = clock.now();
    const replaceAfter = settingAt(this.#node, "placement.replaceAfter") || Infinity;
    if (isUp(id)) this.#downUnremoved.delete(id);
    else if (!leaving) this.#downUnremoved.add(id);
    if (maintenance && !leaving) {
      this.#absences.delete(id);
      return false;
    }
    const grace = this.#downUnremoved.has(id) ? RESTART_MS : REMOVED_LOST_AFTER_MS;
    const timeout = leaving ? Math.min(replaceAfter, grace) : replaceAfter;
    const absence = this.#absences.get(id);
    // Only a connection shows that a lost node is back: a restarted node presumes all others alive.
    if (isUp(id) || (!lost && this.#signs.isAlive(id))) {
      if (absence !== undefined && now - absence.lastMissedAt < Math.min(STEADY_MS, timeout))
        return lost === true;
      this.#absences.delete(id);
      return false;
    }
    if (absence === undefined) this.#absences.set(id, { since: now, lastMissedAt: now });
    else absence.lastMissedAt = now;
    const absentFor = now - (absence?.since ?? Infinity);
    if (lost === true || absentFor >= timeout) return true;
    // Waiting saves copies. Without any, it would only leave a dead voter in the system group.
    const hasData = (group: CatalogGroup): boolean =>
      [...votersWithData(group), ...(group.readers ?? [])].includes(id);
    return (
      timeout < Infinity &&
      absentFor >= RESTART_MS &&
      mesh !== "proxy" &&
      !table().catalog.groups.some(hasData)
    );
  }

  #report({ id, name, lost }: CatalogNode): void {
    if (lost) this.#node.logger.info({ node: name }, "a lost node is back: it gets its share of replicas");
    else this.#node.logger.warn({ node: name }, "a node has been down for too long: replacing its replicas");
    this.#propose({ type: "node-lost", node: id, lost: !lost });
  }

  #advance(catalog: Catalog): void {
    const { clock, isUp, table, logger } = this.#node;
    const { hasRoom } = this.#signs;
    const arrivals = this.#arrivals;
    arrivals.observe(catalog, clock.now());
    const targets = this.#targets(catalog);
    if (this.#reportsRoom(catalog, targets.size + arrivals.size > 0)) return;
    if (targets.size === 0 && !catalog.sizes && !this.#surveys.hasPressure) return;
    // Removals also run below the floor, where an earlier release may have to read the catalog again.
    const knowsSizes = table().clusterVersion >= SINCE.sizes;
    if ((knowsSizes && !this.#hasCurrentSizes(catalog, targets)) || targets.size === 0) return;
    const hasReported = (node: NodeId): boolean => this.#sized?.survey.reported.has(node) ?? true;
    const isAwaited = (node: NodeId): boolean =>
      isUp(node) && !hasReported(node) && !this.#sized!.survey.silent.has(node);
    const states = catalog.nodes.map(
      ({ id }) => Number(isUp(id)) + 2 * Number(hasRoom(id)) + 4 * Number(isAwaited(id)),
    );
    const conditions = `${states.join("")} ${arrivals.overdueCount}`;
    if (this.#idle?.catalog === catalog && this.#idle.conditions === conditions) return;
    const steps = nextSteps(catalog, targets, {
      isUp,
      hasRoom,
      isMeasured: ({ settled }, node) =>
        !isAwaited(node) && (settled.some(hasReported) || !settled.some(isAwaited)),
      isOverdue: (group, node) => arrivals.isOverdue(group, node),
      movesPerNode: settingAt(this.#node, "placement.movesPerNode"),
      maxShards: settingAt(this.#node, "limits.maxShards"),
    });
    this.#idle = steps.length === 0 ? { catalog, conditions } : null;
    if (steps.length === 0) return;
    logger.info({ shards: steps.length, first: steps[0] }, "moving replicas");
    this.#propose({ type: "groups-place", steps });
  }

  /** False: the plan has to wait, as sizes are being measured or recorded. */
  #hasCurrentSizes(catalog: Catalog, targets: Targets): boolean {
    const survey = this.#surveys.latest();
    if (survey === null) return false;
    if (this.#sized?.survey === survey && this.#sized.targets === targets) return true;
    const sizes = sizesToRecord(catalog, targets, survey.sizes);
    if (sizes !== (catalog.sizes ?? null)) {
      this.#propose({ type: "sizes-record", sizes });
      return false;
    }
    this.#sized = { survey, targets };
    return true;
  }

  /** Proposes to correct one node's mark, if that is due. Nodes are marked as full only while replicas move. */
  #reportsRoom(catalog: Catalog, isMoving: boolean): boolean {
    for (const node of catalog.nodes) {
      if (!isMoving && node.full === undefined) {
        this.#disks.forget(node.id);
        continue;
      }
      const full = this.#fullnessOf(node, catalog);
      if (full === (node.full ?? null)) continue;
      const { logger } = this.#node;
      if (full === null) logger.info({ node: node.name }, "a node has room for replicas again");
      else logger.warn({ node: node.name, full }, "a node is full: replicas go to others where they can");
      this.#propose({ type: "node-full", node: node.id, full });
      return true;
    }
    return false;
  }

  #fullnessOf({ id, full }: CatalogNode, catalog: Catalog): Fullness | null {
    const now = this.#node.clock.now();
    // A new leader does not know for how long a marked node has had room.
    if (!this.#signs.hasRoom(id) || (full === "disk" && !this.#disks.knows(id))) this.#disks.note(id, now);
    if (this.#disks.isAvoided(id, now)) return "disk";
    if (this.#counted?.catalog !== catalog) this.#counted = { catalog, held: replicaCounts(catalog) };
    return (this.#counted.held.get(id) ?? 0) >= settingAt(this.#node, "limits.maxShards") ? "shards" : null;
  }

  #targets(catalog: Catalog): Targets {
    if (this.#plan !== null && this.#checked === catalog) return this.#plan.targets;
    this.#checked = catalog;
    if (this.#plan === null || !isStillOpen(this.#plan.basis, this.#plan.targets, catalog)) {
      this.#plan = { basis: catalog, targets: plan(catalog) };
      this.#idle = null;
    }
    return this.#plan.targets;
  }

  /** A failure needs no handling: the next pass finds the same work, unless the command took effect. */
  #propose(command: CatalogCommand): void {
    this.#isProposing = true;
    this.#node.change(command, () => (this.#isProposing = false));
  }
}

/** Whether a plan that was made for `basis` applies to `catalog` too, and was not completed in between. */
function isStillOpen(basis: Catalog, targets: Targets, catalog: Catalog): boolean {
  if (!askForSamePlan(basis, catalog)) return false;
  // Once its moves have ended, their sources have room that the plan did not count on.
  const isAtRest = (): boolean =>
    catalog.groups.every(({ replicas, settled }) => sameNodes(replicas, settled));
  if (catalog.sizes && basis.groups !== catalog.groups && isAtRest()) return false;
  if (targets.size === 0)
    return basis.groups.every(({ replicas }, at) => replicas === catalog.groups[at]!.replicas);
  return catalog.groups.some((group) => {
    const target = targets.get(group.id);
    return target !== undefined && !sameHolders(target, holdersOf(group));
  });
}

/** A large shard takes longer too. That is harmless: its destination still gets no more copies at a time. */
const OVERDUE_MS = 30_000;

const keyOf = (group: GroupId, node: NodeId): string => `${group} ${node}`;

/** Times the copies that are under way, since the catalog does not tell a stalled one from one that goes on. */
class Arrivals {
  #since = new Map<string, Millis>();
  #catalog: Catalog | null = null;
  #now: Millis = 0;

  get size(): number {
    return this.#since.size;
  }

  get overdueCount(): number {
    return [...this.#since.values()].filter((since) => this.#now - since >= OVERDUE_MS).length;
  }

  isOverdue(group: GroupId, node: NodeId): boolean {
    return this.#now - (this.#since.get(keyOf(group, node)) ?? this.#now) >= OVERDUE_MS;
  }

  observe(catalog: Catalog, now: Millis): void {
    this.#now = now;
    if (catalog === this.#catalog) return;
    this.#catalog = catalog;
    const keys = catalog.groups.flatMap((group) => arrivalsOf(group).map((node) => keyOf(group.id, node)));
    this.#since = new Map(keys.map((key) => [key, this.#since.get(key) ?? now]));
  }

  clear(): void {
    this.#since.clear();
    this.#catalog = null;
  }
}
