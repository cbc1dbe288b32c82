/** V8's compiler and young generation, tuned for a node. Versions of Node that were not measured keep their defaults. */
import { setFlagsFromString } from "node:v8";
import { usableCores } from "./platform/control-groups.ts";

/** Whether a node runs only commands and small scripts, or also large scripts. */
type Workload = "commands" | "scripts";

/**
 * On Node.js 20, V8's own 920 bytes run out among the many small checks of a write. Large scripts gain nothing from
 * more, and take twice as long to be optimised with it.
 */
const INLINED_BYTES: Record<Workload, number> = { commands: 2000, scripts: 920 };

/**
 * On Node.js 24, large scripts do gain from more inlining. Their loops are short, so not copying those saves the time
 * that it adds to compiling.
 */
const SCRIPTS_ON_24 = [
  "--max-inlined-bytecode-size-cumulative=2000",
  "--no-turbo-loop-peeling",
  "--no-turboshaft-loop-unrolling",
];

/**
 * If a collection meets a large batch, V8 takes its operations for long-lived, and allocates all later ones in
 * the old generation.
 */
const NO_PRETENURING = "--no-allocation-site-pretenuring";

/**
 * V8 collects the young generation once its array buffers take four times this size, and the whole heap for every 64 MiB
 * of them. With Node 24's own 32, the full collection comes first, also for buffers that die at once. Set after the
 * start, the flag does not shrink the young generation itself.
 */
const COLLECT_YOUNG_BUFFERS = "--scavenger-max-new-space-capacity-mb=4";

/** With so few cores, helper threads cost CPU and do not shorten a collection of the young generation. */
const FEW_CORES = 2;

function tunedFlags(version: string, cores: number, workload: Workload): readonly string[] {
  const collecting = [NO_PRETENURING, ...(cores > FEW_CORES ? [] : ["--no-parallel-scavenge"])];
  // Code that runs once for each batch, or is as long as a script, reaches V8's own 3,000 only after a minute of load.
  if (version.startsWith("24."))
    return [
      "--invocation-count-for-turbofan=500",
      COLLECT_YOUNG_BUFFERS,
      ...collecting,
      ...(workload === "scripts" ? SCRIPTS_ON_24 : []),
    ];
  if (!version.startsWith("20.")) return [];
  return [
    // With V8's own 67,584, per-batch code is optimised only after a minute of load. Until then a new node or
    // leader needs a third more CPU.
    "--interrupt-budget=8000",
    `--max-inlined-bytecode-size-cumulative=${INLINED_BYTES[workload]}`,
    // The young generation shrinks after seconds of rest. So little survives at a follower that doubling takes
    // minutes to restore it.
    "--semi-space-growth-factor=16",
    ...collecting,
  ];
}

const nameOf = (flag: string): string => flag.replaceAll("_", "-").replace(/^--(no-?)?|=.*/g, "");

/** The flags to set. Those that are `given` on the command line are left alone. */
export function v8FlagsFor(
  version: string,
  cores: number,
  workload: Workload,
  given: readonly string[],
): readonly string[] {
  const chosen = new Set(given.map(nameOf));
  return tunedFlags(version, cores, workload).filter((flag) => !chosen.has(nameOf(flag)));
}

/** Only for a process that is a dedicated node. */
export function tuneV8(workload: Workload): void {
  for (const flag of v8FlagsFor(process.versions.node, usableCores(), workload, process.execArgv))
    setFlagsFromString(flag);
}
