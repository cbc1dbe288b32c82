/**
 * Makes V8 optimise sooner. Node 20 optimises a function only after thousands of calls, which for per-batch
 * code takes a minute of load; until then a new node or leader needs a third more CPU. Later versions have a
 * mid-tier compiler, and no such flag.
 */
import { setFlagsFromString } from "node:v8";

/** Bytes of bytecode that a function runs between two looks at it. V8's own is 67,584. */
const BUDGET = 8000;

/** Only for a process that is a dedicated node. A flag given on the command line is respected. */
export function optimiseEarly(): void {
  const isChosen = process.execArgv.some((option) => /^--interrupt[-_]budget=/.test(option));
  if (process.versions.node.startsWith("20.") && !isChosen)
    setFlagsFromString(`--interrupt-budget=${BUDGET}`);
}
