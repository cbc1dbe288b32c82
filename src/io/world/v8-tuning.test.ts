import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { v8FlagsFor } from "./v8-tuning.ts";

test("V8's flags from the command line are left alone, in any spelling", () => {
  const given = [
    "--retain_maps_for_n_gc=1",
    "--flush-bytecode",
    "--allocation-site-pretenuring",
    "--noparallel-scavenge",
  ];
  expect(v8FlagsFor("26.0.0", 2, "commands", given)).toEqual([]);
});

test("the young generation is collected by one thread only on few cores", () => {
  expect(v8FlagsFor("26.0.0", 2, "commands", [])).toContain("--no-parallel-scavenge");
  expect(v8FlagsFor("26.0.0", 4, "commands", [])).not.toContain("--no-parallel-scavenge");
});

test("only large scripts get a larger budget for inlining", () => {
  const flag = "--max-inlined-bytecode-size-cumulative=2000";
  expect(v8FlagsFor("26.0.0", 2, "scripts", [])).toContain(flag);
  expect(v8FlagsFor("26.0.0", 2, "commands", [])).not.toContain(flag);
});

test("versions that were not measured keep V8's defaults", () => {
  expect(v8FlagsFor("28.0.0", 2, "scripts", [])).toEqual([]);
});

test("this version of Node.js knows every flag", () => {
  const flags = v8FlagsFor(process.versions.node, 2, "scripts", []);
  expect(execFileSync(process.execPath, [...flags, "-p", "1"], { encoding: "utf8" })).toBe("1\n");
});
