/**
 * Restricts a client to a subset of nodes, or prefers those of its zone and region: docs/operating/regions.md.
 *
 * A node that fails a call is *shunned* until it answers a probe, so that no call waits for a zone that is
 * down. Calls bypass a node that the cluster has found slow, but only for one that has answered this client: the slow
 * one may be the only one that it can reach.
 */
import type { ClientRequest, FasterNodes, Topology } from "../../api/transport.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import { subsetOrder } from "../../core/placement/subsets.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { type Mesh, MESHES } from "../../core/replication/mesh.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Lane, Call } from "./lane.ts";

export interface ReachOptions {
  /**
   * - `full` (default): connects to whichever node has the key.
   * - `subset`: connects to a few nodes, which forward requests.
   * - `proxy`: connects to a few proxy nodes.
   */
  readonly mesh?: Mesh | undefined;
  /** The number of nodes in the subset. Default 3. */
  readonly subsetSize?: number | undefined;
  /**
   * Selects the subset. Consecutive indexes, such as pod ordinals, load the nodes evenly. Default: random.
   */
  readonly clientIndex?: number | undefined;
  /**
   * The preferred zone for requests that any replica can answer. Default: that of the first node to answer;
   * null: none.
   */
  readonly zone?: string | null | undefined;
  /** The preferred region, where the zone has no replica. Its default and null are as for `zone`. */
  readonly region?: string | null | undefined;
}

const INDEXES = 2 ** 32;
const NONE: readonly NodeId[] = [];

/** The node is down, or cut off from the others. */
const SHUNNED_FOR: readonly (ErrorCode | null)[] = [
  "unreachable",
  "unknown",
  "timeout",
  "closing",
  "no-leader",
  "behind",
];

/** What is wrong with the options, or null. */
export function reachProblem({
  mesh = "full",
  subsetSize = 1,
  clientIndex = 0,
  zone,
  region,
}: ReachOptions): string | null {
  if (!MESHES.includes(mesh)) return `mesh is one of ${MESHES.join(", ")}, not "${mesh}".`;
  if (!Number.isInteger(subsetSize) || subsetSize < 1) return "subsetSize is a whole number from 1.";
  if (!Number.isInteger(clientIndex) || clientIndex < 0 || clientIndex >= INDEXES)
    return "clientIndex is a whole number from 0 to 2^32 - 1.";
  if (typeof (region ?? "") !== "string") return "region is a string or null.";
  return typeof (zone ?? "") === "string" ? null : "zone is a string or null.";
}

export class Reach {
  /** Undefined until it is given, or learned from the first node that answers. */
  zone: string | null | undefined;
  readonly #options: ReachOptions;
  readonly #random: () => number;
  readonly #probeInterval: Millis;
  #index: number | undefined;
  #region: string | null | undefined;
  /** The nodes of the client's zone, and those of its zone or region. */
  #nearest: ReadonlySet<NodeId> = new Set();
  #near: ReadonlySet<NodeId> = new Set();
  /** The client's own subset, then those to fall back on. Null in a full mesh. */
  #subsets: (readonly NodeId[])[] | null = null;
  /** Each shunned node, with the time of its next probe. */
  readonly #shunned = new Map<NodeId, Millis>();
  #faster: FasterNodes | undefined;
  /** The nodes that have answered, and not failed since. */
  readonly #answering = new Set<NodeId>();
  #probeFasterAt: Millis = 0;

  constructor(options: ReachOptions, random: () => number, probeInterval: Millis) {
    this.#options = options;
    this.#random = random;
    this.#probeInterval = probeInterval;
    this.#index = options.clientIndex;
    this.zone = options.zone;
    this.#region = options.region;
  }

