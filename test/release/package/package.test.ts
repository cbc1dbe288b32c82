/**
 * What those who install Kvorum get, tried in an empty folder: what they import, require and compile, and the
 * command. The gate unpacks the package beside the dependencies that are here; the soak has npm install it, from a
 * file and from a git URL.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { afterEach, beforeEach, expect, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { defaultOptions } from "../../../src/server/options/table.ts";
import { memoryLog } from "../../../src/server/resp/client.testkit.ts";
import { startServer } from "../../../src/server/start-server.ts";
import { extent } from "../../extent.ts";
import { ROOT } from "../../runner/imports.ts";
import { EMBEDDED_TYPES, type Output, Project, type Settings } from "./project.testkit.ts";

let project: Project;
let folder: string;
beforeEach(() => {
  project = new Project();
  folder = project.folder;
});
afterEach(() => project.remove());

const write = (path: string, text: string): void => project.write(path, text);
const run = (program: string, ...args: string[]): Promise<Output> => project.run(program, args);
const pack = (): Promise<string> => project.pack();

const USE = `
  const node = await createNode({ dataDir: "data" });
  const db = await node.connect({ keyspaces: { hits: counter() }, ensure: true });
  await db.hits.increment("home");
  console.log(await db.hits.get("home"), typeof connect);
  await node.close();`;

async function runs(): Promise<void> {
  write(
    "use.mjs",
    `import { counter, createNode } from "kvorum"; import { connect } from "kvorum/client"; ${USE}`,
  );
  expect((await run("node", "use.mjs")).stdout).toBe("1 function\n");
  write(
    "use.cjs",
    `const { counter, createNode } = require("kvorum"); const { connect } = require("kvorum/client"); (async () => { ${USE} })();`,
  );
  expect(await run("node", "use.cjs")).toEqual({ stdout: "2 function\n", stderr: "" });
  write(
    "same.cjs",
    `import("kvorum").then((all) => console.log(all.KvorumError === require("kvorum/client").KvorumError));`,
  );
  expect((await run("node", "same.cjs")).stdout).toBe("true\n");
}

/** Of the minified bundle. */
async function pageBytes(source: string): Promise<number> {
  write("page.js", source);
  const { output } = await build({ input: join(folder, "page.js"), write: false, output: { minify: true } });
  expect(output[0].imports).toEqual([]);
  return output[0].code.length;
}

async function bundles(): Promise<void> {
  const little = (from: string): Promise<number> =>
    pageBytes(`export { connect, counter } from ${JSON.stringify(from)};`);
  expect(await little("kvorum/client")).toBeLessThan(
    1.1 * (await little(join(ROOT, "dist/entries/browser.js"))),
  );
  expect(
    await pageBytes(`console.log(require("./node_modules/kvorum/dist/require/page.js"));`),
  ).toBeGreaterThan(10_000);
}

/** Into an ES module that has no `require`, as esbuild writes it. */
async function bundlesGateway(): Promise<void> {
  write(
    "server.js",
    `export { gateway } from "kvorum-client/gateway"; console.log("require" in globalThis);`,
  );
  const output = { file: join(folder, "server.mjs"), polyfillRequire: false };
  await build({ input: join(folder, "server.js"), platform: "node", output });
  expect(await run("node", "server.mjs")).toEqual({ stdout: "false\n", stderr: "" });
}

