/**
 * Makes a fresh clone, or one that was just updated, ready to run: the right Node.js, the packages of the lock file, a
 * build of the present source. Says what it does, and does nothing when nothing is missing. Node's own modules only.
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { npmCommand, toolCommand } from "./programs.mjs";

export const ROOT = join(dirname(fileURLToPath(import.meta.url)), "..");

/** @typedef {[program: string, args: string[]]} Command */

/** @type {(line: string) => void} */
const print = (line) => console.log(line);

const STAMP = "dist/.build-stamp.json";

/**
 * For people: one line what, one line what to do. Ends the process.
 *
 * @type {(message: string, advice: string) => never}
 */
export function fail(message, advice) {
  console.error(`error: ${message}\n       ${advice}`);
  process.exit(1);
}

/** Null, or why this Node.js is too old. */
export function nodeProblem(version = process.versions.node) {
  return Number.parseInt(version) >= 26 ? null : `Kvorum needs Node.js 26 or later, and this is ${version}`;
}

/**
 * Null, or why the packages have to be installed. Contents are compared, not times: a checkout may give files any time.
 *
 * @param {string} root
 */
export function installProblem(root) {
  const lock = readJson(join(root, "package-lock.json"));
  if (lock === null) return null;
  if (!existsSync(join(root, "node_modules"))) return "node_modules is missing";
  const installed = readJson(join(root, "node_modules/.package-lock.json"));
  if (installed === null) return "node_modules was not installed completely";
  for (const [path, wanted] of Object.entries(lock.packages ?? {})) {
    // The root and the workspaces are sources, not packages; what is optional may not fit this machine.
    if (!path.includes("node_modules/")) continue;
    const found = installed.packages?.[path];
    if (found === undefined && (wanted.optional || wanted.devOptional || wanted.peer)) continue;
    if (found === undefined) return `node_modules is older than package-lock.json (${name(path)} is missing)`;
    if (found.version !== wanted.version || found.integrity !== wanted.integrity) {
      return `node_modules is older than package-lock.json (${name(path)} is ${found.version}, not ${wanted.version})`;
    }
  }
  return null;
}

/** @param {string} path */
function name(path) {
  return path.slice(path.lastIndexOf("node_modules/") + "node_modules/".length);
}

/**
 * Null, or why the build has to be made again.
 *
 * @param {string} root
 */
export function buildProblem(root) {
  const stamp = readJson(join(root, STAMP));
  if (!existsSync(join(root, "dist"))) return "dist is missing";
  if (stamp === null) return "dist was not built completely";
  return stamp.inputs === fingerprint(root) ? null : "dist is older than the source";
}

/**
 * One hash over everything that a build reads.
 *
 * @param {string} root
 */
export function fingerprint(root) {
  const hash = createHash("sha256");
  const settings = ["package.json", "package-lock.json", "tsconfig.json", "tsconfig.build.json"];
  for (const path of [...settings.map((file) => join(root, file)), ...sources(root)]) {
    if (existsSync(path))
      hash
        .update(`${relative(root, path)}\0`)
        .update(readFileSync(path))
        .update("\0");
  }
  return hash.digest("hex");
}

/** @param {string} root */
function sources(root) {
  return [
    ...filesIn(join(root, "src")).filter((path) => path.endsWith(".ts")),
    ...filesIn(join(root, "console")).filter((path) => !relative(root, path).includes("node_modules")),
    ...filesIn(join(root, "scripts")).filter((path) =>
      /(api-types|bundles|client-manifest|constant-bindings|(commonjs|once)[\w-]*)\.mjs$/.test(path),
    ),
  ].filter((path) => !/\.(test\.ts|testkit\.ts|tsbuildinfo)$/.test(path));
}

/** @param {string} folder */
function filesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}

/** @param {string} path */
function readJson(path) {
  if (!existsSync(path)) return null;
  try {
    return JSON.parse(readFileSync(path, "utf8"));
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

/**
 * Installs what the lock file says. Returns false when npm failed; npm has said why.
 *
 * @param {string} root
 */
function install(root) {
  // Also with NODE_ENV=production: the build needs the compiler.
  const args = ["ci", "--include=dev", "--no-audit", "--no-fund", "--loglevel=error"];
  return succeeds(npmCommand(args), { cwd: root, stdio: ["ignore", 2, 2] });
}

/**
 * A program that cannot be started has said nothing itself, so this says why.
 *
 * @type {(command: Command, options: import("node:child_process").SpawnSyncOptions) => boolean}
 */
function succeeds([program, args], options) {
  const { status, error } = spawnSync(program, args, options);
  if (error !== undefined) console.error(`cannot start ${program}: ${error.message}`);
  return status === 0;
}

/** @param {string} root */
export function build(root) {
  removeOrphans(root);
  const inputs = fingerprint(root);
  /** @type {(command: Command) => boolean} */
  const run = (command) => succeeds(command, { cwd: root, stdio: ["ignore", "inherit", "inherit"] });
  // Types are checked by `npm test`, with those of the tests; checking them here too would triple the build's time.
  if (!run(toolCommand(root, "tsc", ["-p", "tsconfig.build.json", "--noCheck", "--checkers", "1"])))
    return false;
  if (!run([process.execPath, ["console/build.mjs"]])) return false;
  if (!run([process.execPath, ["scripts/bundles.mjs"]])) return false;
  // npx does this only when it first links a folder, so not for a `dist` that is made anew.
  chmodSync(join(root, "dist/cli/main.js"), 0o755);
  writeFileSync(join(root, STAMP), `${JSON.stringify({ inputs }, null, 2)}\n`);
  return true;
}

/**
 * What was built from a source that is gone would still be found by an import.
 *
 * @param {string} root
 */
export function removeOrphans(root) {
  const dist = join(root, "dist");
  for (const path of filesIn(dist)) {
    const file = relative(dist, path).replaceAll(sep, "/");
    // The bundles and the console are written anew with every build.
    if (/^(import\/|require\/|console\/|\.http-api)/.test(file)) continue;
    const source = /^(.*)\.(?:js|js\.map|d\.ts)$/.exec(file)?.[1];
    if (source !== undefined && !existsSync(join(root, "src", `${source}.ts`))) rmSync(path);
  }
}

/** All of it, in order. `say` gets one line for each thing that is done. */
export function ensure({ root = ROOT, say = print, run = { install, build } } = {}) {
  ensureInstalled({ root, say, run });
  ensureBuilt({ root, say, run });
}

/** Node.js and the packages, without a build. */
export function ensureInstalled({ root = ROOT, say = print, run = { install } } = {}) {
  const old = nodeProblem();
  if (old !== null) fail(old, "Install a newer one from https://nodejs.org.");

  const uninstalled = installProblem(root);
  if (uninstalled !== null) {
    say(`${uninstalled}: running npm ci …`);
    if (!run.install(root)) fail("npm ci failed", "Its own lines above say why; is the registry reachable?");
  }
}

/** The build alone, where the packages are somebody else's business. */
export function ensureBuilt({ root = ROOT, say = print, run = { build } } = {}) {
  const unbuilt = buildProblem(root);
  if (unbuilt === null) return;
  say(`${unbuilt}: building …`);
  if (!run.build(root)) fail("the build failed", "The compiler's lines above say where.");
}
