/** A stream as one command sees it (RECORDS.md). Changes reach the shard with `Streams.save`. */
import { TYPES } from "../../../api/types/table.ts";
import { SmallMap } from "../../../core/algorithms/small-map.ts";
import { type Binary, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureOrNull, optionName } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, BinaryArgs, CommandSpec, SubcommandFacts } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, secondKey, type Taking, writeCommand } from "../../engine/define.ts";
import { COUNT_TOO_LARGE } from "../../engine/failures.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { openDraftOf, findCollection, maxElements } from "../../engine/keys/elements.ts";
import { type Header, newCollectionHeader, withCount } from "../../engine/records/header.ts";
import { findKeyToReplace, storeCollection, storeKey, storeKeyQuietly } from "../../engine/keys/keys.ts";
import { idOf } from "../../engine/records/record-ids.ts";
import type { Cost } from "../../engine/limits/cost.ts";
import { failureOf, orFailure, refuse } from "../../engine/refusal.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { HELP, helpReply, refuseSubcommand } from "../../engine/subcommands.ts";
import type { Cursor } from "../../engine/tree/cursor.ts";
import { Tree } from "../../engine/tree/tree.ts";
import { endsPiece, isWork, type Work } from "../../engine/work.ts";
import { decodeId, encodeId, type Id, ID_BYTES, idReply, LAST_ID } from "./ids.ts";

/** How far the first block has been measured. The summary keeps it, so that each XADD measures one entry. */
export interface FirstBlock {
  /** How many entries it can hold; fewer than 100 if some have been removed. */
  readonly room: number;
  readonly entries: number;
  readonly bytes: number;
}

export const STREAM = TYPES.stream.code;

const SUMMARY = "S";
const MAX_STREAM_REPLY_BYTES = 64 * 1024 * 1024;

/** Entries are copied into their tree, so they can share a buffer. */
const entryWriter = new ByteWriter(4096, { slabs: true });
const summaryWriter = new ByteWriter();

/** Clients can set counters to anything, and replies hold safe integers. */
export const incremented = (counter: number): number => Math.min(counter + 1, Number.MAX_SAFE_INTEGER);

/** The streams of one command, each opened once. */
export class Streams {
  readonly records: RecordReader;
  readonly context: ShardContext;
  /** Until all nodes are upgraded, streams behave as in Redis 7.0, and from then on as in Redis 8. */
  readonly upgraded: boolean;
  readonly #opened = new SmallMap<Stream>();
  #elements = 0;
  #bytes = 0;

  constructor(records: RecordReader, context: ShardContext) {
    this.records = records;
    this.context = context;
    this.upgraded = context.clusterVersion >= SINCE.redis8;
  }

  /** A missing key is an empty stream. */
  find(key: Binary): Stream | Failure {
    const name = idOf(key);
    const header = findCollection(this.records, this.context, name, STREAM);
    if (header instanceof Failure) return header;
    const stream = this.#opened.get(name) ?? Stream.open(this, header);
    this.#opened.set(name, stream);
    return stream;
  }

  open(key: Binary): Stream {
    const stream = this.find(key);
    return stream instanceof Failure ? refuse(stream) : stream;
  }

  /** Counts one more element of the reply against its bounds. */
  charge(bytes: number): void {
    this.#bytes += bytes;
    if (++this.#elements > maxElements() || this.#bytes > MAX_STREAM_REPLY_BYTES) refuse(COUNT_TOO_LARGE);
  }

  *save(records: RecordWriter): Work<void> {
    const { context } = this;
    for (let opened = this.#opened.first; opened !== null; opened = opened.next) {
      const { key } = opened;
      const { header, draft, cause } = opened.value;
      if (!draft.changed) continue;
      yield* draft.writeInPieces(records);
      if (cause !== null) context.shard.history.command = cause;
      if (header === undefined) {
        const old = findKeyToReplace(records, context, key);
        storeKey(records, context, key, old, newCollectionHeader(STREAM, context.version, draft.size));
      } else if (cause !== null) storeCollection(records, context, key, header, STREAM, draft.size);
      else storeKeyQuietly(records, context, key, header, withCount(header, context.version, draft.size));
    }
  }
}

export class Stream {
  command: Streams;
  header: Header | undefined;
  readonly draft: Draft;
  /** The command that watchers are told of. Null for deliveries and acknowledgements, which wake nobody. */
  cause: number | null = null;
  /** These five are the summary: call `storeSummary` after a change. */
  lastId: Id = 0n;
  maxDeletedId: Id = 0n;
  entriesAdded = 0;
  firstBlock: FirstBlock | null = null;
  #lastNumber = 0;
  /** How far a trim that removed nothing has measured, while the stream stays open and is only added to. */
  measured: FirstBlock | null = null;
  #entries: Tree | undefined;
  #trees: Map<string, Tree> | undefined;

