/** A release, built from this repository's history with today's dependencies. */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { transformSync } from "rolldown/utils";
import { ROOT } from "../release/scripts/readme.testkit.ts";

/** The commit of each release in the changelog, oldest first. */
export const RELEASES = {
  "0.1.0": "69cbc4f",
  "0.2.0": "d39cd49",
  "0.3.0": "67ac224",
  "0.4.0": "bcac5f1",
  "0.5.0": "ee618f3",
  "0.6.0": "0cd61b0",
  "1.0.0": "48415f3",
  "1.1.0": "e485120",
  "1.2.0": "416b724",
  "1.3.0": "628073a",
  "1.4.0": "314cc56",
} as const;

export const LAST_RELEASE = Object.values(RELEASES).at(-1)!;

/** The versions and commits from `first` on. */
export const releasesFrom = (first: keyof typeof RELEASES): [version: string, commit: string][] =>
  Object.entries(RELEASES).slice(Object.keys(RELEASES).indexOf(first));

export const RELEASE_IN_HISTORY = `the released commit ${RELEASES["0.1.0"]} (git fetch --unshallow)`;

export const hasRelease = (): boolean =>
  spawnSync("git", ["cat-file", "-e", `${RELEASES["0.1.0"]}^{commit}`], { cwd: ROOT }).status === 0;

export function checkOut(folder: string, commit: string, root = ROOT): void {
  const archive = join(folder, "release.tar");
  execFileSync("git", ["archive", "--output", archive, commit], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: folder });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
}

/** Besides the commit, a build depends on these files. */
const BUILD_INPUTS = ["package-lock.json", "test/cluster/released.testkit.ts"];

/** The `dist` folder of a release, which is built at its first use. Tests share it, so none may change it. */
export function distOf(commit: string, root = ROOT): string {
  const hash = createHash("sha256").update(execFileSync("git", ["rev-parse", commit], { cwd: root }));
  for (const file of BUILD_INPUTS) hash.update(readFileSync(join(root, file)));
  const cached = join(root, "node_modules/.cache/kvorum-releases", hash.digest("hex").slice(0, 12));
  if (!existsSync(cached)) buildInto(cached, commit, root);
  return join(cached, "dist");
}

/** The path of a release's command line. */
export const mainOf = (commit: string): string => join(distOf(commit), "cli/main.js");

/** The folder appears by a rename, so that nobody finds half of a build. */
function buildInto(cached: string, commit: string, root: string): void {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-release-"));
  const staged = `${cached}.${process.pid}`;
  try {
    checkOut(folder, commit, root);
    // A release that users run as a bundle is built as one, since its modules are slower.
    if (existsSync(join(folder, "scripts/bundles.mjs"))) bundle(folder);
    else stripTypes(folder);
    for (const path of ["dist", "package.json"])
      cpSync(join(folder, path), join(staged, path), { recursive: true });
    renameSync(staged, cached);
  } catch (error) {
    // The rename fails if another process has built the release meanwhile.
    if (!existsSync(cached)) throw error;
  } finally {
    for (const each of [folder, staged]) rmSync(each, { recursive: true, force: true });
  }
}

function bundle(folder: string): void {
  // From 7.1 on, TypeScript writes no declarations unless this type is exported, which releases up to 0.6.0 omit.
  const file = join(folder, "src/data/engine/collection-commands.ts");
  if (existsSync(file))
    writeFileSync(file, readFileSync(file, "utf8").replace(/^(interface|type) Builders\b/m, "export $&"));
  execFileSync(process.execPath, ["scripts/build.mjs"], { cwd: folder });
}

function stripTypes(folder: string): void {
  for (const file of readdirSync(join(folder, "src"), { recursive: true, encoding: "utf8" })) {
    if (!/(?<!\.test|\.testkit|\.d)\.ts$/.test(file)) continue;
    const { code, errors } = transformSync(file, readFileSync(join(folder, "src", file), "utf8"), {
      tsconfig: false,
      typescript: { onlyRemoveTypeImports: true, rewriteImportExtensions: "rewrite" },
    });
    if (errors.length > 0) throw new AggregateError(errors, `cannot compile ${file}`);
    const built = join(folder, "dist", file.replace(/\.ts$/, ".js"));
    mkdirSync(dirname(built), { recursive: true });
    writeFileSync(built, code);
  }
}
