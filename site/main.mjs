/** Writes the site's Markdown to site/pages, builds site/dist from it, and serves that. scripts/site.mjs starts it. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { build } from "vitepress";
import { playgroundPage } from "../console/build-playground.mjs";
import { fail, ROOT } from "../scripts/ensure.mjs";
import { collect } from "./collect.mjs";
import { deadLinks } from "./dead-links.mjs";
import { folderPages, homePage, sidebarOf } from "./navigation.mjs";
import { serve } from "./serve.mjs";

const SITE = join(ROOT, "site");

const { values: flags } = parseArgs({
  options: {
    build: { type: "boolean", default: false },
    base: { type: "string", default: "/" },
    port: { type: "string", default: "7300" },
  },
});
const base = `/${flags.base}/`.replace(/\/+/g, "/");

const { description, version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
console.log("collecting the manual and generating the reference …");
const files = await collect();
files.set("site.json", JSON.stringify({ base, description, version, sidebar: sidebarOf(files) }));
files.set("index.md", homePage(files.get("contents.md"), description));
for (const [path, html] of folderPages(files, base)) files.set(`public/${path}`, html);
files.set("public/logo.svg", readFileSync(join(ROOT, "console/src/app/logo.svg")));
files.set("public/course/playground/index.html", await playgroundPage());
// Mermaid's own bundle spares the build its many modules.
files.set("public/mermaid.js", readFileSync(join(SITE, "node_modules/mermaid/dist/mermaid.min.js")));

rmSync(join(SITE, "pages"), { recursive: true, force: true });
for (const [path, content] of files) {
  const file = join(SITE, "pages", path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}

await build(SITE);
const dead = deadLinks(join(SITE, "dist"), base);
if (dead.length > 0)
  fail(`the site has dead links:\n${dead.join("\n")}`, "Correct them in the pages or doc comments.");
console.log("written: site/dist");

if (!flags.build) {
  const server = await serve(base, Number(flags.port));
  console.log(`serving ${server.resolvedUrls.local[0]} until Ctrl-C`);
}
