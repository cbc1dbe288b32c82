/** Geo commands. A geo index is a sorted set whose scores encode coordinates. */
import { entriesOf } from "../../../../api/types/sorted-set/calls.ts";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import type { RecordReader } from "../../../../core/records.ts";
import { Coordinate, Double, Failure, NULL_ARRAY, type Reply } from "../../../../core/reply.ts";
import { fixedText } from "../../../../core/text/double-text.ts";
import { optionName } from "../../../engine/arguments/arguments.ts";
import { afterKey } from "../../../engine/collection-commands.ts";
import type { Args, CommandSpec } from "../../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../../engine/define.ts";
import { SYNTAX_ERROR } from "../../../engine/failures.ts";
import type { ShardContext } from "../../../engine/state/shard-state.ts";
import { mapped, type Work } from "../../../engine/work.ts";
import { type Addition, parseAddFlags } from "../arguments.ts";
import { sortedSetRead, sortedSetWrite } from "../define.ts";
import { add } from "../members.ts";
import { storingAnswer } from "../replies.ts";
import { openSortedSet, replaceBySortedSet } from "../sorted-set.ts";
import { parsePoint, parseSearch, parseUnit, type Search, type SearchForm } from "./arguments.ts";
import { geohashText, pointOf, scoreOf } from "./geohash.ts";
import { type Found, search } from "./search.ts";
import { distance, type Point } from "./sphere.ts";

function parsePlaces(args: Args): Addition | Failure {
  const [addition, first] = parseAddFlags(args, ["nx", "xx", "ch"]);
  const left = args.length - first;
  if (left === 0 || left % 3 !== 0 || (addition.nx && addition.xx)) return SYNTAX_ERROR;
  for (let at = first; at < args.length; at += 3) {
    const point = parsePoint(args.slice(at, at + 2));
    if (point instanceof Failure) return point;
    addition.entries.push({ member: args[at + 2]!, score: scoreOf(point) });
  }
  return addition;
}

const pointReply = ({ longitude, latitude }: Point): Reply => [
  new Coordinate(longitude),
  new Coordinate(latitude),
];
const distanceReply = (length: number): Reply => binaryBytes(fixedText(length, 4));

const describing = (describe: (point: Point) => Reply, missing: Reply, facts: CommandFacts): CommandSpec =>
  sortedSetRead({
    ...facts,
    cost: { work: "arguments", written: "nothing", reply: "small" },
    syntax: "key [member [member ...]]",
    arity: -2,
    parse: afterKey,
    run: (set, members) =>
      mapped(members, (member) => {
        const score = set.score(member);
        return score === undefined ? missing : describe(pointOf(score));
      }),
  });

function foundReply({ stores, extras }: Search, found: Found): Reply {
  if (stores !== null) return [found.member, new Double(found[stores])];
  if (extras.size === 0) return found.member;
  const reply: Reply[] = [found.member];
  if (extras.has("withdist")) reply.push(distanceReply(found.distance));
  if (extras.has("withhash")) reply.push(Math.trunc(found.score));
  if (extras.has("withcoord")) reply.push(pointReply(pointOf(found.score)));
  return reply;
}

/** A search that stores answers the pairs to be stored. */
function* runSearch(
  form: SearchForm,
  records: RecordReader,
  [key, ...words]: Args,
  context: ShardContext,
): Work {
  const set = openSortedSet(records, context, key!);
  if (set instanceof Failure) return set;
  const query = parseSearch(form, set, words);
  if (query instanceof Failure) return query;
  const found = yield* search(set, query);
  return found instanceof Failure ? found : yield* mapped(found, (each) => foundReply(query, each));
}

type Form = SearchForm & CommandFacts & { readonly arity: number };

/** The position of the key that is written, if there is one. */
function destinationOf({ centreWords }: Form, args: Args): number | null {
  if (centreWords === 0) return 0;
  let last: number | null = null;
  for (let at = centreWords + 3; at + 1 < args.length; at++)
    if (["store", "storedist"].includes(optionName(args[at]!))) last = ++at;
  return last;
}

const reading = (form: Form): CommandSpec =>
  readCommand({
    ...form,
    cost: { work: "linear", written: "nothing", reply: "values" },
    run: (records, args, context) => runSearch(form, records, args, context),
  });

