/**
 * Splits the keyspaces whose number of shards is left to the cluster, and advises the owners of others
 * (src/data/shard/ranges/SPEC.md). The leader of a keyspace's newest shard judges it, because the other shards count
 * the keys that have left them until a compaction.
 */
import type { ShardAdvice } from "../../../api/status.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { canSplit, maySplit, shardsForNodes } from "../../catalog/splitting.ts";
import { type CatalogKeyspace, DEFAULT_KEYSPACE, sameNodes } from "../../catalog/state.ts";
import { SATURATED_SHARE } from "../../network/peers/loads.ts";
import { whyChangeDoesNotFit } from "../unfit-changes.ts";
import type { NodeContext } from "../../context.ts";
import type { MeasuredDisk } from "../../catalog/planner/fit.ts";
import { awaited, type BackgroundTask, change, runBackgroundTask } from "../ranges/background-task.ts";
import type { OwnKeys } from "../../calls/own-keys.ts";
import { blockerSlotOf, largestShardBytes, shardsThatDivide, survey } from "./survey.ts";

const BUSY_TOPIC = "busy-share";
/** A reason must hold in so many checks in a row: a node that replaces another is none. */
const CHECKS = 4;
/** Between two surveys of a keyspace, since each may read all its keys. */
const CHECKS_BETWEEN_SURVEYS = 30;
/** So few are cheap to read at every check. */
const FEW_KEYS = 100;
/** Advice is not worth reading more. */
const MAX_KEYS_FOR_ADVICE = 50_000;
/** A share of `maxShardBytes`. So little data moves quickly, and does not show yet how it will divide. */
const SMALL_SHARE = 1 / 16;

type Reason = ShardAdvice["reason"];

interface Observation {
  reason: Reason | null;
  /** Left until the reason is acted on. */
  checksToWait: number;
  /** The last look at what the keyspace holds. */
  contents?: { readonly commandNumber: number; checksToWait: number };
  /** The number of shards that its owner should consider. */
  advised: number | null;
}

const newestGroupOf = ({ groups, shards }: CatalogKeyspace): GroupId => groups[shards - 1]!;

const takesAdvice = (keyspace: CatalogKeyspace): boolean =>
  keyspace.shards === 1 && keyspace.autoSplit !== true && canSplit(keyspace);

export class Splitter {
  readonly #node: NodeContext;
  readonly #ownKeys: OwnKeys;
  /** `standby`: the nodes that give way, but still get every write. */
  readonly #slow: { readonly standby: readonly NodeId[] };
  /** By the newest shard of each keyspace that this node judges. */
  #observed = new Map<GroupId, Observation>();
  #checkedAt: Millis = -Infinity;
  #isChecking = false;

  constructor(node: NodeContext, ownKeys: OwnKeys, slow: { readonly standby: readonly NodeId[] }) {
    this.#slow = slow;
    this.#ownKeys = ownKeys;
    this.#node = node;
    node.inquiries.serve(BUSY_TOPIC, () => node.options.busyShare());
  }

