import { KEYSPACE_AND_COPY_ROWS } from "./keyspace-rows.testkit.ts";
import { testRows } from "./trials.testkit.ts";

testRows(KEYSPACE_AND_COPY_ROWS);
