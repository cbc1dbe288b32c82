/**
 * How to start npm and the tools in node_modules. On Windows, `npm` and what is in `node_modules/.bin` are scripts for
 * a shell, which would also reinterpret the arguments. So Node.js is started with the program's own JavaScript file.
 * Each function returns the first two arguments of `spawn`.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/**
 * The tools whose package has another name.
 *
 * @type {Record<string, string>}
 */
const PACKAGES = { tsc: "typescript" };

/** @type {(root: string, tool: string, args: readonly string[]) => [string, string[]]} */
export function toolCommand(root, tool, args) {
  const folder = join(root, "node_modules", PACKAGES[tool] ?? tool);
  const { bin } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return [process.execPath, [join(folder, typeof bin === "string" ? bin : bin[tool]), ...args]];
}

/** @type {(args: readonly string[]) => [string, string[]]} */
export function npmCommand(args) {
  // The npm that runs this script, else the one that Windows installs beside Node.js.
  const cli = [
    process.env.npm_execpath,
    join(dirname(process.execPath), "node_modules/npm/bin/npm-cli.js"),
  ].find((path) => path !== undefined && /npm-cli\.[cm]?js$/.test(path) && existsSync(path));
  return cli === undefined ? ["npm", [...args]] : [process.execPath, [cli, ...args]];
}
