/** A node's part in holding and finishing an upgrade (SPEC.md). */
import type { AdminResult } from "../../../api/admin.ts";
import type { UpgradeRequest, UpgradeStatus } from "../../../api/upgrade.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { CatalogCommand } from "../../catalog/command-types.ts";
import { floorOf } from "../../catalog/floor.ts";
import { hasBegunToFinish, isHeld, mustHold } from "../../catalog/hold.ts";
import type { CatalogResult } from "../../catalog/refusal.ts";
import { type Catalog, clusterVersion, committedVersion, type UpgradeFields } from "../../catalog/state.ts";
import { outdatedNodes, whyOutdated } from "../../catalog/upgrade.ts";
import type { NodeContext } from "../../context.ts";

type Answer = (result: AdminResult) => void;

interface CatalogAccess {
  change(command: CatalogCommand, done: (result: CatalogResult) => void): void;
  withCurrent(fail: Answer, use: (catalog: Catalog) => void): void;
}

const TOO_LATE: AdminResult = {
  ok: false,
  code: "contradiction",
  message:
    "It is too late to hold this upgrade: all nodes have run the new version, and are committing to it.",
};

export class Upgrades {
  readonly #node: NodeContext;
  readonly #access: CatalogAccess;
  readonly #version: number;
  #isWriting = false;

  constructor(node: NodeContext, access: CatalogAccess) {
    this.#node = node;
    this.#access = access;
    this.#version = committedVersion(node.options.addresses);
  }

  status(): UpgradeStatus {
    const { catalog, clusterVersion: version } = this.#node.table();
    return {
      state: this.#state(catalog),
      clusterVersion: version,
      nodeVersion: this.#version,
      waitsFor: outdatedNodes(catalog, this.#version, this.#node.versionOf).map(({ name }) => name),
      committed: catalog.nodes.filter((node) => committedVersion(node) > version).map(({ name }) => name),
    };
  }

  #state(catalog: Catalog): UpgradeStatus["state"] {
    if (clusterVersion(catalog) >= this.#version) return isHeld(catalog) ? "next-held" : "none";
    if (isHeld(catalog) && !this.#node.isBelowFloor()) return "held";
    return hasBegunToFinish(catalog) ? "finishing" : "mixed";
  }

  /** Returns whether this node may commit now. If its entry has to change first, calls `again` after that. */
  prepareCommit(again: () => void): boolean {
    const { self, options, table, versionOf, isBelowFloor } = this.#node;
    const { catalog, clusterVersion: version } = table();
    const own = catalog.nodes.find(({ id }) => id === self);
    if (own === undefined || this.#isWriting) return false;
    // The entry is ahead of a directory that was put back from a copy.
    if (committedVersion(own) >= this.#version) return true;
    if (mustHold(catalog, options.holdUpgrade)) {
      if (own.heldAt !== version && !isBelowFloor()) this.#writeOwn({ heldAt: version }, again);
    } else if (outdatedNodes(catalog, this.#version, versionOf).length === 0) {
      if (own.committing === this.#version) return true;
      this.#writeOwn({ committing: this.#version }, again);
    }
    return false;
  }

  /** U7. Until all members can commit, the hold stays, so that it still stands if this node goes back. */
  endHoldBelowFloor(ended: () => void): void {
    const { logger, table, options, versionOf, isBelowFloor } = this.#node;
    const { catalog, clusterVersion: heldAt } = table();
    const finishTo = floorOf(options);
    if (!isBelowFloor() || this.#isWriting || catalog.version === 0) return;
    if (!mustHold(catalog, options.holdUpgrade) || outdatedNodes(catalog, finishTo, versionOf).length > 0)
      return;
    this.#writeOwn({ finishTo }, () => {
      logger.warn(
        { heldAt },
        "the hold of the upgrade has ended: this release cannot serve at that cluster version",
      );
      ended();
    });
  }

  /** After a failure, the next sweep tries again. */
  #writeOwn(fields: UpgradeFields, written: () => void): void {
    this.#isWriting = true;
    const end = (): void => void (this.#isWriting = false);
    this.#write([this.#node.self], fields, end, () => {
      end();
      written();
    });
  }

  execute({ type }: UpgradeRequest, done: Answer): void {
    this.#access.withCurrent(done, (catalog) =>
      type === "upgrade-hold" ? this.#hold(catalog, done) : this.#finish(catalog, done),
    );
  }

  #hold(before: Catalog, done: Answer): void {
    if (!mustHold(before, true)) return done(TOO_LATE);
    const heldAt = clusterVersion(before);
    const lacking = before.nodes.filter((node) => node.heldAt !== heldAt).map(({ id }) => id);
    this.#write(lacking, { heldAt }, done, (after) => {
      const which = heldAt < this.#version ? "the upgrade" : "the next upgrade";
      if (isHeld(after) && (isHeld(before) || !hasBegunToFinish(after)))
        done({ ok: true, detail: `${which} is held at cluster version ${heldAt}` });
      else this.#write([this.#node.self], { finishTo: heldAt + 1 }, done, () => done(TOO_LATE));
    });
  }

  #finish(catalog: Catalog, done: Answer): void {
    const version = clusterVersion(catalog);
    if (version >= this.#version) {
      const holding = catalog.nodes.filter(({ heldAt }) => heldAt === version).map(({ id }) => id);
      const detail =
        holding.length > 0
          ? "the next upgrade is no longer held"
          : "no upgrade of the cluster version is under way";
      return this.#write(holding, { heldAt: 0 }, done, () => done({ ok: true, detail }));
    }
    const reasons = whyOutdated(catalog, this.#version, this.#node.versionOf);
    if (reasons !== null)
      return done({ ok: false, code: "upgrade-pending", message: `The upgrade cannot finish: ${reasons}.` });
    this.#write([this.#node.self], { finishTo: this.#version }, done, () =>
      done({ ok: true, detail: `the nodes commit to cluster version ${this.#version}` }),
    );
  }

  /** Sets fields of these nodes' entries, and goes on with a catalog that has them. */
  #write(
    ids: readonly NodeId[],
    fields: UpgradeFields,
    fail: Answer,
    next: (catalog: Catalog) => void,
  ): void {
    const { self, options, table } = this.#node;
    const { catalog } = table();
    const [entry, ...others] = catalog.nodes.filter(({ id }) => ids.includes(id));
    if (entry === undefined) return next(catalog);
    // An update deletes these four unless it repeats them. This node may just be announcing new ones.
    const { zone, cluster, region, weight } = entry.id === self ? options.addresses : entry;
    const addresses = {
      ...(zone !== undefined && { zone }),
      ...(cluster !== undefined && { cluster }),
      ...(region !== undefined && { region }),
      ...(weight !== undefined && { weight }),
      ...fields,
    };
    const rest = others.map(({ id }) => id);
    this.#access.change({ type: "node-update", node: entry.id, addresses }, (result) => {
      if (result.ok) this.#access.withCurrent(fail, () => this.#write(rest, fields, fail, next));
      else fail(result);
    });
  }
}
