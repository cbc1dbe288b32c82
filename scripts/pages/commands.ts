/** Generates files from the command descriptors, for `npm run generate`. */
import { MAX_OPERATION_BYTES } from "../../src/core/sizes.ts";
import { MAX_MATCHED_BYTES } from "../../src/data/commands/shard-channels.ts";
import { MAX_PATTERN_BYTES, MAX_SEARCHED_TOKENS } from "../../src/data/engine/arguments/glob.ts";
import type { CommandSpec } from "../../src/data/engine/contract.ts";
import {
  MAX_ELEMENTS,
  ELEMENT_BYTES,
  MAX_ENTRY_BYTES,
  MAX_LOADED_BYTES,
  MAX_REPLY_BYTES,
  MAX_REPLY_ELEMENTS,
  MAX_UNPAUSED_WORK,
  MAX_WORK,
  MAX_WRITTEN_BYTES,
} from "../../src/data/engine/limits/cost.ts";
import { mergingCommand } from "../../src/data/merging/commands.ts";
import { allCommands, publicCommands } from "../../src/data/shard/command-table.ts";
import { type DetailPages, pageOf, table } from "./markdown.ts";

/** The typed client never sends these, so pages need not load their ids. The compiler refuses a call of one. */
const NEVER_SENT = new Set(
  `substr lcs getbit bitcount bitpos expiretime pexpiretime hstrlen hkeys hvals hrandfield srandmember
  sintercard bitfield_ro pfcount sort_ro zrandmember zrevrange zintercard geohash georadius_ro
  georadiusbymember_ro httl hpttl hexpiretime hpexpiretime setnx setex psetex getset getdel getex msetnx
  setrange setbit incrbyfloat unlink expireat pexpireat hmset hincrbyfloat smove bitfield bitop pfadd
  pfmerge lpushx rpushx rpoplpush linsert lmpop zmpop zrangestore geosearchstore georadius georadiusbymember
  brpoplpush bzmpop xsetid xclaim hexpire hpexpire hexpireat hpexpireat hpersist hgetex hsetex hgetdel xdelex
  xackdel xnack delex delifeq msetex increx`.split(/\s+/),
);

/** `api/command-ids.ts`. */
export function clientTable(): string {
  const rows = (access: CommandSpec["access"]): string =>
    allCommands
      .filter((spec) => spec.forClients && !NEVER_SENT.has(spec.name) && spec.access === access)
      .map(({ name, id }) => `  ${/^[a-z_]+$/.test(name) ? name : `"${name}"`}: ${id},`)
      .join("\n");
  return `/** Written by \`npm run generate\` from the descriptors: what the typed client knows of commands, without their code. */

const READS = {
${rows("read")}
};

const WRITES = {
${rows("write")}
};

export type ReadName = keyof typeof READS;
export type WriteName = keyof typeof WRITES;
export type CommandName = ReadName | WriteName;

export const COMMAND_IDS: Readonly<Record<CommandName, number>> = { ...READS, ...WRITES };
`;
}

const GROUPS = Map.groupBy(publicCommands, ({ doc }) => doc![0]);

/** `docs/reference/commands.md`. */
export function commandPage(): string {
  const sections = [...GROUPS].flatMap(([group, specs]) => [
    `## Group \`${group}\``,
    ...sectionOf(specs, lackedByRedis(specs) ? syntaxTable : costTable),
  ]);
  return pageOf([INTRODUCTION, ...sections]);
}

/** The site's pages for the groups that Redis has too, of which the overview has only the names and costs. */
export const commandDetails = (): DetailPages =>
  new Map(
    [...GROUPS]
      .filter(([, specs]) => !lackedByRedis(specs))
      .map(([group, specs]) => [
        `group-${group}`,
        pageOf([
          `# Commands: ${group}`,
          "[The overview](../commands.md) explains the flags and the costs.",
          ...sectionOf(specs, syntaxTable),
        ]),
      ]),
  );

