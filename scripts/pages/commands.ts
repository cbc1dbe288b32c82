/** Generates files from the command descriptors, for `npm run errors`. */
import { allCommands, publicCommands } from "../../src/data/shard/command-table.ts";
import type { CommandSpec } from "../../src/data/engine/contract.ts";
import { mergingCommand } from "../../src/data/merging/commands.ts";
import {
  ELEMENT_BYTES,
  MAX_ENTRY_BYTES,
  MAX_LOADED_BYTES,
  MAX_REPLY_BYTES,
  MAX_REPLY_ELEMENTS,
  MAX_UNPAUSED_WORK,
  MAX_WORK,
  MAX_WRITTEN_BYTES,
} from "../../src/data/engine/cost.ts";
import { MAX_ELEMENTS } from "../../src/data/engine/elements.ts";
import { MAX_PATTERN_BYTES, MAX_SEARCHED_TOKENS } from "../../src/data/engine/glob.ts";
import { MAX_OPERATION_BYTES } from "../../src/core/sizes.ts";
import { MAX_MATCHED_BYTES } from "../../src/data/commands/shard-channels.ts";

/** `api/command-ids.ts`. */
export function clientTable(): string {
  const rows = (access: CommandSpec["access"]): string =>
    allCommands
      .filter((spec) => spec.forClients && spec.access === access)
      .map(({ name, id }) => `  ${/^[a-z_]+$/.test(name) ? name : `"${name}"`}: ${id},`)
      .join("\n");
  return `/** Written by \`npm run errors\` from the descriptors: what the typed client knows of commands, without their code. */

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
  const sections = [...groups].map((group) =>
    [
      `## Group \`${group}\``,
      "",
      "| command | what it does | flags | work / writes / reply | in Redis since | in keyspaces that merge |",
      "|---|---|---|---|---|---|",
      ...publicCommands.filter(({ doc }) => doc?.[0] === group).flatMap(rowsOf),
    ].join("\n"),
  );
  return `${[INTRODUCTION, ...sections].join("\n\n")}\n`;
}

const count = (amount: number): string => String(amount).replace(/\B(?=(\d{3})+$)/g, ",");
const mib = (bytes: number): string => `${bytes / 2 ** 20} MiB`;

const INTRODUCTION = `# Commands

The commands that read and write keys. [redis.md](../guides/redis.md) has those of connections, scans and the server.
\`npm run errors\` writes this page from the descriptors in \`src/data\`.

| flag | meaning |
|---|---|
| read, write | the role that it needs in the keyspaces of its keys |
| per shard | with keys in several shards, each shard does its part on its own; between \`MULTI\` and \`EXEC\` it is atomic |
| frees | taken also when the disk is nearly full |
| lasting | never acknowledged in a way that can be lost, whatever \`ack\` or \`answer\` says |
| guard | if it fails between \`MULTI\` and \`EXEC\`, nothing of the transaction happens |

## Costs

Every command states how its work, its writes and its reply grow. Long work is done in pieces: its own shard waits, and
the node serves all others. A command that would exceed a limit is refused (\`too-large\`) before it writes anything.

| | cost | meaning |
|---|---|---|
| work | constant, arguments | a few records; as many for each argument |
| | page | as many records as its type allows in one call |
| | linear | grows with a value or a collection, of any size |
| | operands | grows with all its keys together, or with their product |
| | script | has [limits of its own](../guides/scripts.md#limits), towards which its commands' work counts |
| writes | nothing, arguments | at most about its arguments |
| | value, collection | up to a whole value or collection, however short the command is |
| reply | small, value, values | numbers and names; one stored value; many |

| limit | of | at most |
|---|---|---|
| work | a command with \`arguments\` or \`operands\`; a transaction | ${count(MAX_WORK)} steps: one for each record and each 4 KiB of it, or for about a microsecond of computing |
| | combining keys of several shards | ${count(MAX_UNPAUSED_WORK)} steps |
| operands | sets that a command reads whole | ${mib(MAX_LOADED_BYTES)} together |
| reply | a command; a transaction | ${mib(MAX_REPLY_BYTES)}, with ${ELEMENT_BYTES} bytes for each element; ${mib(MAX_OPERATION_BYTES)} from another node or to the typed client |
| | a transaction | ${count(MAX_REPLY_ELEMENTS)} elements |
| | a range or a sample ("too many elements") | ${count(MAX_ELEMENTS)} elements; of a list, sorted set or stream also 64 MiB |
| writes | the commands with \`value\` or \`collection\` in a transaction | ${mib(MAX_WRITTEN_BYTES)} |
| such writes and replies | requests that arrive together at a shard | ${mib(MAX_ENTRY_BYTES)}; further ones are \`overloaded\`, and may be repeated |
| pattern | \`KEYS\`, \`MATCH\`, \`PSUBSCRIBE\`, … | ${MAX_PATTERN_BYTES / 1024} KiB, and ${MAX_SEARCHED_TOKENS} characters between two stars |
| | a long channel name, times the patterns that clients listen to | ${mib(MAX_MATCHED_BYTES)} |

Once a transaction has passed a limit, its further commands of that kind are refused. Between \`MULTI\` and
\`EXEC\` the others are done, as after any error; over several shards \`EXEC\` may fail as a whole instead. In the typed
client nothing is done.`;

function rowsOf(spec: CommandSpec): readonly string[] {
  const { name, syntax, doc, access, acrossShards, subcommands } = spec;
  const flags = [
    access,
    ...(acrossShards === undefined ? [] : ["per shard"]),
    ...(["frees", "lasting", "guard"] as const).filter((flag) => spec[flag]),
  ];
  const row = (args: string, summary = ""): string => {
    const cells = [
      `\`${name.toUpperCase()} ${args}\``,
      summary,
      flags.join(", "),
      `${spec.cost.work} / ${spec.cost.written} / ${spec.cost.reply}`,
      doc?.[1] ?? "–",
      merges(spec),
    ];
    return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  };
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
