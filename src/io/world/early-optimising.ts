/**
 * Node 20 optimises a function after thousands of calls. What runs once for each batch gets there after a minute of load, so a node that
 * has just started, or taken over, would need a third more processor time until then. Later versions have a compiler for the meantime, and
 * no such flag.
 */
import { setFlagsFromString } from "node:v8";

/** Bytes of bytecode that a function runs between two looks at it. V8's own is 67,584. */
const BUDGET = 8000;

/** For a process that is a node and nothing else. Whoever started Node with the flag keeps their choice. */
export function optimiseEarly(): void {
  const isChosen = process.execArgv.some((option) => /^--interrupt[-_]budget=/.test(option));
  if (process.versions.node.startsWith("20.") && !isChosen)
    setFlagsFromString(`--interrupt-budget=${BUDGET}`);
}
