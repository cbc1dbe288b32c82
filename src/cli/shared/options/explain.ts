/** `--explain-config`: every option, its value, where that came from, and what it means. */
import { resolve } from "node:path";
import { exactDuration, formatBytes } from "../../../core/text/quantities.ts";
import { formatAddress } from "../../../server/options/notation.ts";
import type { NamedAddress, OptionLeaf } from "../../../server/options/table.ts";
import { printable } from "../text/printable.ts";
import type { Style } from "../text/style.ts";
import type { LoadedOptions } from "./load.ts";
import { flagOf, pathOf, variableOf } from "./names.ts";

/** Lists the options in table order, with resolved paths. Non-default values are highlighted. */
export function explainOptions(loaded: LoadedOptions, style: Style): string {
  const blocks = loaded.resolved.map(({ leaf, value, source }) => {
    const isPath = leaf.info.expects === "a path" && typeof value === "string";
    const shown = printable(isPath ? resolve(value) : showOption(leaf, value));
    const set = source !== "default";
    const fallback = set ? `, default ${showOption(leaf, leaf.fallback)}` : "";
    const head = `${style.bold(pathOf(leaf))} = ${set ? style.green(shown) : shown}  ${style.dim(`(${source}${fallback})`)}`;
    return [
      head,
      `    ${leaf.info.description}`,
      style.dim(`    ${flagOf(leaf)}, ${variableOf(leaf)}; ${leaf.info.expects}`),
    ].join("\n");
  });
  return `${blocks.join("\n")}\n`;
}

/** A value with its unit, as it may be written. */
export function showOption(leaf: OptionLeaf, value: unknown): string {
  const { unit, fallback } = leaf.info;
  if (value === null && fallback !== undefined) return fallback;
  // The names of options say what is counted.
  if (unit !== "ms" && unit !== "bytes" && unit !== "percent") return showValue(value);
  if (unit === "bytes" && typeof value === "number") return formatBytes(value);
  if (unit === "ms" && typeof value === "number") return exactDuration(value).replace(/[a-z]/, " $&");
  return `${showValue(value)} ${unit}`;
}

/** A value as it may be written in YAML or in a flag. */
function showValue(value: unknown): string {
  if (value === null) return "none";
  if (!Array.isArray(value)) return typeof value === "string" ? value : JSON.stringify(value);
  if (value.length === 0) return "none";
  return value
    .map((item: string | NamedAddress) => (typeof item === "string" ? item : showAddress(item)))
    .join(",");
}

function showAddress(address: NamedAddress): string {
  const named = "name" in address ? `${address.name}=` : "";
  return named + formatAddress(address);
}
