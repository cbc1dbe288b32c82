/** Accounts for the bytes on each node while a plan is made. */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { fits } from "./fit.ts";
import type { Catalog, CatalogGroup, Sizes } from "../state.ts";
import type { Host } from "./hosts.ts";

/** Shares of a node's capacity. The gap between the first two keeps a shed replica from coming back. */
export const FILL_UP_TO = 0.8;
export const SHED_ABOVE = 0.9;
/** For a copy that a shard needs. The rest allows for the error of the estimates. */
const MAX_FILL = 0.95;

const UNLIMITED: Sizes = { shards: {}, capacities: {} };

/** The nodes that have the group's data, or are getting it. */
export const copiesOf = ({
  replicas,
  settled,
  readers = [],
}: Pick<CatalogGroup, "replicas" | "settled" | "readers">): NodeId[] => [
  ...new Set([...replicas, ...settled, ...readers]),
];

export function bytesByNode(
  groups: readonly CatalogGroup[],
  { shards }: Sizes,
  holdersOf: (group: CatalogGroup) => Iterable<NodeId>,
): Map<NodeId, number> {
  const sums = new Map<NodeId, number>();
  for (const group of groups) {
    const bytes = shards[group.id] ?? 0;
    if (bytes > 0) for (const node of holdersOf(group)) sums.set(node, (sums.get(node) ?? 0) + bytes);
  }
  return sums;
}

/** A shard in a plan. */
interface Placed {
  readonly id: GroupId;
  readonly copies: readonly NodeId[];
  readonly voters: readonly Host[];
  readonly readers: readonly Host[];
}

/** A copy that the plan moves away still counts, so the plan's steps fit in any order. */
export class Room {
  readonly #sizes: Sizes;
  readonly #used: Map<NodeId, number>;
  /** The copies that exist only in the plan, and fit. */
  readonly #reserved = new Map<GroupId, readonly Host[]>();

  constructor({ groups, sizes }: Pick<Catalog, "groups" | "sizes">) {
    this.#sizes = sizes ?? UNLIMITED;
    this.#used = bytesByNode(groups, this.#sizes, copiesOf);
  }

  sizeOf({ id }: Placed): number {
    return this.#sizes.shards[id] ?? 0;
  }

  /** The bytes above which the node sheds replicas; negative below that. */
  excessOf(host: Host): number {
    return (this.#used.get(host.id) ?? 0) - SHED_ABOVE * this.#capacityOf(host);
  }

  /** Whether the node can take a copy that the shard needs. */
  fits(shard: Placed, host: Host): boolean {
    return this.#addedBy(shard, host) === 0 || this.#staysWithin(MAX_FILL, shard, host);
  }

  /** Whether the node may get a copy that could as well be elsewhere. */
  fitsEasily(shard: Placed, host: Host): boolean {
    return !host.maintenance && !host.down && this.#staysWithin(FILL_UP_TO, shard, host);
  }

  /** Call after each change of the shard's holders. */
  reserve(shard: Placed): void {
    const bytes = this.sizeOf(shard);
    if (bytes === 0) return;
    for (const { id } of this.#reserved.get(shard.id) ?? []) this.#used.set(id, this.#used.get(id)! - bytes);
    this.#reserved.delete(shard.id);
    const fitting = this.unreserved(shard).filter((host) => this.fits(shard, host));
    for (const { id } of fitting) this.#used.set(id, (this.#used.get(id) ?? 0) + bytes);
    this.#reserved.set(shard.id, fitting);
  }

  /** The shard's holders that have neither a copy nor room for one. */
  unreserved(shard: Placed): Host[] {
    return [...shard.voters, ...shard.readers].filter((host) => this.#addedBy(shard, host) > 0);
  }

  #addedBy(shard: Placed, host: Host): number {
    const bytes = this.sizeOf(shard);
    return bytes === 0 || shard.copies.includes(host.id) || this.#reserved.get(shard.id)?.includes(host)
      ? 0
      : bytes;
  }

  #staysWithin(share: number, shard: Placed, host: Host): boolean {
    if (this.#sizes === UNLIMITED) return true;
    return fits(this.#addedBy(shard, host), share * this.#capacityOf(host) - (this.#used.get(host.id) ?? 0));
  }

  #capacityOf({ id }: Host): number {
    return this.#sizes.capacities[id] ?? Infinity;
  }
}