  follow({ nodes, sites, toldBy, fasterNodes }: Topology): void {
    this.#faster = fasterNodes;
    const { mesh = "full", subsetSize = 3, zone: givenZone, region: givenRegion } = this.#options;
    const teller = toldBy === undefined ? undefined : sites?.get(toldBy);
    // A client that names its place may be far from the first node, and so learns nothing from it.
    if (this.zone === undefined && givenRegion === undefined) this.zone = teller?.zone;
    if (this.#region === undefined && givenZone === undefined) this.#region = teller?.region;
    const within = (field: "zone" | "region", name: string | null | undefined): readonly NodeId[] =>
      nodes.filter((node) => sites?.get(node)?.[field]?.toLowerCase() === (name?.toLowerCase() ?? null));
    const inRegion = within("region", this.#region);
    const inZone = within("zone", this.zone).filter((node) => !this.#region || inRegion.includes(node));
    this.#nearest = new Set(inZone);
    this.#near = new Set([...inZone, ...inRegion]);
    for (const node of this.#shunned.keys()) if (!nodes.includes(node)) this.#shunned.delete(node);
    for (const node of this.#answering) if (!nodes.includes(node)) this.#answering.delete(node);
    if (mesh === "full" && this.#near.size === 0 && fasterNodes === undefined) return;
    const index = (this.#index ??= Math.floor(this.#random() * INDEXES));
    if (mesh === "full") return;
    const servers = nodes.filter((node) => (sites?.get(node)?.mesh === "proxy") === (mesh === "proxy"));
    // Ignore a zone learned from a node: all clients with the same address would pile into it.
    const isFirst = (node: NodeId): boolean =>
      givenZone === undefined ? givenRegion !== undefined && this.#near.has(node) : this.#nearest.has(node);
    const order = [servers.filter(isFirst), servers.filter((node) => !isFirst(node))].flatMap((part) =>
      subsetOrder(part, index),
    );
    this.#subsets = [];
    for (let at = 0; at < order.length; at += subsetSize)
      this.#subsets.push(order.slice(at, at + subsetSize));
  }

  /** Where new calls go; null: anywhere. */
  get subset(): readonly NodeId[] | null {
    if (this.#subsets === null) return null;
    return this.#subsets.find((nodes) => nodes.some((node) => !this.#shunned.has(node))) ?? NONE;
  }

  shun(node: NodeId, now: Millis): void {
    this.#answering.delete(node);
    if (this.#shunned.has(node) || (this.#subsets === null && !this.#near.has(node))) return;
    this.#shunned.set(node, now + this.#probeInterval);
    // If all nodes are shunned, try them all again.
    if (this.subset === NONE) this.#shunned.clear();
  }

  onReply(node: NodeId, reply: Reply, now: Millis): void {
    if (reply instanceof Failure && SHUNNED_FOR.includes(reply.code)) return this.shun(node, now);
    this.#shunned.delete(node);
    this.#answering.add(node);
  }

  /** The chosen node, or a faster one if it is slow. */
  bypass(chosen: NodeId, call: Call, lane: Lane): NodeId {
    if (this.#faster?.[chosen] === undefined) return chosen;
    const good = this.#fasterThan(chosen, call, lane).filter(
      (node) => node !== call.avoid && this.#answering.has(node),
    );
    return this.#pick(this.nearestOf(good), call, lane) ?? this.#pick(good, call, lane) ?? chosen;
  }

  #fasterThan(slow: NodeId, call: Call, lane: Lane): readonly NodeId[] {
    return (call.subset ?? lane.copies).filter((node) => this.#faster?.[slow]?.includes(node));
  }

  /** The same node for each call, so that reads do not jump between states. */
  #pick(nodes: readonly NodeId[], call: Call, lane: Lane): NodeId | undefined {
    return nodes[(this.#index! + lane.group + call.failures) % nodes.length];
  }

  /** The nodes that this call would prefer to the chosen one if they answered, each once per interval. */
  dueProbes(chosen: NodeId, call: Call, lane: Lane, now: Millis): readonly NodeId[] {
    if (this.#faster?.[chosen] !== undefined && now >= this.#probeFasterAt) {
      const untried = this.#fasterThan(chosen, call, lane).filter((node) => !this.#answering.has(node));
      if (untried.length > 0) {
        this.#probeFasterAt = now + this.#probeInterval;
        return untried;
      }
    }
    if (this.#shunned.size === 0) return NONE;
    const due = (this.#subsets?.[0] ?? lane.copies).filter(
      (node) => (this.#shunned.get(node) ?? Infinity) <= now,
    );
    for (const node of due) this.#shunned.set(node, now + this.#probeInterval);
    return due;
  }

  /** `anyReplica`: the call needs no leader. Undefined: no preference. Null: there is no node to go to. */
  choose(call: Call, lane: Lane, anyReplica: boolean): NodeId | null | undefined {
    if (this.#subsets === null && !(anyReplica && this.#near.size > 0)) return undefined;
    const isGood = (node: NodeId): boolean => node !== call.avoid && !this.#shunned.has(node);
    const pick = (nodes: readonly NodeId[]): NodeId | undefined => this.#pick(nodes, call, lane);
    if (this.#subsets === null) return pick(this.nearestOf(lane.copies.filter(isGood)));
    // A call that got no answer may be what took its node down: it never moves on to another subset.
    if (!call.unresolved || call.settle.kind === "session") call.subset = this.subset;
    const subset = call.subset!;
    const good = subset.filter(isGood);
    if (good.length === 0) return pick(subset) ?? null;
    if (!anyReplica && lane.leader !== null && good.includes(lane.leader)) return lane.leader;
    const near = anyReplica ? this.nearestOf(good) : NONE;
    const close = near.length > 0 ? near : good;
    const copies = anyReplica ? lane.copies : lane.replicas;
    return pick(close.filter((node) => copies.includes(node))) ?? pick(close);
  }

  /** Those of the nodes that are in the client's zone, or else those in its region. */
  nearestOf(nodes: readonly NodeId[]): readonly NodeId[] {
    const nearest = nodes.filter((node) => this.#nearest.has(node));
    return nearest.length > 0 ? nearest : nodes.filter((node) => this.#near.has(node));
  }
}

/**
 * Builds a cheap read that a node answers only if it could serve the call. A refusal of its key also counts
 * as healthy.
 */
export function probeOf({ spec: { target } }: Call, request: ClientRequest): ClientRequest {
  const key = target.kind === "keys" ? target.keys[0]! : new Uint8Array(0);
  const operation = { kind: "command", name: "exists", args: [key] } as const;
  return { ...request, operation, write: false, envelope: null, ack: null };
}
