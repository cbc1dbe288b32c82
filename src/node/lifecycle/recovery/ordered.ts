/**
 * Recovers a shard with an ordered log: takes the best copy and applies its whole log, since any entry may
 * have been acknowledged.
 */
import type { Reply } from "../../../core/reply.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { OperationContext } from "../../../data/commands/operation-context.ts";
import { indexSpaceOf, INDEXED_TYPES } from "../../../data/engine/records/header.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import {
  decodeShardState,
  encodeShardState,
  type ShardState,
} from "../../../data/engine/state/shard-state.ts";
import { claimOf } from "../../../data/engine/transactions/holds.ts";
import type { Step } from "../../../data/engine/log/transaction-steps.ts";
import { type RunStep, ShardMachine } from "../../../data/shard/apply.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import { DATA_TYPES } from "../../../data/types/table.ts";
import type { Stepped } from "../../replicas/hosting/quarantine-guard.ts";
import type { OfflineRecords } from "./offline-records.ts";
import { bestCopy, firstLog, type OrderedCopy } from "./ordered-logs.ts";
import { namesOf, type NewReplica, type ShardRemains, type Salvaged } from "./salvaged.ts";

export class OrderedShard implements Salvaged {
  readonly remains: ShardRemains;
  readonly offline: OfflineRecords;
  readonly sources: readonly string[];
  /** The steps of transactions in its log, which has all that were taken after the time `horizon`. */
  readonly steps: { readonly step: Step; readonly time: number; readonly writes: readonly string[] }[] = [];
  horizon = 0;
  tail = 0;
  #machine: ShardMachine;

  static async salvage(remains: ShardRemains): Promise<OrderedShard> {
    const best = bestCopy(remains.copies);
    // A newcomer that has received nothing yet is no copy of an empty shard.
    const isCopy =
      best !== undefined && (best.last > 0 || remains.group.settled.includes(best.survivor.identity.node));
    const shard = new OrderedShard(remains, isCopy ? best : null);
    if (isCopy) await shard.#replay(best);
    return shard;
  }

  private constructor(remains: ShardRemains, copy: OrderedCopy | null) {
    this.remains = remains;
    this.offline = copy?.offline ?? remains.blank;
    this.sources = namesOf(copy === null ? [] : [copy]);
    this.#machine = this.#open();
  }

  get keys(): number {
    return this.#machine.keys;
  }

  get lastWrite(): number | null {
    return this.#machine.logTime || null;
  }

  get highest(): number {
    return Math.max(this.state().version, this.offline.records.appliedIndex);
  }

  /** Returns a copy of the shard's state. */
  state(): ShardState {
    return decodeShardState(this.#machine.encodeMeta(), this.offline.records);
  }

  edit(change: (state: ShardState) => void, index = this.offline.records.appliedIndex + 1): void {
    const state = this.state();
    change(state);
    this.offline.stamp(index, encodeShardState(state));
    this.#machine = this.#open();
  }

  async perform(operation: Operation): Promise<Reply> {
    const { maxValueBytes } = this.remains.keyspace.limits;
    const batch = { time: 0, seed: 0, maxValueBytes, clusterVersion: PEER_VERSION, operations: [operation] };
    return (await this.#apply(() => this.#machine.start(batch)))[0]!;
  }

  async renew(replica: NewReplica): Promise<readonly Uint8Array[]> {
    await this.#skipTokens(replica.floor);
    this.edit((state) => {
      state.version = replica.floor;
      // A client that watches an absent key may have missed its creation and deletion.
      state.noteRemovalOfAll();
    }, replica.floor);
    return firstLog(this.remains.keyspace.replication, replica);
  }

  /** Most types take their fencing tokens from the shard's version; some count their own. */
  async #skipTokens(version: number): Promise<void> {
    const { offline } = this;
    const state = this.state();
    const context = new OperationContext(state, () => undefined);
    context.beginUnder(
      { time: state.logTime, seed: 0, maxValueBytes: Infinity, clusterVersion: PEER_VERSION },
      version,
    );
    for (const type of INDEXED_TYPES) {
      const { skipTokens } = DATA_TYPES[type.name];
      if (skipTokens === undefined) continue;
      for await (const page of offline.pages({ space: indexSpaceOf(type, state.epoch), from: "" })) {
        const skip = (): void => {
          for (const { id } of page) skipTokens(offline.records, context, id);
        };
        await offline.change(skip, () => this.#machine.encodeMeta());
      }
    }
  }

  async #replay({ start, commands }: OrderedCopy): Promise<void> {
    const applied = this.offline.records.appliedIndex;
    if (start > 0) this.horizon = this.#machine.logTime;
    for (const { index, command } of commands) {
      const batch = decodeBatch(command);
      // The seal of a migration has no time.
      if (batch.time > 0) this.horizon = Math.min(this.horizon, batch.time);
      for (const operation of batch.operations)
        if (operation.kind === "transaction" && operation.step !== undefined)
          this.steps.push({ step: operation.step, time: batch.time, writes: claimOf(operation).writes });
      if (index <= applied) continue;
      this.tail++;
      await this.#apply(() => this.remains.filter.start(this.#machine, index, batch));
    }
  }

  async #apply(start: () => Stepped<RunStep>): Promise<readonly Reply[]> {
    const { offline } = this;
    return (
      await offline.change(
        () => offline.finish(start()),
        () => this.#machine.encodeMeta(),
      )
    ).replies;
  }

  #open(): ShardMachine {
    return new ShardMachine(this.offline.records, {
      ...this.offline.stored,
      history: { bytes: 0, changes: 0 },
    });
  }
}
