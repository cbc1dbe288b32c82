/** Entries that were delivered: acknowledging and listing them, and handing them to another consumer. */
import { binaryBytes } from "../../../core/bytes.ts";
import { NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import { optionName } from "../../engine/arguments/arguments.ts";
import { parseInteger } from "../../engine/arguments/numbers.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { present } from "../../engine/keys/damage.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { refuse } from "../../engine/refusal.ts";
import { endsPiece, filtered, inPieces, mapped, type Work } from "../../engine/work.ts";
import { type Consumer, countReply, Group } from "./group.ts";
import { boundArg, decodeId, type Id, ID_BYTES, idArg, idReply, parseId } from "./ids.ts";
import { integer, noKeyOrGroup, shown } from "./refusals.ts";
import { countBefore, incremented, streamRead, type Streams, streamWrite } from "./stream.ts";

/** XAUTOCLAIM looks at so many pending entries for each that it may claim. */
const LOOKS_PER_CLAIM = 10;
const DEFAULT_CLAIMS = 100;
const TOO_MANY_CLAIMS = 2 ** 59;

export const openGroup = (streams: Streams, [key, name]: Args): Group =>
  Group.find(streams.open(key!), name!) ?? refuse(noKeyOrGroup(key!, name!));

const pendingIdAt = ({ pending }: Group, rank: number): Id =>
  rank < pending.size ? decodeId(pending.at(rank).key()) : 0n;

function* acknowledge(streams: Streams, args: Args): Work {
  const group = Group.find(streams.open(args[0]!), args[1]!);
  if (group === undefined) return 0;
  return (yield* filtered(args.slice(2), (id) => group.acknowledge(idArg(id)))).length;
}

function* summarize(group: Group): Work {
  const { size } = group.pending;
  if (size === 0) return [0, null, null, NULL_ARRAY];
  const busy = (yield* group.listConsumers()).filter(({ pending }) => pending.size > 0);
  const counts = yield* mapped(busy, ({ name, pending }) => [name, binaryBytes(String(pending.size))]);
  return [size, idReply(pendingIdAt(group, 0)), idReply(pendingIdAt(group, size - 1)), counts];
}

function* list(streams: Streams, args: Args): Work {
  if (args.length < 5 || args.length > 8) refuse(SYNTAX_ERROR);
  const filters = optionName(args[2]!) === "idle";
  const idle = filters ? integer(args[3]!) : 0;
  const [start, end, most, name] = args.slice(filters ? 4 : 2);
  const walk = {
    count: integer(most ?? refuse(SYNTAX_ERROR)),
    start: boundArg(start!, "start"),
    end: boundArg(end!, "end"),
  };
  const group = openGroup(streams, args);
  const owner = name && group.findConsumer(name);
  if (name !== undefined && owner === undefined) return [];
  const now = streams.context.clock;
  const deliveries = yield* group.deliveries(walk, owner, idle > 0 ? now - idle : Infinity);
  return yield* mapped(deliveries, ({ id, consumer, time, count }) => [
    idReply(id),
    consumer ?? EMPTY,
    consumer === null ? -1 : Math.max(0, now - time),
    countReply(streams, count),
  ]);
}

interface Terms {
  readonly minIdle: number;
  justId?: boolean;
  force?: boolean;
  /** What the delivery's time and count become. */
  time?: number;
  count?: number;
}

/** One command's claims for one consumer. */
class Claims {
  readonly claimed: Reply[] = [];
  /** Pending ids whose entries are gone: they are dropped. */
  readonly deleted: Reply[] = [];
  readonly #group: Group;
  readonly #name: Uint8Array;
  readonly #terms: Terms;
  #consumer: Consumer | undefined;

  constructor(group: Group, name: Uint8Array, terms: Terms) {
    this.#group = group;
    this.#name = name;
    this.#terms = terms;
    if (group.stream.command.upgraded) group.see(name);
  }

  consider(id: Id): void {
    const group = this.#group;
    const { stream } = group;
    const now = stream.command.context.time;
    const { minIdle, justId, force, time = now, count = -1 } = this.#terms;
    const old = group.delivery(id);
    if (old === undefined && !force) return;
    if (!stream.has(id)) {
      if (group.acknowledge(id)) this.deleted.push(this.#idReply(id));
    } else if (!old?.consumer || Math.max(0, now - old.time) >= minIdle) {
      const before = old?.count ?? 1;
      const after = count >= 0 ? count : justId ? before : incremented(before);
      this.#consumer ??= group.serve(this.#name);
      group.deliver(id, this.#consumer, time < 0 || time > now ? now : time, after);
      this.claimed.push(justId ? this.#idReply(id) : present(stream.entry(id)));
    }
  }

  #idReply(id: Id): Reply {
    this.#group.stream.command.charge(ID_BYTES);
    return idReply(id);
  }
}

function* claim(streams: Streams, args: Args): Work {
  const group = openGroup(streams, args);
  const terms: Terms = { minIdle: integer(args[3]!, "Invalid min-idle-time argument for XCLAIM") };
  const parsed = yield* mapped(args.slice(4), parseId);
  const ids = (parsed.includes(undefined) ? parsed.slice(0, parsed.indexOf(undefined)) : parsed) as Id[];
  let lastId = 0n;
  for (let at = 4 + ids.length; at < args.length; at++) {
    const option = optionName(args[at]!);
    const unknown = `Unrecognized XCLAIM option ${shown(args[at]!)}`;
    const value = (): Uint8Array => args[++at] ?? refuse(unknown);
    const number = (): number =>
      integer(value(), `Invalid ${option.toUpperCase()} option argument for XCLAIM`);
    if (option === "force") terms.force = true;
    else if (option === "justid") terms.justId = true;
    else if (option === "idle") terms.time = streams.context.time - number();
    else if (option === "time") terms.time = number();
    else if (option === "retrycount") terms.count = number();
    else if (option === "lastid") lastId = idArg(value());
    else refuse(unknown);
  }
  if (lastId > group.lastId) {
    group.lastId = lastId;
    group.store();
  }
  const claims = new Claims(group, args[2]!, terms);
  yield* inPieces(ids, (id) => claims.consider(id));
  return claims.claimed;
}

function parseAutoClaim(args: Args): { terms: Terms; start: Id; most: number } {
  const terms: Terms = { minIdle: integer(args[3]!, "Invalid min-idle-time argument for XAUTOCLAIM") };
  const start = boundArg(args[4]!, "start");
  let most = DEFAULT_CLAIMS;
  for (let at = 5; at < args.length; at++) {
    const option = optionName(args[at]!);
    if (option === "justid") terms.justId = true;
    else if (option === "count") most = Number(parseInteger(args[++at] ?? refuse(SYNTAX_ERROR)) ?? 0);
    else refuse(SYNTAX_ERROR);
    if (most < 1 || most >= TOO_MANY_CLAIMS) refuse("COUNT must be > 0");
  }
  return { terms, start, most };
}

function* autoClaim(streams: Streams, args: Args): Work {
  const { terms, start, most } = parseAutoClaim(args);
  const group = openGroup(streams, args);
  const claims = new Claims(group, args[2]!, terms);
  const { claimed, deleted } = claims;
  const first = countBefore(group.pending, start);
  for (let looks = 0; ;) {
    const id = pendingIdAt(group, first + looks - deleted.length);
    if (id === 0n || looks === most * LOOKS_PER_CLAIM || claimed.length + deleted.length === most)
      return [idReply(id), claimed, deleted];
    claims.consider(id);
    if (endsPiece(++looks)) yield;
  }
}

export const pendingCommands: readonly CommandSpec[] = [
  streamWrite({
    id: 380,
    name: "xack",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key group id [id ...]",
    doc: ["stream", "5.0.0", "Acknowledges entries: they are no longer pending"],
    arity: -4,
    keyFlags: ["RW update"],
    frees: true,
    run: acknowledge,
  }),
  streamRead({
    id: 381,
    name: "xpending",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key group [[IDLE min-idle-time] start end count [consumer]]",
    doc: ["stream", "5.0.0", "Counts or lists the entries that a group has not acknowledged"],
    arity: -3,
    run: (streams, args) => (args.length === 2 ? summarize(openGroup(streams, args)) : list(streams, args)),
  }),
  streamWrite({
    id: 382,
    name: "xclaim",
    cost: { work: "linear", written: "collection", reply: "values" },
    syntax:
      "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
    doc: ["stream", "5.0.0", "Hands pending entries to another consumer"],
    arity: -6,
    keyFlags: ["RW update"],
    frees: true,
    run: claim,
  }),
  streamWrite({
    id: 383,
    name: "xautoclaim",
    cost: { work: "linear", written: "collection", reply: "values" },
    syntax: "key group consumer min-idle-time start [COUNT count] [JUSTID]",
    doc: ["stream", "6.2.0", "Finds entries that have been pending for long, and claims them"],
    arity: -6,
    keyFlags: ["RW delete"],
    frees: true,
    check: parseAutoClaim,
    run: autoClaim,
  }),
];
