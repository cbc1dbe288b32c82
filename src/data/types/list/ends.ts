/** Pushing, popping, and moving from one list to another. */
import { type Binary, binaryBytes } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, NULL_ARRAY } from "../../../core/reply.ts";
import { countArg, failureOrNull, keyArg, optionName } from "../../engine/arguments/arguments.ts";
import { afterKey } from "../../engine/collection-commands.ts";
import type { Args, BinaryArgs, CommandSpec, Plan } from "../../engine/contract.ts";
import { type CommandFacts, firstTwoKeys, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR, VALUE_TOO_LARGE, wrongArity } from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { answering } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, type Work } from "../../engine/work.ts";
import { listWrite, OF_LISTS } from "./define.ts";
import { type End, openList } from "./list.ts";

const ENDS = {
  left: { letter: "l", called: "head", index: "0", push: 224, pushx: 226, pop: 228 },
  right: { letter: "r", called: "tail", index: "-1", push: 225, pushx: 227, pop: 229 },
} as const;

function endArg(arg: Binary | undefined): End | Failure {
  const name = arg === undefined ? "" : optionName(arg);
  return name === "left" || name === "right" ? name : SYNTAX_ERROR;
}

function pushCommand(end: End, verb: "push" | "pushx"): CommandSpec {
  const { letter, called } = ENDS[end];
  const creates = verb === "push";
  return listWrite({
    id: ENDS[end][verb],
    name: letter + verb,
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key element [element ...]",
    doc: [
      "list",
      creates ? "1.0.0" : "2.2.0",
      `Adds elements at the ${called}${creates ? "" : ", if the list is there"}`,
    ],
    arity: -3,
    keyFlags: ["RW insert"],
    event: `l ${letter}push`,
    takesStrings: true,
    parse: afterKey,
    *run(list, elements, { maxValueBytes }) {
      if (elements.some(({ length }) => length > maxValueBytes)) return VALUE_TOO_LARGE;
      if (creates || list.size > 0) yield* inPieces(elements, (element) => list.push(end, element));
      return list.size;
    },
  });
}

function popCommand(end: End): CommandSpec {
  const { letter, called, pop: id } = ENDS[end];
  const name = `${letter}pop`;
  return listWrite({
    id,
    name,
    cost: { work: "linear", written: "arguments", reply: "values" },
    syntax: "key [count]",
    doc: ["list", "1.0.0", `Takes elements from the ${called}`],
    arity: -2,
    keyFlags: ["RW access delete"],
    event: removes(`l ${name}`),
    frees: true,
    takesStrings: true,
    parse: (args) => (args.length === 1 ? null : args.length === 2 ? countArg(args[1]!) : wrongArity(name)),
    *run(list, count) {
      if (list.size === 0) return count === null ? null : NULL_ARRAY;
      const taken = yield* list.pop(end, count ?? 1);
      return count === null && !(taken instanceof Failure) ? taken[0]! : taken;
    },
  });
}

type Way = readonly [from: End, to: End];

export function parseWay(args: BinaryArgs): Way | Failure {
  if (args.length === 2) return ["right", "left"];
  const [from, to] = [endArg(args[2]), endArg(args[3])];
  return from instanceof Failure || to instanceof Failure ? SYNTAX_ERROR : [from, to];
}

function* move(records: RecordWriter, args: BinaryArgs, context: ShardContext): Work {
  const way = parseWay(args);
  if (way instanceof Failure) return way;
  const source = openList(records, context, args[0]!);
  if (source instanceof Failure) return source;
  if (source.size === 0) return null;
  const target = keyArg(args, 0) === keyArg(args, 1) ? source : openList(records, context, args[1]!);
  if (target instanceof Failure) return target;
  const taken = yield* source.pop(way[0], 1);
  if (taken instanceof Failure) return taken;
  target.push(way[1], taken[0]!);
  // Keyspace notifications are those of a push and a pop.
  const { history } = context.shard;
  history.command = ENDS[way[1]].push;
  yield* target.save(records, context);
  history.command = ENDS[way[0]].pop;
  if (source !== target) yield* source.save(records, context);
  return taken[0]!;
}

export const moveApart = ([source, target]: Args, [from, to]: Way): Plan => ({
  asks: [
    ["lindex", source!, binaryBytes(ENDS[from].index)],
    ["llen", target!],
  ],
  acts([element, size]) {
    if (!(element instanceof Uint8Array)) return answering(element ?? null);
    if (size instanceof Failure) return answering(size);
    return answering(element, [
      [`${ENDS[from].letter}pop`, source!],
      [`${ENDS[to].letter}push`, target!, element],
    ]);
  },
});

const moveCommand = (arity: number, facts: CommandFacts): CommandSpec =>
  writeCommand({
    ...facts,
    ...OF_LISTS,
    cost: { work: "constant", written: "value", reply: "value" },
    arity,
    takesStrings: true,
    keys: firstTwoKeys,
    keyFlags: ["RW access delete", "RW insert"],
    validate: (args) => failureOrNull(parseWay(args)),
    apart: (args) => moveApart(args, parseWay(args) as Way),
    run: move,
  });

export const endCommands: readonly CommandSpec[] = [
  ...(["left", "right"] as const).flatMap((end) => [
    pushCommand(end, "push"),
    pushCommand(end, "pushx"),
    popCommand(end),
  ]),
  moveCommand(5, {
    id: 230,
    name: "lmove",
    syntax: "source destination (LEFT|RIGHT) (LEFT|RIGHT)",
    doc: ["list", "6.2.0", "Takes an element from an end of one list to an end of another"],
  }),
  moveCommand(3, {
    id: 231,
    name: "rpoplpush",
    syntax: "source destination",
    doc: ["list", "1.2.0", "The same as LMOVE with RIGHT LEFT"],
  }),
];
