/** What the gate runs besides all unit tests. A file that joins this list has to fit into its five minutes. */
export const SAMPLE: readonly string[] = ["src/node/node.test.ts"];