  advice(): ShardAdvice[] {
    return [...this.#observed].flatMap(([group, { reason, advised }]) => {
      const keyspace = this.#node.table().keyspaceOfGroup(group);
      if (keyspace === undefined || !takesAdvice(keyspace) || reason === null || advised === null) return [];
      return { keyspace: keyspace.name, shards: advised, reason };
    });
  }

  /** Called periodically on every node. */
  tick(): void {
    const { clock, options, table, replicas } = this.#node;
    if (clock.now() - this.#checkedAt < options.placement.splitting.interval) return;
    this.#checkedAt = clock.now();
    this.#reportOwnKeys();
    if (this.#isChecking) return;
    const before = this.#observed;
    this.#observed = new Map();
    for (const keyspace of table().catalog.keyspaces) {
      const group = newestGroupOf(keyspace);
      const isJudged = keyspace.splits === "objects" || maySplit(keyspace) || takesAdvice(keyspace);
      if (isJudged && replicas.ordered(group)?.isReady === true)
        this.#observed.set(group, before.get(group) ?? { reason: null, checksToWait: 0, advised: null });
    }
    if (this.#observed.size === 0) return;
    this.#isChecking = true;
    runBackgroundTask(
      this.#node,
      this.#checkAll(),
      () => !this.#node.isStopped(),
      () => (this.#isChecking = false),
    );
  }

  /** A report that fails is repeated at the next check. */
  #reportOwnKeys(): void {
    for (const keyspace of this.#node.table().catalog.keyspaces) {
      const { name, splits, autoSplit } = keyspace;
      if (splits === "objects" && autoSplit && this.#ownKeys.areIn(keyspace))
        this.#node.change({ type: "keyspace-alter", name, limits: {}, holds: "keys" }, () => undefined);
    }
  }

  /** The check of a keyspace is given up when that changes, or loses a replica. */
  *#checkAll(): BackgroundTask {
    const { self, table, room } = this.#node;
    const disks = yield* awaited<ReadonlyMap<NodeId, MeasuredDisk>>((_, done) =>
      room().measure([self], [...this.#observed.keys()], done),
    );
    for (const [group, observation] of this.#observed) {
      const keyspace = table().keyspaceOfGroup(group);
      if (keyspace === undefined) continue;
      const check = this.#check(keyspace, observation, disks.get(self)?.stored[group] ?? 0);
      const isWanted = (): boolean =>
        !this.#node.isStopped() && table().keyspaceOfGroup(group) === keyspace && this.#isHealthy(keyspace);
      yield (node, resume) => runBackgroundTask(node, check, isWanted, resume);
    }
  }

  *#check(keyspace: CatalogKeyspace, observation: Observation, storedBytes: number): BackgroundTask {
    const { table, options } = this.#node;
    if (keyspace.splits === "objects") yield* this.#lookAtContents(keyspace, observation);
    // An owner who has named the number of shards needs no reminder of other nodes.
    const isOpen =
      keyspace.autoSplit === true || keyspace.name === DEFAULT_KEYSPACE || keyspace.splits !== undefined;
    const forNodes = isOpen ? shardsForNodes(table().catalog, keyspace) : 1;
    const isLarge = storedBytes > options.placement.splitting.maxShardBytes;
    const reason = isLarge ? "size" : forNodes > keyspace.shards ? "nodes" : null;
    if (reason !== observation.reason)
      Object.assign(observation, { reason, checksToWait: CHECKS, advised: null });
    if (reason === null) return;
    const least = Math.max(2 * keyspace.shards, forNodes);
    if (reason === "nodes") observation.advised = least;
    if (--observation.checksToWait > 0) return;
    if (maySplit(keyspace)) observation.checksToWait = yield* this.#split(keyspace, reason, least);
    else if (takesAdvice(keyspace) && observation.advised === null) {
      const found = yield* survey(this.#node, keyspace, ({ keys }) => keys >= MAX_KEYS_FOR_ADVICE);
      observation.advised = shardsThatDivide(found, keyspace.shards, least);
      observation.checksToWait = CHECKS_BETWEEN_SURVEYS;
    }
  }

  /** Only the keys tell what a keyspace is for: it may have been created by an operator, or by any release. */
  *#lookAtContents(keyspace: CatalogKeyspace, observation: Observation): BackgroundTask {
    const commandNumber = this.#node.replicas.ordered(newestGroupOf(keyspace))?.applier.commandNumber ?? 0;
    const last = observation.contents;
    const isRecent = last !== undefined && --last.checksToWait > 0;
    if (this.#ownKeys.areIn(keyspace) || isRecent || last?.commandNumber === commandNumber) return;
    // One page confirms that it holds objects, since all keys are read before a split.
    const { holds, keys } = yield* survey(this.#node, keyspace, (found) =>
      keyspace.autoSplit ? found.holds !== null : found.holds === "keys",
    );
    if (holds === "keys") this.#ownKeys.add(keyspace);
    else if (holds === "objects" && !keyspace.autoSplit) {
      // The wait for a split begins anew, so that other nodes can report the keys that they have seen.
      observation.reason = null;
      yield* change({ type: "keyspace-alter", name: keyspace.name, limits: {}, holds });
    } else {
      const isUnused = holds === null && keys < FEW_KEYS;
      observation.contents = { commandNumber, checksToWait: isUnused ? 0 : CHECKS_BETWEEN_SURVEYS };
    }
  }

  /** Repairs, restores and reshardings go first. */
  #isHealthy({ name, groups, layout }: CatalogKeyspace): boolean {
    const table = this.#node.table();
    return (
      layout?.resharding === undefined &&
      (table.catalog.restoring ?? []).every(({ keyspace }) => keyspace !== name) &&
      groups.every((group) => {
        const { replicas, settled, view } = table.group(group)!;
        const standby = this.#slow.standby.filter((node) => view?.barred?.includes(node));
        return sameNodes(replicas, [...new Set([...settled, ...standby])]) && replicas.every(this.#node.isUp);
      })
    );
  }

  /** On a node without time to spare, moving keys would take it from clients. */
  *#hasSaturatedReplica({ groups }: CatalogKeyspace): BackgroundTask<boolean> {
    const { table, inquiries } = this.#node;
    for (const node of new Set(groups.flatMap((group) => table().group(group)!.replicas))) {
      const share = yield* awaited<number | null>((_, done) => inquiries.ask(node, BUSY_TOPIC, null, done));
      if (share === null || share >= SATURATED_SHARE) return true;
    }
    return false;
  }

  /** Returns the number of checks until the next attempt. */
  *#split(keyspace: CatalogKeyspace, reason: Reason, least: number): BackgroundTask<number> {
    const { logger, options } = this.#node;
    const { name, splits } = keyspace;
    if (yield* this.#hasSaturatedReplica(keyspace)) return 1;
    const alter = { type: "keyspace-alter", name, limits: {} } as const;
    const found = yield* survey(this.#node, keyspace, ({ holds }) => splits !== "always" && holds === "keys");
    if (splits !== "always" && found.holds !== "objects") {
      if (found.holds === "keys") this.#ownKeys.add(keyspace);
      return CHECKS_BETWEEN_SURVEYS;
    }
    const isSmall = largestShardBytes(found, 1) < SMALL_SHARE * options.placement.splitting.maxShardBytes;
    const shards = reason === "nodes" && isSmall ? least : shardsThatDivide(found, keyspace.shards, least);
    if (shards === null) return CHECKS_BETWEEN_SURVEYS;
    const command = { ...alter, shards, splitFor: reason };
    const blockerSlot = blockerSlotOf(found, keyspace.shards, shards);
    if (blockerSlot !== null) {
      if (blockerSlot !== keyspace.blockerSlot) yield* change({ ...command, blockerSlot });
      return CHECKS_BETWEEN_SURVEYS;
    }
    const problem = yield* awaited<string | null>((node, done) => whyChangeDoesNotFit(node, command, done));
    if (problem !== null) {
      logger.warn({ keyspace: name, problem }, "a keyspace has no room to split");
      return CHECKS_BETWEEN_SURVEYS;
    }
    logger.info({ keyspace: name, shards, reason }, "asking to split a keyspace");
    yield* change(command);
    return CHECKS;
  }
}
