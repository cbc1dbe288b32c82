/**
 * Reads an RDB stream: its nodes, a summary and its groups. A node is a base id and a listpack:
 *
 *   live | deleted | n | n shared field names | 0 | entries
 *   entry = flags | time, sequence less the base's | values, or n and pairs | size
 */
import { binaryString } from "../../../core/bytes.ts";
import { clampToSafe, parseInteger } from "../../engine/arguments/numbers.ts";
import { PIECE, type Work } from "../../engine/work.ts";
import { decodeId, ID_BYTES, LAST_SEQUENCE } from "../../types/stream/ids.ts";
import type { GroupValue, Pending, StreamValue } from "../../types/value.ts";
import { check, TooManyElements } from "./input.ts";
import { listpack, unsigned } from "./packed.ts";
import type { RdbReader } from "./strings.ts";

const DELETED = 1n;
const SHARED_NAMES = 2n;
/** The time -1, as it is read. */
const NEVER = Number.MAX_SAFE_INTEGER;

const haveDistinctNames = (all: readonly { readonly name: Uint8Array }[]): boolean =>
  new Set(all.map(({ name }) => binaryString(name))).size === all.length;

export class StreamReader {
  readonly #reader: RdbReader;
  readonly #revision: number;
  readonly entries: StreamValue["entries"][number][] = [];
  #steps = 0;

  constructor(reader: RdbReader, revision: number) {
    this.#reader = reader;
    this.#revision = revision;
  }

  *read(): Work<StreamValue> {
    for (let left = this.#reader.length(); left > 0; left--) yield* this.node();
    return yield* this.rest(0);
  }

  /**
   * Reads what follows the nodes. `taken` is the number of entries that the caller removed from `entries`.
   */
  *rest(taken: number): Work<StreamValue> {
    const reader = this.#reader;
    const { entries } = this;
    const length = taken + entries.length;
    check(reader.length() === length, "a stream misstates its length");
    const lastId = this.#id();
    check(
      entries.every(({ id }, i) => id < (entries[i + 1]?.id ?? lastId + 1n)),
      "ids are out of order",
    );
    const [, maxDeletedId, entriesAdded] =
      this.#revision > 1 ? [this.#id(), this.#id(), clampToSafe(reader.length())] : [0n, 0n, length];
    check(entriesAdded >= length, "a stream has more entries than were added");
    const groups: GroupValue[] = [];
    for (let left = reader.length(); left > 0; left--) groups.push(yield* this.#group());
    check(haveDistinctNames(groups), "a group occurs twice");
    const hasProducers = this.#revision > 3 && (yield* this.#producers());
    return {
      type: "stream",
      entries,
      lastId,
      maxDeletedId,
      entriesAdded,
      groups,
      lacksCounters: this.#revision === 1,
      hasProducers,
    };
  }

  /** Skips two settings, the ids that producers have sent, and two counters. Returns whether there are ids. */
  *#producers(): Work<boolean> {
    const reader = this.#reader;
    let found = false;
    for (let i = 0; i < 2; i++) reader.length();
    for (let left = reader.length(); left > 0; left--) {
      reader.string();
      const ids = yield* this.#times(reader.length(), () => void [reader.string(), this.#id()]);
      found ||= ids.length > 0;
    }
    for (let i = 0; i < 2; i++) reader.length();
    return found;
  }

  /**
   * Each entry and each node costs a step in addition to the fields, so the step limit exceeds the element
   * limit.
   */
  *#step(): Work<void> {
    const most = this.#reader.bounds.elements;
    if (++this.#steps > 3 * most) throw new TooManyElements(`more than ${most} elements`);
    if (this.#steps % PIECE === 0) yield;
  }

  *#times<T>(count: number | bigint, read: (index: number) => T): Work<T[]> {
    const all: T[] = [];
    for (yield* this.#step(); all.length < count; yield* this.#step()) all.push(read(all.length));
    return all;
  }

  #id(): bigint {
    return (this.#reader.long() << 64n) | this.#reader.long();
  }

  #time(): number {
    return clampToSafe(unsigned(this.#reader.input, 8));
  }

  *node(): Work<void> {
    const key = this.#reader.string();
    check(key.length === ID_BYTES, "a node has no id");
    const base = decodeId(key);
    const elements = this.#reader.unpacked(listpack)[Symbol.iterator]();
    const next = (): Uint8Array => {
      const result = elements.next();
      check(result.done !== true, "a node ends early");
      return result.value;
    };
    const integer = (): bigint => {
      const value = parseInteger(next());
      check(value !== undefined, "a node has text in place of a number");
      return BigInt(value);
    };
    const count = integer() + integer();
    const names = yield* this.#times(integer(), next);
    const nameBytes = names.reduce((sum, { length }) => sum + length, 0);
    next();
    for (let done = 0; done < count; done++) {
      const flags = integer();
      const id =
        (BigInt.asUintN(64, (base >> 64n) + integer()) << 64n) | BigInt.asUintN(64, base + integer());
      const shares = (flags & SHARED_NAMES) !== 0n;
      if (shares) this.#reader.count(nameBytes);
      const pairs = yield* this.#times(shares ? names.length : integer(), (i) => [
        shares ? names[i]! : next(),
        next(),
      ]);
      check(pairs.length > 0, "an entry has no fields");
      next();
      if ((flags & DELETED) === 0n) this.entries.push({ id, fields: pairs.flat() });
    }
    check(elements.next().done === true, "a node misstates its count");
  }

  *#group(): Work<GroupValue> {
    const reader = this.#reader;
    const [name, lastId] = [reader.string(), this.#id()];
    const read = this.#revision > 1 ? reader.long() : LAST_SEQUENCE;
    // By the id's bytes: V8 hashes only the low half of a bigint, which is mostly 0.
    const unowned = new Map<string, Pending>();
    yield* this.#times(reader.length(), () => {
      const key = reader.input.raw(ID_BYTES);
      unowned.set(binaryString(key), {
        id: decodeId(key),
        time: this.#time(),
        count: clampToSafe(reader.length()),
      });
    });
    const take = (): Pending => {
      const key = binaryString(reader.input.raw(ID_BYTES));
      const found = unowned.get(key);
      check(found !== undefined, "a consumer has an entry that is not pending");
      unowned.delete(key);
      return found;
    };
    const consumers: GroupValue["consumers"][number][] = [];
    for (let left = reader.length(); left > 0; left--) {
      const consumer = { name: reader.string(), seenAt: this.#time() };
      const activeAt = this.#revision > 2 ? this.#time() : consumer.seenAt;
      const pending = yield* this.#times(reader.length(), () => {
        reader.count(consumer.name.length);
        return take();
      });
      consumers.push({ ...consumer, activeAt: activeAt === NEVER ? null : activeAt, pending });
    }
    const released = this.#revision > 4 ? yield* this.#times(reader.length(), take) : [];
    check(unowned.size === 0 && haveDistinctNames(consumers), "a consumer is missing, or occurs twice");
    const entriesRead = read === LAST_SEQUENCE ? null : clampToSafe(read);
    return { name, lastId, entriesRead, consumers, released };
  }
}
