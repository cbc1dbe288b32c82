/**
 * What npm runs before it packs this project, for a git dependency too, and after it has installed the packages here:
 * no package leaves without `dist`. Speaks on stderr: the name of the file is what `npm pack` prints.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { ensure, ensureBuilt, ROOT } from "./ensure.mjs";

/** @param {string} line */
const say = (line) => console.error(line);

// Inside `npm ci` and `npm install` the packages are being taken care of: another `npm ci` would come back here.
if (["pack", "publish"].includes(process.env.npm_command ?? "")) ensure({ say });
else if (existsSync(join(ROOT, "node_modules/.bin/tsc"))) ensureBuilt({ say });
else say("not built: the compiler is a dev dependency, and those were left out");
