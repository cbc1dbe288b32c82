/** The tarball, installed by npm in an empty project, on each supported runtime and in Jest. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { bytes, counter, createNode, register } from "../../../src/entries/index.ts";
import { lacks, pathOf } from "../../requirements.ts";
import { EMBEDDED_TYPES, type Output, Project } from "./project.testkit.ts";

const TOOLS = ["jest@30", "jest-environment-jsdom@30", "ts-jest@29", "typescript@5.9", "pg@8"];
const KVORUM = "node_modules/.bin/kvorum";
/** A warning about Node's interfaces comes some versions before they go. */
const STRICT = { NODE_OPTIONS: "--pending-deprecation" };

const node = process.execPath;

let project: Project;
beforeAll(async () => {
  project = new Project();
  const flags = ["--no-audit", "--no-fund", "--prefer-offline", "--ignore-scripts"];
  await project.run("npm", ["install", ...flags, await project.pack(), ...TOOLS]);
  cpSync(join(import.meta.dirname, "programs"), project.folder, { recursive: true });
});
afterAll(() => project.remove());

/** A command that goes on until the test ends. `stop` expects the exit code 0, and returns its standard error. */
function start(args: readonly string[]): { stop(): Promise<string> } {
  const env = { ...process.env, ...STRICT };
  const child = spawn(node, [KVORUM, ...args], {
    cwd: project.folder,
    env,
    stdio: ["ignore", "ignore", "pipe"],
  });
  const ended = Promise.all([text(child.stderr), once(child, "exit")]);
  onTestFinished(async () => void (child.kill(), await ended));
  return {
    async stop() {
      child.kill();
      const [stderr, [code]] = await ended;
      expect({ code, stderr }).toEqual({ code: 0, stderr });
      return stderr;
    },
  };
}

async function answers(url: string): Promise<void> {
  await expect.poll(async () => (await fetch(url)).status, { interval: 200 }).toBe(200);
}

async function proxies(cluster: string): Promise<void> {
  const [port, backendPort] = await freePorts(2);
  const backend = createServer((request, response) => {
    response.write(`${request.method} ${request.url} `);
    request.pipe(response);
  }).listen(backendPort, "127.0.0.1");
  onTestFinished(() => void backend.close());
  const where = ["--url", cluster, "--listen", String(port), "--backend", `127.0.0.1:${backendPort}`];
  const proxy = start(["proxy", "rooms", "--key", "path:/rooms/:key", ...where]);
  const room = `http://127.0.0.1:${port}/rooms/one`;
  await answers(room);
  // The proxy uses Node's undocumented parser, which reports methods by number.
  for (const method of ["POST", "PATCH", "QUERY"])
    expect(await (await fetch(room, { method, body: "hello" })).text()).toBe(`${method} /rooms/one hello`);
  expect(await proxy.stop()).not.toMatch(/Warning/);
}

test("a node runs in the process, and require gives what import gives", async () => {
  expect(await project.run(node, ["embedded.mjs", "embedded"], STRICT)).toEqual({
    stdout: "2\n",
    stderr: "",
  });
});

test("the command line refuses an older Node.js, and names the version that it needs", async () => {
  const older = 'data:text/javascript,Object.defineProperty(process.versions, "node", { value: "24.16.0" })';
  await expect(project.run(node, ["--import", older, KVORUM, "--version"])).rejects.toMatchObject({
    stderr: expect.stringContaining("needs Node.js 26 or later, and this is 24.16.0") as string,
  });
});

