import { FILE_ROWS } from "./file-rows.testkit.ts";
import { testRows } from "./trials.testkit.ts";
import { USER_ROWS } from "./user-rows.testkit.ts";

testRows([...FILE_ROWS, ...USER_ROWS]);