  static open(command: Streams, header: Header | undefined): Stream {
    const draft = openDraftOf(command.records, command.context, header);
    const stream = (draft.decoded ??= new Stream(command, header, draft)) as Stream;
    stream.command = command;
    stream.header = header;
    stream.cause = null;
    // Opening them again counts as work.
    stream.#trees = undefined;
    return stream;
  }

  private constructor(command: Streams, header: Header | undefined, draft: Draft) {
    this.command = command;
    this.header = header;
    this.draft = draft;
    if (header === undefined) return;
    const summary = this.draft.get(SUMMARY);
    this.lastId = decodeId(summary);
    this.maxDeletedId = decodeId(summary, ID_BYTES);
    const reader = new ByteReader(summary, 2 * ID_BYTES);
    this.entriesAdded = reader.varint();
    this.#lastNumber = reader.varint();
    if (reader.remaining > 0)
      this.firstBlock = { room: reader.varint(), entries: reader.varint(), bytes: reader.varint() };
  }

  get exists(): boolean {
    return this.draft.size > 0;
  }

  get entries(): Tree {
    return (this.#entries ??= new Tree(this.draft, "E"));
  }

  get groups(): Tree {
    return this.tree("G");
  }

  /** 0 without entries. */
  get firstId(): Id {
    return this.entries.size === 0 ? 0n : decodeId(this.entries.at(0).key());
  }

  /** Any tree but that of the entries. */
  tree(name: string): Tree {
    this.#trees ??= new Map();
    const tree = this.#trees.get(name) ?? new Tree(this.draft, name);
    this.#trees.set(name, tree);
    return tree;
  }

  /** Has the summary written with the draft. In a new stream this must precede all other changes. */
  storeSummary(): void {
    this.measured = null;
    this.#storeSummary();
  }

  #storeSummary(): void {
    if (this.exists) this.draft.update(SUMMARY, this);
    else this.draft.create(SUMMARY, this);
  }

