import { DATA_ROWS } from "./data-rows.testkit.ts";
import { testRows } from "./trials.testkit.ts";

testRows(DATA_ROWS);
