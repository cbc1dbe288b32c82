/** The command line of a benchmark. */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { isReplication } from "../../dist/core/replication/replications.js";
import { ARGUMENTS } from "./smoke.mjs";

/**
 * @template Flags
 * @typedef {{ [Name in keyof Flags]: Name extends "positionals" ? string[] : Flags[Name] extends undefined ? string |
 *   undefined : Flags[Name] }} Parsed
 */

/**
 * Parses the flags that `defaults` names. A flag has the type of its default; with `undefined` it is an optional
 * string. `--no-NAME` turns a boolean off. Other words are accepted if `defaults` has `positionals`.
 *
 * @template {object} Flags
 * @param {Flags} defaults
 */
export function readFlags(defaults) {
  const entries = Object.entries(defaults).filter(([name]) => name !== "positionals");
  if (ARGUMENTS.includes("--help")) exitWithUsage();
  const { values, positionals } = parse({
    args: ARGUMENTS,
    options: Object.fromEntries(
      entries.map(([name, value]) => [name, { type: typeof value === "boolean" ? "boolean" : "string" }]),
    ),
    allowNegative: true,
    allowPositionals: "positionals" in defaults,
  });
  /** @type {Record<string, unknown>} */
  const flags = { positionals };
  for (const [name, value] of entries)
    flags[name] = typeof value === "number" ? Number(values[name] ?? value) : (values[name] ?? value);
  return /** @type {Parsed<Flags>} */ (flags);
}

/** @type {(config: import("node:util").ParseArgsConfig) => ReturnType<typeof parseArgs>} */
function parse(config) {
  try {
    return parseArgs(config);
  } catch (error) {
    return exitWithUsage(/** @type {Error} */ (error).message);
  }
}

/**
 * A benchmark's first comment is its help.
 * @type {(mistake?: string) => never}
 */
function exitWithUsage(mistake) {
  const [comment] = readFileSync(process.argv[1], "utf8").split("*/\n");
  console.log(comment.replace(/^(\/\*\*| \*) ?/gm, "").trim());
  if (mistake !== undefined) console.error(`\nerror: ${mistake}`);
  process.exit(mistake === undefined ? 0 : 2);
}

/** @param {string} name */
export function replicationOf(name) {
  if (isReplication(name)) return name;
  throw new Error(`--replication: there is no protocol "${name}"`);
}

/**
 * The names that contain one of the comma-separated parts of `--only`. Exits if there is none.
 * @type {(names: readonly string[], only: string) => string[]}
 */
export function chosenNames(names, only) {
  const chosen = names.filter((name) => only.split(",").some((part) => name.includes(part.trim())));
  if (chosen.length > 0) return chosen;
  console.error(`--only takes parts of these names: ${names.join("; ")}`);
  process.exit(2);
}

/**
 * Prints a line, unless `--json` is given.
 * @param {string} line
 */
export function say(line) {
  if (!ARGUMENTS.includes("--json")) console.log(line);
}
