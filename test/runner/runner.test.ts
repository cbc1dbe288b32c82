import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ROOT, testFiles } from "./imports.ts";
import { noteOutcome, unfinished } from "./journal.ts";
import { kindOf } from "./kinds.ts";
import { isInGate, LONG_UNIT_TESTS, runsAfterGate, SAMPLE, SLOW_TESTS } from "./sample.ts";
import { partOf, RECORDED_SECONDS, slowTestsOf } from "./soak.ts";

const FILES = testFiles();

test.each([
  ["src/core/bytes.test.ts", "unit"],
  // Through a testkit.
  ["src/sim/seeded/chain.test.ts", "simulation"],
  ["src/protocols/raft/fuzz.test.ts", "simulation"],
  ["test/features/embedded/create-node.test.ts", "processes"],
  ["test/cluster/failures.test.ts", "processes"],
  ["test/cluster/defaults.test.ts", "alone"],
  ["test/release/console/frame.test.ts", "release"],
])("%s is of kind %s", (file, kind) => expect(kindOf(file)).toBe(kind));

test("the lists and the recorded times name files that exist", () => {
  const named = [...SAMPLE, ...LONG_UNIT_TESTS, ...Object.keys(SLOW_TESTS), ...Object.keys(RECORDED_SECONDS)];
  expect(named.filter((file) => !FILES.includes(file))).toEqual([]);
});

test("the sample has every kind but the unit tests", () => {
  expect(new Set(SAMPLE.map(kindOf))).toEqual(new Set(["simulation", "alone", "processes", "release"]));
});

test("each layer, protocol and part of nodes and objects that has simulations has one in the gate", () => {
  const subjectsOf = (files: readonly string[]): Set<string> =>
    new Set(
      files
        .filter((file) => kindOf(file) === "simulation")
        .flatMap((file) => /^src\/(?:(?:protocols|node|objects)\/)?[^/]+\//.exec(file) ?? []),
    );
  expect(subjectsOf(SAMPLE)).toEqual(subjectsOf(FILES));
});

test("each part of a layer with a long unit test keeps another test in the gate", () => {
  const areaOf = (file: string): string => dirname(file).split("/", 3).join("/");
  const covered = new Set(FILES.filter(isInGate).map(areaOf));
  expect(LONG_UNIT_TESTS.filter((file) => !covered.has(areaOf(file)))).toEqual([]);
});

describe("the slow tests of a change", () => {
  const folders = Object.values(SLOW_TESTS).flat();

  test("name folders that exist", () => {
    expect(folders.filter((folder) => !existsSync(ROOT + folder))).toEqual([]);
  });

  test("are those of the changed folders, and those that changed themselves", () => {
    const changed = ["src/server/etcd/a.ts", "test/cluster/ranges.test.ts", "src/server/etcd-b.ts"];
    expect(slowTestsOf(changed).sort()).toEqual([
      "test/cluster/etcd/conformance.test.ts",
      "test/cluster/etcd/faults.test.ts",
      "test/cluster/ranges.test.ts",
    ]);
    expect(slowTestsOf(["README.md"])).toEqual([]);
  });
});

test.each([
  ["test/cluster/large/large.test.ts", true],
  ["test/release/package/last-release.test.ts", true],
  // The gate takes only some of its cases.
  ["src/sim/seeded/workloads.test.ts", true],
  ["src/core/bytes.test.ts", false],
  ["test/cluster/failures.test.ts", false],
])("CI runs %s after the gate: %s", (file, runs) => expect(runsAfterGate(file)).toBe(runs));

describe("the soak", () => {
  test("has parts of about equal length", () => {
    const files = ["60", "120", "30", "180", "20"];
    expect(partOf(files, "1/2", Number)).toEqual(["180", "30"]);
    expect(partOf(files, "2/2", Number)).toEqual(["120", "60", "20"]);
  });

  test("has every file in exactly one part", () => {
    expect(["1/3", "2/3", "3/3"].flatMap((part) => partOf(FILES, part)).sort()).toEqual(FILES);
  });

  test("resumes with the files whose latest run has not passed", () => {
    const folder = mkdtempSync(join(tmpdir(), "kvorum-journal-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const journal = join(folder, "soak.tsv");
    const files = ["mended", "broken", "new"];
    expect(unfinished(journal, files)).toEqual(files);
    for (const isLater of [false, true]) {
      noteOutcome(journal, "mended", isLater);
      noteOutcome(journal, "broken", !isLater);
    }
    expect(unfinished(journal, files)).toEqual(["broken", "new"]);
  });
});
