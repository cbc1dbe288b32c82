/**
 * Safeguards that hide bugs in the code behind them. A scenario can run without one, which only the test build
 * allows. Its control runs without it too, so a catch is still the bug's doing.
 */
import type { Patch } from "./bug.ts";

export type SafeguardName = "numbered-writes" | "marks" | "bridges";

/** One of the changes that switch a safeguard off. Its function must hold no bug: only one change of a body runs. */
export interface SafeguardPatch extends Patch {
  readonly name: SafeguardName;
}

export const SAFEGUARDS: readonly SafeguardPatch[] = [
  // A shard does a numbered write once, however often it comes.
  {
    name: "numbered-writes",
    file: "routing-table.ts",
    find: `return this.#numbering.has(id);`,
    replace: `return false;`,
  },
  // The marks that its peers remember stop a node whose log has gone back.
  {
    name: "marks",
    file: "mark-exchange.ts",
    find: `const hasWritten = this.#isEnabled && this.#given !== this.#covered;`,
    replace: `const hasWritten = false;`,
  },
  // Nodes relay around a broken link, and the oracle expects them to.
  {
    name: "bridges",
    file: "mesh/bridges.ts",
    find: `const neighbours = this.#host.neighbours();`,
    replace: `const neighbours = [];`,
  },
  {
    name: "bridges",
    file: "ground-truth.ts",
    find: `if (!this.areLinksWatched) return [];`,
    replace: `return [];`,
  },
];
