import { extent } from "../../../test/extent.ts";
import { testFuzzer } from "../ordered/fuzz-tests.testkit.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";

const HISTORIES = extent({ gate: 40, soak: 5000 });

testFuzzer((seed) => new FuzzCluster(seed).run(), {
  histories: HISTORIES,
  least: HISTORIES / 50,
  events: [
    "committed",
    "acknowledged",
    "terms",
    "reads",
    "asked",
    "installs",
    "joined",
    "truncated",
    "undone",
  ],
});
