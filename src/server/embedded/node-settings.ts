/**
 * Validates the options of an embedded node: those of `kvorum serve`, as an object. All problems are reported
 * together.
 */
import { KvorumError } from "../../core/errors.ts";
import {
  assembleOptions,
  contradictions,
  OPTION_LEAVES,
  type OptionLeaf,
  type ServerOptions,
} from "../options/table.ts";
import { containerMemory, fitToMemory } from "../options/memory.ts";
import { IS_GONE, REMOVED_OPTIONS } from "../options/removed.ts";
import type { NodeSettings } from "./settings.ts";

/** Throws a definite `bad-request` that lists every problem. */
export function readSettings(given: NodeSettings): ServerOptions {
  const problems: string[] = [];
  const values = new Map<OptionLeaf, unknown>();
  const rest = flatten(given);
  const set = new Set(rest.keys());
  for (const leaf of OPTION_LEAVES) {
    const name = leaf.path.join(".");
    const value = rest.get(name) ?? DEFAULTS.get(name);
    rest.delete(name);
    if (value === undefined) {
      values.set(leaf, leaf.fallback);
      continue;
    }
    const result = leaf.parse(value);
    if (result.ok) values.set(leaf, result.value);
    else problems.push(`${name}: ${result.problem}`);
  }
  for (const name of rest.keys()) problems.push(`${name}: ${whyUnknown(name)}`);
  if (typeof given.dataDir !== "string") problems.push("dataDir: it is needed, and is a path");
  if (problems.length === 0) {
    // Leave the other half of the container's memory to the application.
    const options = fitToMemory(assembleOptions(values), Math.floor(containerMemory() / 2), (path) =>
      set.has(path),
    );
    for (const { problem, advice } of contradictions(options)) problems.push(`${problem}; ${advice}`);
    if (problems.length === 0) return options;
  }
  throw new KvorumError("bad-request", `The node's options are wrong: ${problems.join(". ")}.`);
}

const DEFAULTS: ReadonlyMap<string, unknown> = new Map([
  ["respPort", 0],
  ["httpPort", 0],
  ["peerPort", 0],
  // The process belongs to the application, so a node may kill it only if explicitly configured to.
  ["quarantine.endAfter", 0],
]);

/** A section such as `tls` is no option by itself. */
function whyUnknown(name: string): string {
  if (REMOVED_OPTIONS.includes(name)) return IS_GONE;
  const inner = OPTION_LEAVES.filter(({ path }) => path[0] === name).map(({ path }) => path[1]);
  return inner.length === 0 ? "there is no such option" : `expected an object with ${inner.join(", ")}`;
}

function flatten(given: object): Map<string, unknown> {
  const found = new Map<string, unknown>();
  for (const [name, value] of Object.entries(given) as [string, unknown][]) {
    if (typeof value !== "object" || value === null || Array.isArray(value)) found.set(name, value);
    else for (const [inner, part] of Object.entries(value)) found.set(`${name}.${inner}`, part as unknown);
  }
  for (const [name, value] of found) if (value === undefined) found.delete(name);
  return found;
}
