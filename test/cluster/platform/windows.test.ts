/** The command line under the rules of Windows, imitated on Linux: see `windows-rules.testkit.mjs`. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { MAIN } from "../../runner/bundle.ts";
import { soakTest } from "../../soak.testkit.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { SHORT_LIVED } from "../cluster.testkit.ts";

const KVORUM = [...SHORT_LIVED, "--import", new URL("windows-rules.testkit.mjs", import.meta.url).href, MAIN];

let folder: string;
let port: number;
let program: { readonly child: ChildProcess; readonly ended: Promise<unknown[]>; said: string };

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-windows-"));
  port = (await freePorts(30))[0]!;
});

afterEach(async () => {
  program.child.kill("SIGKILL");
  await program.ended;
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

const settings = () => ({
  cwd: folder,
  env: { ...process.env, KVORUM_URL: `http://127.0.0.1:${port + 1}` },
});

/** Rejects unless it succeeds. */
const kvorum = async (...args: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, [...KVORUM, ...args], settings())).stdout;

const until = (check: () => void) => vi.waitFor(check, { timeout: WAIT_LIMIT_MS });

async function start(ready: RegExp, ...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [...KVORUM, ...args], settings());
  program = { child, ended: once(child, "close"), said: "" };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (program.said += text));
  await until(() => expect(program.said).toMatch(ready));
}

const startDev = () => start(/redis-cli -p/, "dev", "--nodes=1", `--base-port=${port}`);
const startServe = (ready: RegExp, ...args: string[]) =>
  start(
    ready,
    "serve",
    `--resp-port=${port}`,
    `--http-port=${port + 1}`,
    `--peer-port=${port + 2}`,
    "--data-dir=data",
    ...args,
  );

/** On a connection of its own. */
async function redis(command: string): Promise<string> {
  const socket = connect(port, "127.0.0.1");
  socket.write(`${command}\r\n`);
  const [reply] = await once(socket, "data").finally(() => socket.destroy());
  return String(reply);
}

const gracefulStops = (log: string): number => log.match(/"msg":"stopped"/g)?.length ?? 0;
const nodeLog = (): string => readFileSync(join(folder, ".kvorum/logs/n1.log"), "utf8");

it("runs a cluster that is paused, resumed, backed up, killed, restored and stopped", async () => {
  await startDev();

  // The second pause must not need a second resume.
  await kvorum("dev", "pause", "1", "1");
  let reply: string | null = null;
  const written = redis("SET a 1").then((text) => (reply = text));
  expect(await kvorum("dev", "status")).toMatch(/n1.*paused/);
  expect(reply).toBeNull();
  await kvorum("dev", "resume", "1");
  expect(await written).toBe("+OK\r\n");

  await kvorum("backup", "saved");
  await redis("DEL a");
  await kvorum("dev", "kill", "1");
  expect(gracefulStops(nodeLog())).toBe(0);
  await kvorum("dev", "restart", "1");
  await kvorum("restore", "saved");
  expect(await redis("GET a")).toBe("$1\r\n1\r\n");

  await kvorum("dev", "pause", "1");
  await kvorum("dev", "stop");
  expect(await program.ended).toEqual([0, null]);
  expect(gracefulStops(nodeLog())).toBe(1);
});

soakTest("ends a paused node gracefully when `kvorum dev` dies", async () => {
  await startDev();
  await kvorum("dev", "pause", "1");
  program.child.kill("SIGKILL");
  await until(() => expect(gracefulStops(nodeLog())).toBe(1));
});

it("stops the processes of one machine gracefully", async () => {
  await startServe(/all 2 processes are ready/, "--processes=2", "--process-port-stride=10");
  program.child.kill("SIGINT");
  expect(await program.ended).toEqual([0, null]);
  // Both nodes, and their supervisor.
  expect(gracefulStops(program.said)).toBe(3);
});

soakTest("stops the successor of a restarted node gracefully", async () => {
  await startServe(/"msg":"ready"/);
  await kvorum("node", "restart", "n1", "--force");
  await until(() => expect(program.said.match(/"msg":"ready"/g)).toHaveLength(2));
  program.child.kill("SIGINT");
  expect(await program.ended).toEqual([0, null]);
  expect(gracefulStops(program.said)).toBe(2);
});
