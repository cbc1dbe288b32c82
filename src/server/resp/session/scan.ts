/**
 * SCAN, HSCAN, SSCAN and ZSCAN. An element that exists throughout a scan is returned exactly once: shards are
 * scanned one after another, each in key order. Any node continues a scan (`cursors.ts`).
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { unknownCursor } from "../../../core/reasons.ts";
import { Failure, type Reply, Status } from "../../../core/reply.ts";
import { parseScanOptions } from "../../../data/engine/arguments/scan-options.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { commandNamed } from "../../../data/shard/command-table.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import { NO_SHARDS, ownSlots } from "../cluster/view.ts";
import type { ScanPosition } from "../cursors.ts";
import type { OrderedCommand, Session, TranslatedRead } from "../session.ts";
import { bulk } from "../values.ts";
import { callOptionsOf } from "./call-options.ts";
import { withCurrentKeyspaces } from "./current-keyspaces.ts";
import { onlyMatching, pageOf, patternOf, readPage, type Page } from "./pages.ts";
import { keysIn, ownDatabase, portionsWithin } from "./portions.ts";
import { firstFailure } from "../on-shards.ts";

type Done = (reply: Reply) => void;

const INVALID_CURSOR = new Failure("ERR invalid cursor");
const MAX_CURSOR = 2n ** 64n;
/** Redis returns a collection of up to this size in one step, whatever COUNT says, and clients rely on it. */
const SMALL_COLLECTION = 128;
/** It pages one with a longer element (hash-max-listpack-value and its relatives). */
const SMALL_ELEMENT_BYTES = 64;
/** WITHTYPE takes a read for each key of a step. */
const MAX_TYPED_KEYS = 500;
const FLAGS = ["novalues", "withtype"] as const;

export const SCAN_COMMANDS: readonly OrderedCommand[] = [
  withCurrentKeyspaces({
    kind: "ordered",
    name: "scan",
    syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type] [WITHTYPE]",
    besideCommit: true,
    databases: ownDatabase,
    arity: -2,
    group: "generic",
    since: "2.8.0",
    summary: "Lists the keys of the database, page by page",
    flags: ["readonly"],
    cursor: (args) => parseCursor(args[0]!) ?? 0,
    run: scan,
  }),
  elementScan("hscan", "hash", "Reads a hash page by page"),
  elementScan("sscan", "set", "Reads a set page by page"),
  elementScan("zscan", "sorted-set", "Reads a sorted set page by page"),
];

function scan(session: Session, args: Args, done: Done, database: number): void {
  const {
    node,
    shared: { cursors },
  } = session.server;
  const cursor = parseCursor(args[0]!);
  if (cursor === undefined) {
    done(INVALID_CURSOR);
    return;
  }
  const options = parseScanOptions(args.slice(1), "scan", FLAGS);
  if (options instanceof Failure) {
    done(options);
    return;
  }
  const position = cursor === 0 ? startOf(session) : cursors.find(cursor, scopeOf(session));
  if (position === undefined || position instanceof Failure) {
    done(position ?? unknownCursor(cursor));
    return;
  }
  const all = portionsWithin(session, [database], position.slots?.walked ?? null);
  // By the numbers of their groups, which are never reused: keyspaces may come and go while a scan goes on.
  const portions = all.toSorted((a, b) => a.group - b.group);
  const portion = portions.find(({ group }) => group >= position.group);
  if (portion === undefined) {
    done([bulk("0"), []]);
    return;
  }
  const from = binaryBytes(portion.group === position.group ? position.from : "");
  const count = options.withType ? Math.min(options.count, MAX_TYPED_KEYS) : options.count;
  readPage(node, portion.group, { ...options, from, count }, callOptionsOf(session), (page) => {
    if (page instanceof Failure) {
      done(page);
      return;
    }
    const group = portion.group + (page.next === null ? 1 : 0);
    const next = portions.some((other) => other.group >= group)
      ? { ...position, group, from: page.next === null ? "" : binaryString(page.next) }
      : nextRound(session, position);
    const answer = (elements: readonly Reply[] | Failure): void => {
      if (elements instanceof Failure) done(elements);
      else done(stepReply(next === null ? 0 : cursors.save(next, cursor), { next: page.next, elements }));
    };
    if (options.withType) addTypes(session, database, keysIn(portion, page), answer);
    else answer(keysIn(portion, page));
  });
}

/** Puts each key's type behind it, and leaves out the keys that have gone meanwhile. */
function addTypes(
  session: Session,
  database: number,
  keys: Args,
  done: (elements: readonly Reply[] | Failure) => void,
): void {
  const spec = commandNamed("type");
  const ask = (key: Uint8Array, answered: Done): void =>
    session.server.node.execute({ spec, args: [key], database }, callOptionsOf(session), answered);
  const typed = (type: Reply, at: number): Reply[] =>
    type instanceof Status && type.text !== "none" ? [keys[at]!, bulk(type.text)] : [];
  onEach(keys, ask, (types) => done(firstFailure(types) ?? types.flatMap(typed)));
}

