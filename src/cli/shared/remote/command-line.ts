/**
 * Refuses a command line on which it is unclear whom a flag is for. A flag that is taken for a key, or that another
 * one overrides, would leave the command to act on a cluster that was not meant.
 */
import type { Command } from "commander";
import { editDistance } from "../../../core/text/edit-distance.ts";
import { usage } from "../failure.ts";

const CLUSTER_FLAGS = ["--url", "--address", "-a"];
const OWN_FLAGS = [...CLUSTER_FLAGS, "--user", "--password-file", "--ca", "--stdin"];
/** How `redis-cli` and other programs name a server or a database. */
const FOREIGN_NAMES = ["a", "h", "n", "p", "u", "addr", "cluster", "db", "host", "port", "server"];
/** Editors and chat programs turn two hyphens into a dash. */
const FLAG = /^[-\u2010-\u2015]+(?<name>[a-z][^=\s]*)(?:[=\s](?<value>.*))?$/is;
const ADDRESS = /^[a-z]+:\/\/|:\d{2,5}$/i;

/** Makes the options that name a cluster or a user refuse an empty value, and a second one that differs. */
export function refuseSecondTarget(command: Command): void {
  for (const option of command.options) {
    const { long = "" } = option;
    if (!["--url", "--address", "--resp", "--user"].includes(long)) continue;
    option.argParser((text: string, earlier: string | undefined) => {
      // An unset variable in a script leaves the flag empty. An empty user overrides KVORUM_USER.
      if (text.trim() === "" && long !== "--user")
        throw usage(`${long} is empty`, "Name a node, or leave the flag out.");
      // The values may hold passwords.
      if (earlier !== undefined && earlier !== text)
        throw usage(
          `${long} is given more than once, with different values`,
          long === "--user" ? "Give it once." : "Give it once, with commas between the nodes of one cluster.",
        );
      return text;
    });
  }
}

/** `line`: all words as they were typed. `action`: the command that is about to run. */
export function checkFlags(line: readonly string[], action: Command): void {
  takeOverFlags(action);
  if (!action.options.some(({ long }) => long === "--url")) return;
  const { args } = action;
  const isNamed = ["url", "address", "resp"].some((name) => action.getOptionValueSource(name) === "cli");
  const dashes = (words: readonly string[]): number => words.filter((word) => word === "--").length;
  // `exec` passes on a `--` that follows its first word.
  const literal = dashes(line) > dashes(args) ? line.length - line.indexOf("--") - 1 : 0;
  // An option whose value is missing takes the next flag for it.
  const swallowed = action.options
    .flatMap((option): unknown => action.getOptionValue(option.attributeName()))
    .filter((value): value is string => typeof value === "string" && line.includes(value));
  const check = (word: string, next: string | undefined, isLiteral: boolean): void => {
    const flag = word.split(/[=\s]/)[0]!;
    const isUnclear = (!isLiteral && OWN_FLAGS.includes(flag)) || (!isNamed && mayNameCluster(word, next));
    if (!isUnclear) return;
    const called = nameOf(action);
    throw usage(
      `${flag} looks like a flag, but stands where ${called} takes it for data`,
      `Put flags first: ${called} --url ADDRESS … If it is data: ${called} --url ADDRESS -- …`,
    );
  };
  args.forEach((word, at) => check(word, args[at + 1], at >= args.length - literal));
  for (const word of swallowed) check(word, undefined, false);
}

function mayNameCluster(word: string, next: string | undefined): boolean {
  const { name, value = next } = FLAG.exec(word)?.groups ?? {};
  if (name === undefined) return false;
  const typed = name.toLowerCase();
  if (typed === "url" || typed === "address" || /^a.+:\d{2,5}$/.test(typed)) return true;
  if (value === undefined) return false;
  const isMisspelt = editDistance(typed, "url") <= 1 || editDistance(typed, "address") <= 2;
  return isMisspelt || FOREIGN_NAMES.includes(typed) || ADDRESS.test(value);
}

/** `backup` and `dev` have flags and subcommands. A flag before the subcommand counts for it, or is refused. */
function takeOverFlags(action: Command): void {
  const { parent } = action;
  for (const option of parent?.options ?? []) {
    const name = option.attributeName();
    if (parent!.getOptionValueSource(name) !== "cli") continue;
    const value: unknown = parent!.getOptionValue(name);
    if (!action.options.some(({ long }) => long === option.long))
      throw usage(`${nameOf(action)} does not take ${option.long}`, `See \`${nameOf(action)} --help\`.`);
    if (action.getOptionValueSource(name) === "cli" && action.getOptionValue(name) !== value)
      throw usage(`${option.long} is given more than once, with different values`, "Give it once.");
    action.setOptionValueWithSource(name, value, "cli");
  }
}

const nameOf = (command: Command): string =>
  command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;

/** The advice for a flag of a cluster that stands before its command, where the parser does not know it. */
export function adviceOnPlace(unknownFlag: string): string | undefined {
  return OWN_FLAGS.includes(unknownFlag)
    ? `If the command takes ${unknownFlag}, put it after the command's whole name: kvorum keyspace list --url ADDRESS.`
    : undefined;
}
