/** Derives the first page and the sidebar from docs/README.md, which is `contents.md` in the site. */
import { posix } from "node:path";
import { linksOf, sectionsOf, titleOf } from "./markdown.mjs";

/** The pages that a text in `folder` links to, each once. */
const pagesIn = (text, folder) => [
  ...new Set(
    linksOf(text)
      .filter(({ target }) => target.startsWith("./") && target.endsWith(".md"))
      .map(({ target }) => posix.join(folder, target)),
  ),
];

/**
 * A group for each section with links, and one for the experiments. Throws if that leaves out a page of the manual.
 * @param {Map<string, string | Buffer>} site
 */
export function sidebarOf(site) {
  const contents = site.get("contents.md");
  const listed = new Set(["contents.md"]);
  const itemOf = (path) => {
    listed.add(path);
    const text = titleOf(site.get(path)).replace(/^(API|HTTP|Commands): /, "");
    const folder = path.replace(/(\/README)?\.md$/, "/");
    // The chapters of the course stand in the order of the numbered list on its first page.
    const named =
      path === "course/README.md"
        ? pagesIn(
            site
              .get(path)
              .match(/^\d+\. \[.+?\)/gm)
              .join("\n"),
            folder,
          )
        : [];
    const items = [...new Set([...named, ...site.keys()])]
      .filter((other) => other.startsWith(folder) && other.endsWith(".md") && other !== path)
      .map(itemOf);
    return { text, link: `/${path}`, ...(items.length > 0 && { items, collapsed: true }) };
  };
  const sections = sectionsOf(contents).map(({ title, text }) => ({ title, pages: pagesIn(text, ".") }));
  // A page that several sections name belongs to the one of its folder. The ways in name pages too.
  const sectionOf = (path) => {
    const naming = sections.filter(({ pages }) => pages.includes(path));
    const isHome = ({ title }) => path.startsWith(`${title.toLowerCase()}/`);
    return naming.find(isHome) ?? naming[0] ?? sections.find(isHome);
  };
  const groups = sections.map((section, index) => {
    const pages = [...new Set([...section.pages, ...pagesIn(contents, ".")])].filter(
      (path) => sectionOf(path) === section,
    );
    return { text: section.title, collapsed: index > 0, items: pages.map(itemOf) };
  });
  const sidebar = [...groups.filter(({ items }) => items.length > 0), itemOf("experiments/README.md")];
  const missing = [...site.keys()].filter((path) => /^(?!source\/).*\.md$/.test(path) && !listed.has(path));
  if (missing.length > 0) throw new Error(`Add a link in docs/README.md to ${missing.join(", ")}.`);
  return sidebar;
}

/** @type {(contents: string, tagline: string) => string} */
export function homePage(contents, tagline) {
  const introduction = contents.split(/^## /m)[0].replace(/^# .*/, "");
  const actions = [
    { theme: "brand", text: "Get started", link: `/${pagesIn(introduction, ".")[0]}` },
    { theme: "alt", text: "Learn replication", link: "/course/README.md" },
    { theme: "alt", text: "All pages", link: "/contents.md" },
  ];
  const settings = { layout: "home", hero: { name: "Kvorum", tagline, actions } };
  return `---\n${JSON.stringify(settings)}\n---\n${introduction.replace(/^(- \*\*.+?)\.\*\*/gm, "$1**")}`;
}

/**
 * An `index.html` for each folder, which people reach by shortening an address. It leads to the folder's own page, or
 * else to its section of the contents.
 * @type {(site: Map<string, string | Buffer>, base: string) => [path: string, html: string][]}
 */
export function folderPages(site, base) {
  const pages = [...site.keys()].filter((path) => /^(?!source\/).*\/.*\.md$/.test(path));
  return [...new Set(pages.map((path) => posix.dirname(path)))].map((folder) => {
    const own = [`${folder}/README`, folder].find((page) => site.has(`${page}.md`));
    const address = base + (own === undefined ? `contents.html#${folder}` : `${own}.html`);
    const head = `<title>Kvorum</title><meta http-equiv="refresh" content="0; url=${address}">`;
    return [`${folder}/index.html`, `<!doctype html>${head}<a href="${address}">Continue</a>`];
  });
}
