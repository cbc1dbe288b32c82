/** A shard's share of its keyspace's size limit (data/shard/eviction/SPEC.md). Part of the shard's meta. */
import { type ByteReader, type ByteWriter, CodecError } from "../../../core/bytes.ts";
import { EVICTION_POLICIES, type EvictionPolicy, isByUse, isVolatile } from "../../../core/keys/eviction.ts";
import { Failure } from "../../../core/reply.ts";
import type { CommandSpec } from "../contract.ts";
import { expireAt, type Header, typeFacts } from "../records/header.ts";
import { Loans } from "./loans.ts";
import { ShardSize } from "./shard-size.ts";

export const OUT_OF_MEMORY = new Failure(
  "OOM command not allowed when used memory > 'maxmemory'.",
  "too-large",
);

/** Besides those that free space, the writes that a full shard takes. Scripts are judged as they run. */
const ADD_LITTLE: ReadonlySet<string> = new Set(
  [
    "getex persist rename renamenx smove move .move .swap-shards eval evalsha fcall .script",
    "hexpire hpexpire hexpireat hpexpireat hpersist hgetex",
    "xnack .xgroup-setid .xgroup-destroy .xgroup-delconsumer",
    "queue.progress queue.retry queue.pause queue.limit",
    "directory.release directory.report directory.drain directory.resume",
    // Data that exists already must arrive whole.
    ".restore .restore-hidden .script-load",
  ].flatMap((names) => names.split(" ")),
);

/** Whether a full shard refuses the command; Redis' flag `denyoom`. */
export const mayGrow = ({ access, frees, housekeeping, name }: CommandSpec): boolean =>
  access === "write" && !frees && !housekeeping && !ADD_LITTLE.has(name);

/** The keys of replicated and served objects (api/objects), with or without the name of a keyspace. */
const OBJECT_KEY = /^(?:[^:]*:)?(?:(?:replicated|served|mail)\/\{|(?:servers|pulses|alarms)$)/;

/** Added to the position of the policy if loans follow the size. */
const HAS_LOANS = 16;

export class Bound {
  /** The version of the catalog that the limit and the policy come from. */
  catalogVersion = 0;
  /** The shard's share in bytes, before loans; 0: none. */
  limit = 0;
  policy: EvictionPolicy = "noeviction";
  /** Null without a limit, so that writes do not pay for counting. */
  size: ShardSize | null = null;
  /** Null until the shard has a limit that it shares with others. */
  loans: Loans | null = null;
  /** The command number from which the leader last searched all keys in vain; -1 if it has not. */
  searchedAt = -1;
  /** The number of the last command that wrote a key which may be evicted. */
  lastCandidate = 0;
  /** Whether the shard was full when the running operation began, so that its trial and its run agree. */
  refusesGrowth = false;

  /** What counts against the capacity. */
  get bytes(): number {
    return Math.max(0, (this.size?.bytes ?? 0) - (this.loans?.copied ?? 0));
  }

  /** Negative if the limit was lowered after the shard had lent its share. */
  get capacity(): number {
    return this.limit + (this.loans?.balance ?? 0);
  }

  /** The bytes beyond the capacity; negative if there is room. */
  get excess(): number {
    return this.size === null ? -Infinity : this.bytes - this.capacity;
  }

  /** Whether eviction can be expected to make room. */
  get evicts(): boolean {
    return this.policy !== "noeviction" && this.searchedAt < this.lastCandidate;
  }

  get isFull(): boolean {
    return this.excess > 0 && !this.evicts && this.loans?.isExhausted !== false;
  }

  beginOperation(): void {
    if (this.loans?.isExhausted === true && this.excess <= 0) this.loans.isExhausted = false;
    this.refusesGrowth = this.isFull;
  }

  get tracksUses(): boolean {
    return isByUse(this.policy);
  }

  /** Only the types of Redis are evicted: the others coordinate clients, or are kept as evidence. */
  mayEvict(key: string, header: Header): boolean {
    if (this.policy === "noeviction" || typeFacts(header)?.size === undefined) return false;
    return (!isVolatile(this.policy) || expireAt(header) !== 0) && !OBJECT_KEY.test(key);
  }

  encode(writer: ByteWriter): void {
    const policy = EVICTION_POLICIES.indexOf(this.policy) + (this.loans === null ? 0 : HAS_LOANS);
    for (const number of [this.catalogVersion, this.limit, policy, this.searchedAt + 1, this.lastCandidate])
      writer.varint(number);
    this.size?.encode(writer);
    this.loans?.encode(writer);
  }

  /** Throws `CodecError`. */
  static decode(reader: ByteReader): Bound {
    const bound = new Bound();
    bound.catalogVersion = reader.varint();
    bound.limit = reader.varint();
    const code = reader.varint();
    const policy = EVICTION_POLICIES[code & ~HAS_LOANS];
    if (policy === undefined) throw new CodecError("shard meta has an unknown eviction policy");
    bound.policy = policy;
    bound.searchedAt = reader.varint() - 1;
    bound.lastCandidate = reader.varint();
    if (bound.limit > 0) bound.size = ShardSize.decode(reader);
    if (code >= HAS_LOANS) bound.loans = Loans.decode(reader);
    return bound;
  }
}
