import { defineConfig } from "vitest/config";
import { PATIENCE_MS } from "./test/patience.ts";
import { plainExports } from "./test/plain-exports.ts";

export default defineConfig({
  plugins: [plainExports],
  // The package's own name, as the examples import it: its sources, as everywhere else in the tests.
  resolve: {
    alias: {
      "kvorum/client": new URL("src/client/index.ts", import.meta.url).pathname,
      kvorum: new URL("src/index.ts", import.meta.url).pathname,
    },
  },
  test: {
    include: ["src/**/*.test.ts", "test/**/*.test.ts", "console/src/**/*.test.ts"],
    // Only what hangs ends here: no test may fail because the machine is slow or busy.
    testTimeout: 600_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: PATIENCE_MS } },
    // The summary of a run shows only an assertion's message: it should hold the values.
    chaiConfig: { truncateThreshold: 300 },
    pool: "forks",
    // More than there are cores on small machines: many tests wait for processes.
    maxWorkers: 4,
    // Half of all processor time went into starting a process for each file, and loading the same modules there.
    isolate: false,
  },
});
