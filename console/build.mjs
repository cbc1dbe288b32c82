/** Builds dist/console, and the types of the HTTP API that the console is checked against. Needs the server in dist. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "vite";
import { apiTypes } from "../scripts/api-types.mjs";
import { playgroundPage } from "./build-playground.mjs";

const here = (path) => fileURLToPath(new URL(path, import.meta.url));

const { openApi } = await import(
  new URL("../dist/server/http/documentation/openapi.js", import.meta.url).href
);
const { DEV_ROUTES } = await import(new URL("../dist/cli/run/dev/routes.js", import.meta.url).href);
writeFileSync(here("../dist/.http-api.d.ts"), apiTypes(openApi("", DEV_ROUTES)));

// Under a test runner it is "test", which would bundle React's development build.
process.env.NODE_ENV = "production";
await build({ configFile: here("vite.config.ts") });

// Every browser takes gzip, so the package holds nothing else.
const assets = here("../dist/console/assets");
for (const name of readdirSync(assets)) {
  const path = join(assets, name);
  writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }));
  rmSync(path);
}
writeFileSync(here("../dist/console/playground.html.gz"), gzipSync(await playgroundPage(), { level: 9 }));
