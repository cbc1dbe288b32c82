/** The state of a merging shard besides its records. The host stores it together with the applied index. */
import { ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import type { ReplicaId } from "../../core/ids.ts";
import {
  type CausalContext,
  causalContexts,
  clockOf,
  compareStamps,
  counts,
  EMPTY_CONTEXT,
  observe,
  type Stamp,
  stampProblem,
  stamps,
  tick,
  toBytes,
} from "./lattices/index.ts";
import { ScopedContexts } from "./scoped-contexts.ts";

const FORMAT = 2;

/** Maximum clock skew. A stamp further ahead than this does not advance the local clock. */
export const MAX_AHEAD_MS = 60_000;

/** Changes only through entries of the replica's log, so replaying them gives the same bytes. */
export class Meta {
  readonly scopedContexts = new ScopedContexts();
  #context: CausalContext = EMPTY_CONTEXT;
  /** Cached because it is large while a replica catches up, and most entries do not change it. */
  #encodedContext: Uint8Array | null = null;
  /** Keys of the shard, due ones included. */
  keys = 0;
  clock: Stamp;
  /**
   * The greatest stamp of each replica merged since the last batch. A merge has no timestamp, so stamps can
   * be checked for plausibility only at the next batch.
   */
  readonly #received = new Map<ReplicaId, Stamp>();

  constructor(replica: ReplicaId) {
    this.clock = clockOf(replica);
  }

  /** Which events this replica knows. */
  get context(): CausalContext {
    return this.#context;
  }

  set context(context: CausalContext) {
    this.#context = context;
    this.#encodedContext = null;
    this.scopedContexts.settle(context);
  }

  encodedContext(): Uint8Array {
    this.#encodedContext ??= toBytes(causalContexts, this.#context);
    return this.#encodedContext;
  }

  receive(stamp: Stamp): void {
    const last = this.#received.get(stamp.node);
    if (last === undefined || compareStamps(stamp, last) > 0) this.#received.set(stamp.node, stamp);
  }

  /**
   * Observes received stamps before a batch at `now` (ms). Stamps too far ahead now may be accepted later.
   */
  observeReceived(now: number): void {
    if (this.#received.size === 0) return;
    for (const [node, stamp] of [...this.#received].sort(([a], [b]) => a - b)) {
      if (stampProblem(stamp, now, MAX_AHEAD_MS) !== null) continue;
      this.clock = observe(this.clock, stamp, now);
      this.#received.delete(node);
    }
  }

  /**
   * Discards stamps caused by a clock jump, before a batch at `now`. Otherwise this replica would win every
   * conflict, or ignore another replica's stamps, for the length of the jump.
   */
  forgetLeaps(now: number): void {
    // A believable stamp may have taken the clock `MAX_AHEAD_MS` ahead already.
    const isFromLeap = ({ wall }: Stamp): boolean => wall - now > 2 * MAX_AHEAD_MS;
    if (isFromLeap(this.clock)) this.clock = clockOf(this.clock.node);
    if (this.#received.size === 0) return;
    for (const [node, stamp] of this.#received) if (isFromLeap(stamp)) this.#received.delete(node);
  }

  /** Above all stamps that were made here, and all believable ones that were merged here. */
  stamp(now: number): Stamp {
    this.clock = tick(this.clock, now);
    return this.clock;
  }

  encode(): Uint8Array {
    const writer = new ByteWriter();
    writer.u8(FORMAT);
    stamps.encode(writer, this.clock);
    writer.varint(this.keys);
    writer.raw(this.encodedContext());
    writer.varint(this.#received.size);
    for (const [, stamp] of [...this.#received].sort(([a], [b]) => a - b)) stamps.encode(writer, stamp);
    this.scopedContexts.encode(writer);
    return writer.finish();
  }

  /** Throws `CodecError` when the bytes are malformed, of a newer format or of another replica. */
  static decode(bytes: Uint8Array, replica: ReplicaId): Meta {
    const reader = new ByteReader(bytes);
    const format = reader.u8();
    if (format !== FORMAT)
      throw new CodecError(`a merging shard's meta has format ${format}, this version knows ${FORMAT}`);
    const meta = new Meta(replica);
    meta.clock = stamps.decode(reader);
    if (meta.clock.node !== replica)
      throw new CodecError(
        `the state of replica ${meta.clock.node} was opened as that of replica ${replica}`,
      );
    meta.keys = counts.decode(reader);
    meta.context = causalContexts.decode(reader);
    for (let left = counts.decode(reader); left > 0; left--) meta.receive(stamps.decode(reader));
    meta.scopedContexts.decode(reader);
    reader.end();
    return meta;
  }
}

/** The causal context in any replica's encoded meta. */
export function contextOfMeta(bytes: Uint8Array): CausalContext {
  if (bytes.length === 0) return EMPTY_CONTEXT;
  return Meta.decode(bytes, stamps.decode(new ByteReader(bytes.subarray(1))).node).context;
}
