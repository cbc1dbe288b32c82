/**
 * A node's options (`schema.ts`) as a flat table, from which flags, environment variables, the YAML
 * file, `--explain-config` and docs/reference/configuration.md are derived.
 */
import { z } from "zod";
import { ambiguity, durationAmbiguity } from "../../core/text/quantities.ts";
import { info, type OptionInfo } from "./kinds.ts";
import { type ServerOptions, schema } from "./schema.ts";

export { formatAddress } from "./notation.ts";
export { contradictions } from "./contradictions.ts";
export type { NamedAddress } from "./kinds.ts";
export type { ServerOptions };

/** One option of the table. */
export interface OptionLeaf {
  /** Names from the outside in: `["limits", "maxConnections"]`. */
  readonly path: readonly string[];
  readonly info: OptionInfo;
  readonly fallback: unknown;
  /** The validated value, or what is wrong with it. */
  parse(
    value: unknown,
  ): { readonly ok: true; readonly value: unknown } | { readonly ok: false; readonly problem: string };
}

/** The whole table, flat, in its order. */
export const OPTION_LEAVES: readonly OptionLeaf[] = leavesOf(schema.shape, []);

function leavesOf(shape: Readonly<Record<string, z.ZodType>>, path: readonly string[]): OptionLeaf[] {
  return Object.entries(shape).flatMap(([name, leaf]) => {
    if (leaf instanceof z.ZodObject)
      return leavesOf(leaf.shape as Record<string, z.ZodType>, [...path, name]);
    const about = info.get(leaf);
    if (about === undefined) throw new Error(`the option ${[...path, name].join(".")} has no description`);
    const parse: OptionLeaf["parse"] = (value) => {
      // `undefined` would be taken for "not given" and become the default.
      const result = value === undefined ? leaf.safeParse(Symbol("undefined")) : leaf.safeParse(value);
      if (typeof value === "string" && value.includes("\ufffd"))
        return { ok: false, problem: `${show(value)} has letters that are not UTF-8` };
      if (result.success) return { ok: true, value: result.data };
      const custom = result.error.issues.find((issue) => issue.code === "custom");
      const twofold =
        typeof value === "string" ? (about.unit === "ms" ? durationAmbiguity : ambiguity)(value) : null;
      const problem = custom?.message ?? twofold ?? `${show(value)} is not valid`;
      return { ok: false, problem: `${problem}; expected ${about.expects}` };
    };
    return [{ path: [...path, name], info: about, fallback: leaf.parse(undefined), parse }];
  });
}

function show(value: unknown): string {
  return value === undefined ? "nothing" : JSON.stringify(value);
}

/** The nested options out of validated values, one for every leaf of the table. */
export function assembleOptions(values: ReadonlyMap<OptionLeaf, unknown>): ServerOptions {
  const root: Record<string, unknown> = {};
  for (const [leaf, value] of values) {
    const [first, second] = leaf.path;
    if (second === undefined) root[first!] = value;
    else root[first!] = { ...(root[first!] as Record<string, unknown> | undefined), [second]: value };
  }
  return root as ServerOptions;
}

/** The default options, with overrides from a test or an embedding process. */
export function defaultOptions(changes: Partial<ServerOptions> = {}): ServerOptions {
  const values = new Map(OPTION_LEAVES.map((leaf) => [leaf, leaf.fallback]));
  return { ...assembleOptions(values), ...changes };
}
