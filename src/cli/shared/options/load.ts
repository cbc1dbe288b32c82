/**
 * Loads a node's options. Precedence: flags, environment, YAML file, defaults. Every given value is
 * validated, even an overridden one, and all problems are reported at once.
 */
import { isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument, type Document } from "yaml";
import { fitToMemory } from "../../../server/options/memory.ts";
import { IS_GONE, REMOVED_OPTIONS } from "../../../server/options/removed.ts";
import {
  assembleOptions,
  contradictions,
  OPTION_LEAVES,
  type OptionLeaf,
  type ServerOptions,
} from "../../../server/options/table.ts";
import { SUPERVISED_VARIABLE } from "../../../server/processes/restart.ts";
import { usage, type CliError } from "../failure.ts";
import { type Environment, isServiceVariable, variable } from "../input/environment.ts";
import { readTextFile } from "../input/text-file.ts";
import { REMOTE_VARIABLES } from "../remote/login.ts";
import { nearest } from "../text/suggest.ts";
import { flagOf, isRemoved, pathOf, variableOf } from "./names.ts";

export interface Sources {
  /** By option path (`limits.maxConnections`), as given on the command line. */
  readonly flags: ReadonlyMap<string, unknown>;
  readonly env: Environment;
  /** The YAML file named by `--config`; `KVORUM_CONFIG` comes second. */
  readonly configFile: string | undefined;
  /** The memory limit of the container. Default: 0, for none. */
  readonly memoryBytes?: number;
}

/**
 * An option with its value and source: `--resp-port`, `KVORUM_RESP_PORT`, `kvorum.yaml:3`, `memory limit` or
 * `default`.
 */
export interface ResolvedOption {
  readonly leaf: OptionLeaf;
  readonly value: unknown;
  readonly source: string;
}

export interface LoadedOptions {
  readonly options: ServerOptions;
  readonly resolved: readonly ResolvedOption[];
  /** Warnings about settings that were given but are ignored. */
  readonly warnings: readonly string[];
}

const PREFIX = "KVORUM_";
/** Variables that the command line itself or the client reads. */
const OTHER_VARIABLES = [
  "KVORUM_CONFIG",
  "KVORUM_DEBUG",
  "KVORUM_PROMISE_HOOK",
  "KVORUM_BACKUP_KEY",
  "KVORUM_BACKUP_KEY_FILE",
  SUPERVISED_VARIABLE,
  ...REMOTE_VARIABLES,
];

interface Given {
  readonly value: unknown;
  readonly source: string;
}

/** Throws one `CliError` that lists every problem with its source and what to do. */
export function loadOptions(sources: Sources): LoadedOptions {
  const problems: string[] = [];
  const warnings: string[] = [];
  const layers = [
    flagLayer(sources.flags),
    environmentLayer(sources.env, problems, warnings),
    fileLayer(sources.configFile ?? variable(sources.env, "KVORUM_CONFIG"), problems, warnings),
  ];

  const parsed = OPTION_LEAVES.map((leaf): ResolvedOption => {
    let chosen: ResolvedOption | null = null;
    for (const layer of layers) {
      const given = layer.get(pathOf(leaf));
      if (given === undefined) continue;
      const result = leaf.parse(given.value);
      if (result.ok) chosen ??= { leaf, value: result.value, source: given.source };
      else problems.push(`${pathOf(leaf)} (${given.source}): ${result.problem}`);
    }
    return chosen ?? { leaf, value: leaf.fallback, source: "default" };
  });
  if (problems.length > 0) throw refuse(problems);

  const options = fitToMemory(
    assembleOptions(new Map(parsed.map(({ leaf, value }) => [leaf, value]))),
    sources.memoryBytes ?? 0,
    (path) => layers.some((layer) => layer.has(path)),
  );
  const resolved = parsed.map((option): ResolvedOption => {
    const value = option.leaf.path.reduce<unknown>(
      (part, name) => (part as Record<string, unknown>)[name],
      options,
    );
    return value === option.value ? option : { leaf: option.leaf, value, source: "memory limit" };
  });
  const conflicts = contradictions(options).map(({ options: paths, problem, advice }) => {
    const given = resolved.filter(({ leaf, source }) => paths.includes(pathOf(leaf)) && source !== "default");
    const from = given.map(({ leaf, source }) => `${pathOf(leaf)} from ${source}`).join(", ");
    return `${problem}${from === "" ? "" : ` (${from})`}; ${advice}`;
  });
  if (conflicts.length > 0) throw refuse(conflicts);
  return { options, resolved, warnings };
}

function refuse(problems: readonly string[]): CliError {
  const text =
    problems.length === 1 ? ` ${problems[0]!}` : `\n${problems.map((problem) => `  ${problem}`).join("\n")}`;
  return usage(
    `the options of the node are not valid:${text}`,
    "See `kvorum serve --help` for every option, and `kvorum serve --explain-config` for where values come from.",
  );
}

function flagLayer(flags: ReadonlyMap<string, unknown>): Map<string, Given> {
  const given = new Map<string, Given>();
  for (const leaf of OPTION_LEAVES) {
    const value = flags.get(pathOf(leaf));
    if (value !== undefined) given.set(pathOf(leaf), { value, source: flagOf(leaf) });
  }
  return given;
}

