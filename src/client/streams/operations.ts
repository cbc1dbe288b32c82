/** The commands behind a keyspace of streams. A value is the field `value` of its entry. */
import * as streamCalls from "../../api/types/stream/calls.ts";
import type { PendingEntry, RawEntry } from "../../api/types/stream/replies.ts";
import { binaryString } from "../../core/bytes.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";
import { type Args, checkedCount, type Operation } from "../calls/operation.ts";
import { invalidValue } from "../errors.ts";
import { withValue } from "../keyspaces/encoded.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import { decodeText, encodeText } from "../calls/utf8.ts";
import type { Values } from "../schema/values.ts";

const FIELD = "value";
export const DEFAULT_LIMIT = 100;

export interface StreamEntry<T> {
  /** `milliseconds-sequence`; it grows from entry to entry. */
  readonly id: string;
  /**
   * Reading it throws `InvalidValueError` if another client wrote an undecodable value, so that such an entry
   * does not block the others.
   */
  readonly value: T;
}

export interface AppendOptions {
  /** The entry's id, greater than all earlier ones. Default: derived from the shard's time. */
  readonly id?: string;
  /** Trims the stream to this many of the newest entries. */
  readonly keep?: number;
}

export interface StreamRange {
  /** Exclusive bounds on the ids. */
  readonly after?: string;
  readonly before?: string;
  readonly limit?: number;
}

export interface StreamQuery extends StreamRange {
  readonly reverse?: boolean;
}

export interface GroupMember {
  readonly group: string;
  readonly consumer: string;
  /** The most entries at a time. Default 100. */
  readonly limit?: number;
}

export interface StreamClaim extends GroupMember {
  /** Claims only entries that have been pending for at least this many milliseconds. */
  readonly idle: Millis;
  /** From the previous call. */
  readonly cursor?: string | null;
}

export interface Claimed<T> {
  readonly entries: StreamEntry<T>[];
  /** Null: all pending entries have been looked at. */
  readonly cursor: string | null;
}

export type Retention =
  | { readonly keep: number; readonly before?: never }
  | { readonly before: string; readonly keep?: never };

const APPEND: OptionNames<AppendOptions> = { id: "", keep: "maxLen maxLength" };
const RETENTION: OptionNames<Retention> = { keep: APPEND.keep, before: "minId" };
const RANGE: OptionNames<StreamRange> = { after: "from start since", before: "to end until", limit: "count" };
const QUERY: OptionNames<StreamQuery> = { ...RANGE, reverse: "rev desc descending" };
export const MEMBER: OptionNames<GroupMember> = { group: "", consumer: "", limit: "count" };
const CLAIM: OptionNames<StreamClaim> = { ...MEMBER, idle: "minIdle minIdleTime", cursor: "" };

const groupName = (group: string): Uint8Array => encodeText(nameText(group, "A group"));

export const memberOf = ({ group, consumer }: GroupMember): streamCalls.Member => ({
  group: groupName(group),
  consumer: encodeText(nameText(consumer, "A consumer")),
});

const idWord = (id: string): Uint8Array => encodeText(String(id));

/** No entry has the id 0: it makes an empty list valid. */
const idWords = (ids: string | readonly string[]): Args => [ids, "0"].flat().map(idWord);

const boundsOf = (range: StreamRange): Args => streamCalls.idBounds(range).map(idWord);

const limitOf = ({ limit = Number.MAX_SAFE_INTEGER }: StreamRange): number => checkedCount(limit);

/** Builds the operations of a `batch`, which do what the methods of `StreamKeyspace` do. */
export class StreamOperations<In, Out = In> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  append(key: string, value: In, options: AppendOptions = {}): Operation<string> {
    const { id = "*", keep } = options;
    const how = { keep: keep === undefined ? keep : checkedCount(keep), id: encodeText(id) };
    const call = withValue(this.#values.encode(value), (bytes) => streamCalls.append([[FIELD, bytes]], how));
    return this.write(key, call).taking(options, APPEND);
  }

  remove(key: string, ids: string | readonly string[]): Operation<number> {
    return this.write(key, streamCalls.remove(idWords(ids)));
  }

  trim(key: string, retention: Retention): Operation<number> {
    const { keep, before } = retention;
    // A near miss is the likeliest reason why both are missing.
    if ((keep ?? before) === undefined) checkOptions(retention, RETENTION);
    const call =
      before === undefined
        ? streamCalls.keepNewest(checkedCount(keep))
        : streamCalls.removeBefore(idWord(before));
    return this.write(key, call).taking(retention, RETENTION);
  }

  size(key: string): Operation<number> {
    return this.read(key, streamCalls.size());
  }

  range(key: string, query: StreamQuery = {}): Operation<StreamEntry<Out>[]> {
    const call = streamCalls.range(boundsOf(query), limitOf(query), query.reverse);
    return this.read(key, call, this.decoded).taking(query, QUERY);
  }

  createGroup(key: string, group: string, after = "0"): Operation<boolean> {
    return this.write(key, streamCalls.createGroup(groupName(group), idWord(streamCalls.startOf(after))));
  }

  removeGroup(key: string, group: string): Operation<boolean> {
    return this.write(key, streamCalls.removeGroup(groupName(group)));
  }

  removeConsumer(key: string, member: GroupMember): Operation<number> {
    return this.write(key, streamCalls.removeConsumer(memberOf(member))).taking(member, MEMBER);
  }

  ack(key: string, group: string, ids: string | readonly string[]): Operation<number> {
    return this.write(key, streamCalls.ack(groupName(group), idWords(ids)));
  }

  claim(key: string, claim: StreamClaim): Operation<Claimed<Out>> {
    const { idle, cursor, limit = DEFAULT_LIMIT } = claim;
    const call = streamCalls.claim(memberOf(claim), Math.ceil(idle), cursor && idWord(cursor), limit);
    return this.write(key, call, (page) => ({ ...page, entries: this.decoded(page.entries) })).taking(
      claim,
      CLAIM,
    );
  }

  pending(key: string, group: string, range: StreamRange = {}): Operation<PendingEntry[]> {
    const call = streamCalls.pending(groupName(group), boundsOf(range), limitOf(range), decodeText);
    return this.read(key, call).taking(range, RANGE);
  }

  /** @internal */
  readonly decoded = (entries: readonly RawEntry[]): StreamEntry<Out>[] =>
    entries.map((entry) => this.#entry(entry));

  #entry({ id, fields }: RawEntry): StreamEntry<Out> {
    try {
      const field = fields.find(([name]) => binaryString(name) === FIELD);
      if (field === undefined) throw invalidValue(`The entry ${id} has no field "${FIELD}".`);
      return { id, value: this.#values.decode(field[1]) };
    } catch (error) {
      return {
        id,
        get value(): never {
          throw error;
        },
      };
    }
  }
}
