/**
 * Collects the pages of the site: the manual, the generated reference, and the repository's files that they link to.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix, sep } from "node:path";
import { slug } from "github-slugger";
import { ROOT } from "../scripts/ensure.mjs";
import { EXPERIMENTS, renderExperiment } from "../scripts/experiment-pages.mjs";
import { apiDetails } from "./api/pages.mjs";
import { mapLinks } from "./markdown.mjs";

const GLOSSARY = "docs/concepts/glossary.md";
const IMAGE = /\.(svg|png|jpg|gif|webp)$/;

const read = (path) => readFileSync(join(ROOT, path), "utf8");
const isFile = (path) => statSync(join(ROOT, path), { throwIfNoEntry: false })?.isFile() === true;

/** Maps a path of the repository to one of the site. */
function placeOf(path) {
  if (path === "docs/README.md") return "contents.md";
  if (path === "CHANGELOG.md") return "changelog.md";
  if (/^experiments\/\w+\.(md|svg)$/.test(path)) return path;
  const place = path.startsWith("docs/") ? path.slice("docs/".length) : `source/${path}`;
  return IMAGE.test(path) || path.endsWith(".md") ? place : `${place.replaceAll(".", "-")}.md`;
}

function contentOf(path) {
  if (IMAGE.test(path)) return readFileSync(join(ROOT, path));
  if (path.endsWith(".md")) return read(path);
  const code = ["````" + posix.extname(path).slice(1), read(path).trimEnd(), "````"].join("\n");
  return `---\naside: false\n---\n# ${posix.basename(path)}\n\n\`${path}\`\n\n${code}\n`;
}

/** The package has neither sources nor experiments, so the course can only name them. The site has both. */
const linkedChapter = (page) =>
  page
    .replace(/`(src\/[\w./-]+\.\w+)`/g, "[$&](../../$1)")
    .replace(/`npm run experiments (\w+)`/g, "[$&](../../experiments/$1.md)")
    .replace(/^\*\*Lesson:\*\* \[(.+)\]\(.+#lesson=(.+)\)$/gm, "```lesson\n$2 $1\n```")
    .replace(/^/, "---\naside: false\npageClass: chapter\n---\n");

/** Gives each term a heading, and with it an address and a result of its own in the search. */
const withHeadings = (glossary) =>
  `---\noutline: 2\n---\n${glossary.replace(/^- \*\*(.+?)\.\*\* /gm, "\n### $1\n\n")}`;

/** Puts the details of `NAME.md#section` at `NAME/section.md`, and links the section's heading to them. */
function addDetails(files, name, details) {
  const overview = `docs/reference/${name}.md`;
  for (const [anchor, page] of details) files.set(`docs/reference/${name}/${anchor}.md`, page);
  const linked = (heading, level, title) =>
    details.has(slug(title)) ? `${level} [${title}](#${slug(title)})` : heading;
  files.set(overview, files.get(overview).replace(/^(##+) (.+)$/gm, linked));
}

/** @returns {Promise<Map<string, string | Buffer>>} Pages and images by their paths in the site. Throws if a link names no file. */
export async function collect() {
  const manual = readdirSync(join(ROOT, "docs"), { recursive: true })
    .filter((path) => path.endsWith(".md"))
    .map((path) => `docs/${path.replaceAll(sep, "/")}`);
  const files = new Map(manual.map((path) => [path, read(path)]));
  for (const path of manual) if (path.startsWith("docs/course/")) files.set(path, linkedChapter(read(path)));
  files.set(GLOSSARY, withHeadings(read(GLOSSARY)));
  for (const name of EXPERIMENTS)
    for (const [path, content] of await renderExperiment(name)) files.set(path, content);
  addDetails(files, "api", apiDetails(files.get("docs/reference/api.md")));
  addDetails(files, "routes", (await import("../scripts/pages/routes.ts")).routeDetails());
  addDetails(files, "commands", (await import("../scripts/pages/commands.ts")).commandDetails());
  addDetails(files, "cli", await (await import("../scripts/pages/cli.ts")).cliDetails());

  const site = new Map();
  const dead = [];
  // The iterator also visits the files that the loop adds.
  for (const [path, content] of files) {
    const relink = (link) => {
      const [file, anchor] = link.split("#");
      const target = file === "" ? path : posix.join(posix.dirname(path), file);
      const to = (other) => `./${posix.relative(posix.dirname(placeOf(path)), placeOf(other))}`;
      const details = `${target.replace(/\.md$/, "")}/${anchor}.md`;
      if (files.has(details)) return to(details);
      // The repository has only the source of an experiment to link to. The site has its page.
      const experiment = EXPERIMENTS.find((name) => target === `experiments/${name}.ts`);
      if (experiment !== undefined) return to(`experiments/${experiment}.md`);
      if (!files.has(target) && isFile(target)) files.set(target, contentOf(target));
      if (!files.has(target)) dead.push(`${path}: ${link}`);
      return anchor === undefined ? to(target) : `${to(target)}#${anchor}`;
    };
    site.set(placeOf(path), path.endsWith(".md") ? mapLinks(content, relink) : content);
  }
  if (dead.length > 0) throw new Error(`These links lead to no file:\n${dead.join("\n")}`);
  return site;
}
