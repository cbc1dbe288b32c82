/** `npm run generate`: writes the files that are made from tables in the source and the manual. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ensureInstalled, ROOT } from "./ensure.mjs";

ensureInstalled();

for (const [file, source, make] of [
  ["src/api/command-ids.ts", "commands", "clientTable"],
  ["docs/reference/commands.md", "commands", "commandPage"],
  ["docs/reference/cli.md", "cli", "cliPage"],
  ["docs/reference/routes.md", "routes", "routePage"],
  ["docs/reference/errors.md", "errors", "errorPage"],
  ["docs/reference/problems.md", "problems", "problemPage"],
  ["docs/reference/configuration.md", "configuration", "configurationPage"],
  ["docs/reference/performance.svg", "performance", "comparisonPlot"],
  ["README.md", "performance", "readmeWithFigures"],
  ["src/server/embedded/settings.ts", "settings", "settingsSource"],
]) {
  writeFileSync(join(ROOT, file), await (await import(`./pages/${source}.ts`))[make]());
  console.log(`written: ${file}`);
}
