/**
 * The kinds of tests. A file's kind follows from what it starts, so that a cluster cannot slip in among the unit
 * tests.
 */
import { importsOf } from "./imports.ts";

/** In the order in which they run, one after the other: simulations would starve real nodes of processor time. */
export const KINDS = ["unit", "simulation", "alone", "processes", "release"] as const;
export type Kind = (typeof KINDS)[number];

/** Real clusters with default timeouts that allow for no unplanned election: they run one at a time. */
const ALONE = /^test\/(cluster\/defaults\.test\.ts$|release\/bench\/(?!programs\.))/;
const PLANTED_BUGS = "test/correctness/planted/planted.test.ts";
/** Installs, npm packages, browsers, upgrades. */
const RELEASE_FOLDERS = /^test\/(release\/(package|examples|toolchains)|redis\/ecosystem)\//;
const STARTS_RELEASE = /^playwright-core$|\/released\.testkit\.ts$/;
/** Real nodes, in processes of their own or in that of the test, and other programs. */
const STARTS_PROCESSES =
  /^node:child_process$|^src\/entries\/index\.ts$|\/(start-server|create-node|test-environment)\.ts$/;
/** Whole clusters in virtual time, and the protocols' fuzzers. */
const STARTS_SIMULATION =
  /\/(simulate|simulate-application|simulated-cluster|campaign|playground)\.ts$|^kvorum\/testing$|^src\/entries\/testing\.ts$|^src\/protocols\/.*\/fuzz\.testkit\.ts$|^experiments\//;

export function kindOf(file: string): Kind {
  if (ALONE.test(file)) return "alone";
  if (file === PLANTED_BUGS) return "simulation";
  const imports = [...importsOf(file)];
  const starts = (pattern: RegExp): boolean => imports.some((name) => pattern.test(name));
  if (RELEASE_FOLDERS.test(file) || starts(STARTS_RELEASE)) return "release";
  if (starts(STARTS_PROCESSES)) return "processes";
  return starts(STARTS_SIMULATION) ? "simulation" : "unit";
}

/** With their few cases, tests with real sockets and timers spend much of their time waiting, so they get one more. */
export function workersOf(kind: Kind, cores: number, hasFewCases: boolean): number {
  if (kind === "alone") return 1;
  return kind === "processes" && hasFewCases ? cores + 1 : cores;
}
