/**
 * A participant in two-phase commit: prepares its part of a transaction, then applies or drops it (SPEC.md).
 */
import { writeCall } from "../../../api/operation.ts";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { readList } from "../../../core/encoding/fields.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { OUT_OF_MEMORY } from "../../engine/limits/bound.ts";
import type { BatchHeader, Transaction } from "../../engine/log/batch.ts";
import { claimOf, WHOLE_SHARD } from "../../engine/transactions/holds.ts";
import type { Prepared } from "../../engine/transactions/open-transactions.ts";
import { type AttemptId, type StepOf, VERDICT, type Verdict } from "../../engine/log/transaction-steps.ts";
import type { Task } from "../../engine/work.ts";
import { readCall } from "../batch-codec.ts";
import { refusesGrowth } from "../eviction/refusal.ts";
import {
  isAllOrNothing,
  numbered,
  perform,
  refuseChanged,
  type TransactionContext,
  type VersionedCall,
} from "./perform.ts";

/** The writes that were tried, with all that their effect depends on besides the held keys. */
interface Intent {
  readonly conditions: BatchHeader;
  readonly writes: readonly VersionedCall[];
}

export function* prepare(
  site: TransactionContext,
  part: Transaction,
  { id, decider, timeoutMs }: StepOf<"prepare">,
): Task<Verdict> {
  const changed = refuseChanged(site, part);
  if (changed !== null) return [VERDICT.answered, changed];
  const nothing = { conditions: site.conditions, writes: [] };
  return yield* add(site, part, id, { decider, timeoutMs, claim: claimOf(part) }, nothing);
}

export function* extend(
  site: TransactionContext,
  part: Transaction,
  { id }: StepOf<"extend">,
): Task<Verdict> {
  const prepared = site.context.shard.transactions.prepared.get(id);
  if (prepared === undefined) return [VERDICT.aborted, 0];
  const { ownership } = site.context.shard;
  const isAtRest =
    ownership === null || (ownership.isAtRest && site.context.clusterVersion >= SINCE.autoSplit);
  // Resharding has begun since. Even the trial of a flush would reset its index of slots.
  if (prepared.claim === WHOLE_SHARD && !isAtRest) return [VERDICT.aborted, 0];
  return yield* add(site, part, id, prepared, decodeIntent(prepared.intent));
}

function* add(
  site: TransactionContext,
  part: Transaction,
  id: AttemptId,
  { decider, timeoutMs, claim }: Omit<Prepared, "intent">,
  { conditions, writes }: Intent,
): Task<Verdict> {
  if (refusesGrowth(site.context.shard, part.calls)) return [VERDICT.answered, OUT_OF_MEMORY];
  const calls = [...writes, ...numbered(site, part.calls)];
  const replies = yield* perform({ ...site, conditions }, calls, {
    keeps: false,
    stops: isAllOrNothing(part),
    isPrepared: true,
  });
  if (replies instanceof Failure) return [VERDICT.answered, replies];
  const intent = encodeIntent({ conditions, writes: calls.filter(({ spec }) => spec.access === "write") });
  site.context.shard.transactions.prepare(site.records, id, { decider, timeoutMs, claim, intent });
  return [VERDICT.done, replies.slice(writes.length)];
}

export function* finish(site: TransactionContext, { id, commit }: StepOf<"finish">): Task<Verdict> {
  const { shard } = site.context;
  const prepared = shard.transactions.prepared.get(id);
  if (prepared === undefined) return [VERDICT.done, null];
  shard.transactions.finish(site.records, id);
  if (commit) {
    // Watchers have passed the numbers of its commands: it needs a revision of its own.
    shard.version++;
    site.context.meter.beginTried();
    const { conditions, writes } = decodeIntent(prepared.intent);
    yield* perform({ ...site, conditions }, writes, { keeps: true, stops: false });
  }
  return [VERDICT.done, null];
}

function encodeIntent({ conditions, writes }: Intent): Uint8Array {
  const writer = new ByteWriter(128);
  writer.varint(conditions.time);
  writer.u32(conditions.seed);
  writer.varint(conditions.maxValueBytes);
  writer.varint(writes.length);
  for (const call of writes) {
    writeCall(writer, call);
    writer.varint(call.version);
  }
  const { clusterVersion = 1 } = conditions;
  if (clusterVersion > SINCE.transactions) writer.varint(clusterVersion);
  return writer.finish();
}

function decodeIntent(bytes: Uint8Array): Intent {
  const reader = new ByteReader(bytes);
  const conditions = { time: reader.varint(), seed: reader.u32(), maxValueBytes: reader.varint() };
  const writes = readList(reader, () => {
    const { spec, args } = readCall(reader, reader.varint());
    return { spec, args, version: reader.varint() };
  });
  const clusterVersion = reader.remaining > 0 ? reader.varint() : SINCE.transactions;
  return { conditions: { ...conditions, clusterVersion }, writes };
}
