/** The parts common to all merging protocols that their hosts need. */
export { born, recover } from "./records.ts";
export type { MergingRecovered } from "./records.ts";
