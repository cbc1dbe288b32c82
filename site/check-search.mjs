/**
 * Asks the built site's search the questions of questions.txt, and fails if it answers too few. The search was tuned
 * with these questions, so they guard against regressions, and do not predict its rate on new ones.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import MiniSearch from "minisearch";
import { fail } from "../scripts/ensure.mjs";
import { KEYWORDS } from "./.vitepress/keywords.mjs";
import { search } from "./.vitepress/search.mjs";

const FIRST_HITS = 3;
/** Below the present rate, since any edit of the manual shifts the ranks a little. */
const MIN_SHARE = 0.85;

const here = (path) => new URL(path, import.meta.url);

const { base } = JSON.parse(readFileSync(here("pages/site.json"), "utf8"));
const questions = readFileSync(here("questions.txt"), "utf8")
  .split(/\r?\n/)
  .filter((line) => /^[^#]/.test(line))
  .map((line) => line.split(" | "))
  .map(([question, pages]) => ({ question, pages: pages.split(" ") }));

const named = new Set([...Object.keys(KEYWORDS), ...questions.flatMap(({ pages }) => pages)]);
const unknown = [...named].filter((page) => !existsSync(here(`dist/${page}.html`)));
if (unknown.length > 0)
  fail(`the site has no page ${unknown.join(", ")}`, "Build it, or correct keywords.mjs and questions.txt.");

const chunk = readdirSync(here("dist/assets/chunks")).find((name) => name.startsWith("@localSearchIndex"));
const { options, searchOptions } = search.options.miniSearch;
const index = MiniSearch.loadJSON((await import(here(`dist/assets/chunks/${chunk}`))).default, {
  fields: ["title", "titles", "text"],
  searchOptions,
  ...options,
});

/** The address of the home page ends with a slash. */
const pageOf = (id) => id.slice(base.length).replace(/(\.html)?(#.*)?$/, "") || "index";

const missed = questions.filter(({ question, pages }) => {
  const hits = index.search(question).slice(0, FIRST_HITS);
  return !hits.some(({ id }) => pages.includes(pageOf(id)));
});
for (const { question } of missed) console.log(`missed: ${question}`);
const answered = questions.length - missed.length;
console.log(
  `${answered} of ${questions.length} questions have a right page among the first ${FIRST_HITS} hits`,
);
if (answered < MIN_SHARE * questions.length)
  fail("the search misses too many questions", "See site/README.md.");
