import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ROOT, testFiles } from "./imports.ts";
import { noteOutcome, unfinished } from "./journal.ts";
import { kindOf } from "./kinds.ts";
import type { FileResult } from "./reporter.ts";
import { ciCandidates, FILES_OF, isInGate, overCiBudget, subjectOf } from "./runs.ts";
import { ALWAYS_IN_CI, ALWAYS_IN_GATE, SAMPLE, SLOW_TESTS } from "./sample.ts";
import { partOf, slowTestsOf } from "./soak.ts";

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

test("the lists name files that exist", () => {
  const named = [...SAMPLE, ...ALWAYS_IN_GATE, ...ALWAYS_IN_CI, ...Object.keys(SLOW_TESTS)];
  expect(named.filter((file) => !FILES.includes(file))).toEqual([]);
});

describe("the gate", () => {
  const allSlow = Object.fromEntries(FILES.map((file, at) => [file, 100 + at]));
  const smallest = FILES.filter((file) => isInGate(file, allSlow));

  test("has simulations and real nodes, whatever the times", () => {
    expect(new Set(smallest.map(kindOf))).toEqual(new Set(["unit", "simulation", "alone", "processes"]));
  });

  test("has a simulation of each layer, protocol and part of nodes and objects, whatever the times", () => {
    const subjectsOf = (files: readonly string[]): Set<string | undefined> =>
      new Set(files.filter((file) => kindOf(file) === "simulation").map(subjectOf));
    expect(subjectsOf(smallest)).toEqual(subjectsOf(FILES));
  });

  test("has a unit test that is new or quick, and leaves a long one to CI", () => {
    const file = "src/core/bytes.test.ts";
    expect([{}, { [file]: 4 }, { [file]: 5 }].map((seconds) => isInGate(file, seconds))).toEqual([
      true,
      true,
      false,
    ]);
    expect(ciCandidates([file], { [file]: 5 })).toEqual([file]);
  });
});

describe("CI's budget", () => {
  const [long, short] = ["src/sim/seeded/faults.test.ts", "src/sim/seeded/paxos.test.ts"];
  const always = "src/sim/seeded/workloads.test.ts";

  test("leaves out the longest files that it may, and no more than it has to", () => {
    expect(overCiBudget(FILES, { [always]: 1000, [long]: 700, [short]: 600 })).toEqual([]);
    expect(overCiBudget(FILES, { [always]: 1500, [long]: 700, [short]: 600 })).toEqual([long]);
  });

  test("is not met by leaving out most files", () => {
    expect(() => overCiBudget(FILES, { [always]: 3000 })).toThrow("quiet machine");
  });
});

test("the release check runs every file once", () => {
  expect(["gate", "all-but-gate"].flatMap((step) => FILES_OF[step]!(FILES)).sort()).toEqual(FILES);
});

test("a recording beside the release check times again the files that CI runs with fewer cases", () => {
  const shorter = ["test/cluster/upgrade.test.ts", "test/correctness/planted/planted.test.ts"];
  const others = ["test/release/package/next.test.ts", "src/core/bytes.test.ts"];
  expect(FILES_OF["shorter-in-ci"]!([...shorter, ...others])).toEqual(shorter);
});

describe("a file's time on the reference machine", async () => {
  type Timed = Pick<FileResult, "endedAt" | "seconds" | "ownSeconds">;
  const script = new URL("../../scripts/test-times.mjs", import.meta.url).href;
  const { referenceSeconds } = (await import(script)) as {
    referenceSeconds: (
      file: Timed,
      all: readonly Timed[],
      samples: readonly object[],
      cores: number,
    ) => number;
  };
  const file: Timed = { endedAt: 12_000, seconds: 12, ownSeconds: 10 };

  test.each([
    ["computes on a machine that is twice as fast", [2, 2], 1, 1, 20],
    ["computes on one that is half as fast", [0.5, 0.5], 1, 1, 5],
    ["only waits", [2, 2], 0, 1, 10],
    ["waits half of the time, like the file beside it", [2, 2], 1, 2, 15],
    ["shares two busy cores with two other files", [2, 2], 2, 3, 20],
    ["computes while the machine slows down", [3, 1], 1, 1, 20],
  ])("if it %s", (_, speeds, busy, files, expected) => {
    const samples = Array.from({ length: 20 }, (_, i) => ({
      from: 1000 * i,
      to: 1000 * (i + 1),
      speed: speeds[i < 7 ? 0 : 1],
      busy,
    }));
    const running = Array.from({ length: files }, () => file);
    expect(referenceSeconds(file, running, samples, 2)).toBe(expected);
  });
});

describe("the slow tests of a change", () => {
  const folders = Object.values(SLOW_TESTS).flat();

  test("name folders that exist", () => {
    expect(folders.filter((folder) => !existsSync(ROOT + folder))).toEqual([]);
  });

  test("are those of the changed folders, and those that changed themselves", () => {
    const changed = ["src/server/etcd/a.ts", "test/cluster/ranges.test.ts", "src/server/etcd-b.ts"];
    expect(slowTestsOf(changed, ["src/server/etcd/long.test.ts"]).sort()).toEqual([
      "src/server/etcd/long.test.ts",
      "test/cluster/etcd/conformance.test.ts",
      "test/cluster/etcd/faults.test.ts",
      "test/cluster/ranges.test.ts",
    ]);
    expect(slowTestsOf(["README.md"], ["src/server/etcd/long.test.ts"])).toEqual([]);
  });
});

test.each([
  ["test/cluster/large/large.test.ts", true],
  ["test/release/package/last-release.test.ts", true],
  ["src/sim/seeded/workloads.test.ts", true],
  ["test/cluster/defaults.test.ts", false],
  ["test/cluster/failures.test.ts", false],
])("CI runs %s after the gate: %s", (file, runs) => expect(FILES_OF["ci"]!(FILES).includes(file)).toBe(runs));

describe("the soak", () => {
  test("has parts of about equal length", () => {
    const files = ["60", "120", "30", "180", "20"];
    expect(partOf(files, "1/2", Number)).toEqual(["180", "30"]);
    expect(partOf(files, "2/2", Number)).toEqual(["120", "60", "20"]);
  });

  test("has every file in exactly one part", () => {
    expect(["1/3", "2/3", "3/3"].flatMap((part) => partOf(FILES, part)).sort()).toEqual(FILES);
  });

  test("resumes with the files that have not passed as they are now, and those that read the changelog", () => {
    const folder = mkdtempSync(join(tmpdir(), "kvorum-journal-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const journal = join(folder, "soak.tsv");
    const [mended, reader] = ["test/cluster/upgrade.test.ts", "test/cluster/released.test.ts"];
    const [broken, added] = ["src/core/errors.test.ts", "src/core/bytes.test.ts"];
    const files = [mended, broken, added, reader];
    expect(unfinished(journal, files)).toEqual(files);
    for (const isLater of [false, true]) {
      noteOutcome(journal, mended, isLater);
      noteOutcome(journal, reader, true);
      noteOutcome(journal, broken, !isLater);
    }
    expect(unfinished(journal, files)).toEqual([broken, added, reader]);
    // As if `mended` had passed with the content of another file.
    writeFileSync(journal, readFileSync(journal, "utf8").replaceAll(reader, mended));
    expect(unfinished(journal, [mended])).toEqual([mended]);
  });
});
