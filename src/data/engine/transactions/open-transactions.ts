/**
 * The cross-shard transactions that a shard has prepared but not finished, or decided but not forgotten. Each
 * is a record; the meta lists them, so their held keys can be recovered without loading a range.
 */
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { writeNumbers } from "../../../core/encoding/fields.ts";
import { type GroupId, groupId } from "../../../core/ids.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Holds, WHOLE_SHARD } from "./holds.ts";
import {
  type AttemptId,
  type Claim,
  readClaim,
  readGroups,
  readIds,
  writeClaim,
  writeNames,
} from "../log/transaction-steps.ts";

/** Spaces of RECORDS.md. */
export const PREPARED = "p";
export const COMMITTED = "c";

export interface Prepared {
  readonly decider: GroupId;
  readonly timeoutMs: Millis;
  readonly claim: Claim;
  /** The writes to apply on commit, as `data/shard/transactions/participant.ts` encoded them. */
  readonly intent: Uint8Array;
}

export interface Committed {
  readonly participants: readonly GroupId[];
  /** Encoded replies of the decider's own calls, for a coordinator that missed them. */
  readonly replies: Uint8Array;
}

export class OpenTransactions {
  /** No attempt with a stamp up to this one commits any more. */
  floor = 0;
  /** An attempt up to this stamp may have been committed and forgotten without its coordinator. */
  forgottenUpTo = 0;
  readonly holds = new Holds<AttemptId>();
  /**
   * The deciders and participants of its transactions, for backups. They are not stored, so a shard that was loaded
   * from its meta lacks the earlier ones.
   */
  readonly partners = { groups: new Set<GroupId>(), isComplete: true };
  readonly #prepared = new Map<AttemptId, Prepared>();
  readonly #committed = new Map<AttemptId, Committed>();

  get prepared(): ReadonlyMap<AttemptId, Prepared> {
    return this.#prepared;
  }

  get committed(): ReadonlyMap<AttemptId, Committed> {
    return this.#committed;
  }

  get size(): number {
    return this.#prepared.size + this.#committed.size;
  }

  /** Whether the meta has nothing to store. */
  get isBlank(): boolean {
    return this.size === 0 && this.floor === 0 && this.forgottenUpTo === 0;
  }

  prepare(records: RecordWriter, id: AttemptId, prepared: Prepared): void {
    const writer = new ByteWriter(64 + prepared.intent.length);
    writer.varint(prepared.decider);
    writer.varint(prepared.timeoutMs);
    writeClaim(writer, prepared.claim);
    writer.bytes(prepared.intent);
    if (prepared.claim === WHOLE_SHARD) writer.u8(1);
    records.put(PREPARED, id, writer.finish());
    this.#hold(id, prepared);
    this.partners.groups.add(prepared.decider);
  }

  #hold(id: AttemptId, prepared: Prepared): void {
    this.#prepared.set(id, prepared);
    this.holds.add(id, prepared.claim);
  }

  finish(records: RecordWriter, id: AttemptId): void {
    records.delete(PREPARED, id);
    this.#prepared.delete(id);
    this.holds.delete(id);
  }

  commit(records: RecordWriter, id: AttemptId, committed: Committed): void {
    const writer = new ByteWriter(16 + committed.replies.length);
    writeNumbers(writer, committed.participants);
    writer.bytes(committed.replies);
    records.put(COMMITTED, id, writer.finish());
    this.#committed.set(id, committed);
    for (const group of committed.participants) this.partners.groups.add(group);
  }

  forget(records: RecordWriter, id: AttemptId): void {
    if (this.#committed.delete(id)) records.delete(COMMITTED, id);
  }

  encodeMeta(writer: ByteWriter): void {
    writer.varint(this.floor);
    writer.varint(this.forgottenUpTo);
    writeNames(writer, [...this.#prepared.keys()]);
    writeNames(writer, [...this.#committed.keys()]);
  }

  /** Throws `CodecError`. */
  decodeMeta(meta: ByteReader, records: RecordReader): void {
    const recordOf = (space: string, id: AttemptId): ByteReader => {
      const bytes = records.get(space, id);
      if (bytes === undefined) throw new CodecError(`the record of transaction ${id} is missing`);
      return new ByteReader(bytes);
    };
    this.floor = meta.varint();
    this.forgottenUpTo = meta.varint();
    for (const id of readIds(meta)) {
      const record = recordOf(PREPARED, id);
      const decider = groupId(record.varint());
      const [timeoutMs, claim, intent] = [record.varint(), readClaim(record), record.bytes()];
      this.#hold(id, { decider, timeoutMs, claim: record.remaining > 0 ? WHOLE_SHARD : claim, intent });
    }
    for (const id of readIds(meta)) {
      const record = recordOf(COMMITTED, id);
      this.#committed.set(id, { participants: readGroups(record), replies: record.bytes() });
    }
  }
}
