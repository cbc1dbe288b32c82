/** COMMAND: what clients and redis-cli learn about our commands, derived from the commands themselves. */
import { Failure, MapReply, SetReply, Status, type Reply } from "../../../core/reply.ts";
import { admitsArguments } from "../../../data/engine/arguments/arguments.ts";
import { compileGlob, refuseGlobs } from "../../../data/engine/arguments/glob.ts";
import type { Args, CommandSpec, KeyFlags } from "../../../data/engine/contract.ts";
import { SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import { mayGrow } from "../../../data/engine/limits/bound.ts";
import type { CommandManual } from "../command-facts.ts";
import { type Command, type CommandCatalog, keyPositions } from "../session.ts";
import { container } from "../subcommands.ts";
import { bulk, bulks, mapReply, textOf } from "../values.ts";
import { argumentsOf } from "./syntax.ts";

export const COMMAND = container(
  { name: "command", group: "server", since: "2.8.13", summary: "Describes the commands" },
  {
    count: {
      arity: 2,
      help: ["COUNT", "Says how many commands Kvorum knows."],
      run: (session) => session.server.commands.all.length,
    },
    info: {
      arity: -2,
      help: [
        "INFO [<command-name> ...]",
        "Gives arity, flags and key positions of these commands, or of all.",
      ],
      run: ({ server: { commands } }, args) =>
        chosen(commands, args).map((entry) => (entry === undefined ? null : describe(entry))),
    },
    docs: {
      arity: -2,
      help: ["DOCS [<command-name> ...]", "Gives summary and arguments of these commands, or of all."],
      run: ({ server: { commands } }, args) =>
        new MapReply(
          chosen(commands, args).flatMap((entry) =>
            entry === undefined ? [] : [[bulk(entry.name), document(entry)] as const],
          ),
        ),
    },
    list: {
      arity: -2,
      help: [
        "LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]",
        "Answers the names of commands.",
      ],
      run: ({ server: { commands } }, args) => list(commands, args),
    },
    getkeys: {
      arity: -4,
      help: ["GETKEYS <full-command>", "Picks out the arguments that are keys."],
      run: ({ server: { commands } }, args) => getKeys(commands, args, (key) => key),
    },
    getkeysandflags: {
      arity: -4,
      help: ["GETKEYSANDFLAGS <full-command>", "Like GETKEYS, and says how each key is used."],
      run: ({ server: { commands } }, args) =>
        getKeys(commands, args, (key, index, command) => [key, flagsReply(keyFlagsOf(command), index)]),
    },
  },
);

/** COMMAND alone lists everything. */
export const COMMAND_COMMAND = {
  ...COMMAND,
  arity: -1,
  run: ((session, args) =>
    args.length === 0
      ? session.server.commands.all.map((command) => describe(entryOf(command)))
      : COMMAND.run(session, args)) as typeof COMMAND.run,
};

/** The description of a command, or of a subcommand such as `client|list`. */
interface Entry {
  readonly name: string;
  readonly arity: number;
  readonly flags: readonly string[];
  readonly manual: CommandManual;
  readonly access: "read" | "write" | null;
  readonly keyFlags: readonly KeyFlags[];
  /** Empty: not described. */
  readonly syntax: string;
  readonly range: KeyRange;
  readonly subcommands: readonly Entry[];
}

/** Kvorum's own commands claim the version of Redis that it answers as. */
function manualOf({ doc }: CommandSpec): CommandManual {
  const [group, since, summary] = doc ?? ["generic", null, ""];
  return { group, since: since ?? "7.0.0", summary };
}

const keyFlagsOf = (command: Command): readonly KeyFlags[] =>
  (command.kind === "data" ? command.spec : command).keyFlags ?? ["RO access"];

const isForAdmins = (command: Command, subcommand: string): boolean =>
  command.kind !== "data" && command.admin !== true && command.admin?.has(subcommand) === true;

function entryOf(command: Command): Entry {
  const manual = command.kind === "data" ? manualOf(command.spec) : command;
  const own = {
    keyFlags: keyFlagsOf(command),
    flags: command.kind === "data" ? dataFlags(command.spec) : command.flags,
    access: command.kind === "data" ? command.spec.access : null,
  };
  const subcommands = [...(command.subcommands ?? [])].map(([name, { arity, summary, hasKey }]) => ({
    ...own,
    flags: isForAdmins(command, name) ? [...own.flags, "admin"] : own.flags,
    name: `${command.name}|${name}`,
    arity,
    manual: { ...manual, summary },
    syntax: hasKey === true ? "key" : "",
    range: hasKey === true ? SECOND_KEY : NO_KEYS,
    subcommands: [],
  }));
  const range = subcommands.length > 0 ? NO_KEYS : rangeOf(command);
  const syntax = command.kind === "data" && subcommands.length === 0 ? command.spec.syntax : "";
  return { ...own, name: command.name, arity: command.arity, manual, syntax, range, subcommands };
}

const withSubcommands = (commands: CommandCatalog): readonly Entry[] =>
  commands.all.map(entryOf).flatMap((entry) => [entry, ...entry.subcommands]);

/** Those that are named, undefined where there is none; all commands if none is named. */
function chosen(commands: CommandCatalog, args: Args): readonly (Entry | undefined)[] {
  if (args.length === 0) return commands.all.map(entryOf);
  return args.map((arg) => {
    const name = textOf(arg).toLowerCase();
    const command = commands.named(name.split("|", 1)[0]!);
    if (command === undefined) return undefined;
    const entry = entryOf(command);
    return [entry, ...entry.subcommands].find((each) => each.name === name);
  });
}

interface KeyRange {
  readonly first: number;
  /** Negative counts from the end. */
  readonly last: number;
  readonly step: number;
}

const PLACEHOLDER = bulk("1");
const NO_KEYS: KeyRange = { first: 0, last: 0, step: 0 };
const FIRST_KEY: KeyRange = { first: 1, last: 1, step: 1 };
const SECOND_KEY: KeyRange = { first: 2, last: 2, step: 1 };
const ALL_KEYS: KeyRange = { first: 1, last: -1, step: 1 };

/** Longer than any fixed part of a command. */
const PROBE_ARGUMENTS = 6;

/** No fixed range describes them, so cluster-aware clients ask COMMAND GETKEYS. */
const hasMovableKeys = ({ syntax, undeclaredKeys }: CommandSpec): boolean =>
  undeclaredKeys !== undefined || /\b(?:numkeys|STREAMS|STORE)\b/.test(syntax);

/** Finds the key positions by probing the command with calls of two lengths. The name is position 0. */
export function keyRange(spec: CommandSpec): KeyRange {
  const least = Math.max(1, Math.abs(spec.arity) - 1);
  const keysOfCall = (length: number): readonly number[] =>
    spec.keys(Array.from({ length }, () => PLACEHOLDER));
  const few = keysOfCall(least);
  const many = spec.arity > 0 ? few : keysOfCall(least + PROBE_ARGUMENTS);
  const [first, second] = many;
  if (first === undefined) return NO_KEYS;
  if (hasMovableKeys(spec)) return first === 0 ? FIRST_KEY : NO_KEYS;
  const step = second === undefined ? 1 : second - first;
  const grows = few.length > 0 && many.length > few.length;
  // Such as the timeout of BLPOP.
  const behind = least + PROBE_ARGUMENTS - many.at(-1)! - step;
  return { first: first + 1, last: grows ? -1 - Math.max(0, behind) : many.at(-1)! + 1, step };
}

/** One entry of COMMAND, in the shape of Redis 7: ten elements. */
function describe(entry: Entry): Reply {
  const { name, arity, flags, range, subcommands } = entry;
  return [
    bulk(name),
    arity,
    new SetReply(flags.map((flag) => new Status(flag))),
    range.first,
    range.last,
    range.step,
    new SetReply(categoriesOf(entry).map((category) => new Status(`@${category}`))),
    [],
    range.step === 0 ? [] : [keySpecification(entry)],
    subcommands.map(describe),
  ];
}

/** The groups of commands whose ACL category has another name. */
const CATEGORIES: Readonly<Record<string, string>> = {
  generic: "keyspace",
  transactions: "transaction",
  "sorted-set": "sortedset",
};

const categoriesOf = ({ access, manual: { group }, flags }: Entry): readonly string[] => [
  ...(access === null ? [] : [access]),
  CATEGORIES[group] ?? group,
  ...(flags.includes("admin") ? ["admin", "dangerous"] : []),
  flags.includes("fast") ? "fast" : "slow",
];

export function commandsByCategory(commands: CommandCatalog): ReadonlyMap<string, readonly string[]> {
  const names = new Map<string, string[]>();
  for (const entry of withSubcommands(commands))
    for (const category of categoriesOf(entry))
      names.set(category, [...(names.get(category) ?? []), entry.name]);
  return names;
}

const dataFlags = (spec: CommandSpec): readonly string[] => [
  spec.access === "read" ? "readonly" : "write",
  ...(mayGrow(spec) ? ["denyoom"] : []),
  ...(hasMovableKeys(spec) ? ["movablekeys"] : []),
];

function rangeOf(command: Command): KeyRange {
  if (command.kind === "data") return keyRange(command.spec);
  if (command.name === "watch") return ALL_KEYS;
  if (command.kind !== "ordered" || command.key === undefined) return NO_KEYS;
  return { first: command.key + 1, last: command.key + 1, step: 1 };
}

function keySpecification({ keyFlags, range }: Entry): Reply {
  const lastkey = range.last < 0 ? range.last : range.last - range.first;
  return mapReply({
    flags: flagsReply(keyFlags, 0),
    begin_search: mapReply({ type: bulk("index"), spec: mapReply({ index: range.first }) }),
    find_keys: mapReply({ type: bulk("range"), spec: mapReply({ lastkey, keystep: range.step, limit: 0 }) }),
  });
}

const flagsReply = (all: readonly KeyFlags[], key: number): Reply =>
  new SetReply((all[key] ?? all.at(-1)!).split(" ").map((flag) => new Status(flag)));

function document({ manual: { group, since, summary }, syntax, subcommands }: Entry): Reply {
  const pairs: (readonly [Reply, Reply])[] = [
    [bulk("summary"), bulk(summary)],
    [bulk("since"), bulk(since)],
    [bulk("group"), bulk(group)],
  ];
  if (syntax !== "") pairs.push([bulk("arguments"), argumentsOf(syntax)]);
  if (subcommands.length > 0) {
    const described = subcommands.map((each) => [bulk(each.name), document(each)] as const);
    pairs.push([bulk("subcommands"), new MapReply(described)]);
  }
  return new MapReply(pairs);
}

function list(commands: CommandCatalog, args: Args): Reply {
  const all = withSubcommands(commands);
  const named = (test: (entry: Entry) => boolean): Reply => bulks(all.filter(test).map(({ name }) => name));
  if (args.length === 0) return named(() => true);
  const [by, kind, value] = args.map((arg) => textOf(arg).toLowerCase());
  if (by !== "filterby" || kind === undefined || value === undefined || args.length !== 3)
    return SYNTAX_ERROR;
  switch (kind) {
    case "module":
      return [];
    case "aclcat":
      return named((entry) => categoriesOf(entry).includes(value));
    case "pattern": {
      const refusal = refuseGlobs(args.slice(2));
      if (refusal !== null) return refusal;
      const matches = compileGlob(value);
      return named(({ name }) => matches(name));
    }
    default:
      return SYNTAX_ERROR;
  }
}

/** `show`: a key, which one of the command's it is, and the command. */
function getKeys(
  commands: CommandCatalog,
  args: Args,
  show: (key: Uint8Array, index: number, command: Command) => Reply,
): Reply {
  const command = commands.named(textOf(args[0]!));
  const rest = args.slice(1);
  const subcommand = command?.subcommands?.get(textOf(rest[0] ?? new Uint8Array(0)).toLowerCase());
  if (command === undefined || (command.subcommands !== undefined && subcommand === undefined))
    return new Failure("ERR Invalid command specified");
  if (!admitsArguments((subcommand ?? command).arity, rest.length)) {
    return new Failure("ERR Invalid number of arguments specified for command");
  }
  const keys = keyPositions(command, rest);
  const isScript = command.kind === "data" && command.spec.script !== undefined;
  if (keys.length === 0 && !isScript) return new Failure("ERR The command has no key arguments");
  return keys.map((position, index) => show(rest[position]!, index, command));
}
