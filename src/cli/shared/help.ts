/** Helpers for defining commands and formatting their help. */
import { type Command, CommanderError, Option } from "commander";

export const URL_OPTION: [string, string] = [
  "--url <url>",
  "address of a node, with its RESP or HTTP port; several, separated by commas, are tried in turn (KVORUM_URL; default: the nodes of `kvorum dev`)",
];

export const ADDRESS_OPTION: [string, string] = [
  "-a, --address <host:port>",
  "address of a node, with its RESP or HTTP port; several, separated by commas, are tried in turn (KVORUM_ADDRESS, KVORUM_URL; default: the nodes of `kvorum dev`)",
];

/** An option that takes one of some words, in any letter case. */
export function choice(flags: string, description: string, words: readonly string[]): Option {
  const option = new Option(flags, description).choices(words);
  const check = option.parseArg!.bind(option);
  return option.argParser((text: string) => check(text.trim().toLowerCase(), undefined));
}

/**
 * An option that selects data, nodes or roles. Whoever repeats it means both selections, so it refuses a second
 * one. Options that collect their values need no such check, and of a repeated setting the last one counts.
 */
export function selector(
  flags: string,
  description: string,
  parse: (text: string) => unknown = (text) => text,
): Option {
  const option = new Option(flags, description);
  let first: string | undefined;
  return option.argParser((text: string) => {
    if ((first ??= text) === text) return parse(text);
    const problem = `${option.long} is given more than once: "${first}" and "${text}"`;
    const advice = "Give it once, with commas if it takes a list, or run the command for each value.";
    throw new CommanderError(2, "kvorum.repeatedSelector", `${problem}\n${advice}`);
  });
}

/** A subcommand with the options that all of them have. */
export function command(parent: Command, name: string): Command {
  return parent.command(name).option("--debug", "show stack traces with errors (KVORUM_DEBUG=1)");
}

type Examples = readonly (readonly [line: string, meaning: string])[];

/** Examples below the options, aligned. */
export function addHelp(target: Command, examples: Examples, notes = ""): void {
  const widest = Math.max(...examples.map(([line]) => line.length));
  const lines = examples.map(([line, meaning]) => `  ${line.padEnd(widest)}  ${meaning}`.trimEnd());
  target.addHelpText("after", `\nExamples:\n${lines.join("\n")}${notes === "" ? "" : `\n\n${notes}`}`);
}

export const examplesOf = (sub: Command, examples: Examples): Examples =>
  examples.filter(([line]) => line.startsWith(`kvorum ${sub.parent!.name()} ${sub.name()}`));

/**
 * Adds help to `parent`. Returns a function that adds a subcommand that talks to a node, with its relevant
 * examples.
 */
export function subcommands(
  parent: Command,
  examples: Examples,
  notes: string,
): (name: string, description: string) => Command {
  addHelp(parent, examples, notes);
  return (name, description) => {
    const sub = command(parent, name)
      .description(description)
      .option("--json", "print JSON")
      .option(...URL_OPTION);
    addHelp(sub, examplesOf(sub, examples), notes);
    return sub;
  };
}

/** Parses an option that takes words separated by commas, and may be repeated. */
export const wordList = (text: string, before: readonly string[] = []): readonly string[] => [
  ...before,
  ...text.split(/[,\s]+/).filter((word) => word !== ""),
];

/** What `URL_OPTION` parses to. */
export interface UrlFlag {
  readonly url?: string;
}

/** The flags of a command that asks a node, and can print JSON. */
export interface ReportFlags extends UrlFlag {
  readonly json?: true;
}