  /** The summary's record. */
  encode(): Uint8Array {
    const writer = summaryWriter;
    writer.raw(encodeId(this.lastId));
    writer.raw(encodeId(this.maxDeletedId));
    writer.varint(this.entriesAdded);
    writer.varint(this.#lastNumber);
    if (this.firstBlock !== null) {
      writer.varint(this.firstBlock.room);
      writer.varint(this.firstBlock.entries);
      writer.varint(this.firstBlock.bytes);
    }
    return writer.finish();
  }

  /** Allocates the number that names the trees of a new group or consumer, or orders a released entry. */
  newNumber(): number {
    this.#lastNumber++;
    this.storeSummary();
    return this.#lastNumber;
  }

  append(id: Id, fields: BinaryArgs): void {
    for (const word of fields) entryWriter.binary(word);
    const entry = entryWriter.finish();
    if (entry.length > this.command.context.maxValueBytes) refuse("Elements are too large to be stored");
    this.lastId = id;
    this.entriesAdded = incremented(this.entriesAdded);
    this.#storeSummary();
    this.entries.set(encodeId(id), entry);
  }

  /** Deletes an entry as XDEL does, and returns whether it was there. Call `storeSummary` afterwards. */
  delete(id: Id): boolean {
    if (!this.entries.delete(encodeId(id))) return false;
    if (id > this.maxDeletedId) this.maxDeletedId = id;
    this.firstBlock = null;
    return true;
  }

  has(id: Id): boolean {
    const key = encodeId(id);
    const at = this.entries.seek(key);
    return at.valid && at.compare(key) === 0;
  }

  entry(id: Id): Reply[] | undefined {
    const value = this.entries.get(encodeId(id));
    return value && this.entryReply(id, value);
  }

  range(walk: Walk): Work<Reply[]> {
    return collect(this.entries, walk, (at) => this.entryReply(decodeId(at.key()), at.value()));
  }

  entryReply(id: Id, value: Uint8Array): Reply[] {
    return [idReply(id), this.fieldsOf(value)];
  }

  fieldsOf(value: Uint8Array): Uint8Array[] {
    const fields: Uint8Array[] = [];
    for (const reader = new ByteReader(value); reader.remaining > 0;) {
      const [name, content] = [reader.bytes(), reader.bytes()];
      this.command.charge(name.length + content.length);
      fields.push(name, content);
    }
    return fields;
  }

  /** Whether XDEL has left a gap among the entries, at this id or later. */
  hasGapFrom(id: Id): boolean {
    const gap = this.maxDeletedId;
    if (gap === 0n || gap < id || this.entries.size === 0) return false;
    return this.command.upgraded || gap >= this.firstId;
  }

  /** How many entries were ever added up to this id. Like Redis, it tells only at the ends of the stream. */
  addedUpTo(id: Id): number | null {
    const { entriesAdded, lastId, firstId, entries } = this;
    if (entriesAdded === 0 || (id <= lastId && entries.size === 0)) return entriesAdded;
    if (this.command.upgraded && id !== 0n && id < this.maxDeletedId) return null;
    if (id === lastId) return entriesAdded;
    if (id > firstId || this.hasGapFrom(firstId)) return null;
    return entriesAdded - entries.size + (id === firstId ? 1 : 0);
  }
}

export interface Walk {
  /** Both are included. Only for trees that are sorted by id. */
  readonly start?: Id;
  readonly end?: Id;
  readonly count?: number;
  readonly reverse?: boolean;
}

/**
 * Iterates over the trees of a stream. What `pick` makes of each entry; undefined does not count. It must not
 * change this tree.
 */
export function* collect<T>(
  tree: Tree,
  { start = 0n, end = LAST_ID, count = Infinity, reverse = false }: Walk,
  pick: (at: Cursor) => T | undefined,
): Work<T[]> {
  const from = countBefore(tree, start);
  const to = countBefore(tree, end + 1n);
  const at = tree.at(reverse ? to - 1 : from);
  const picked: T[] = [];
  for (let seen = 1; seen <= to - from && picked.length < count; seen++) {
    if (endsPiece(seen)) yield;
    const item = pick(at);
    if (item !== undefined) picked.push(item);
    at.move(reverse ? -1 : 1);
  }
  return picked;
}

export const countBefore = (tree: Tree, id: Id): number =>
  id === 0n ? 0 : id > LAST_ID ? tree.size : tree.rank(encodeId(id));

// Descriptors of commands on streams.

type Run<Given = Args> = (streams: Streams, args: Given) => Reply | Work;

export interface Definition<Given = Args> extends CommandFacts {
  readonly arity: number;
  readonly cost: Cost;
  readonly keys?: (args: Given) => readonly number[];
  /** Refuses what Redis refuses before it looks at the key. `run` does so too. */
  readonly check?: (args: Args) => unknown;
  readonly run: Run<Given>;
}

type Either = Taking<Definition, Definition<BinaryArgs>>;

const described = (definition: Definition) => ({
  cannotMerge: because("the entries of a stream need one order"),
  validate: (args: Args) => failureOrNull(orFailure(() => definition.check?.(args))),
  ...definition,
});

export const streamRead = (definition: Either): CommandSpec =>
  readCommand({
    ...described(definition),
    run: (records, args, context) => perform(definition.run, new Streams(records, context), args, null),
  });

export const streamWrite = (definition: Either): CommandSpec =>
  writeCommand({
    ...described(definition),
    run: (records, args, context) => perform(definition.run, new Streams(records, context), args, records),
  });

function* perform(run: Run, streams: Streams, args: Args, writer: RecordWriter | null): Work {
  try {
    const result = run(streams, args);
    const reply = isWork(result) ? yield* result : result;
    if (writer !== null) yield* streams.save(writer);
    return reply;
  } catch (error) {
    return failureOf(error);
  }
}

/** Its `run` gets all arguments: its own name, the key, and the rest. */
export interface Subcommand extends SubcommandFacts {
  readonly run: Run;
}

export function container(
  id: number,
  name: string,
  onKeys: Readonly<Record<string, Subcommand>>,
): Omit<Definition, "cost"> {
  const subcommands = new Map<string, Subcommand>();
  for (const [word, subcommand] of Object.entries(onKeys))
    subcommands.set(word, { ...subcommand, hasKey: true });
  subcommands.set("help", { ...HELP, run: () => helpReply(name, subcommands) });
  const choose = (args: Args): Subcommand => {
    const refusal = refuseSubcommand(name, subcommands, args);
    return refusal === null ? subcommands.get(optionName(args[0]!))! : refuse(refusal);
  };
  return {
    id,
    name,
    syntax: "subcommand [key [argument ...]]",
    arity: -2,
    keys: secondKey,
    subcommands,
    check: choose,
    run: (streams, args) => choose(args).run(streams, args),
  };
}
