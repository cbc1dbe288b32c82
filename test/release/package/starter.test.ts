/** The tutorial, from the tarball to a production build on a cluster and on one server. It installs packages for a minute. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { createNode } from "../../../src/entries/index.ts";
import { extent } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { launchChromium, watch } from "../console/chromium.testkit.ts";
import { blocksOf, commandsOf, ROOT } from "../scripts/readme.testkit.ts";
import { editsOf, filesOf, Project } from "./project.testkit.ts";
import { openTab } from "./webdriver.testkit.ts";

const TUTORIAL = readFileSync(join(ROOT, "docs/start/tutorial.md"), "utf8");
const EDITS = editsOf(TUTORIAL);
const FILES = filesOf(TUTORIAL);
const COMMANDS = blocksOf(TUTORIAL).flatMap(({ language, code }) =>
  language === "sh" ? commandsOf(code) : [],
);

test("all code of the tutorial is in files that the starter lacks, or in changes", () => {
  expect(FILES).toHaveLength(blocksOf(TUTORIAL).filter(({ language }) => language.startsWith("ts")).length);
  expect(FILES.filter(({ file }) => existsSync(join(ROOT, "starter", file)))).toEqual([]);
});

test.each(EDITS)("the tutorial's change of $file fits the starter", ({ file, before }) => {
  expect(readFileSync(join(ROOT, "starter", file), "utf8")).toContain(before);
});

/** Runs a file, or npm with these arguments. Resolves when it serves. `stop` resolves to the exit code. */
async function start(cwd: string, program: string | readonly string[], variables: NodeJS.ProcessEnv) {
  const defaults = { NODE_ENV: undefined, KVORUM_URL: "", HOST: "127.0.0.1", CONSOLE_PORT: "0" };
  const options = { cwd, env: { ...process.env, ...defaults, ...variables } };
  const child =
    typeof program === "string"
      ? spawn(process.execPath, [program], options)
      : spawn("npm", program, options);
  const ended = once(child, "exit");
  const run = { output: "", stop: async () => (child.kill(), (await ended)[0] as number) };
  onTestFinished(async () => void (await run.stop()));
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text) => (run.output += String(text)));
  // `npm run production` installs and builds first.
  await expect.poll(() => run.output, { timeout: 4 * WAIT_LIMIT_MS }).toContain("page: ");
  return run;
}

const INSTALL = ["install", "--no-audit", "--no-fund", "--prefer-offline"];

async function installStarter() {
  const project = new Project();
  onTestFinished(() => project.remove());
  const folder = join(project.folder, "my-app");
  const npm = (...args: string[]) => project.run("npm", ["--prefix", folder, ...args]);
  const tarball = await project.pack();
  await project.run("npm", [...INSTALL, tarball]);
  await project.run("node_modules/.bin/kvorum", ["init", "my-app"]);
  for (const path of [tarball, join(project.folder, "node_modules")]) rmSync(path, { recursive: true });
  await npm(...INSTALL);
  return { project, folder, npm };
}

