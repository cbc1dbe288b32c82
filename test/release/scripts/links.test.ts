/** Links in the manual, in messages and in comments lead somewhere, in the repository and in the npm package. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { describe, expect, test } from "vitest";
import type { Rendered } from "../../../experiments/experiment.ts";
import { filesIn, ROOT } from "../../runner/imports.ts";

const PAGES = [
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "experiments/README.md",
  ...readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".md"))
    .map((path) => join("docs", path)),
];

/**
 * What developers read in a clone. The others are read in the npm package as well, which has no sources and no
 * experiments.
 */
const FOR_DEVELOPERS = /internals|merging|experiments|CONTRIBUTING/;

const textOf = (path: string): string => readFileSync(join(ROOT, path), "utf8");

/** As GitHub makes them of headings, and those that stand in the text. */
function anchorsOf(page: string): ReadonlySet<string> {
  const seen = new Map<string, number>();
  const headings = [...page.replaceAll(/^```.*?^```$/gms, "").matchAll(/^#+ (.+)$/gm)].map(([, heading]) => {
    const anchor = heading!
      .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1")
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-");
    const times = seen.get(anchor) ?? 0;
    seen.set(anchor, times + 1);
    return times === 0 ? anchor : `${anchor}-${times}`;
  });
  return new Set([...headings, ...[...page.matchAll(/<a id="([^"]+)">/g)].map(([, id]) => id!)]);
}

test("docs/README.md, from which the site takes its navigation, links to every page of the manual", () => {
  const links = [...textOf("docs/README.md").matchAll(/\]\(([^)#]+)\)/g)].map(([, link]) =>
    join("docs", link!),
  );
  expect(
    PAGES.filter((page) => !/README|CONTRIBUTING|SECURITY|course/.test(page) && !links.includes(page)),
  ).toEqual([]);
});

test("the README begins with the description of package.json, which is also on the site's first page", () => {
  const { description } = JSON.parse(textOf("package.json")) as { description: string };
  const wordsOf = (text: string): string => text.toLowerCase().match(/\w+/g)!.join(" ");
  expect(wordsOf(textOf("README.md").split("\n\n")[1]!)).toContain(wordsOf(description));
});

test("docs/reference/api.md has a topic for all that the entries export, without which the site fails to build", () => {
  const sources = textOf("docs/reference/api.md")
    .match(/^Source: .+/gm)!
    .flatMap((line) => line.match(/src[^`]+/g)!);
  const exported = readdirSync(join(ROOT, "src/entries"))
    .filter((name) => /^[^.]+\.ts$/.test(name))
    .flatMap((name) => [...textOf(`src/entries/${name}`).matchAll(/^export [^;]+ from "\.\.(.+)";/gm)])
    .map(([, path]) => `src${path}`);
  expect(exported).not.toEqual([]);
  expect(exported.filter((file) => !sources.some((source) => file.startsWith(source)))).toEqual([]);
  expect(sources.filter((source) => !existsSync(join(ROOT, source)))).toEqual([]);
});

const linksIn = (text: string): string[] =>
  [...text.matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, link]) => link!);

function isDead(page: string, link: string): boolean {
  const [path, anchor] = link.split("#");
  const target = path === "" ? page : relative(ROOT, join(ROOT, dirname(page), path!));
  if (!existsSync(join(ROOT, target))) return true;
  return anchor !== undefined && !anchorsOf(textOf(target)).has(anchor);
}

test.each(readdirSync(join(ROOT, "experiments/results")).map((file) => basename(file, ".json")))(
  "the recorded results of the experiment %s give a page without a missing figure or a dead link",
  async (name) => {
    const source = `experiments/${name}.ts`;
    const { render } = (await import(join(ROOT, source))) as { render: (results: unknown) => Rendered };
    const { page, plot } = render(JSON.parse(textOf(`experiments/results/${name}.json`)));
    expect(page + plot).not.toMatch(/NaN|undefined|Infinity/);
    expect(linksIn(page).filter((link) => link !== `${name}.svg` && isDead(source, link))).toEqual([]);
  },
);

describe.each(PAGES)("%s", (page) => {
  const links = linksIn(textOf(page));

  test("has no dead link", () => {
    expect(links.filter((link) => isDead(page, link))).toEqual([]);
  });

  if (FOR_DEVELOPERS.test(page)) return;
  test("links to nothing that the package lacks", () => {
    const packed = /^(deploy\/.+|docs\/.+|README\.md|CHANGELOG\.md|LICENSE)$/;
    const outside = links.filter((link) => {
      const [path] = link.split("#");
      return path !== "" && !packed.test(relative(ROOT, join(ROOT, dirname(page), path!)));
    });
    expect(outside).toEqual([]);
  });
});

describe("outside the manual", () => {
  const files = "bench console/src deploy examples exercises experiments scripts src starter test"
    .split(" ")
    .flatMap(filesIn)
    .filter(
      (path) => /\.(m?js|tsx?|md|ya?ml|json|sh|service|txt)$/.test(path) && !/\/(\.|dist\/)/.test(path),
    );

  test("every page and heading that a message or a comment names exists", () => {
    // A heading is named by its anchor, or in quotes before or after the page.
    const mention =
      /(?:"([^"\n]+)" (?:in|of) )?(?<![\w/-])(?:\.\.\/)*((?:docs|src|test)\/[\w/-]+\.md)(?:#([\w-]+)|, "([^"\n]+)"\))?/g;
    const named = files.flatMap((file) =>
      [...textOf(file).matchAll(mention)].map(([, before, page, anchor, after]) => {
        const title = before ?? after;
        const heading = anchor ?? (title === undefined ? undefined : [...anchorsOf(`# ${title}`)][0]);
        return { file, link: heading === undefined ? page! : `${page}#${heading}` };
      }),
    );
    expect(named.filter(({ file }) => file.startsWith("src/cli"))).not.toEqual([]);
    expect(named.filter(({ link }) => isDead("README.md", link))).toEqual([]);
  });

  test("no README or SPEC has a dead link", () => {
    const pages = [...files.filter((file) => file.endsWith(".md")), "console/README.md", "site/README.md"];
    const links = pages.flatMap((page) => linksIn(textOf(page)).map((link) => ({ page, link })));
    expect(links.filter(({ page, link }) => isDead(page, link))).toEqual([]);
  });
});