const lackedByRedis = (specs: readonly CommandSpec[]): boolean => specs.every(({ doc }) => !doc?.[1]);

/** A heading, and how a command's cell under it is written. */
type Column = readonly [string, (spec: CommandSpec) => string];

/** What holds for all commands of a group stands once, above their table. */
function sectionOf(specs: readonly CommandSpec[], tableOf: typeof costTable): readonly string[] {
  const answers = new Set(specs.map(merges));
  const refusal = answers.size === 1 ? /^no(: .+)?$/.exec([...answers][0]!) : null;
  const isOwn = lackedByRedis(specs);
  const sentences = [
    ...(isOwn ? ["Redis lacks these commands."] : []),
    ...(refusal === null
      ? []
      : [`Keyspaces that merge refuse ${isOwn ? "them" : "these commands"}${refusal[1] ?? ""}.`]),
  ];
  return [sentences.join(" "), tableOf(specs, refusal === null)];
}

const COLUMNS: readonly Column[] = [
  [
    "flags",
    (spec) =>
      [
        spec.access,
        ...(spec.acrossShards === undefined ? [] : ["per shard"]),
        ...(["frees", "lasting", "guard"] as const).filter((flag) => spec[flag]),
      ].join(", "),
  ],
  ["work/writes/reply", ({ cost }) => `${cost.work}/${cost.written}/${cost.reply}`],
];

/** One row for all commands that agree in their flags, their cost and whether they merge. */
function costTable(specs: readonly CommandSpec[], someMerge: boolean): string {
  const columns = [...COLUMNS];
  if (someMerge) columns.push(["merges", (spec) => merges(spec).split(":", 1)[0]!]);
  const cellsOf = (spec: CommandSpec): string[] => columns.map(([, cellOf]) => cellOf(spec));
  const rows = [...Map.groupBy(specs, (spec) => cellsOf(spec).join()).values()].map((alike) => [
    alike.map(({ name }) => `\`${name.toUpperCase()}\``).join(", "),
    ...cellsOf(alike[0]!),
  ]);
  return table(["commands", ...columns.map(([head]) => head)], rows);
}

/** One row for each command and subcommand. */
function syntaxTable(specs: readonly CommandSpec[], someMerge: boolean): string {
  const columns = [...COLUMNS];
  if (!lackedByRedis(specs)) columns.push(["in Redis since", ({ doc }) => doc?.[1] ?? "–"]);
  if (someMerge) columns.push(["merges", merges]);
  const rows = specs.flatMap((spec) =>
    formsOf(spec).map((form) => [...form, ...columns.map(([, cellOf]) => cellOf(spec))]),
  );
  return table(["command", "what it does", ...columns.map(([head]) => head)], rows);
}

const count = (amount: number): string => String(amount).replace(/\B(?=(\d{3})+$)/g, ",");
const mib = (bytes: number): string => `${bytes / 2 ** 20} MiB`;

