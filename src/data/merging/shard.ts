/**
 * The state machine of a merging shard. It runs this replica's batches, joins deltas from other replicas, and
 * answers reads and state queries. See contract.ts for the model and RECORDS.md for the storage format.
 */
import { invariant } from "../../core/assert.ts";
import type { ReplicaId } from "../../core/ids.ts";
import type { LoadedRange, RangeRequest, RecordWriter } from "../../core/records.ts";
import type { StateQuery, Summary } from "../../core/replication/merging.ts";
import type { Conflicts } from "../../core/replication/replications.ts";
import type { Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { asLoadedThen } from "./old-data/commands.ts";
import type { CommandCall } from "../engine/contract.ts";
import type { Batch, BatchObserver, Operation } from "../engine/log/batch.ts";
import { isWork, type Work } from "../engine/work.ts";
import { MergingReader, MergingWriter } from "./access.ts";
import { mergingCommand } from "./commands.ts";
import type { BatchDone, Description, MergeDone, MergeRun, QueryDone, ReadRun, Run } from "./contract.ts";
import { decodeDelta } from "./delta.ts";
import { joinedDeltas } from "./edits.ts";
import { Items } from "./items.ts";
import { causalContexts, fromBytes } from "./lattices/index.ts";
import { DeltaMerge } from "./merge-run.ts";
import { Meta } from "./meta.ts";
import { answering, describing } from "./query-run.ts";
import { CommandRead } from "./read-run.ts";
import { Trace } from "./reading.ts";
import { SteppedRun, type Steps } from "./steps.ts";

export interface MergingShardOptions {
  readonly replica: ReplicaId;
  /** What `encodeMeta` gave for these records; without it the shard is new and empty. */
  readonly meta?: Uint8Array;
  /**
   * Concurrent writes are always kept until a later write replaces them; `.siblings` shows them only with
   * `siblings`.
   */
  readonly conflicts: Conflicts;
  /** How many events may be known beyond a gap, before deltas that add to them are refused. */
  readonly maxCloud?: number;
  /** Size of the cache of decoded records; affects only speed. */
  readonly rememberedBytes?: number;
  /** Called with the time (milliseconds) at which a key expires. */
  readonly noteExpiry?: (at: number) => void;
}

const MAX_CLOUD = 10_000;

/**
 * As with `ShardMachine`, nothing else is called during a batch or a merge; reads and queries run between
 * them.
 */
export class MergingShard {
  readonly summary: Summary;
  readonly #records: RecordWriter;
  readonly #meta: Meta;
  readonly #items: Items;
  readonly #writer: MergingWriter;
  readonly #maxCloud: number;
  #busy = false;
  #reads = 0;

  /** Throws `CodecError` when `meta` is malformed, of a newer format or of another replica. */
  constructor(
    records: RecordWriter,
    {
      replica,
      meta,
      conflicts,
      maxCloud = MAX_CLOUD,
      rememberedBytes,
      noteExpiry = () => undefined,
    }: MergingShardOptions,
  ) {
    this.#records = records;
    this.#meta = meta === undefined ? new Meta(replica) : Meta.decode(meta, replica);
    this.#items = new Items(records, this.#meta, noteExpiry, rememberedBytes);
    this.#writer = new MergingWriter(records, this.#items, this.#meta, conflicts);
    this.#maxCloud = maxCloud;
    this.summary = {
      tree: this.#items.tree,
      context: () => this.#meta.encodedContext(),
      covers: (context) => causalContexts.leq(fromBytes(causalContexts, context), this.#meta.context),
      joined: joinedDeltas,
    };
  }

  /** The incarnation of the replica that owns this state. */
  get replica(): ReplicaId {
    return this.#meta.clock.node;
  }

  /** Keys of the shard, including those that are due but not yet freed. */
  get keys(): number {
    return this.#meta.keys;
  }

  get conflicts(): Conflicts {
    return this.#writer.conflicts;
  }

  /** The members and fields of a key that is about to be written. May be asked during a batch or a merge. */
  elementsOf(key: string): number {
    const { members, fields, scores } = this.#items.countsForChange(key);
    return members + fields + scores;
  }

  /** Whether a batch or a merge is running. */
  get busy(): boolean {
    return this.#busy;
  }

  /** The host stores it with the applied index, in one atomic write with the records. */
  encodeMeta(): Uint8Array {
    this.#beIdle();
    return this.#meta.encode();
  }

  /** The range to load first and pass to `open`: the leaves of the Merkle tree. */
  get opening(): RangeRequest {
    return this.#items.opening;
  }

  open(loaded: LoadedRange): void {
    this.#items.open(loaded);
  }

  /** Begins a batch of this replica's commands. */
  start(batch: Batch, observer?: BatchObserver): Run<BatchDone> {
    this.#beIdle();
    this.#busy = true;
    return new SteppedRun(this.#untilIdle(batchSteps(batch, this.#writer, observer)));
  }

  /** Begins joining a delta. Malformed input throws `CodecError` before anything has changed. */
  merge(delta: Uint8Array): MergeRun {
    this.#beIdle();
    this.#busy = true;
    return new SteppedRun(this.#untilIdle(this.#merging(delta)));
  }

  /** Adopts the causal context of a replica that has nothing this one lacks. */
  adopt(context: Uint8Array): void {
    this.#beIdle();
    this.#meta.context = causalContexts.join(this.#meta.context, fromBytes(causalContexts, context));
  }

  /** `now` is the wall clock, which decides what has expired. `trace` asks for the read set. */
  read(call: CommandCall, now: number, trace: boolean): ReadRun {
    this.#beIdle();
    const command = mergingCommand(call.spec.name);
    invariant(command !== undefined && command.access === "read", () => `${call.spec.name} is no read here`);
    const reader = new MergingReader(this.#records, this.#items, this.#meta, this.#writer.conflicts);
    reader.now = now;
    reader.seed(now >>> 0, this.#reads++);
    return new CommandRead(
      command,
      call.spec.cost,
      this.#records,
      call.args,
      reader,
      trace ? new Trace() : null,
    );
  }

  /** Describes a trace that has ranges. Must run before the state changes. */
  describe(trace: Trace): Run<Description> {
    this.#beIdle();
    return new SteppedRun(describing(trace, this.#items));
  }

  query(query: StateQuery): Run<QueryDone> {
    this.#beIdle();
    return new SteppedRun(answering(query, this.#items, this.#meta));
  }

  *#untilIdle<Done>(steps: Steps<Done>): Steps<Done> {
    try {
      return yield* steps;
    } finally {
      this.#busy = false;
    }
  }

  *#merging(delta: Uint8Array): Steps<MergeDone> {
    const decoded = yield* decodeDelta(delta);
    return yield* new DeltaMerge(this.#items, this.#meta, decoded, this.#maxCloud).steps();
  }

  #beIdle(): void {
    invariant(!this.#busy, "a merging shard was asked in the middle of a batch or a merge");
  }
}

/** Executes a batch of this replica's commands. */
function* batchSteps(batch: Batch, writer: MergingWriter, observer?: BatchObserver): Steps<BatchDone> {
  const { operations, seed } = batch;
  writer.now = batch.time;
  writer.maxValueBytes = batch.maxValueBytes;
  writer.clusterVersion = batch.clusterVersion ?? 1;
  writer.meta.observeReceived(batch.time);
  if (writer.clusterVersion >= SINCE.rewinding) writer.meta.forgetLeaps(batch.time);
  writer.begin();
  const replies: Reply[] = [];
  for (const operation of operations) {
    const { spec, args } = callOf(operation);
    const command = mergingCommand(spec.name);
    invariant(command !== undefined, "a command that cannot merge was ordered");
    writer.seed(seed, replies.length);
    const requests = command.ranges?.(writer, args) ?? NOTHING;
    if (requests.length > 0) {
      yield* writer.commit();
      writer.loaded = (yield asLoadedThen(writer, requests)) ?? NOTHING;
    }
    const result = command.run(writer, args);
    replies.push(isSteps(result) ? yield* result : result);
    writer.loaded = NOTHING;
    observer?.onOperationDone();
  }
  return { type: "done", replies, delta: yield* writer.finish() };
}

const isSteps = (result: Reply | Steps<Reply>): result is Steps<Reply> => isWork(result as Reply | Work);

const NOTHING: readonly never[] = [];

/** Transactions and envelopes are refused before they come here. */
function callOf(operation: Operation): Extract<Operation, { kind: "command" }> {
  invariant(
    operation.kind === "command" && operation.envelope === undefined,
    "a transaction or an envelope came to a merging keyspace",
  );
  return operation;
}