test("a cluster serves clients and a proxy, and other processes see its locks", async () => {
  const port = (await freePorts(32))[0]!;
  const [dir, url] = ["cluster", `http://127.0.0.1:${port + 11}`];
  const dev = start(["dev", "--dir", dir, "--base-port", String(port)]);
  for (const offset of [1, 11, 21]) await answers(`http://127.0.0.1:${port + offset}/health/ready`);
  const count = (): Promise<Output> =>
    project.run(node, ["client.cjs", `kvorum://127.0.0.1:${port + 10}`], STRICT);
  expect(await count()).toEqual({ stdout: "1\n", stderr: "" });
  await proxies(url);

  const doctor = project.run(node, [KVORUM, "doctor", join(dir, "n1")]);
  const { stdout, stderr } = await doctor.catch((error: unknown) => error as Output);
  expect(stdout + stderr).toContain("in-use");

  await project.run(node, [KVORUM, "dev", "kill", "1", "--dir", dir]);
  expect(await count()).toEqual({ stdout: "2\n", stderr: "" });
  const read = await project.run(
    node,
    [KVORUM, "get", "hits:home", "--address", `127.0.0.1:${port + 10}`],
    STRICT,
  );
  expect(read).toEqual({ stdout: expect.stringMatching(/^"?2"?\n$/) as string, stderr: "" });
  expect(await dev.stop()).not.toMatch(/Warning/);
  expect(readFileSync(join(project.folder, dir, "logs/n2.log"), "utf8")).not.toMatch(/Warning/);
});

test.skipIf(lacks("bun"))("on Bun, a node runs in the process, and the client reaches it", async () => {
  const output = await project.run(pathOf("bun"), ["--no-install", "embedded.mjs", "embedded-bun"], {
    DO_NOT_TRACK: "1",
  });
  expect(output).toEqual({ stdout: "2\n", stderr: "" });
});

test.each([
  ["import", []],
  ["require", ["--no-experimental-require-module"]],
])("the entry in dist/%s finds the console and the version", async (folder, flags) => {
  const program = `require("kvorum").createNode({ dataDir: "bundle-${folder}", httpPort: 0 }).then(async (node) => {
    const page = await fetch("http://" + node.addresses.http, { headers: { accept: "text/html" } });
    console.log(require.resolve("kvorum").includes("${folder}"), (await page.text()).includes("<script"));
    await node.close();
  });`;
  const output = await project.run(process.execPath, [...flags, "-e", program]);
  expect(output).toEqual({ stdout: "true true\n", stderr: "" });
});

test("Jest requires every entry: in its node and jsdom environments, and through ts-jest", async () => {
  const dataDir = join(project.folder, "for-jest");
  const embedded = await createNode({ dataDir, respPort: 0, httpPort: 0, corsOrigins: ["http://localhost"] });
  onTestFinished(() => embedded.close());
  const keyspaces = { hits: counter(), users: register(), files: register({ codec: bytes() }) };
  await embedded.connect({ keyspaces, ensure: true });
  project.write("package.json", "{}");
  project.write(
    "tsconfig.json",
    JSON.stringify({ compilerOptions: { target: "es2022", strict: true, types: [] } }),
  );
  project.write(
    "typed.jest.ts",
    `${EMBEDDED_TYPES}
    declare function test(name: string, body: () => Promise<void>): void;
    test("typed", async () => (await createTestEnvironment()).close());`,
  );
  const projects = [
    { testEnvironment: "node", testMatch: ["<rootDir>/client.jest.cjs"] },
    { testEnvironment: "jsdom", testMatch: ["<rootDir>/client.jest.cjs"] },
    { preset: "ts-jest", testMatch: ["<rootDir>/typed.jest.ts"] },
  ].map((each, id) => ({ ...each, displayName: String(id), cacheDirectory: "<rootDir>/jest-cache" }));
  project.write("jest.config.json", JSON.stringify({ projects, testTimeout: 60_000 }));
  const { stderr } = await project.run(process.execPath, ["node_modules/jest/bin/jest.js", "--runInBand"], {
    SOCKET_ADDRESS: `kvorum://${embedded.addresses.resp}`,
    WEB_ADDRESS: `http://${embedded.addresses.http}`,
    NO_COLOR: "1",
  });
  expect(stderr).toContain("7 passed, 7 total");
});

test("TypeScript 5 compiles all declarations that the entry kvorum reaches", async () => {
  project.write("use.ts", EMBEDDED_TYPES);
  expect(await project.typeErrors("node_modules/.bin/tsc", [["nodenext", "nodenext", "module"]])).toBe("");
});
