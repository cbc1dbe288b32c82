/**
 * `kvorum init --next`, from the tarball through edits to a production build. It installs Next.js, so only the soak
 * runs it.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { extent } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { launchChromium } from "../console/chromium.testkit.ts";
import { Project } from "./project.testkit.ts";

const ENV = { NODE_ENV: undefined, KVORUM_URL: "", NEXT_TELEMETRY_DISABLED: "1" };
/** Installing, compiling and building take about two minutes together. */
const TIMEOUT_MS = 600_000;

async function run(cwd: string, command: string, port: number) {
  const args = ["run.mjs", command, "--hostname", "127.0.0.1", "--port", String(port)];
  const child = spawn(process.execPath, args, { cwd, env: { ...process.env, ...ENV } });
  const ended = once(child, "exit");
  const next = { output: "", stop: async () => (child.kill(), (await ended)[0] as number) };
  onTestFinished(async () => void (await next.stop()));
  onTestFailed(() => console.error(next.output));
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text) => (next.output += String(text)));
  await expect.poll(() => next.output).toContain("serving polls");
  return next;
}

test
  .skipIf(lacks("chromium"))
  .each(extent<string[]>({ gate: [], release: ["a tarball"], soak: ["a tarball"] }))(
  "a project of Next.js from %s follows edits, builds without a cluster, and serves once",
  { timeout: TIMEOUT_MS },
  async () => {
    const project = new Project();
    onTestFinished(() => project.remove());
    const edit = (file: string, before: string, after: string): void =>
      project.write(file, readFileSync(join(project.folder, file), "utf8").replace(before, after));
    const install = ["install", "--no-audit", "--no-fund", "--prefer-offline"];
    await project.run("npm", [...install, await project.pack()]);
    await project.run("node_modules/.bin/kvorum", ["init", "--next"]);
    await project.run("npm", install);
    edit(
      "server/kvorum.ts",
      "await db.polls.serve({ name: serverName, namesInMetrics: true })",
      `await db.polls.serve({ name: serverName, namesInMetrics: true }).finally(() => console.log("serving polls"))`,
    );

    const [port] = (await freePorts(1)) as [number];
    const url = `http://127.0.0.1:${port}`;
    const dev = await run(project.folder, "dev", port);
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const tab = await browser.newPage();
    tab.setDefaultTimeout(WAIT_LIMIT_MS);
    const vote = async (option: string): Promise<void> => {
      await tab.getByText("here now").waitFor();
      await tab.getByRole("button", { name: option }).click();
      await tab.getByRole("button", { name: `${option} 1` }).waitFor();
    };
    await tab.goto(url);
    await vote("Ramen");

    edit("server/poll.ts", "this.options.push(option)", "this.options.push(`Edited ${option}`)");
    edit("server/poll.ts", "mine: this", `edition: "second-edition", mine: this`);
    await expect.poll(async () => (await tab.request.get(url)).text()).toContain("second-edition");
    for (const poll of ["lunch", "a", "b", "c"]) {
      if (poll !== "lunch") await tab.goto(`${url}/?poll=${poll}`);
      await tab.getByText("here now").waitFor();
      await tab.getByRole("textbox").fill("soup");
      await tab.getByRole("button", { name: "Suggest" }).click();
      await tab.getByRole("button", { name: "Edited soup" }).waitFor();
    }
    await tab.goto("about:blank");
    await dev.stop();

    await project.run("npm", ["run", "build"], ENV);
    const production = await run(project.folder, "start", port);
    await tab.goto(url);
    await vote("Tacos");
    expect(await (await tab.request.get(url)).text()).toMatch(/aria-pressed="true">Tacos/);
    expect(await production.stop()).toBe(0);
    expect(production.output.match(/serving polls|kvorum: /g)).toEqual(["serving polls"]);
  },
);
