/** `kvorum dev` with real nodes. The tests share the cluster, and follow each other. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { SHORT_LIVED } from "../../cluster/cluster.testkit.ts";
import { MAIN } from "../../runner/bundle.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { accessibilityProblems, DESKTOP, unlock, useBrowser } from "./browser.testkit.ts";

const PATIENTLY = { timeout: WAIT_LIMIT_MS, interval: 250 };
const PASSWORD = "correct horse battery";
const open = useBrowser();
const directory = mkdtempSync(join(tmpdir(), "kvorum-break-"));
let dev: ChildProcess;
let ended: Promise<unknown>;
let firstNode: string;
let gateway: string;

beforeAll(async () => {
  const base = (await freePorts(24))[0]!;
  const args = [
    ...SHORT_LIVED,
    MAIN,
    "dev",
    "--dir",
    join(directory, "cluster"),
    "--base-port",
    String(base),
  ];
  // By the channel it notices when this process is killed.
  dev = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit", "ipc"] });
  ended = once(dev, "exit");
  let printed = "";
  dev.stdout!.on("data", (chunk: Buffer) => (printed += chunk.toString()));
  await vi.waitFor(() => expect(printed).toContain("/#/break"), PATIENTLY);
  firstNode = `http://127.0.0.1:${base + 1}`;
  gateway = /(http:\S+)\/#\/break/.exec(printed)![1]!;
});

afterAll(async () => {
  dev.kill("SIGTERM");
  await ended;
  rmSync(directory, { recursive: true, force: true });
});

async function post(path: string, body: object, headers: Record<string, string> = {}): Promise<number> {
  const response = await fetch(gateway + path, {
    method: "POST",
    headers: { "content-type": "application/json", connection: "close", ...headers },
    body: JSON.stringify(body),
  });
  await response.text();
  return response.status;
}

const text = async (url: string): Promise<string> => (await fetch(url)).text();
const as = (user: string): Record<string, string> => ({
  authorization: `Basic ${btoa(`${user}:${PASSWORD}`)}`,
});

test("the node that served the page is cut off, paused, killed and brought back by clicks", async () => {
  const page = await open(`${firstNode}/#/break`);
  const press = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
  const writesSee = (node: string, outcome: RegExp): Promise<void> =>
    page
      .getByRole("row")
      .filter({ hasText: `${node} writes` })
      .locator(".badge", { hasText: outcome })
      .waitFor();
  await writesSee("n1", /^(ok|slow)$/);
  expect(page.url()).toBe(`${gateway}/#/break`);
  await unlock(page);

  await press("Cut off n1");
  await page.getByText("n1 is unreachable.").waitFor();
  await writesSee("n1", /^(no-leader|timeout|unknown)$/);
  await expect.poll(() => text(`${firstNode}/v1/cluster/problems`), PATIENTLY).toContain("no-majority");
  await press("Heal n1");
  await writesSee("n1", /^(ok|slow)$/);

  await press("Pause n1");
  await writesSee("n1", /no answer in time/);
  await press("Resume n1");

  await press("Kill n1");
  await writesSee("n1", /connection refused/);
  await page.reload();
  await writesSee("n2", /^(ok|slow)$/);
  await expect.poll(() => text(`${gateway}/v1/cluster/events`), PATIENTLY).toContain("lost contact with n1");
  const cause = page.locator("details", { has: page.getByText(/^n1 (went down|was cut off)\.$/) }).first();
  await cause.locator("summary").click();
  await cause
    .getByText(/lost contact with n1/)
    .first()
    .waitFor();
  expect(await accessibilityProblems(page)).toEqual([]);
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await page
    .getByRole("table", { name: "Under-replicated shards" })
    .getByText("n1 unreachable")
    .first()
    .waitFor();
  await page.goBack();
  await press("Start n1");
  await page.getByLabel("State of n1").getByText("running").waitFor();
  await writesSee("n1", /^(ok|slow)$/);
  await expect.poll(() => text(`${gateway}/v1/keyspaces/default/keys`), PATIENTLY).toContain('"keys":[]');
});

test("foreign pages, locked consoles and wrong names cannot inject faults", async () => {
  const kill = { action: "kill", node: "n2" };
  expect(await post("/v1/dev/faults", kill, { origin: "https://app.example" })).toBe(403);
  expect(await post("/v1/dev/faults", kill, { "kvorum-console": "none" })).toBe(403);
  expect(await post("/v1/dev/faults", { ...kill, node: "n9" })).toBe(400);
  expect(await post("/v1/dev/probes", { keyspace: "a/b" })).toBe(400);
  expect(await text(`${gateway}/v1/dev/processes`)).not.toContain("died");
});

test("only administrators are let in", async () => {
  for (const [name, role] of [
    ["root", "admin"],
    ["ann", "write"],
  ]) {
    const user = { type: "user-put", name, password: PASSWORD, grants: [{ keyspace: "*", role }] };
    // Polled: the tests before have killed nodes, and a new user reaches the others a moment later.
    await expect.poll(() => post("/v1/admin", user, as("root")), PATIENTLY).toBe(200);
  }
  const probe = { keyspace: "default" };
  await expect.poll(() => post("/v1/dev/probes", probe, as("ann")), PATIENTLY).toBe(403);
});

test("a logout at a node or at the port of `kvorum dev` ends the login at the other", async () => {
  const page = await open(`${firstNode}/#/locks`);
  const logOut = page.getByRole("button", { name: "Log out root" });
  const form = page.getByRole("heading", { name: "Log in" });
  for (const [stays, leaves] of [
    [firstNode, gateway],
    [gateway, firstNode],
  ]) {
    for (const url of [stays, leaves]) {
      await page.goto(`${url}/#/locks`);
      await page.getByLabel("User").fill("root");
      await page.getByLabel("Password").fill(PASSWORD);
      await page.keyboard.press("Enter");
      await logOut.waitFor();
    }
    const { y, height } = (await logOut.boundingBox())!;
    expect(y + height).toBeLessThanOrEqual(DESKTOP.height);
    await logOut.click();
    await form.waitFor();
    await page.goto(`${stays}/#/locks`);
    await form.waitFor();
  }
});

test("logins are checked also while no node runs", async () => {
  expect(await post("/v1/dev/faults", { action: "kill", node: "all" }, as("root"))).toBe(200);
  const restart = { action: "restart", node: "n1" };
  expect(await post("/v1/dev/faults", restart)).toBe(401);
  expect(await post("/v1/dev/faults", restart, as("root"))).toBe(200);
});
