/** The commands behind a keyspace of streams. A value is the field `value` of its entry. */
import { binaryString } from "../../core/bytes.ts";
import type { Millis } from "../../core/machine.ts";
import type { Reply } from "../../core/reply.ts";
import {
  claimsOf,
  entriesOf,
  type PendingEntry,
  pendingOf,
  type RawEntry,
} from "../../api/types/stream/replies.ts";
import { type Args, checkedCount, type Operation, word } from "../calls/operation.ts";
import { isOne, numberOf, textOf } from "../calls/replies.ts";
import { InvalidValueError } from "../errors.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../keyspaces/names.ts";
import { decodeText, encodeText } from "../schema/codec.ts";
import type { Values } from "../schema/values.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";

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

const groupName = (group: string): string => nameText(group, "A group");

export const memberNames = ({ group, consumer }: GroupMember): string[] => [
  groupName(group),
  nameText(consumer, "A consumer"),
];

export const words = (...all: readonly (string | number | readonly string[])[]): Args =>
  all.flat().map((each) => encodeText(String(each)));

const boundsOf = ({ after, before }: StreamRange): string[] => [
  after === undefined ? "-" : `(${after}`,
  before === undefined ? "+" : `(${before}`,
];

const limitOf = ({ limit = Number.MAX_SAFE_INTEGER }: StreamRange): number => checkedCount(limit);

export class StreamOperations<In, Out = In> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  append(key: string, value: In, options: AppendOptions = {}): Operation<string> {
    const { id = "*", keep } = options;
    const trimming = keep === undefined ? [] : words("maxlen", checkedCount(keep));
    const args = (bytes: Uint8Array): Args => [...trimming, encodeText(id), word(FIELD), bytes];
    const encoded = this.#values.encode(value);
    return this.write(
      "xadd",
      key,
      encoded instanceof Promise ? encoded.then(args) : args(encoded),
      textOf,
    ).taking(options, APPEND);
  }

  remove(key: string, ids: string | readonly string[]): Operation<number> {
    // No entry has the id 0: it makes an empty list valid.
    return this.write("xdel", key, words(ids, 0), numberOf);
  }

  trim(key: string, retention: Retention): Operation<number> {
    const { keep, before } = retention;
    // A near miss is the likeliest reason why both are missing.
    if ((keep ?? before) === undefined) checkOptions(retention, RETENTION);
    return this.write(
      "xtrim",
      key,
      before === undefined ? words("maxlen", checkedCount(keep)) : words("minid", before),
      numberOf,
    ).taking(retention, RETENTION);
  }

  size(key: string): Operation<number> {
    return this.read("xlen", key, [], numberOf);
  }

  range(key: string, query: StreamQuery = {}): Operation<StreamEntry<Out>[]> {
    const bounds = boundsOf(query);
    const args = words(query.reverse ? bounds.toReversed() : bounds, "count", limitOf(query));
    return this.read(
      query.reverse ? "xrevrange" : "xrange",
      key,
      args,
      query.limit === 0 ? () => [] : this.decoded,
    ).taking(query, QUERY);
  }

  createGroup(key: string, group: string, after = "0"): Operation<boolean> {
    return this.write(".xgroup-ensure", key, words(groupName(group), after === "now" ? "$" : after), isOne);
  }

  removeGroup(key: string, group: string): Operation<boolean> {
    return this.write(".xgroup-destroy", key, words(groupName(group)), isOne);
  }

  removeConsumer(key: string, member: GroupMember): Operation<number> {
    return this.write(".xgroup-delconsumer", key, words(memberNames(member)), numberOf).taking(
      member,
      MEMBER,
    );
  }

  ack(key: string, group: string, ids: string | readonly string[]): Operation<number> {
    return this.write("xack", key, words(groupName(group), ids, 0), numberOf);
  }

  claim(key: string, claim: StreamClaim): Operation<Claimed<Out>> {
    const { idle, cursor, limit = DEFAULT_LIMIT } = claim;
    const args = words(memberNames(claim), Math.ceil(idle), cursor ?? "-", "count", limit);
    return this.write("xautoclaim", key, args, (reply) => claimsOf(reply, this.decoded)).taking(claim, CLAIM);
  }

  pending(key: string, group: string, range: StreamRange = {}): Operation<PendingEntry[]> {
    return this.read("xpending", key, words(groupName(group), boundsOf(range), limitOf(range)), (reply) =>
      pendingOf(reply, decodeText),
    ).taking(range, RANGE);
  }

  readonly decoded = (reply: Reply): StreamEntry<Out>[] =>
    entriesOf(reply).map((entry) => this.#entry(entry));

  #entry({ id, fields }: RawEntry): StreamEntry<Out> {
    try {
      const field = fields.find(([name]) => binaryString(name) === FIELD);
      if (field === undefined)
        throw new InvalidValueError([{ path: [], message: `The entry ${id} has no field "${FIELD}".` }]);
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