const INTRODUCTION = `# Commands

This page lists the commands that read and write keys. The commands for connections, scans and the server are in
[the guide to Redis clients](../guides/redis.md#commands). The syntax of those that Redis has too is on
[the site](../README.md#the-site), and a node describes each of them:

\`\`\`sh
redis-cli -p 7410 COMMAND DOCS SET
\`\`\`

The column "merges" says whether a command works in \`gossip\` and \`quorum\` keyspaces.

<!-- Written by \`npm run generate\` from scripts/pages/commands.ts and the descriptors in src/data. -->

| flag | meaning |
|---|---|
| read, write | the user needs this role in the keyspaces of the command's keys |
| per shard | it is atomic across shards only inside \`MULTI\` |
| frees | it is accepted even when the disk is nearly full |
| lasting | once acknowledged, it survives a failover, even in a keyspace that acknowledges other writes from one disk |
| guard | if it fails inside \`MULTI\`, the whole transaction has no effect |

## Costs

The column "work/writes/reply" says how much work a command does, how much data it writes, and how large its reply can
be. A long command delays its own shard, but runs in pieces, so that the node can serve other shards in between.

| work | grows with |
|---|---|
| constant | nothing; it touches a few records |
| arguments | the number of arguments, by a few records each |
| page | the number of records in one page, which the data type limits |
| linear | a value or a collection, of any size |
| operands | the sum or the product of the sizes of all values that it combines |
| script | the script and its commands, within [its own limits](../guides/scripts.md#limits) |

| writes | size |
|---|---|
| nothing | no data |
| arguments | about that of its arguments, at most |
| value, collection | up to a whole value or collection, however short the command is |

| reply | contains |
|---|---|
| small | numbers and names |
| value | one stored value |
| values | many stored values |

Kvorum measures a command's work in *steps*. Each stored record that it touches, such as a key or an element, costs one
step, plus one for each 4 KiB. About a microsecond of computing also costs one step. A command that would exceed a limit
in the following table is refused with \`too-large\` before it writes anything.

| what | limit |
|---|---|
| work of a transaction, or of a command with the work \`arguments\` or \`operands\` | ${count(MAX_WORK)} steps |
| work of combining keys of several shards | ${count(MAX_UNPAUSED_WORK)} steps |
| sets that one command reads whole | ${mib(MAX_LOADED_BYTES)} together |
| reply of a command or a transaction | ${mib(MAX_REPLY_BYTES)}, counting ${ELEMENT_BYTES} bytes for each element |
| reply from another node, or to the typed client | ${mib(MAX_OPERATION_BYTES)} |
| reply of a transaction | ${count(MAX_REPLY_ELEMENTS)} elements |
| a range or a sample ("too many elements") | ${count(MAX_ELEMENTS)} elements; [fewer](limits.md#memory-of-requests) in a write, transaction or script, or on a small heap |
| a range of a list, sorted set or stream | 64 MiB |
| writes of a transaction's commands that write a \`value\` or \`collection\` | ${mib(MAX_WRITTEN_BYTES)} |
| a pattern of \`KEYS\`, \`MATCH\`, \`PSUBSCRIBE\`, … | ${MAX_PATTERN_BYTES / 1024} KiB, and ${MAX_SEARCHED_TOKENS} characters between two stars |
| a long channel name's length, times the number of subscribed patterns | ${mib(MAX_MATCHED_BYTES)} |

Requests that reach a shard at the same moment are applied as one batch, which has to fit in memory. Their replies, and
the whole values and collections that they write, may total ${mib(MAX_ENTRY_BYTES)}. The remaining requests of the batch fail with
\`overloaded\`, and you can safely repeat them.

If a transaction of the typed client exceeds a cost limit, it has no effect at all. Inside \`MULTI\`, only the remaining
commands that count towards that limit are refused, and the other commands still take effect, as after any error.
However, an \`EXEC\` over several shards may fail as a whole.`;

/** The syntax and the summary of a command, or of each of its subcommands. */
function formsOf({ name, syntax, doc, subcommands }: CommandSpec): readonly string[][] {
  const form = (args: string, summary = ""): string[] => [`\`${name.toUpperCase()} ${args}\``, summary];
  if (subcommands === undefined) return [form(syntax, doc?.[2])];
  return [...subcommands].map(([word, { hasKey, syntax: rest, summary }]) =>
    form(`${word.toUpperCase()}${hasKey ? " key" : ""}${rest ? ` ${rest}` : ""}`, summary),
  );
}

function merges({ name, cannotMerge }: CommandSpec): string {
  if (typeof cannotMerge === "string") return `no: ${cannotMerge.split(";", 1)[0]}`;
  if (mergingCommand(name) === undefined) return "no";
  return cannotMerge === undefined ? "yes" : "not with every option";
}
