import { expect, test } from "vitest";
import { v8FlagsFor } from "./v8-tuning.ts";

test("V8's flags from the command line are left alone, in any spelling", () => {
  const given = ["--interrupt_budget=1", "--allocation-site-pretenuring", "--noparallel-scavenge"];
  expect(v8FlagsFor("20.20.0", 2, given)).toEqual([
    "--max-inlined-bytecode-size-cumulative=2000",
    "--semi-space-growth-factor=16",
  ]);
});

test("the young generation is collected by one thread only on few cores", () => {
  expect(v8FlagsFor("20.20.0", 2, [])).toContain("--no-parallel-scavenge");
  expect(v8FlagsFor("20.20.0", 4, [])).not.toContain("--no-parallel-scavenge");
});

test("later versions of Node keep V8's defaults", () => {
  expect(v8FlagsFor("24.0.0", 2, [])).toEqual([]);
});
