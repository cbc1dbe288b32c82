/**
 * A node's replicas of a keyspace's shadow (SPEC.md). The first holder of each shard copies; the others wait
 * until they have what it has.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Finding } from "../../catalog/migration.ts";
import { shadowOf } from "../../catalog/shadow.ts";
import type { CatalogGroup } from "../../catalog/state.ts";
import type { MergingReplica } from "../../replicas/merging/merging-replica.ts";
import type { ShardApplier } from "../../replicas/shard-applier.ts";
import type { MigrationContext } from "./context.ts";
import { ShadowCopier } from "./copier.ts";

/** The limit per node: each scan adds a page of keys to an event-loop turn, which delays clients. */
const MAX_CONCURRENT_SCANS = 2;

const rootOf = ({ state }: MergingReplica): string =>
  `${state.summary.tree.root.high}.${state.summary.tree.root.low} `;

const contextOf = ({ state }: MergingReplica): string => binaryString(state.summary.context());

export class Shadows {
  readonly #context: MigrationContext;
  /** By the group of the shadow. */
  readonly #copiers = new Map<GroupId, ShadowCopier>();

  constructor(context: MigrationContext) {
    this.#context = context;
  }

  get copiedKeys(): number {
    return [...this.#copiers.values()].reduce((sum, { copied }) => sum + copied, 0);
  }

  /** Goes on copying, and returns what there is to report. `seal`: its step; null while catching up. */
  copy(own: readonly CatalogGroup[], seal: number | null): Finding | null {
    if (own.some((group) => this.#shadowOf(group).founders.join() !== group.replicas.join()))
      return { is: "impossible", reason: "its replicas have moved to other nodes" };
    const groups = own.filter(({ replicas }) => replicas[0] === this.#context.self);
    const marks: Record<GroupId, string> = {};
    let scanning = 0;
    for (const group of groups) {
      const source = this.#context.replicas.get(group.id);
      const target = this.#targetOf(group);
      if (source?.kind !== "ordered" || source.era !== (group.era?.number ?? 0) || target === null) continue;
      let copier = this.#copiers.get(target.group);
      if (copier?.source !== source) {
        // An earlier process may have reported already, and then clients may be writing to the shadow.
        if (seal !== null) return { is: "stuck", reason: "a node that copies has restarted" };
        if (scanning >= MAX_CONCURRENT_SCANS) continue;
        copier?.stop();
        copier = new ShadowCopier(this.#context, group.keyspace, source, target);
        this.#copiers.set(target.group, copier);
      }
      copier.advance();
      if (copier.isScanning) scanning++;
      if (copier.problem !== null) return { is: "impossible", reason: copier.problem };
      // The other holders rely on the copier's report, and would seal.
      if (copier.isScanning && (seal !== null || group.copied !== undefined))
        return { is: "stuck", reason: "a copy had to begin again" };
      if (target.state.busy) continue;
      if (seal === null) {
        if (copier.isNear) marks[group.id] = contextOf(target);
      } else if (source.sealedBy === seal) {
        if ((source.applier as ShardApplier).transactions.size > 0)
          return { is: "stuck", reason: "transactions over several shards are still in use" };
        if ((source.applier as ShardApplier).hasOffers)
          return { is: "stuck", reason: "blocking pops are still in use" };
        if (copier.isExact) marks[group.id] = rootOf(target) + contextOf(target);
      }
    }
    return groups.length > 0 && groups.every(({ id }) => id in marks) ? { is: "copied", marks } : null;
  }

  /** True: the replica here has what the copier's had when it reported. Otherwise it asks for that. */
  catchUp(group: CatalogGroup, isSealed: boolean): boolean {
    const target = this.#targetOf(group);
    const { copied, replicas } = group;
    if (target === null || copied === undefined || target.state.busy) return false;
    if (this.#copiers.get(target.group)?.isNear === false) return false;
    // Removals leave no trace in a context, but roots are equal only while nobody writes.
    const root = isSealed ? rootOf(target) : "";
    if (copied.startsWith(root) && target.state.summary.covers(binaryBytes(copied.slice(root.length))))
      return true;
    // Rumors get lost, and none carries a large value.
    if (target.appliedIndex === target.machine.lastIndex) target.exchangeWith(replicas[0]!);
    return false;
  }

  /** Stops the copiers whose shadow has been promoted or dropped. */
  prune(): void {
    for (const [id, copier] of this.#copiers) {
      if (this.#context.table().isShadow(id)) continue;
      copier.stop();
      this.#copiers.delete(id);
    }
  }

  #shadowOf({ keyspace, shard }: CatalogGroup): CatalogGroup {
    const table = this.#context.table();
    return table.group(table.keyspace(shadowOf(keyspace))!.groups[shard]!)!;
  }

  #targetOf(group: CatalogGroup): MergingReplica | null {
    const replica = this.#context.replicas.get(this.#shadowOf(group).id);
    return replica?.kind === "merging" && replica.isReady ? replica : null;
  }
}
