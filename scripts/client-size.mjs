/**
 * `npm run client-size`: what the typed client adds to a web page, for a page that uses everything and for one that
 * uses a little. A bundler takes what is imported, and leaves out the rest.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { rolldown } from "rolldown";

const CLIENT = fileURLToPath(new URL("../src/entries/browser.ts", import.meta.url));

export const PAGES = {
  everything: `export * from "kvorum/client";`,
  "registers and counters": `export { connect, counter, register } from "kvorum/client";`,
  "a gateway's client": `export { connectPage, PageError } from "./page.ts";
    export { useConnection, useEvents, useView } from "./react.ts";`,
  "the same, keeping calls": `export * from "./page.ts";
    export { useConnection, useEvents, useView } from "./react.ts";`,
};

/**
 * The minified bundle, its bytes and those that travel; `imports`: what a browser would not find.
 *
 * @param {string} source
 */
export async function clientSize(source) {
  const page = join(CLIENT, "../page.js");
  const bundle = await rolldown({
    input: page,
    platform: "browser",
    external: /^(node:|react$)/,
    plugins: [
      {
        name: "page",
        resolveId: (id) => (id === "kvorum/client" ? CLIENT : id === page ? id : null),
        load: (id) => (id === page ? source : null),
      },
    ],
  });
  try {
    const { output } = await bundle.generate({ format: "esm", minify: true });
    const [{ code, imports }] = output;
    return { code, minified: Buffer.byteLength(code), compressed: gzipSync(code).length, imports };
  } finally {
    await bundle.close();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [name, source] of Object.entries(PAGES)) {
    const { minified, compressed } = await clientSize(source);
    const [all, sent] = [minified, compressed].map((bytes) => `${(bytes / 1000).toFixed(1)} KB`);
    console.log(`${name.padEnd(24)}${all.padStart(8)} minified, ${sent.padStart(8)} with gzip`);
  }
}
