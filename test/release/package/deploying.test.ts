/**
 * The commands of docs/operating/deploying.md. Its machines are directories here, with ports of their own on
 * loopback.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { connectPage } from "../../../src/entries/page.ts";
import type { App } from "../../../starter/server/app.ts";
import { MAIN } from "../../runner/bundle.ts";
import { releaseTest } from "../../soak.testkit.ts";
import { blocksOf, ROOT } from "../scripts/readme.testkit.ts";

const PAGE = readFileSync(join(ROOT, "docs/operating/deploying.md"), "utf8");
const blocks = blocksOf(PAGE);
const [prepare, start, use, build, serve] = blocks.filter(({ language }) => language === "sh");
const yaml = blocks.find(({ language }) => language === "yaml")!.code;

const NODES = ["n1", "n2", "n3"];
let folder: string;
let ports: readonly number[];
const processes: ChildProcess[] = [];

/** Of node i: RESP, HTTP, peers. */
const portOf = (node: number, offset: number): number => ports[node * 3 + offset]!;

/** What the page says, with the addresses and paths of this test. */
const located = (text: string, own = folder): string =>
  text
    .replaceAll(
      /10\.0\.0\.(\d):741([012])/g,
      (_, node, offset) => `127.0.0.1:${portOf(node - 1, Number(offset))}`,
    )
    .replaceAll(/10\.0\.0\.\d/g, "127.0.0.1")
    .replaceAll("/etc/kvorum", own)
    .replaceAll("/var/lib/kvorum", join(own, "data"));

const ENV = {
  ...process.env,
  NODE_ENV: undefined,
  npm_command: undefined,
  npm_config_audit: "false",
  npm_config_prefer_offline: "true",
};

const shell = (script: string): string[] => [
  "-ec",
  `kvorum() { "${process.execPath}" "${MAIN}" "$@"; }\n${located(script)}`,
];

/** Resolves to what the commands have printed, and rejects at the first that fails. */
const type = async (script: string, cwd = folder): Promise<string> =>
  (await promisify(execFile)("/bin/sh", shell(script), { cwd, env: ENV })).stdout;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-operations-"));
  ports = await freePorts(9);
  await type(prepare!.code);
  cpSync(join(folder, "kvorum-certs/ca.crt"), join(folder, "ca.crt"));
  for (const [i, name] of NODES.entries()) {
    const machine = join(folder, name);
    cpSync(join(folder, "kvorum-certs", name), machine, { recursive: true });
    cpSync(join(folder, "admin.password"), join(machine, "admin.password"));
    const own = `respPort: ${portOf(i, 0)}\nhttpPort: ${portOf(i, 1)}\npeerPort: ${portOf(i, 2)}\n`;
    writeFileSync(
      join(machine, "kvorum.yaml"),
      located(yaml, machine).replace("name: n1", `name: ${name}`) + own,
    );
    const words = located(start!.code.trim(), machine).split(" ").slice(1);
    processes.push(spawn(process.execPath, [MAIN, ...words], { cwd: machine, stdio: "ignore" }));
  }
});

afterAll(async () => {
  await Promise.all(
    processes.map(async (node) => {
      const gone = new Promise((done) => void node.once("exit", done));
      if (node.exitCode === null && node.kill("SIGKILL")) await gone;
    }),
  );
  rmSync(folder, { recursive: true, force: true });
});

async function untilReady(): Promise<void> {
  await expect.poll(() => type(use!.code), { interval: 500 }).toContain("3 of 3 nodes ready");
}

test("three machines found a cluster with TLS and a login", untilReady);

releaseTest("the starter runs on them as a user who is no admin, and outlasts a node", async () => {
  await untilReady();
  await type(use!.code + build!.code);
  const machine = join(folder, "server");
  mkdirSync(machine);
  renameSync(join(folder, "my-app"), join(machine, "my-app"));
  for (const file of ["ca.crt", "app.password"]) cpSync(join(folder, file), join(machine, file));
  await expect(
    type(serve!.code.replace("npm start", "kvorum keyspace create other"), machine),
  ).rejects.toThrow("admin");

  const PORT = String((await freePorts(1))[0]);
  const env = { ...ENV, HOST: "127.0.0.1", PORT };
  // In a process group of its own, so that a signal reaches the server below the shell and npm.
  const server = spawn("/bin/sh", shell(serve!.code), { cwd: machine, env, detached: true });
  const closed = once(server, "close");
  onTestFinished(async () => {
    if (server.exitCode === null) process.kill(-server.pid!);
    await closed;
  });
  let output = "";
  for (const stream of [server.stdout, server.stderr]) stream.on("data", (text) => (output += String(text)));
  await expect.poll(() => output).toContain("page: ");
  const site = `http://127.0.0.1:${PORT}`;
  expect([(await fetch(site)).status, (await fetch(`${site}/health`)).status]).toEqual([200, 200]);

  const page = connectPage<App>(`${site}/kvorum`, { token: () => "ada", transport: "http" });
  onTestFinished(() => page.close());
  const poll = page.polls.get("lunch", "results");
  poll.subscribe(() => undefined);
  await poll.call.vote("Ramen");
  await expect.poll(() => poll.present).toHaveLength(1);
  expect(output).not.toMatch(/error/i);
  processes[0]!.kill("SIGKILL");
  await poll.call.suggest("Soup");
  expect(await poll.read()).toMatchObject({ mine: "Ramen", options: { length: 4 } });
});

test("the unit for systemd starts the node as the page does", () => {
  const unit = readFileSync(join(ROOT, "deploy/systemd/kvorum.service"), "utf8");
  expect(unit).toContain(`ExecStart=${start!.code.trim()}\n`);
});
