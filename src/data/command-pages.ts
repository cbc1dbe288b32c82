/** The files that `npm run errors` makes from the descriptors of commands. */
import { allCommands, publicCommands } from "./commands.ts";
import type { CommandSpec } from "./contract.ts";
import { mergingCommand } from "./merging/commands.ts";

/** `command-ids.ts`. */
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

/** `docs/COMMANDS.md`. */
export function commandPage(): string {
  const groups = new Set(publicCommands.map(({ doc }) => doc?.[0]));
  const sections = [...groups].map((group) =>
    [
      `## Group \`${group}\``,
      "",
      "| command | what it does | flags | in Redis since | in keyspaces that merge |",
      "|---|---|---|---|---|",
      ...publicCommands.filter(({ doc }) => doc?.[0] === group).flatMap(rowsOf),
    ].join("\n"),
  );
  return `${[INTRODUCTION, ...sections].join("\n\n")}\n`;
}

const INTRODUCTION = `# Commands

The commands that read and write keys. [REDIS.md](REDIS.md) has those of connections, scans and the server, and how Kvorum differs from Redis.
\`npm run errors\` writes this page from the descriptors in \`src/data\`.

| flag | meaning |
|---|---|
| read, write | the role that it needs in the keyspaces of its keys |
| per shard | with keys in several shards, each shard does its part on its own; between \`MULTI\` and \`EXEC\` it is atomic |
| frees | taken also when the disk is nearly full |
| lasting | never acknowledged in a way that can be lost, whatever \`ack\` or \`answer\` says |
| guard | if it fails between \`MULTI\` and \`EXEC\`, nothing of the transaction happens |`;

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
