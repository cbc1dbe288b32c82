import { expect, test } from "vitest";
import { v8FlagsFor } from "./v8-tuning.ts";

test("V8's flags from the command line are left alone, in any spelling", () => {
  const given = ["--interrupt_budget=1", "--allocation-site-pretenuring", "--noparallel-scavenge"];
  expect(v8FlagsFor("20.20.0", 2, "commands", given)).toEqual([
    "--max-inlined-bytecode-size-cumulative=2000",
    "--semi-space-growth-factor=16",
  ]);
});

test("the young generation is collected by one thread only on few cores", () => {
  for (const version of ["20.20.0", "24.0.0"]) {
    expect(v8FlagsFor(version, 2, "commands", [])).toContain("--no-parallel-scavenge");
    expect(v8FlagsFor(version, 4, "commands", [])).not.toContain("--no-parallel-scavenge");
  }
});

test("large scripts get V8's own budget for inlining back on Node 20, and a larger one on Node 24", () => {
  expect(v8FlagsFor("24.0.0", 2, "scripts", [])).toContain("--max-inlined-bytecode-size-cumulative=2000");
  expect(v8FlagsFor("20.20.0", 2, "scripts", [])).toContain("--max-inlined-bytecode-size-cumulative=920");
});

test("Node 24 optimises earlier, and versions that were not measured keep V8's defaults", () => {
  expect(v8FlagsFor("24.0.0", 4, "commands", [])).toEqual([
    "--invocation-count-for-turbofan=500",
    "--scavenger-max-new-space-capacity-mb=4",
    "--no-allocation-site-pretenuring",
  ]);
  for (const version of ["22.12.0", "26.0.0"]) expect(v8FlagsFor(version, 2, "commands", [])).toEqual([]);
});