function environmentLayer(env: Environment, problems: string[], warnings: string[]): Map<string, Given> {
  const given = new Map<string, Given>();
  const byVariable = new Map(OPTION_LEAVES.map((leaf) => [variableOf(leaf), leaf]));
  const ofServices: string[] = [];
  for (const name of Object.keys(env)) {
    const value = variable(env, name);
    if (!name.startsWith(PREFIX) || value === undefined || OTHER_VARIABLES.includes(name)) continue;
    const leaf = byVariable.get(name);
    if (isServiceVariable(name, value)) ofServices.push(name);
    else if (leaf !== undefined) given.set(pathOf(leaf), { value, source: name });
    else if (isRemoved(name)) warnings.push(`${name}: ignored, as ${IS_GONE}`);
    else {
      const option = misspelt(name, [...byVariable.keys()]);
      if (option === null) warnings.push(`${name}: ignored, as no option has this variable`);
      else
        problems.push(
          `${name} (environment): no option has this variable; did you mean ${option}? (Any other name is ignored.)`,
        );
    }
  }
  if (ofServices.length > 0)
    warnings.push(
      `${ofServices.join(", ")}: ignored, as Kubernetes makes them of a Service whose name begins with kvorum (enableServiceLinks: false in the pod's spec leaves them out)`,
    );
  return given;
}

function fileLayer(path: string | undefined, problems: string[], warnings: string[]): Map<string, Given> {
  const given = new Map<string, Given>();
  if (path === undefined || path === "") return given;
  const lines = new LineCounter();
  const text = readTextFile(path, "Correct --config (KVORUM_CONFIG).")
    .replace(/\r\n?/g, "\n")
    // Text copied from web pages is indented with non-breaking spaces, which YAML does not accept.
    .replace(/^[ \u00a0]*(?:[\w.-]+:[ \u00a0]*)?/gm, (start) => start.replaceAll("\u00a0", " "));
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  // Errors after the first are mostly its consequences.
  for (const error of [...document.errors.slice(0, 1), ...document.warnings]) {
    const at = lines.linePos(error.pos[0]);
    problems.push(`${path}:${at.line}:${at.col}: not valid YAML: ${error.message.split("\n", 1)[0]!}`);
  }
  if (problems.length > 0) return given;

  const known = OPTION_LEAVES.map(pathOf);
  const sections = new Set(OPTION_LEAVES.filter((leaf) => leaf.path.length > 1).map((leaf) => leaf.path[0]!));
  const takeAll = (node: unknown, prefix: string): void => {
    const content = isAlias(node) ? node.resolve(document) : node;
    if (content === null || content === undefined || textOf(content, document) === null) return;
    if (!isMap(content)) {
      problems.push(
        prefix === ""
          ? `${path}: expected a map of options, such as "name: n1"`
          : `${prefix} (${path}:${lineOf(content)}): is a section of options, not a value`,
      );
      return;
    }
    for (const { key, value } of content.items) {
      const name = `${prefix === "" ? "" : `${prefix}.`}${String(textOf(key, document))}`;
      const source = `${path}:${lineOf(key)}`;
      if (sections.has(name)) takeAll(value, name);
      else if (REMOVED_OPTIONS.includes(name)) warnings.push(`${name} (${source}): ignored, as ${IS_GONE}`);
      else if (!known.includes(name))
        problems.push(`${name} (${source}): no such option${meant(name, known)}`);
      else if (given.has(name)) problems.push(`${name} (${source}): is given twice`);
      else {
        // `key:` with nothing behind it is null in YAML: not given.
        const text = textOf(value, document);
        if (text !== null) given.set(name, { value: text, source });
      }
    }
  };
  const lineOf = (node: unknown): number =>
    lines.linePos((node as { range?: [number, number, number] | null }).range?.[0] ?? 0).line;
  takeAll(document.contents, "");
  return given;
}

/**
 * Keeps scalars as written, like flags and variables: YAML would read `20.000` as 20 and `1.10` as 1.1, and
 * `0644` or `no` depend on its version. Only nulls stay null.
 */
function textOf(node: unknown, document: Document): unknown {
  if (isAlias(node)) return textOf(node.resolve(document), document);
  if (isSeq(node)) return node.items.map((item) => textOf(item, document));
  if (isMap(node))
    return Object.fromEntries(
      node.items.map(({ key, value }) => [String(textOf(key, document)), textOf(value, document)]),
    );
  if (!isScalar(node) || node.value === null) return null;
  return node.source ?? node.value;
}

/**
 * Suggests the intended variable. Returns null for an unrelated one, such as `KVORUM_IMAGE` in a Compose
 * file.
 */
function misspelt(name: string, variables: readonly string[]): string | null {
  const word = name.slice(PREFIX.length);
  const words = variables.map((variable) => variable.slice(PREFIX.length));
  const meant = words.find((other) => other.endsWith(`_${word}`)) ?? nearest(word, words);
  return meant === null ? null : PREFIX + meant;
}

function meant(word: string, candidates: readonly string[]): string {
  const near = nearest(word, candidates);
  return near === null ? "" : `; did you mean ${near}?`;
}
