/** `npm run errors`: writes the files that are made from tables in the source. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ensureInstalled, ROOT } from "./ensure.mjs";

ensureInstalled();
const { build } = await import("rolldown");

/** Bundled from the source, without checking types: the build fails while the client's table of commands is stale. */
async function load(path) {
  const { output } = await build({ input: join(ROOT, "src", path), platform: "node", write: false });
  return import(`data:text/javascript,${encodeURIComponent(output[0].code)}`);
}

for (const [file, source, make] of [
  ["src/api/command-ids.ts", "data/commands/command-pages.ts", "clientTable"],
  ["docs/COMMANDS.md", "data/commands/command-pages.ts", "commandPage"],
  ["docs/ERRORS.md", "core/error-page.ts", "errorPage"],
  ["docs/CONFIGURATION.md", "cli/options/page.ts", "configurationPage"],
  ["src/server/embedded/settings.ts", "server/embedded/settings-source.ts", "settingsSource"],
]) {
  writeFileSync(join(ROOT, file), (await load(source))[make]());
  console.log(`written: ${file}`);
}
