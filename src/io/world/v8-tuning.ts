/** V8's compiler and young generation, tuned for a node on Node 20. Later versions have others, and keep their defaults. */
import { availableParallelism } from "node:os";
import { setFlagsFromString } from "node:v8";

const FLAGS: readonly string[] = [
  // With V8's own 67,584, per-batch code is optimised only after a minute of load. Until then a new node or
  // leader needs a third more CPU.
  "--interrupt-budget=8000",
  // V8's own 920 bytes run out among the many small checks of a write.
  "--max-inlined-bytecode-size-cumulative=2000",
  // The young generation shrinks after seconds of rest. So little survives at a follower that doubling takes
  // minutes to restore it.
  "--semi-space-growth-factor=16",
  // If a collection meets a large batch, V8 takes its operations for long-lived, and allocates all later ones
  // in the old generation.
  "--no-allocation-site-pretenuring",
];

/** With so few cores, helper threads cost CPU and do not shorten a collection of the young generation. */
const FEW_CORES = 2;

const nameOf = (flag: string): string => flag.replaceAll("_", "-").replace(/^--(no-?)?|=.*/g, "");

/** The flags to set. Those that are `given` on the command line are left alone. */
export function v8FlagsFor(version: string, cores: number, given: readonly string[]): readonly string[] {
  if (!version.startsWith("20.")) return [];
  const chosen = new Set(given.map(nameOf));
  const flags = cores > FEW_CORES ? FLAGS : [...FLAGS, "--no-parallel-scavenge"];
  return flags.filter((flag) => !chosen.has(nameOf(flag)));
}

/** Only for a process that is a dedicated node. */
export function tuneV8(): void {
  for (const flag of v8FlagsFor(process.versions.node, availableParallelism(), process.execArgv))
    setFlagsFromString(flag);
}
