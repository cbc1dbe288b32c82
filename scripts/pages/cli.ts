/** The reference of the command line, from the definitions that also parse its arguments. */
import type { Command } from "commander";
import { createProgram } from "../../src/cli/program.ts";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { anchorOf, type DetailPages, pageOf, prose } from "./markdown.ts";

const INTRODUCTION = `# Command line

<!-- Written by \`npm run generate\` from src/cli/program.ts and the commands that it lists. -->

This page lists the commands and their subcommands. For their options and examples, add \`--help\` to one,
or use [the site](../README.md#the-site). [Configuration](configuration.md#which-cluster-a-command-talks-to) says how
a command finds its cluster.`;

const wholeProgram = (): Promise<Command> => createProgram(() => true, fakeProcess().context);

const nameOf = (command: Command): string =>
  command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;

/** Without hidden commands and the implicit `help`. */
function childrenOf(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands.filter((child) => visible.includes(child));
}

const descendantsOf = (command: Command): readonly Command[] =>
  childrenOf(command).flatMap((child) => [child, ...descendantsOf(child)]);

/** The examples and notes below the options, which Commander reveals only by printing them. */
function epilogueOf(command: Command): readonly string[] {
  const printed: string[] = [];
  command.configureOutput({ writeOut: (text) => void printed.push(text) }).outputHelp();
  const paragraphs = printed.slice(1).join("").replace(/^\n+/, "").trimEnd().split(/\n\n+/);
  return paragraphs.map((paragraph) => {
    if (!paragraph.startsWith("Examples:"))
      return /^ /m.test(paragraph) ? `\`\`\`text\n${paragraph}\n\`\`\`` : prose(paragraph);
    const lines = paragraph.split("\n").slice(1);
    const examples = lines.map((line) => line.trim().replace(/^(.*?) {2,}(.*)$/, "# $2\n$1"));
    return examples.length === 0 ? "" : `\`\`\`sh\n${examples.join("\n")}\n\`\`\``;
  });
}

/** `docs/reference/cli.md`. */
export async function cliPage(): Promise<string> {
  const program = await wholeProgram();
  const commands = childrenOf(program);
  const overview = (command: Command): readonly string[] => {
    const below = descendantsOf(command).map((child) => `\`${nameOf(child).replace("kvorum ", "")}\``);
    return [`### ${nameOf(command)}`, prose(command.description()), below.join(", ")];
  };
  const groups = [...new Set(commands.map((command) => command.helpGroup()))].flatMap((group) => [
    `## ${group.replace(/:$/, "")}`,
    ...commands.filter((command) => command.helpGroup() === group).flatMap(overview),
  ]);
  return pageOf([INTRODUCTION, ...epilogueOf(program), ...groups]);
}

function details(command: Command, level: string, said: readonly string[]): readonly string[] {
  const help = command.createHelp();
  const item = (term: string, meaning: string): string => `- **\`${term}\`** ${prose(meaning)}`;
  const args = help
    .visibleArguments(command)
    .map((each) => item(each.name(), help.argumentDescription(each)));
  const options = command.options
    .filter((option) => !option.hidden)
    .map((option) =>
      item(option.flags, help.optionDescription(option) + (option.mandatory ? " (required)" : "")),
    );
  const epilogue = epilogueOf(command);
  return [
    `${level} ${nameOf(command)}`,
    prose(command.description()),
    `\`\`\`text\n${help.commandUsage(command)}\n\`\`\``,
    ...epilogue.filter((block) => !said.includes(block)),
    [...args, ...options].join("\n"),
    ...childrenOf(command).flatMap((child) => details(child, "##", epilogue)),
  ];
}

export async function cliDetails(): Promise<DetailPages> {
  const commands = childrenOf(await wholeProgram());
  return new Map(commands.map((command) => [anchorOf(nameOf(command)), pageOf(details(command, "#", []))]));
}
