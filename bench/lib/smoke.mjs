/**
 * `--smoke` cuts the warm-ups, waits and sizes that a benchmark has no option for. Its figures then mean
 * nothing: such a run only shows that the program still works, which test/release/bench checks.
 *
 * The flag is taken out of `process.argv` here, so that no program has to parse it.
 */
import process from "node:process";

export const IS_SMOKE = process.argv.includes("--smoke");
process.argv = process.argv.filter((word) => word !== "--smoke");
export const ARGUMENTS = process.argv.slice(2);

/**
 * `usual` in a measurement, `smoke` with `--smoke`.
 * @type {<T>(usual: T, smoke: T) => T}
 */
export const unlessSmoke = (usual, smoke) => (IS_SMOKE ? smoke : usual);