test
  .skipIf(lacks("chromium"))
  .each(extent<string[]>({ gate: [], release: ["a tarball"], soak: ["a tarball"] }))(
  "a project from %s runs, reloads, resets, passes its test, and goes to a cluster and to one server",
  { timeout: 900_000 },
  async () => {
    const { project, folder, npm } = await installStarter();
    const edit = ({ file, before, after }: (typeof EDITS)[number]): void =>
      writeFileSync(join(folder, file), readFileSync(join(folder, file), "utf8").replace(before, after));

    const PORT = String((await freePorts(1))[0]);
    const dev = await start(folder, "dev.mjs", { PORT });
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const [ada, bob] = [await browser.newPage(), await browser.newPage()];
    const faults = [ada, bob].map(watch);
    const button = (tab: typeof ada, name: string) => tab.getByRole("button", { name });
    for (const tab of [ada, bob]) {
      tab.setDefaultTimeout(WAIT_LIMIT_MS);
      await tab.goto(`http://127.0.0.1:${PORT}`);
    }
    await ada.getByText("2 here now").waitFor();
    await button(ada, "Ramen").click();
    await button(bob, "Ramen 1").click();

    const admin = await browser.newPage();
    admin.setDefaultTimeout(WAIT_LIMIT_MS);
    const consoleUrl = /console: (\S+)/.exec(dev.output)![1]!;
    await admin.goto(consoleUrl);
    await admin.getByText("lunch").click();
    await admin.getByText("Ramen").first().waitFor();

    await ada.getByLabel("Another option").fill("Soup");
    edit({ file: "server/poll.ts", before: "class Poll", after: "clas Poll" });
    await expect.poll(() => dev.output).toContain("clas Poll");
    edit({ file: "server/poll.ts", before: "clas Poll", after: "class Poll" });
    for (const { file, code } of FILES) writeFileSync(join(folder, file), code);
    EDITS.forEach(edit);
    await expect.poll(() => dev.output).toContain("reloaded the server");
    const post = async (tab: typeof ada, text: string): Promise<void> => {
      await tab.getByLabel("Comment").fill(text);
      await button(tab, "Post").click();
    };
    const refusalOf = async (text: string): Promise<string> => {
      const shown = bob
        .waitForEvent("dialog")
        .then((dialog) => dialog.dismiss().then(() => dialog.message()));
      await post(bob, text);
      return shown;
    };
    for (const text of ["Hungry", "Very hungry", "Starving"]) {
      await post(bob, text);
      await ada.getByText(text, { exact: true }).waitFor();
    }
    expect(await refusalOf(" ")).toMatch(/too small/i);
    expect(await refusalOf("Fainting")).toBe("Please wait a minute.");
    await admin.goto(`${consoleUrl}?keyspace=comments`);
    await admin.getByText("lunch").first().click();
    await admin.getByText("Starving").first().waitFor();
    await admin.close();
    await button(ada, "Ramen 2").waitFor();
    expect(await ada.getByLabel("Another option").inputValue()).toBe("Soup");
    await npm("run", "reset");
    await button(ada, "Ramen 0").waitFor();
    expect((await fetch(consoleUrl)).status).toBe(200);
    // Vite's client would reload these pages from whichever server has the port next.
    for (const tab of [ada, bob]) await tab.goto("about:blank");
    expect(await dev.stop()).toBe(0);

    await npm("test");
    await npm("run", "build");
    const node = await createNode({ dataDir: join(project.folder, "cluster"), respPort: 0 });
    onTestFinished(() => node.close());
    const produce = () =>
      start(folder, "dist/server/main.js", { PORT, KVORUM_URL: `kvorum://${node.addresses.resp}` });
    const first = await produce();
    await ada.goto(`http://127.0.0.1:${PORT}`);
    await button(ada, "Ramen 0").waitFor();
    expect(await first.stop()).toBe(0);
    await button(ada, "Tacos").click();
    await ada.getByText("Offline, with 1 waiting").waitFor();
    const second = await produce();
    await button(ada, "Tacos 1").waitFor();

    await second.stop();
    edit({ file: "release.ts", before: '"1"', after: '"2"' });
    await npm("run", "build");
    await npm("ci", "--omit=dev", ...INSTALL.slice(1));
    await expect(npm("start")).rejects.toThrow("Error: Set KVORUM_URL");
    const [, third] = await Promise.all([ada.waitForEvent("load"), produce()]);
    await button(ada, "Tacos 1").waitFor();
    await third.stop();

    const CONSOLE_PORT = String((await freePorts(1))[0]);
    expect(COMMANDS).toContain("npm run production");
    const alone = await start(folder, ["run", "production"], { PORT, CONSOLE_PORT, NODE_ENV: "production" });
    await button(ada, "Tacos 0").waitFor();
    await post(ada, "Kept");
    await ada.getByText("Kept").waitFor();
    expect(alone.output).toContain(`console: http://127.0.0.1:${CONSOLE_PORT},`);
    expect((await fetch(`http://127.0.0.1:${CONSOLE_PORT}/v1/keyspaces`)).status).toBe(401);
    for (const path of ["production", "admin.password"])
      expect(statSync(join(folder, ".kvorum", path)).mode & 0o077).toBe(0);
    const backup = COMMANDS.at(-1)!.replace("7401", CONSOLE_PORT);
    expect((await project.run("sh", ["-ec", `cd my-app; ${backup}`])).stdout).toMatch(/^backup /);
    expect(await alone.stop()).toBe(0);
    await start(folder, ["start"], { PORT });
    await bob.goto(`http://127.0.0.1:${PORT}`);
    await bob.getByText("Kept").waitFor();
    expect(faults.flat().filter((fault) => !fault.startsWith("foreign request: blob:"))).toEqual([]);
  },
);

// CI does not install these browsers, so only the soak may ask for them.
for (const page of extent({ gate: [], soak: ["the starter's page"] }))
  test.skipIf(lacks("firefox", "geckodriver", "WebKitWebDriver", "xvfb-run"))(
    `in Firefox and WebKit, ${page} is live, outlasts an outage, and sends the calls of an earlier one`,
    async () => {
      const { project, folder, npm } = await installStarter();
      await npm("run", "build");
      const tabs = [
        await openTab("Firefox", join(project.folder, "firefox")),
        await openTab("WebKit", join(project.folder, "webkit")),
      ];
      const PORT = String((await freePorts(1))[0]);
      const url = `http://127.0.0.1:${PORT}`;
      const serve = () => start(folder, "dist/server/main.js", { PORT });
      const bothShow = (text: string) =>
        Promise.all(tabs.map((tab) => expect.poll(() => tab.text()).toContain(text)));
      let server = await serve();
      for (const tab of tabs) await tab.goto(url);
      await bothShow("2 here now");
      for (const tab of tabs) await tab.click("Ramen");
      await bothShow("Ramen 2");

      for (const [option, leaves] of [
        ["Tacos", false],
        ["Ramen", true],
      ] as const) {
        expect(await server.stop()).toBe(0);
        await bothShow("Offline, with 0 waiting");
        for (const tab of tabs) await tab.click(option);
        await bothShow("Offline, with 1 waiting");
        if (leaves) for (const tab of tabs) await tab.leave();
        server = await serve();
        if (leaves) for (const tab of tabs) await tab.goto(url);
        await bothShow(`${option} 2`);
      }
    },
  );
