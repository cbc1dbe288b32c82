/** Makes VitePress read the manual as GitHub does. `../main.mjs` has written `../pages` before this is loaded. */
import { readFileSync } from "node:fs";
import { slug } from "github-slugger";
import { defineConfig } from "vitepress";
import { search } from "./search.mjs";
import { labelWideTables } from "./tables.mjs";

const read = (name) => readFileSync(new URL(`../pages/${name}`, import.meta.url), "utf8");
const { base, description, version, sidebar } = JSON.parse(read("site.json"));

/** Anything else in angle brackets is text, such as `Map<K, V>` in a doc comment. */
const HTML = /^<(!--|\/?(a|br|code|img|kbd|sub|sup|details|summary)\b)/;

/** `line`: a lesson's id and title. The link has a target, so that the site's router leaves it to the browser. */
function lessonHtml(md, line) {
  const [id, ...words] = line.split(" ");
  const title = md.utils.escapeHtml(words.join(" "));
  const address = `${base}course/playground/index.html#lesson=${id}`;
  const caption = `<p><strong>Lesson:</strong> <a href="${address}" target="_blank">${title}</a></p>`;
  return `${caption}<iframe class="lesson" src="${address}" title="${title}" loading="lazy"></iframe>`;
}

function plainMarkdown(md) {
  md.core.ruler.push("wide-tables", labelWideTables);
  const { rules } = md.renderer;
  const { fence } = rules;
  rules.html_inline = (tokens, index) => {
    const { content } = tokens[index];
    // Plugins also use this token for what is no tag, such as the entity in a heading's anchor.
    return !content.startsWith("<") || HTML.test(content) ? content : md.utils.escapeHtml(content);
  };
  // Vue would evaluate double braces.
  for (const name of ["text", "code_inline", "code_block"]) {
    const render = rules[name];
    rules[name] = (...args) => render(...args).replaceAll("{{", "&#123;&#123;");
  }
  rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index];
    if (info === "lesson") return lessonHtml(md, content.trim());
    return info === "mermaid"
      ? `<Diagram source="${encodeURIComponent(content)}" />`
      : fence(tokens, index, ...rest);
  };
}

export default defineConfig({
  title: "Kvorum",
  description,
  base,
  srcDir: "pages",
  outDir: "dist",
  cacheDir: "node_modules/.cache/vitepress",
  metaChunk: true,
  head: [["link", { rel: "icon", href: `${base}logo.svg` }]],
  ignoreDeadLinks: "localhostLinks",
  markdown: {
    anchor: { slugify: (title) => slug(title) },
    attrs: { disable: true },
    linkify: false,
    config: plainMarkdown,
  },
  // The search index is large, and is loaded on the first search. The root's tsconfig.json is too new for this esbuild.
  vite: { build: { chunkSizeWarningLimit: 4000 }, esbuild: { tsconfigRaw: "{}" } },
  themeConfig: {
    logo: { src: "/logo.svg", alt: "" },
    nav: [
      ...sidebar
        .filter(({ link }) => link === undefined)
        .slice(0, -1)
        .map(({ text }) => ({ text, link: `/contents.md#${slug(text)}`, activeMatch: `^/${slug(text)}/` })),
      { text: version, link: "/changelog.md" },
    ],
    sidebar,
    outline: [2, 3],
    search,
  },
});
