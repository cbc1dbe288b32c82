/** V8's compiler and young generation, tuned for a node. Versions of Node that were not measured keep their defaults. */
import { setFlagsFromString } from "node:v8";
import { usableCores } from "./platform/control-groups.ts";

/** Whether a node runs only commands and small scripts, or also large scripts. */
type Workload = "commands" | "scripts";

/** Large scripts gain from more inlining. Their loops are short, so not copying those saves the time that it adds to compiling. */
const FOR_SCRIPTS = [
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
 * V8 measures the age of code and of object shapes in full collections. Large values cause one each second, so it would keep
 * dropping and compiling again what runs only for each flush or segment.
 */
const KEEP_CODE = ["--no-flush-bytecode", "--retain-maps-for-n-gc=20"];

/** With so few cores, helper threads cost CPU and do not shorten a collection of the young generation. */
const FEW_CORES = 2;

function tunedFlags(version: string, cores: number, workload: Workload): readonly string[] {
  if (!version.startsWith("26.")) return [];
  return [
    ...KEEP_CODE,
    NO_PRETENURING,
    ...(cores > FEW_CORES ? [] : ["--no-parallel-scavenge"]),
    ...(workload === "scripts" ? FOR_SCRIPTS : []),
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
