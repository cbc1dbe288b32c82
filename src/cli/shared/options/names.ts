/** One option, three names: a path in the file, a flag, a variable. */
import { REMOVED_OPTIONS } from "../../../server/options/removed.ts";
import type { OptionLeaf } from "../../../server/options/table.ts";

/** `limits.maxConnections`, as in the YAML file. */
export const pathOf = (leaf: OptionLeaf): string => leaf.path.join(".");

type Named = Pick<OptionLeaf, "path">;

const words = (leaf: Named) => leaf.path.flatMap((name) => name.split(/(?=[A-Z])/));

/** `limits.maxConnections` is `--limits-max-connections`. */
export const flagOf = (leaf: Named): string => `--${words(leaf).join("-").toLowerCase()}`;

/** `limits.maxConnections` is `KVORUM_LIMITS_MAX_CONNECTIONS`. */
export const variableOf = (leaf: Named): string => `KVORUM_${words(leaf).join("_").toUpperCase()}`;

/** Whether this is the flag, also with `--no-`, or the variable of an option that earlier releases had. */
export const isRemoved = (name: string): boolean =>
  REMOVED_OPTIONS.map((path) => ({ path: path.split(".") })).some(
    (option) => flagOf(option) === name.replace(/^--no-/, "--") || variableOf(option) === name,
  );
