/**
 * What tests need besides Node.js. A test skips where something is missing; the run names it at its end, and fails
 * for it in CI.
 *
 *   test.skipIf(lacks("redis-server"))("replies as Redis does", …);
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { TestRunner } from "vitest";

declare module "vitest" {
  interface TaskMeta {
    /** Of a test file: what its skipped tests need. */
    missing?: string[];
  }
}

function onPath(...names: readonly string[]): string | undefined {
  // Debian puts servers where only root's PATH looks.
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"];
  return names.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync);
}

/** Where `scripts/install-runtimes.sh` puts it. */
function runtime(name: string, program: string): string | undefined {
  const folder = process.env["KVORUM_RUNTIMES"] ?? join(homedir(), ".cache/kvorum/runtimes");
  return [join(folder, name, "bin", program)].find(existsSync);
}

/** `scripts/debian-packages.sh` installs all but the runtimes. */
const PROGRAMS = {
  "redis-server": () => process.env["REDIS_SERVER"] ?? onPath("redis-server"),
  "redis-cli": () => onPath("redis-cli"),
  "redis-benchmark": () => onPath("redis-benchmark"),
  "lua5.1": () => onPath("lua5.1"),
  etcd: () => onPath("etcd"),
  chromium: () => process.env["KVORUM_CHROMIUM"] ?? onPath("chromium", "chromium-browser", "google-chrome"),
  firefox: () => onPath("firefox-esr", "firefox"),
  geckodriver: () => runtime("geckodriver", "geckodriver"),
  WebKitWebDriver: () => onPath("WebKitWebDriver"),
  "xvfb-run": () => onPath("xvfb-run"),
  prometheus: () => onPath("prometheus"),
  promtool: () => onPath("promtool"),
  nginx: () => onPath("nginx"),
  spin: () => onPath("spin"),
  gcc: () => onPath("gcc"),
  bun: () => runtime("bun", "bun"),
  seaweedfs: () => runtime("seaweedfs", "weed"),
  redis8: () => runtime("redis8", "redis-server"),
  helm: () => runtime("helm", "helm"),
  valkey9: () => runtime("valkey9", "valkey-server"),
} as const;

export type Requirement = keyof typeof PROGRAMS;

/** The path of a program. Throws if it is not installed. */
export function pathOf(name: Requirement): string {
  const path = PROGRAMS[name]();
  if (path === undefined) throw new Error(`${name} is not installed`);
  return path;
}

/** Whether one of the programs is not installed. */
export function lacks(...names: readonly Requirement[]): boolean {
  return names.filter((name) => missing(name, PROGRAMS[name]() === undefined)).length > 0;
}

/**
 * For what is not on the PATH, such as the right to mount a volume: returns `isMissing`, and if so reports `what`.
 * Test files share their modules, so call this and `lacks` from the test file, not from the top level of a testkit.
 */
export function missing(what: string, isMissing: boolean): boolean {
  if (!isMissing) return false;
  const collector = TestRunner.getCurrentSuite();
  const { meta } = (TestRunner.getCurrentTest() ?? collector.suite)?.file ?? collector.file;
  meta.missing = [...new Set([...(meta.missing ?? []), what])];
  return true;
}