function writing(form: Form): CommandSpec {
  const source = form.centreWords === 0 ? 1 : 0;
  return writeCommand({
    ...form,
    cost: { work: "linear", written: "collection", reply: "values" },
    keys(args) {
      const second = source === 1 ? source : destinationOf(form, args);
      return second === null ? [0] : [0, second];
    },
    keyFlags: source === 1 ? ["OW update", "RO access"] : ["RO access", "OW update"],
    event: source === 1 ? "z geosearchstore" : "z georadiusstore",
    apart: (args) =>
      storingAnswer(args[destinationOf(form, args)!]!, [
        ".geosearch",
        ...args.slice(source),
        binaryBytes(form.name),
      ]),
    *run(records, args, context) {
      const reply = yield* runSearch(form, records, args.slice(source), context);
      const destination = destinationOf(form, args);
      if (destination === null || reply instanceof Failure) return reply;
      return yield* replaceBySortedSet(records, context, args[destination]!, entriesOf(reply));
    },
  });
}

const UNIT = "(M|KM|FT|MI)";
const CHOICE = "[ASC|DESC] [COUNT count [ANY]]";
const EXTRAS = "[WITHCOORD] [WITHDIST] [WITHHASH]";
const RADIUS = `radius ${UNIT} ${CHOICE} ${EXTRAS}`;
const STORE = "[STORE destination|STOREDIST destination]";
const AREA = `(FROMMEMBER member|FROMLONLAT longitude latitude) (BYRADIUS radius ${UNIT}|BYBOX width height ${UNIT})`;

const SEARCHES: readonly Form[] = [
  {
    id: 340,
    name: "geosearch",
    syntax: `key ${AREA} ${CHOICE} ${EXTRAS}`,
    doc: ["geo", "6.2.0", "Finds the members within a circle or a box"],
    arity: -7,
    centreWords: 0,
    mayStore: false,
  },
  {
    id: 341,
    name: "geosearchstore",
    syntax: `destination source ${AREA} ${CHOICE} [STOREDIST]`,
    doc: ["geo", "6.2.0", "Writes the result of GEOSEARCH to a key"],
    arity: -8,
    centreWords: 0,
    mayStore: true,
  },
  {
    id: 342,
    name: "georadius",
    syntax: `key longitude latitude ${RADIUS} ${STORE}`,
    doc: ["geo", "3.2.0", "Finds or stores the members around a place"],
    arity: -6,
    centreWords: 2,
    mayStore: true,
  },
  {
    id: 343,
    name: "georadius_ro",
    syntax: `key longitude latitude ${RADIUS}`,
    doc: ["geo", "3.2.10", "Finds the members around a place"],
    arity: -6,
    centreWords: 2,
    mayStore: false,
  },
  {
    id: 344,
    name: "georadiusbymember",
    syntax: `key member ${RADIUS} ${STORE}`,
    doc: ["geo", "3.2.0", "Finds or stores the members around a member"],
    arity: -5,
    centreWords: 1,
    mayStore: true,
  },
  {
    id: 345,
    name: "georadiusbymember_ro",
    syntax: `key member ${RADIUS}`,
    doc: ["geo", "3.2.10", "Finds the members around a member"],
    arity: -5,
    centreWords: 1,
    mayStore: false,
  },
];

export const geoCommands: readonly CommandSpec[] = [
  sortedSetWrite({
    id: 336,
    name: "geoadd",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key [NX|XX] [CH] longitude latitude member [longitude latitude member ...]",
    doc: ["geo", "3.2.0", "Gives members their places and counts the new ones"],
    arity: -5,
    keyFlags: ["RW update"],
    event: "z zadd",
    parse: parsePlaces,
    run: add,
  }),
  describing(pointReply, NULL_ARRAY, {
    id: 337,
    name: "geopos",
    doc: ["geo", "3.2.0", "Reads the places of members"],
  }),
  describing((point) => binaryBytes(geohashText(point)), null, {
    id: 338,
    name: "geohash",
    doc: ["geo", "3.2.0", "Reads the places of members as geohashes"],
  }),
  sortedSetRead({
    id: 339,
    name: "geodist",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key member1 member2 [M|KM|FT|MI]",
    doc: ["geo", "3.2.0", "Tells how far apart two members are"],
    arity: -4,
    parse(args) {
      const unit = args.length === 3 ? 1 : args.length === 4 ? parseUnit(args[3]!) : SYNTAX_ERROR;
      return unit instanceof Failure ? unit : { members: args.slice(1, 3), unit };
    },
    run(set, { members, unit }) {
      const [from, to] = members.map((member) => set.score(member));
      return from === undefined || to === undefined
        ? null
        : distanceReply(distance(pointOf(from), pointOf(to)) / unit);
    },
  }),
  ...SEARCHES.map((form) => (form.mayStore ? writing(form) : reading(form))),
  // `.geosearch key [word ...] command`: the reading half of a search that stores in another shard.
  readCommand({
    id: 346,
    name: ".geosearch",
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: -3,
    run(records, args, context) {
      const form = SEARCHES.find(({ name }) => name === binaryString(args.at(-1)!));
      return form === undefined ? SYNTAX_ERROR : runSearch(form, records, args.slice(0, -1), context);
    },
  }),
];