const scopeOf = ({ cluster }: Session): string => (cluster === null ? "SCAN" : "SCAN of slots");

function startOf(session: Session): ScanPosition | Failure {
  if (session.server.node.keyspaces().length === 0) return NO_SHARDS;
  const slots = ownSlots(session);
  if (slots instanceof Failure) return slots;
  const start = { scope: scopeOf(session), group: 0, from: "" };
  return slots === null ? start : { ...start, slots: { walked: slots, seen: slots } };
}

/**
 * A cluster-aware client's scan covers the slots listed for this node when it began, even if another node
 * leads them now. Slots gained since are scanned at the end: their previous owner may not have been asked
 * yet, and will not report them.
 */
function nextRound(session: Session, { slots, ...position }: ScanPosition): ScanPosition | null {
  const own = slots === undefined ? null : ownSlots(session);
  if (slots === undefined || own === null || own instanceof Failure) return null;
  const walked = own.without(slots.seen);
  if (walked.size === 0) return null;
  return { ...position, group: 0, from: "", slots: { walked, seen: slots.seen.joined(walked) } };
}

function elementScan(name: "hscan" | "sscan" | "zscan", group: string, summary: string): OrderedCommand {
  return {
    kind: "ordered",
    name,
    syntax: `key cursor [MATCH pattern] [COUNT count]${name === "hscan" ? " [NOVALUES]" : ""}`,
    arity: -3,
    group,
    since: "2.8.0",
    summary,
    flags: ["readonly"],
    key: 0,
    cursor: (args) => parseCursor(args[1]!) ?? 0,
    asRead: (session, args, database) => elementStep(name, session, args, database),
    run(session, args, done, database) {
      const step = elementStep(name, session, args, database);
      if (step instanceof Failure) done(step);
      else
        session.server.node.execute(step.call, callOptionsOf(session), (reply) => done(step.answer(reply)));
    },
  };
}

function elementStep(name: string, session: Session, args: Args, database: number): TranslatedRead | Failure {
  const { cursors } = session.server.shared;
  const [key, cursorArg] = args as [Uint8Array, Uint8Array];
  const cursor = parseCursor(cursorArg);
  if (cursor === undefined) return INVALID_CURSOR;
  const options = parseScanOptions(args.slice(2), name, FLAGS);
  if (options instanceof Failure) return refusalIfPresent(name, key, database, options);
  const scope = `${name} ${binaryString(key)}`;
  const position = cursor === 0 ? { from: "" } : cursors.find(cursor, scope);
  if (position === undefined) return unknownCursor(cursor);
  const width = name === "sscan" ? 1 : 2;
  const count = cursor === 0 ? Math.max(options.count, SMALL_COLLECTION) : options.count;
  return {
    call: {
      spec: commandNamed(`.${name}`),
      args: [key, binaryBytes(position.from), bulk(String(count)), patternOf(options.match)],
      database,
    },
    answer(reply) {
      const read = pageOf(reply);
      if (read instanceof Failure) return read;
      // A small sorted set comes in the order of its scores, from which no cursor continues.
      const isWhole = read.next === null && (name === "zscan" || read.elements.every(isShort));
      const page = isWhole ? read : firstOf(read, options.count, width);
      const next =
        page.next === null ? 0 : cursors.save({ scope, group: 0, from: binaryString(page.next) }, cursor);
      const found = onlyMatching(page, options.match, width);
      if (!options.noValues) return stepReply(next, found);
      return stepReply(next, { ...found, elements: found.elements.filter((_, at) => at % 2 === 0) });
    },
  };
}

/** Redis looks the key up before it reads the options, so a missing key or another type hides their mistakes. */
function refusalIfPresent(name: string, key: Uint8Array, database: number, refusal: Failure): TranslatedRead {
  return {
    call: { spec: commandNamed(`.${name}`), args: [key, bulk(""), bulk("1"), patternOf(null)], database },
    answer(reply) {
      const read = pageOf(reply);
      if (read instanceof Failure) return read;
      return read.next === null && read.elements.length === 0 ? stepReply(0, read) : refusal;
    },
  };
}

const isShort = (element: Reply): boolean => (element as Uint8Array).length <= SMALL_ELEMENT_BYTES;

/** The first `count` elements of a page, each of which takes `width` items. */
function firstOf(page: Page, count: number, width: number): Page {
  if (page.elements.length <= count * width) return page;
  const last = page.elements[(count - 1) * width] as Uint8Array;
  return { next: binaryBytes(`${binaryString(last)}\0`), elements: page.elements.slice(0, count * width) };
}

const stepReply = (cursor: number, page: Page): Reply => [bulk(String(cursor)), page.elements];

/** Any unsigned 64-bit number is well formed, as in Redis; ours are below 2^53. */
function parseCursor(arg: Uint8Array): number | undefined {
  const text = binaryString(arg.subarray(0, 32));
  if (!/^\d{1,20}$/.test(text) || BigInt(text) >= MAX_CURSOR) return undefined;
  return Number(text);
}
