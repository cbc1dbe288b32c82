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
import { pageOf, table } from "./markdown.ts";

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

/** `docs/reference/commands.md`. */
export function commandPage(): string {
  const groups = new Set(publicCommands.map(({ doc }) => doc?.[0]));
  const sections = [...groups].flatMap((group) => [
    `## Group \`${group}\``,
    ...sectionOf(publicCommands.filter(({ doc }) => doc?.[0] === group)),
  ]);
  return pageOf([INTRODUCTION, ...sections]);
}

/** What holds for all commands of a group stands once, above their table. */
function sectionOf(specs: readonly CommandSpec[]): readonly string[] {
  const answers = new Set(specs.map(merges));
  const refusal = answers.size === 1 ? /^no(: .+)?$/.exec([...answers][0]!) : null;
  const isOwn = specs.every(({ doc }) => !doc?.[1]);
  const sentences = [
    ...(isOwn ? ["Redis lacks these commands."] : []),
    ...(refusal === null
      ? []
      : [`Keyspaces that merge refuse ${isOwn ? "them" : "these commands"}${refusal[1] ?? ""}.`]),
  ];
  const head = ["command", "what it does", "flags", "work / writes / reply"];
  if (!isOwn) head.push("in Redis since");
  if (refusal === null) head.push("in keyspaces that merge");
  const rows = specs.flatMap((spec) =>
    rowsOf(spec).map((cells) => [
      ...cells,
      ...(isOwn ? [] : [spec.doc?.[1] ?? "–"]),
      ...(refusal === null ? [merges(spec)] : []),
    ]),
  );
  return [sentences.join(" "), table(head, rows)];
}

const count = (amount: number): string => String(amount).replace(/\B(?=(\d{3})+$)/g, ",");
const mib = (bytes: number): string => `${bytes / 2 ** 20} MiB`;

const INTRODUCTION = `# Commands

This page lists the commands that read and write keys, with their syntax and cost. The commands for connections, scans
and the server are in [the guide to Redis clients](../guides/redis.md#commands). You can also ask a node to describe a
command:

\`\`\`sh
redis-cli -p 7410 COMMAND DOCS SET
\`\`\`

<!-- Written by \`npm run generate\` from scripts/pages/commands.ts and the descriptors in src/data. -->

| flag | meaning |
|---|---|
| read, write | the user needs this role in the keyspaces of the command's keys |
| per shard | it is atomic across shards only inside \`MULTI\` |
| frees | it is accepted even when the disk is nearly full |
| lasting | once acknowledged, it survives a failover, even in a keyspace that acknowledges other writes from one disk |
| guard | if it fails inside \`MULTI\`, the whole transaction has no effect |

## Costs

For each command, the column "work / writes / reply" says how much work it does, how much data it writes, and how large
its reply can be. The next three tables explain the terms in that column. A long command delays other commands on its
own shard, but runs in pieces, so that the node can serve other shards in between.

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

function rowsOf(spec: CommandSpec): readonly string[][] {
  const { name, syntax, doc, access, acrossShards, subcommands } = spec;
  const flags = [
    access,
    ...(acrossShards === undefined ? [] : ["per shard"]),
    ...(["frees", "lasting", "guard"] as const).filter((flag) => spec[flag]),
  ];
  const row = (args: string, summary = ""): string[] => [
    `\`${name.toUpperCase()} ${args}\``,
    summary,
    flags.join(", "),
    `${spec.cost.work} / ${spec.cost.written} / ${spec.cost.reply}`,
  ];
  if (subcommands === undefined) return [row(syntax, doc?.[2])];
  return [...subcommands].map(([word, { hasKey, syntax: rest, summary }]) =>
    row(`${word.toUpperCase()}${hasKey ? " key" : ""}${rest ? ` ${rest}` : ""}`, summary),
  );
}

function merges({ name, cannotMerge }: CommandSpec): string {
  if (typeof cannotMerge === "string") return `no: ${cannotMerge.split(";", 1)[0]}`;
  if (mergingCommand(name) === undefined) return "no";
  return cannotMerge === undefined ? "yes" : "not with every option";
}