/** pnpm links equal files, and npm drops such links from a tarball that was packed there. */
function hasNoEqualFiles(path: string): void {
  const files = readdirSync(join(folder, path), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  const texts = files.map((file) => readFileSync(file, "utf8"));
  expect(files.filter((_, index) => texts.indexOf(texts[index]!) !== index)).toEqual([]);
}

const MODERN: readonly Settings[] = [
  ["node16", "node16", "module"],
  ["node16", "node16", "commonjs"],
  ["nodenext", "nodenext", "commonjs"],
  ["esnext", "bundler", "module"],
];
/** The first two read the entries' declarations for `import` and for `require`. */
const SETTINGS = extent({ gate: MODERN.slice(0, 2), soak: MODERN });

/** The client's types need neither those of Node.js nor those of browsers. */
async function compiles(tsc: string, all: readonly Settings[], client = "kvorum/client"): Promise<void> {
  write(
    "use.ts",
    `import { connect, counter } from "${client}";
    export const count = async (): Promise<number> =>
      (await connect("http://localhost", { keyspaces: { hits: counter() } })).hits.increment("home");
    // @ts-expect-error: a counter counts
    export const wrong = async (): Promise<string> => count();`,
  );
  expect(await project.typeErrors(tsc, all)).toBe("");
}

/** `kvorum/testing` in `node:test`, and without a test runner that handles rejections. */
async function simulates(tsc: string, all: readonly Settings[]): Promise<void> {
  const use = `
    const options = { keyspaces: { hits: counter() }, seeds: 1 };
    test("counts", () => simulate(options, async ({ run }) => {
      assert.ok((await run("a", (db) => db.hits.increment("home"))) >= 1);
    }));`;
  const imports = [
    ["assert", "node:assert"],
    ["{ test }", "node:test"],
    ["{ counter }", "kvorum/client"],
    ["{ simulate }", "kvorum/testing"],
  ];
  const esm = imports.map(([what, from]) => `import ${what} from "${from}";`).join("");
  write("simulate.mjs", esm + use);
  write("simulate.cjs", imports.map(([what, from]) => `const ${what} = require("${from}");`).join("") + use);
  expect((await run("node", "simulate.mjs")).stdout).toContain("pass 1");
  expect((await run("node", "--no-experimental-require-module", "simulate.cjs")).stdout).toContain("pass 1");
  write(
    "rejects.mjs",
    `${esm} await simulate({}, ({ spawn, sleep }) => {
      spawn("a", () => void Promise.reject(new Error("oops")));
      return sleep(60_000);
    }).catch(({ message }) => console.log(message));`,
  );
  expect((await run("node", "rejects.mjs")).stdout).toMatch(/^The process "a" threw \(seed 1, .*: oops/);
  write(
    "use.ts",
    `import { counter } from "kvorum/client";
    import { simulate } from "kvorum/testing";
    export const done: Promise<void> = simulate({ keyspaces: { hits: counter() } }, async ({ run }) => {
      // @ts-expect-error: a counter counts
      const wrong: string = await run("a", (db) => db.hits.increment("home"));
    });`,
  );
  expect(await project.typeErrors(tsc, all)).toBe("");
}

async function unpackClient(file: string): Promise<void> {
  mkdirSync(join(folder, "node_modules/kvorum-client"), { recursive: true });
  await run("tar", "xzf", file, "-C", "node_modules/kvorum-client", "--strip-components=1");
}

/** Both packages in one program. It leaves the client as another build. */
async function mixes(tsc: string, all: readonly Settings[]): Promise<void> {
  write("mixed.cjs", readFileSync(new URL("programs/mixed.cjs", import.meta.url), "utf8"));
  for (const flags of [[], ["--no-experimental-require-module"]])
    expect(await run("node", ...flags, "mixed.cjs")).toEqual({ stdout: "mixed\n", stderr: "" });
  write(
    "use.ts",
    `import type { EmbeddedNode, Table } from "kvorum";
    import { type Database, queue, served, table } from "kvorum-client";
    class Notes { rows: Table<string> = table<string>(); }
    const keyspaces = { notes: served(Notes), jobs: queue<number>() };
    export const open = (node: EmbeddedNode): Promise<Database<typeof keyspaces>> => node.connect({ keyspaces });
    // @ts-expect-error: it has no keyspaces
    export const wrong: typeof open = (node) => node.connect({ keyspaces: {} });`,
  );
  expect(await project.typeErrors(tsc, all)).toBe("");
  const stamped = "node_modules/kvorum-client/import/once.js";
  write(stamped, readFileSync(join(folder, stamped), "utf8").replace(/"[^"]+\+\w{8}"/, '"9.0.0+other"'));
  const compare = `require("kvorum/client").connect === require("kvorum-client").connect`;
  expect(await run("node", "-p", compare)).toEqual({
    stdout: "false\n",
    stderr: expect.stringMatching(/different builds: .* and 9\.0\.0.*npm pack/),
  });
}

/** Adds `pg`, without which everything before has had to work. */
async function worksWithPostgres(tsc: string, all: readonly Settings[]): Promise<void> {
  await expect(run("node", "-e", `import("kvorum/postgres")`)).rejects.toThrow("Cannot find package 'pg'");
  mkdirSync(join(folder, "node_modules/@types"), { recursive: true });
  for (const name of ["pg", "@types/pg"])
    symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
  const use = "console.log(new Outbox(new pg.Pool()).ddl);";
  write("sql.mjs", `import pg from "pg"; import { Outbox } from "kvorum/postgres"; ${use}`);
  write("sql.cjs", `const pg = require("pg"); const { Outbox } = require("kvorum/postgres"); ${use}`);
  for (const file of ["sql.mjs", "sql.cjs"])
    expect((await run("node", file)).stdout).toContain("CREATE TABLE");
  write(
    "use.ts",
    `import type { Pool } from "pg";
    import { connect, queue } from "kvorum/client";
    import { Outbox } from "kvorum/postgres";
    export async function use(pool: Pool): Promise<void> {
      const db = await connect("http://localhost", { keyspaces: { jobs: queue<number>() } });
      await new Outbox(pool).enqueue(await pool.connect(), db.jobs, 1);
      // @ts-expect-error: the queue takes numbers
      await new Outbox(pool).enqueue(await pool.connect(), db.jobs, "one");
    }`,
  );
  expect(await project.typeErrors(tsc, all)).toBe("");
}

test("the package can be imported, required and compiled against, and has what users need", async () => {
  const file = await pack();
  const installed = join(folder, "node_modules");
  mkdirSync(join(installed, "kvorum"), { recursive: true });
  await run("tar", "xzf", file, "-C", join(installed, "kvorum"), "--strip-components=1");
  for (const name of readdirSync(join(ROOT, "node_modules"))) {
    if (!/^(\.|pg$|@types$)/.test(name)) symlinkSync(join(ROOT, "node_modules", name), join(installed, name));
  }
  await runs();
  await bundles();
  await compiles(join(ROOT, "node_modules/.bin/tsc"), SETTINGS);
  write("use.ts", EMBEDDED_TYPES);
  expect(await project.typeErrors(join(ROOT, "node_modules/.bin/tsc"), MODERN)).toBe("");
  await simulates(join(ROOT, "node_modules/.bin/tsc"), MODERN.slice(0, 1));
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
  const kvorum = "node_modules/kvorum/dist/cli/main.js";
  expect((await run("node", kvorum, "--version")).stdout).toContain(version);
  expect((await run("node", kvorum, "sim", "--seeds", "1-1", "--seconds", "1")).stdout).toContain(
    "1 history",
  );
  const files = (await run("tar", "tzf", file)).stdout;
  expect(files.replaceAll(/^package\/starter\/.*/gm, "")).not.toMatch(
    /\.map$|\.test\.|testkit|experiments|error-page|buildinfo|build-stamp|http-api/m,
  );
  const code = files
    .match(/(?<=^package\/)dist.*\.js$/gm)!
    .map((path) => readFileSync(join(installed, "kvorum", path), "utf8"));
  // As an ES module, for web pages, and as CommonJS.
  expect(code.filter((text) => text.includes("Only the last call can be taken back."))).toHaveLength(3);
  expect(files).toMatch(/dist\/console\/index\.html$/m);
  expect(files).toMatch(/dist\/console\/playground\.html\.gz$/m);
  expect(files).toMatch(/dist\/console\/assets\/index-.*\.js\.gz$/m);
  expect(readFileSync(join(installed, "kvorum/dist/console/LICENSES.md"), "utf8")).toContain("react-dom");
  await unpackClient(await project.packClient());
  await mixes(join(ROOT, "node_modules/.bin/tsc"), SETTINGS);
  await worksWithPostgres(join(ROOT, "node_modules/.bin/tsc"), MODERN.slice(0, 2));
});

test("the client is also a package of its own, which needs only ws", async () => {
  const { stdout } = await run("npm", "run", "--silent", "--prefix", ROOT, "client-package", folder);
  await unpackClient(stdout.trim());
  symlinkSync(join(ROOT, "node_modules/ws"), join(folder, "node_modules/ws"));
  const options = { respPort: 0, httpPort: 0, peerPort: 0, dataDir: join(folder, "data") };
  const server = await startServer(defaultOptions(options), memoryLog().log, "test");
  const use = `const db = await connect(process.argv[2], { keyspaces: { hits: counter() }, ensure: true });
    console.log(await db.hits.increment("home")); db.close();`;
  write("client.mjs", `import { connect, counter } from "kvorum-client"; ${use}`);
  write("client.cjs", `const { connect, counter } = require("kvorum-client"); (async () => { ${use} })();`);
  const address = `kvorum://${server.addresses.resp}`;
  expect((await run("node", "client.mjs", address)).stdout).toBe("1\n");
  expect((await run("node", "client.cjs", address)).stdout).toBe("2\n");
  const commonJs = await run("node", "--no-experimental-require-module", "client.cjs", address);
  expect(commonJs.stdout).toBe("3\n");
  await server.close();
  const page = `require("kvorum-client/gateway"); require("kvorum-client/page").connectPage().status`;
  for (const flags of [[], ["--no-experimental-require-module"]])
    expect((await run("node", ...flags, "-p", page)).stdout).toBe("connecting\n");
  await bundlesGateway();
  hasNoEqualFiles("node_modules/kvorum-client");
  await compiles(join(ROOT, "node_modules/.bin/tsc"), SETTINGS, "kvorum-client");
  expect(await pageBytes(`export { connectPage } from "kvorum-client/page";`)).toBeLessThan(
    1.05 *
      (await pageBytes(`export { connectPage } from ${JSON.stringify(join(ROOT, "dist/entries/page.js"))};`)),
  );
});

/** From a git URL, npm installs all development packages and builds: seven minutes beside other tests. */
const INSTALL = { timeout: 1_200_000 };

const SOURCES = {
  "a file": pack,
  "a git URL": async () => `git+file://${ROOT.replace(/\/$/, "")}`,
};

test.each(extent<(keyof typeof SOURCES)[]>({ gate: [], release: ["a file"], soak: ["a file", "a git URL"] }))(
  "npm installs it from %s without a warning of its own, and npx runs a cluster",
  INSTALL,
  async (kind) => {
    const source = await SOURCES[kind]();
    const { stderr } = await run("npm", "install", "--no-audit", "--no-fund", source);
    expect(stderr).not.toMatch(/EBADENGINE|deprecated/);
    expect(existsSync(join(folder, "node_modules/.bin/kvorum"))).toBe(true);
    await runs();
    await run("npm", "install", "--no-audit", "--no-fund", await project.packClient());

    const [port] = await freePorts(32);
    const dev = spawn("npx", ["kvorum", "dev", "--base-port", String(port)], {
      cwd: folder,
      stdio: "ignore",
    });
    const ended = once(dev, "exit");
    const ready = async (): Promise<boolean> =>
      fetch(`http://127.0.0.1:${port! + 21}/health/ready`).then(
        ({ ok }) => ok,
        () => false,
      );
    await expect.poll(ready, { interval: 500 }).toBe(true);
    await run("npx", "kvorum", "dev", "stop");
    await ended;

    // Both sources give the same declarations, and this compiler takes minutes.
    if (kind !== "a file") return;
    await run("npm", "install", "--no-audit", "--no-fund", "--prefix", "typescript5", "typescript@5.9");
    const tsc = join(folder, "typescript5/node_modules/.bin/tsc");
    await compiles(tsc, [...MODERN, ["commonjs", "node", "commonjs"]]);
    write("use.ts", EMBEDDED_TYPES);
    expect(await project.typeErrors(tsc, MODERN)).toBe("");
    await mixes(tsc, [...MODERN, ["commonjs", "node", "commonjs"]]);
    await worksWithPostgres(tsc, [...MODERN, ["commonjs", "node", "commonjs"]]);
  },
);
