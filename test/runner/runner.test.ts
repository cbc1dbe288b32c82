import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { describe, expect, test } from "vitest";
import { ROOT, testFiles } from "./imports.ts";
import { kindOf } from "./kinds.ts";
import { isInGate, LONG_UNIT_TESTS, ROTATING_TESTS, runsAfterGate, SAMPLE, SLOW_TESTS } from "./sample.ts";
import { deal, isInShares, RECORDED_SECONDS, shareOf, slowTestsOf } from "./shares.ts";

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
  const named = [...SAMPLE, ...LONG_UNIT_TESTS, ...ROTATING_TESTS, ...Object.keys(RECORDED_SECONDS)];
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
  const partOf = (file: string): string => dirname(file).split("/", 3).join("/");
  const covered = new Set(FILES.filter(isInGate).map(partOf));
  expect(LONG_UNIT_TESTS.filter((file) => !covered.has(partOf(file)))).toEqual([]);
});

describe("the slow tests of a change", () => {
  const folders = Object.values(SLOW_TESTS).flat();

  test("name folders that exist", () => {
    expect(folders.filter((folder) => !existsSync(ROOT + folder))).toEqual([]);
  });

  test("are those of the changed folders, and those that changed themselves", () => {
    const changed = ["src/server/etcd/a.ts", "test/cluster/ranges.test.ts", "src/server/etcd-b.ts"];
    expect(slowTestsOf(changed).sort()).toEqual([
      "test/cluster/etcd/faults.test.ts",
      "test/cluster/ranges.test.ts",
    ]);
    expect(slowTestsOf(["README.md"])).toEqual([]);
  });

  test("fit into one share, however much has changed", () => {
    const taken = slowTestsOf(folders.map((folder) => `${folder}/a.ts`));
    expect(taken.length).toBeGreaterThan(1);
    expect(deal(taken)).toHaveLength(1);
  });
});

test("CI skips only files that its soak shares run, and reruns only those sampled by the gate", () => {
  expect(FILES.filter((file) => !isInGate(file) && !runsAfterGate(file))).toEqual(
    Object.keys(SLOW_TESTS).toSorted(),
  );
  expect(runsAfterGate("test/correctness/planted/planted.test.ts")).toBe(true);
  expect(runsAfterGate("src/core/bytes.test.ts")).toBe(false);
});

describe("shares of the soak", () => {
  test("include the files that CI leaves to them, none of which is in the gate", () => {
    const dealt = FILES.filter(isInShares);
    expect(Object.keys(SLOW_TESTS).filter((file) => !dealt.includes(file) || SAMPLE.includes(file))).toEqual(
      [],
    );
  });

  test("are about equally long, and more of them when the soak grows", () => {
    const seconds = Number;
    expect(deal(["60", "120", "30"], seconds)).toEqual([["120", "60", "30"]]);
    expect(deal(["60", "120", "30", "180", "20"], seconds)).toEqual([
      ["180", "30"],
      ["120", "60", "20"],
    ]);
  });

  test("with consecutive numbers cover every soak-scaled file exactly once", () => {
    const growing = FILES.filter(isInShares);
    const taken = deal(growing).flatMap((_, i) => shareOf(growing, 1000 + i));
    expect(taken.sort()).toEqual(growing);
    expect(growing).toContain("src/sim/seeded/chain.test.ts");
    expect(growing).not.toContain("src/core/encoding/slabs.test.ts");
  });
});
