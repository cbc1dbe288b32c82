/** LEDGER.APPEND and its family. */
import { hexBytes, isHex, unhex } from "../../../api/types/ledger/hashes.ts";
import {
  MAX_APPEND_BYTES,
  MAX_CHECKED_ENTRIES,
  MAX_ENTRIES,
  MAX_ENTRY_BYTES,
  PAGE_BYTES,
} from "../../../api/types/ledger/limits.ts";
import { consistencyProof, inclusionProof } from "../../../api/types/ledger/merkle.ts";
import { sameBytes } from "../../../core/bytes.ts";
import { damagedEntryText, shortLedger } from "../../../core/reasons.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import {
  type ArgumentReader,
  parsed,
  parsedCommand,
  type ParsedDefinition,
} from "../../engine/arguments/argument-reader.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { failureReply, storedFailure, textOfKey } from "../../engine/failures.ts";
import { findCollection } from "../../engine/keys/elements.ts";
import { findKeyToWrite, removeKey } from "../../engine/keys/keys.ts";
import { failureOf, orFailure, refuse } from "../../engine/refusal.ts";
import { mapOf } from "../../engine/replies.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { isWork, type Work } from "../../engine/work.ts";
import { Damage, LEDGER, Ledger, type StoredEntry } from "./ledger.ts";

const CANNOT_MERGE = because("both sides of a partition would append at the same index");
/** A longer root is refused for its length, before its digits are looked at. */
const MAX_ROOT_BYTES = 256;

interface ReadDefinition<Request> extends ParsedDefinition<Request> {
  readonly run: (ledger: Ledger, request: Request) => Reply | Work;
}

interface WriteDefinition<Request> extends ParsedDefinition<Request> {
  readonly run: (records: RecordWriter, context: ShardContext, key: string, request: Request) => Reply;
}

function open(records: RecordReader, context: ShardContext, key: string): Ledger {
  const header = findCollection(records, context, key, LEDGER);
  return header instanceof Failure ? refuse(header) : new Ledger(records, context, header);
}

function ledgerRead<Request>(definition: ReadDefinition<Request>): CommandSpec {
  return readCommand({
    ...parsedCommand("ledger", CANNOT_MERGE, definition),
    cost: { work: "page", written: "nothing", reply: "values" },
    *run(records, args, context): Work {
      const key = keyArg(args, 0);
      try {
        const request = parsed(definition.parse, args);
        const result = definition.run(open(records, context, key), request);
        return isWork(result) ? yield* result : result;
      } catch (error) {
        if (!(error instanceof Damage)) return failureOf(error);
        return failureReply("tampered", damagedEntryText(error.index, textOfKey(key), error.message));
      }
    },
  });
}

/** `lasting`: to the holder of a receipt, an entry lost in a failover looks as if it had been removed. */
function ledgerWrite<Request>(definition: WriteDefinition<Request>): CommandSpec {
  return writeCommand({
    ...parsedCommand("ledger", CANNOT_MERGE, definition),
    cost: { work: "page", written: "arguments", reply: "small" },
    lasting: true,
    run: (records, args, context) =>
      orFailure(() => definition.run(records, context, keyArg(args, 0), parsed(definition.parse, args))),
  });
}

const LARGEST = Number.MAX_SAFE_INTEGER;
const ANY = [0, LARGEST] as const;

/** Options that each take a number within their bounds, in any order. */
function numbers<Name extends string>(
  words: ArgumentReader,
  bounds: Record<Name, readonly [number, number]>,
): Partial<Record<Name, number>> {
  const given: Partial<Record<Name, number>> = {};
  while (words.more) {
    const name = words.option() as Name;
    if (!Object.hasOwn(bounds, name) || name in given) words.unexpected();
    given[name] = words.integer(name.toUpperCase(), bounds[name][0], bounds[name][1]);
  }
  return given;
}

const readIndex = (words: ArgumentReader): number => words.integer("an index", -LARGEST, LARGEST);

/** -1 is the last entry. */
const fromEnd = (index: number, size: number): number => (index < 0 ? size + index : index);

const within = (ledger: Ledger, size = ledger.size): number =>
  size <= ledger.size ? size : refuse(shortLedger(ledger.size, size));

const headReply = (ledger: Ledger, size: number): Reply[] => [size, hexBytes(ledger.root(size))];

const entryReply = ({ index, time, previous, hashes, data }: StoredEntry): Reply => [
  index,
  time,
  hexBytes(previous),
  hexBytes(hashes[0]!),
  data,
];

/** A page ends before a damaged entry, so that the next read reports the error at exactly that index. */
function page(ledger: Ledger, from: number, to: number): Reply[] {
  const entries: Reply[] = [];
  try {
    for (let index = from, bytes = 0; index < to && bytes < PAGE_BYTES; index++) {
      const entry = ledger.entry(index);
      entries.push(entryReply(entry));
      bytes += entry.data.length;
    }
  } catch (error) {
    if (!(error instanceof Damage) || entries.length === 0) throw error;
  }
  return entries;
}

function atMost(most: number, amount: number, what: string, unit: string): void {
  if (amount > most)
    refuse(storedFailure("too-large", `${what} has at most ${most} ${unit}, not ${amount}.`));
}

