/**
 * The playground as one file. Script and style are inline, because a page on file:// cannot load modules; its policy
 * names their hashes.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "vite";

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const hashOf = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

/** @returns {Promise<string>} */
export async function playgroundPage() {
  const { output } = await build({
    configFile: here("vite.config.ts"),
    resolve: {
      alias: [
        {
          find: /^\.\/(compiler\/compile|library\/globals)\.ts$/,
          replacement: here("src/playground/no-lua.ts"),
        },
      ],
    },
    build: {
      write: false,
      cssCodeSplit: false,
      chunkSizeWarningLimit: Infinity,
      rolldownOptions: { input: here("src/playground/main.tsx"), output: { format: "iife" } },
    },
  });
  const file = (ending) => output.find(({ fileName }) => fileName.endsWith(ending));
  // The HTML parser would end the script at these, or change them and with them the hash.
  const script = file(".js")
    .code.replace(/<(?=!--|\/script)/gi, "\\x3c")
    .replaceAll("\0", "\\x00");
  const style = file(".css").source;
  const policy =
    `default-src 'none'; script-src ${hashOf(script)}; style-src ${hashOf(style)}; img-src data:; ` +
    "base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'";
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="content-security-policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Kvorum playground</title>
<link rel="icon" href="data:image/svg+xml;base64,${readFileSync(here("src/app/logo.svg"), "base64")}">
<style>${style}</style>
</head>
<body>
<noscript>The playground needs JavaScript: its nodes run in this page.</noscript>
<div id="root"><p class="home">Starting the playground…</p></div>
<script>${script}</script>
<!--
${file("LICENSES.md").source.replaceAll("-->", "->")}
-->
</body>
</html>
`;
}
