/**
 * Makes V8 optimise sooner, and inline more. Node 20 optimises a function only after thousands of calls, which
 * for per-batch code takes a minute of load; until then a new node or leader needs a third more CPU. Later
 * versions have a mid-tier compiler, and keep their defaults.
 */
import { setFlagsFromString } from "node:v8";

const FLAGS: Readonly<Record<string, number>> = {
  // Bytes of bytecode that a function runs between two looks at it. V8's own is 67,584.
  "--interrupt-budget": 8000,
  // Bytes of bytecode that one function may inline. V8's own 920 run out among the many small checks of a write.
  "--max-inlined-bytecode-size-cumulative": 2000,
};

/** Only for a process that is a dedicated node. A flag given on the command line is respected. */
export function optimiseEarly(): void {
  if (!process.versions.node.startsWith("20.")) return;
  const given = new Set(process.execArgv.map((option) => option.replaceAll("_", "-").split("=")[0]));
  for (const [flag, value] of Object.entries(FLAGS))
    if (!given.has(flag)) setFlagsFromString(`${flag}=${value}`);
}
