/**
 * A simulation spreads its time over thousands of functions, and each fault that comes for the first time has
 * V8 optimise some of them again: over a third of the processor time of a campaign's first half minute. With
 * less inlining and no peeled loops the compiler has less to do, and a long campaign is quicker too.
 *
 * Measured without further gain: another `--interrupt-budget`, `--always-sparkplug`, larger semi-spaces.
 */
import { setFlagsFromString } from "node:v8";

/** V8 itself inlines up to 920 bytes of bytecode into one function. */
const FLAGS = [
  { name: "max-inlined-bytecode-size-cumulative", setting: "--max-inlined-bytecode-size-cumulative=150" },
  { name: "turbo-loop-peeling", setting: "--no-turbo-loop-peeling" },
];

/**
 * Sets the V8 flags. They affect all threads, so use this only in a process that does nothing but simulate.
 * Applies only to Node 20, where the flags were measured; later versions have other compilers. A flag given
 * on Node's command line takes precedence.
 */
export function optimiseLightly(
  version: string = process.versions.node,
  given: readonly string[] = process.execArgv,
  setFlag: (flag: string) => void = setFlagsFromString,
): void {
  if (!version.startsWith("20.")) return;
  for (const { name, setting } of FLAGS)
    if (!given.some((option) => option.replaceAll("_", "-").includes(name))) setFlag(setting);
}
