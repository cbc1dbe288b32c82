import { CLUSTER_ROWS } from "./cluster-rows.testkit.ts";
import { testRows } from "./trials.testkit.ts";

testRows(CLUSTER_ROWS);