const append = ledgerWrite({
  id: 544,
  name: "ledger.append",
  syntax: "key data [IFSIZE size] [MORE data [data ...]]",
  summary: "Appends entries, and answers the index and the hash of the last",
  arity: -3,
  keyFlags: ["RW insert"],
  event: "g ledger.append",
  guard: true,
  parse(words) {
    const values = [words.bytes("an entry")];
    const ifSize = words.accept("ifsize") ? words.integer("IFSIZE", ...ANY) : null;
    if (words.accept("more")) {
      do values.push(words.bytes("MORE"));
      while (words.more);
    }
    let bytes = 0;
    for (const { length } of values) {
      atMost(MAX_ENTRY_BYTES, length, "An entry of a ledger", "bytes");
      bytes += length;
    }
    atMost(MAX_ENTRIES, values.length, "One append", "entries");
    atMost(MAX_APPEND_BYTES, bytes, "One append", "bytes");
    return { values, ifSize };
  },
  run(records, context, key, { values, ifSize }) {
    const ledger = open(records, context, key);
    for (const { length } of values)
      atMost(context.maxValueBytes, length, "A value of this keyspace", "bytes");
    if (ifSize !== null && ifSize !== ledger.size)
      return failureReply("conflict", `The ledger has ${ledger.size} entries, not ${ifSize}.`);
    // Frees a key of this name that has expired.
    if (ledger.header === undefined) findKeyToWrite(records, context, key);
    return [ledger.size + values.length - 1, hexBytes(ledger.append(records, key, values))];
  },
});

const get = ledgerRead({
  id: 545,
  name: "ledger.get",
  syntax: "key index",
  summary: "Reads an entry: index, time, previous hash, hash and data",
  arity: 3,
  parse: readIndex,
  run(ledger, given) {
    const index = fromEnd(given, ledger.size);
    return index >= 0 && index < ledger.size ? entryReply(ledger.entry(index)) : null;
  },
});

const range = ledgerRead({
  id: 546,
  name: "ledger.range",
  syntax: "key start stop",
  summary: "Reads the entries between two indexes, up to 1,000 or 1 MiB at a time",
  arity: 4,
  parse: (words) => [readIndex(words), readIndex(words)] as const,
  run(ledger, [start, stop]) {
    const from = Math.max(0, fromEnd(start, ledger.size));
    return page(ledger, from, Math.min(fromEnd(stop, ledger.size) + 1, ledger.size, from + MAX_ENTRIES));
  },
});

const head = ledgerRead({
  id: 547,
  name: "ledger.head",
  syntax: "key [SIZE size]",
  summary: "Tells the number of entries and the root of their Merkle tree",
  arity: -2,
  parse: (words) => numbers(words, { size: ANY }),
  run: (ledger, { size }) => headReply(ledger, within(ledger, size)),
});

const prove = ledgerRead({
  id: 548,
  name: "ledger.prove",
  syntax: "key (index|FROM size) [COUNT count] [SIZE size]",
  summary: "Proves that entries are in the ledger, or that it extends an earlier head",
  arity: -3,
  parse: (words) =>
    words.accept("from")
      ? { old: words.integer("FROM", ...ANY), ...numbers(words, { size: ANY }) }
      : { old: null, index: readIndex(words), ...numbers(words, { size: ANY, count: [1, MAX_ENTRIES] }) },
  run(ledger, request) {
    const size = within(ledger, request.size);
    if (request.old !== null) {
      const proof =
        request.old > size ? null : consistencyProof(ledger.stored, request.old, size).map(hexBytes);
      return [...headReply(ledger, size), proof];
    }
    const from = fromEnd(request.index, size);
    if (from < 0 || from >= size) return null;
    const entries = page(ledger, from, Math.min(size, from + (request.count ?? 1)));
    const proof = inclusionProof(ledger.stored, from, from + entries.length, size);
    return [...headReply(ledger, size), proof.map(hexBytes), entries];
  },
});

const verify = ledgerRead({
  id: 549,
  name: "ledger.verify",
  syntax: "key [FROM index] [COUNT count]",
  summary: "Recomputes the hashes of up to 10,000 entries, and names the first that does not fit",
  arity: -2,
  parse: (words) => numbers(words, { from: ANY, count: [1, MAX_CHECKED_ENTRIES] }),
  *run(ledger, { from = 0, count = MAX_CHECKED_ENTRIES }): Work {
    const report = (state: string, index: number, problem: string | null): Reply =>
      mapOf({ state, index, size: ledger.size, problem });
    try {
      const next = yield* ledger.check(within(ledger, from), count);
      return report(next === ledger.size ? "ok" : "more", next, null);
    } catch (error) {
      if (!(error instanceof Damage)) throw error;
      return report("damaged", error.index, error.message);
    }
  },
});

const drop = ledgerWrite({
  id: 550,
  name: "ledger.drop",
  syntax: "key root",
  summary: "Removes a whole ledger, if this is its present root",
  arity: 3,
  frees: true,
  parse(words) {
    const root = words.text("a root", MAX_ROOT_BYTES);
    return isHex(root) ? unhex(root) : refuse("a root has 64 hexadecimal digits: LEDGER.HEAD tells it");
  },
  run(records, context, key, root) {
    const ledger = open(records, context, key);
    if (ledger.header === undefined) return 0;
    if (!sameBytes(root, ledger.root(ledger.size)))
      return failureReply("conflict", `The ledger, of ${ledger.size} entries, has another root.`);
    removeKey(records, context, key, ledger.header);
    return 1;
  },
});

export const ledgerCommands: readonly CommandSpec[] = [append, get, range, head, prove, verify, drop];
