/**
 * Finds the replica whose journal has a shard's changes after a cursor. If there is none, it begins a copy of the
 * shard (src/server/backup/SPEC.md).
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyspaceInfo, ShardInfo } from "../../../api/keyspaces.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { ShardState } from "../../../data/engine/state/shard-state.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { inParallel } from "../attempts.ts";
import type { Cursor, ShardCursor } from "../endpoint.ts";
import { BackupError, Interruption } from "../errors.ts";
import { caughtUp, type Cutter, type IndexedMark, NoConsistentCut, randomBase } from "./cut.ts";
import { AT_SNAPSHOT } from "./journal.ts";
import { accessOf, firstCaughtUp, reachableReplicas, titleOf } from "./shards.ts";

/** A replica that has the changes and does not supply them is waited for this long, since a copy costs more. */
const COPY_AFTER_MS = 10_000;
/** The longest pause of writes. A transaction that stays prepared for longer would outlast it. */
const TRANSACTIONS_MS = 2000;
const POLL_MS = 5;

/** A mark, and the cursor after which its journal has all changes. */
export interface SourceMark extends IndexedMark {
  readonly stored: ShardCursor;
  /** Null in a shard whose replicas merge. */
  readonly state: ShardState | null;
}

type Ordered = SourceMark & { readonly state: ShardState };

/** No running replica has the changes of a shard. */
class ChangesLost extends BackupError {
  constructor(shard: ShardInfo) {
    super(`no running replica of ${titleOf(shard)} has its changes`, "Take a new backup.");
  }
}

export class SourceReplicas {
  readonly #node: KvorumNode;
  readonly #cutter: Cutter;
  readonly #stored: ReadonlyMap<number, ShardCursor>;

  constructor(node: KvorumNode, cutter: Cutter, { followed }: Cursor) {
    this.#node = node;
    this.#cutter = cutter;
    this.#stored = new Map(followed.flatMap(({ shards }) => shards.map((each) => [each.group, each])));
  }

  storedOf(group: number): ShardCursor | undefined {
    return this.#stored.get(group);
  }

  /** Marks a journal of each shard. `lagMs`: since the keyspace's last moment. */
  async warmUp({ replication, shardList }: KeyspaceInfo, lagMs: number): Promise<SourceMark[]> {
    const { ordered } = promisesOf(replication);
    const found = await inParallel(shardList, Infinity, async (shard) => {
      const number = ordered ? await this.#cutter.commandNumberOf(shard) : null;
      const stored = this.storedOf(shard.group);
      if (stored === undefined) return { shard, number, mark: null };
      const mark = await this.#mark(shard, stored, number).catch((error: unknown) => {
        const isOverdue = error instanceof Interruption && lagMs > COPY_AFTER_MS;
        if (error instanceof ChangesLost || isOverdue) return null;
        throw error;
      });
      return { shard, number, mark };
    });
    // Only now, so that no snapshot is taken in vain while another shard has no leader.
    return inParallel(found, Infinity, async ({ shard, number, mark }) =>
      this.#afterTransactions(mark ?? (await this.#mark(shard, await this.#copy(shard, number), number))),
    );
  }

  /** Blames the keyspace for a failure. */
  markAgain({ shard, stored, at }: SourceMark, commandNumber: number): Promise<Ordered> {
    return this.#markOrdered(shard, stored, commandNumber, at).catch((error: unknown) => {
      if (!(error instanceof Interruption || error instanceof ChangesLost)) throw error;
      throw new NoConsistentCut(error.message, [shard]);
    });
  }

  /**
   * The cursor once the changes up to the mark are stored. After a failover, a replica that has not applied the
   * new floor may still hold entries that the others have lost, and whose indexes they will use again. So its mark
   * stays in the earlier history.
   */
  reachedBy({ stored, at, index, state }: SourceMark): ShardCursor {
    const { floor, hasViews } = this.#historyOf(stored);
    const isEarlier = state !== null && state.floor < floor && hasViews;
    return { ...stored, at, index, floor: isEarlier ? stored.floor : floor };
  }

  #historyOf({ group }: ShardCursor): { readonly floor: number; readonly hasViews: boolean } {
    const found = accessOf(this.#node).catalog.groups.find(({ id }) => id === group);
    return { floor: found?.numbers?.floor ?? 0, hasViews: found?.view !== undefined };
  }

  /** `commandNumber`: null if the replicas merge. They have different records, so none can stand in for another. */
  async #mark(shard: ShardInfo, stored: ShardCursor, commandNumber: number | null): Promise<SourceMark> {
    const at = nodeId(stored.at);
    if (commandNumber !== null) return this.#markOrdered(shard, stored, commandNumber, at);
    const mark = async (): Promise<SourceMark> => {
      const found = this.#isUp(at) ? await this.#cutter.markAfter(shard, at, stored, false) : null;
      if (found === null) throw new ChangesLost(shard);
      return { ...found, stored, state: null };
    };
    // A journal that is gone is not waited for, and one that is there is kept alive meanwhile.
    await mark();
    await this.#caughtUp(shard, [at]);
    return mark();
  }

  async #markOrdered(
    shard: ShardInfo,
    stored: ShardCursor,
    commandNumber: number,
    preferred: NodeId,
  ): Promise<Ordered> {
    const isShared = this.#historyOf(stored).floor === stored.floor;
    let passing: Interruption | undefined;
    for (const at of new Set([preferred, ...shard.replicas])) {
      if (!this.#isUp(at) || (stored.index === AT_SNAPSHOT && at !== stored.at)) continue;
      try {
        const mark = await caughtUp(commandNumber, async () => {
          const found = await this.#cutter.markAfter(shard, at, stored, isShared);
          if (found === null) throw new ChangesLost(shard);
          return found;
        });
        if (mark.index >= stored.index) return { ...mark, stored };
        passing = new NoConsistentCut("a replica is behind");
      } catch (error) {
        if (error instanceof Interruption) passing = error;
        else if (!(error instanceof ChangesLost)) throw error;
      }
    }
    throw passing ?? new ChangesLost(shard);
  }

  async #copy(shard: ShardInfo, commandNumber: number | null): Promise<ShardCursor> {
    const copy = randomBase();
    const nodes =
      commandNumber === null
        ? [await this.#caughtUp(shard, reachableReplicas(this.#node, shard).complete)]
        : undefined;
    const at = await this.#cutter.copy(shard, copy, commandNumber, nodes);
    return { group: shard.group, copy, at, index: AT_SNAPSHOT, floor: 0 };
  }

  /** Waits out the transactions that are prepared at the mark, so that one in doubt costs no pause of writes. */
  async #afterTransactions(first: SourceMark): Promise<SourceMark> {
    const ids = [...(first.state?.transactions.prepared.keys() ?? [])];
    const end = performance.now() + TRANSACTIONS_MS;
    let mark = first;
    for (let wait = POLL_MS; ids.some((id) => mark.state!.transactions.prepared.has(id)); wait *= 1.5) {
      if (performance.now() > end) throw new Interruption(`${titleOf(first.shard)} waits for a transaction`);
      await sleep(wait);
      mark = await this.markAgain(mark, 0);
    }
    return mark;
  }

  async #caughtUp(shard: ShardInfo, among: readonly NodeId[]): Promise<NodeId> {
    const at = await firstCaughtUp(this.#node, shard, among);
    if (at === null)
      throw new Interruption(`the replica of ${titleOf(shard)} that is followed lags behind the others`);
    return at;
  }

  #isUp(node: NodeId): boolean {
    return this.#node.nodes().some(({ id, up }) => id === node && up);
  }
}
