/** Syntax of the blocking and non-blocking commands that pop from the first non-empty of several keys. */
import type { Failure } from "../../../core/reply.ts";
import { countedKeys } from "../../engine/collection-commands.ts";
import type { Args } from "../../engine/contract.ts";
import { allKeys, type CommandFacts, firstTwoKeys } from "../../engine/define.ts";
import { OF_LISTS } from "../../types/list/define.ts";
import { TAKES } from "../../types/sorted-set/pops.ts";
import { parseCounted, parseMove, type Pop, popFrom } from "./pop.ts";

export interface Form extends CommandFacts {
  readonly arity: number;
  readonly keys: (args: Args) => readonly number[];
  /** `apart`: its keys lie in several shards. */
  readonly parse: (args: Args, apart: boolean) => Pop | Failure;
  /** Position of the timeout: the first or the last argument. Null for non-blocking commands. */
  readonly timeoutAt: 0 | -1 | null;
}

const FAMILIES = {
  list: { ends: ["left", "right"], since: "2.0.0", cannotMerge: OF_LISTS.cannotMerge },
  "sorted-set": { ends: ["min", "max"], since: "5.0.0", cannotMerge: TAKES },
} as const;
type Family = keyof typeof FAMILIES;

const waitsAs = (name: string): string => `As ${name.slice(1).toUpperCase()}, but waits for an element`;

const single = (id: number, name: string, family: Family, end: 0 | 1): Form => ({
  id,
  name,
  syntax: "key [key ...] timeout",
  doc: [family, FAMILIES[family].since, `${waitsAs(name)} in any of the keys`],
  arity: -3,
  keys: (args) => allKeys(args).slice(0, -1),
  cannotMerge: FAMILIES[family].cannotMerge,
  timeoutAt: -1,
  parse: (args) => popFrom(args.slice(0, -1), FAMILIES[family].ends[end], null),
});

function counted(id: number, name: string, family: Family): Form {
  const { ends, cannotMerge } = FAMILIES[family];
  const waits = name.startsWith("b");
  const from = waits ? 1 : 0;
  return {
    id,
    name,
    syntax: `${waits ? "timeout " : ""}numkeys key [key ...] (${ends.join("|").toUpperCase()}) [COUNT count]`,
    doc: [family, "7.0.0", waits ? waitsAs(name) : "Pops from the first of the keys that is not empty"],
    arity: -4 - from,
    keys: (args) => countedKeys(args, from),
    cannotMerge,
    timeoutAt: waits ? 0 : null,
    parse: (args) => parseCounted(args.slice(from), ends),
  };
}

const move = (id: number, name: string, since: string, syntax: string): Form => ({
  ...OF_LISTS,
  id,
  name,
  syntax,
  doc: ["list", since, waitsAs(name)],
  arity: 1 + syntax.split(" ").length,
  keys: firstTwoKeys,
  keyFlags: ["RW access delete", "RW insert"],
  frees: false,
  timeoutAt: -1,
  parse: (args, apart) => parseMove(args.slice(0, -1), apart),
});

export const FORMS: readonly Form[] = [
  counted(240, "lmpop", "list"),
  counted(302, "zmpop", "sorted-set"),
  single(360, "blpop", "list", 0),
  single(361, "brpop", "list", 1),
  move(362, "blmove", "6.2.0", "source destination (LEFT|RIGHT) (LEFT|RIGHT) timeout"),
  move(363, "brpoplpush", "2.2.0", "source destination timeout"),
  counted(364, "blmpop", "list"),
  single(365, "bzpopmin", "sorted-set", 0),
  single(366, "bzpopmax", "sorted-set", 1),
  counted(367, "bzmpop", "sorted-set"),
];
