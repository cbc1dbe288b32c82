/**
 * Follows docs/guides/second-deploy.md with both starters, while tabs of Chromium make calls that set timers.
 * `--reporter=verbose` shows the longest wait for a call in each step.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { createNode } from "../../../src/entries/index.ts";
import { extent } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { launchChromium, watch } from "../console/chromium.testkit.ts";
import { blocksOf, ROOT } from "../scripts/readme.testkit.ts";
import { Balancer } from "./balancer.testkit.ts";
import { type Edit, editsOf, Project } from "./project.testkit.ts";

const GUIDE = readFileSync(join(ROOT, "docs/guides/second-deploy.md"), "utf8");
const [FEATURE, RELEASE, VERSION] = GUIDE.split("\n## ")
  .map(editsOf)
  .filter((edits) => edits.length > 0) as [Edit[], Edit[], Edit[]];
const blockOf = (kind: string): string =>
  blocksOf(GUIDE)
    .find(({ language }) => language === kind)!
    .code.trim();

test("the guide's changes fit the starter, one after the other", () => {
  const files = new Map<string, string>();
  for (const { file, before, after } of editsOf(GUIDE)) {
    const text = files.get(file) ?? readFileSync(join(ROOT, "starter", file), "utf8");
    expect(text).toContain(before);
    files.set(file, text.replace(before, after));
  }
});

/** Each vote is counted at once, and again by a timer with an argument. The view has all numbers of the poll. */
const COUNTING: readonly Edit[] = [
  ["{ context,", "{ context, servedContext,"],
  ["class Poll {", "class Poll { calls = 0; rings = 0; _ring(by: number): void { this.rings += by; }"],
  [
    "this.votes.set(",
    "servedContext().timers.set(`${++this.calls}`, { after: 2000, method: '_ring', args: [1] }); this.votes.set(",
  ],
  [
    "return {",
    "return { counts: Object.fromEntries(Object.entries(this).filter(([, value]) => typeof value === 'number')),",
  ],
].map(([before, after]) => ({ file: "server/poll.ts", before: before!, after: after! }));
const EXPOSING: Edit = {
  file: "page/poll.tsx",
  before: "export function",
  after: "Object.assign(globalThis, { app }); export function",
};
/** What the compiler asks for once the view's field is renamed. */
const FOLLOWING: readonly Edit[] = [
  { file: "page/poll.tsx", before: "...view, mine", after: "...view, choice: mine" },
  { file: "page/poll.tsx", before: "view.mine", after: "view.choice" },
  { file: "server/poll.test.ts", before: "view?.mine", after: "view?.choice" },
];
const GOING_BACK: readonly Edit[] = [
  ...VERSION.map(({ file, before, after }) => ({ file, before: after, after: before })),
  { file: "server/poll.ts", before: "release: RELEASE", after: `${blockOf("ts")} release: RELEASE` },
];

const STARTERS = {
  Vite: { flags: [], pages: "page/", output: ["dist"], start: ["dist/server/main.js"] },
  "Next.js": {
    flags: ["--next"],
    pages: "app/",
    output: [".next", "run.mjs"],
    start: ["run.mjs", "start", "--hostname", "127.0.0.1"],
  },
};
type Starter = keyof typeof STARTERS;
const ENV = { NODE_ENV: undefined, NEXT_TELEMETRY_DISABLED: "1", HOST: "127.0.0.1" };
/** Installing Next.js and building it three times take some minutes. */
const TIMEOUT_MS = 900_000;

/** Returns what applies changes to a new project, and resolves to the folder of its next build. */
async function builderOf(
  project: Project,
  starter: Starter,
): Promise<(edits: readonly Edit[]) => Promise<string>> {
  const { flags, pages, output } = STARTERS[starter];
  const install = ["install", "--no-audit", "--no-fund", "--prefer-offline"];
  await project.run("npm", [...install, await project.pack()]);
  await project.run("node_modules/.bin/kvorum", ["init", ...flags]);
  await project.run("npm", install);
  let count = 0;
  return async (edits) => {
    for (const { file, before, after } of edits) {
      const path = file.replace("page/", pages);
      const text = readFileSync(join(project.folder, path), "utf8");
      expect(text).toContain(before);
      project.write(path, text.replace(before, after));
    }
    await project.run("npm", ["run", "build"], ENV);
    const folder = join(project.folder, ".builds", String(++count));
    for (const path of [...output, "package.json"])
      cpSync(join(project.folder, path), join(folder, path), { recursive: true });
    return folder;
  };
}

interface Server {
  readonly port: number;
  health(): Promise<string>;
  stop(): Promise<unknown>;
}

async function startServer(starter: Starter, cwd: string, KVORUM_URL: string): Promise<Server> {
  const [port] = (await freePorts(1)) as [number];
  const env = { ...process.env, ...ENV, KVORUM_URL, PORT: String(port) };
  const child = spawn(process.execPath, STARTERS[starter].start, { cwd, env });
  const ended = once(child, "exit");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += String(text)));
  onTestFailed(() => console.error(cwd, output));
  onTestFinished(async () => void (child.kill("SIGKILL"), await ended));
  const health = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}/health/deploy`)).text();
  await expect.poll(health).toBe("ok");
  return { port, health, stop: () => (child.kill(), ended) };
}

/** Runs in a tab, and votes until it is told to stop. A failed call ends it. */
const TRAFFIC = `void (globalThis.traffic = (async () => {
  const { call } = app.polls.get(new URLSearchParams(location.search).get("poll"));
  globalThis.waits = [];
  for (globalThis.goesOn = true; goesOn; await new Promise((resolve) => setTimeout(resolve, 200))) {
    const start = performance.now();
    await call.vote("Pizza");
    waits.push(performance.now() - start);
  }
  return waits;
})())`;

class Tabs {
  readonly all: { readonly tab: Page; readonly poll: string; readonly faults: readonly string[] }[] = [];
  readonly events: string[] = [];
  readonly #votes = new Map<string, number>();

  async open(browser: Browser, port: number, poll: string): Promise<Page> {
    const tab = await browser.newPage();
    tab.setDefaultTimeout(WAIT_LIMIT_MS);
    this.all.push({ tab, poll, faults: watch(tab) });
    await tab.goto(`http://127.0.0.1:${port}/?poll=${poll}`);
    await tab.getByText("here now").waitFor();
    tab.on("load", () => this.events.push("reload"));
    tab.on("dialog", (dialog) => (this.events.push("dialog"), dialog.accept()));
    return tab;
  }

  addVotes(poll: string, count: number): void {
    this.#votes.set(poll, (this.#votes.get(poll) ?? 0) + count);
  }

  /** Resolves to the longest wait for a call, in milliseconds. */
  async voteDuring(step: () => Promise<unknown>): Promise<number> {
    for (const { tab } of this.all) await tab.evaluate(TRAFFIC);
    await step();
    let longest = 0;
    for (const { tab, poll } of this.all) {
      const waits = await tab.evaluate<number[]>("goesOn = false, traffic");
      this.addVotes(poll, waits.length);
      longest = Math.max(longest, ...waits);
    }
    await this.expectAllCounted();
    expect([...this.events, ...this.all.flatMap(({ faults }) => faults)]).toEqual([]);
    return Math.round(longest);
  }

  async expectAllCounted(): Promise<void> {
    for (const { tab, poll } of this.all) {
      const votes = this.#votes.get(poll);
      await expect.poll(() => countsOf(tab, poll)).toMatchObject({ calls: votes, rings: votes });
    }
  }
}

const countsOf = (tab: Page, poll: string): Promise<unknown> =>
  tab.evaluate(`app.polls.get("${poll}", "results").view?.counts`);

test
  .skipIf(lacks("chromium"))
  .for(extent<Starter[]>({ gate: [], release: ["Vite"], soak: ["Vite", "Next.js"] }))(
  "the starter for %s goes through deploys and rollbacks without a failed call, a needless reload or a stranded timer",
  { timeout: TIMEOUT_MS },
  async (starter, { annotate }) => {
    const project = new Project();
    onTestFinished(() => project.remove());
    const build = await builderOf(project, starter);
    const [first, second, third] = [
      await build([...COUNTING, EXPOSING]),
      await build(FEATURE),
      await build([...RELEASE, ...FOLLOWING]),
    ];
    const node = await createNode({ dataDir: join(project.folder, ".cluster"), respPort: 0 });
    onTestFinished(() => node.close());
    const [balancer, tabs, port] = [new Balancer(), new Tabs(), (await freePorts(1))[0]!];
    await once(balancer.server.listen(port, "127.0.0.1"), "listening");
    onTestFinished(() => balancer.server.close().closeAllConnections());
    const browser = await launchChromium();
    onTestFinished(() => browser.close());

    let servers: readonly Server[] = [];
    const start = (folder: string): Promise<Server> =>
      startServer(starter, folder, `kvorum://${node.addresses.resp}`);
    /** Stops the servers that are left out. */
    const switchTo = async (...next: Server[]): Promise<void> => {
      const old = servers.filter((server) => !next.includes(server));
      [servers, balancer.ports] = [next, next.map((server) => server.port)];
      await Promise.all(old.map((server) => server.stop()));
    };
    const roll = async (folder: string): Promise<void> => {
      for (let left = servers.length; left > 0; left--)
        await switchTo(...servers.slice(1), await start(folder));
    };
    const step = async (name: string, action: () => Promise<unknown>): Promise<unknown> =>
      annotate(`${name}: calls waited up to ${await tabs.voteDuring(action)} ms`);

    await switchTo(await start(first), await start(first));
    for (const poll of ["a", "b"]) await tabs.open(browser, port, poll);
    await step("a canary starts", async () => switchTo(...servers, await start(second)));
    balancer.ports = [servers[2]!.port];
    const late = await tabs.open(browser, port, "a");
    balancer.ports = [servers[0]!.port];
    await late.evaluate("app.reconnect(), app.polls.get('a', 'results').read()");
    await switchTo(...servers);
    await step("a new page calls a new method at an old server", async () => {
      await late.getByRole("button", { name: "Withdraw" }).click();
      await expect.poll(() => countsOf(late, "a")).toMatchObject({ withdrawals: 1 });
    });
    await step("the canary is withdrawn", () => switchTo(...servers.slice(0, 2)));
    await step("a rolling deploy", () => roll(second));
    await step("a rolling rollback", () => roll(first));
    await step("blue/green", async () => switchTo(await start(second), await start(second)));

    await switchTo(await start(third));
    for (const { tab, poll } of tabs.all) {
      await tab.getByRole("button", { name: "Tacos" }).click();
      tabs.addVotes(poll, 1);
    }
    await tabs.expectAllCounted();
    await expect.poll(() => tabs.events).toEqual(["reload", "reload", "reload"]);
    tabs.events.length = 0;
    // The rest concerns only the class, which the starters share.
    if (starter === "Next.js") return;

    const [migrating, migratingBack] = [await build(VERSION), await build(GOING_BACK)];
    await step("a new version", () => roll(migrating));
    expect(await countsOf(late, "a")).toMatchObject({ retractions: 1 });
    await roll(third);
    await expect.poll(() => servers[0]!.health()).toContain(blockOf("text"));
    await roll(migratingBack);
    await expect.poll(() => countsOf(late, "a")).toMatchObject({ withdrawals: 1 });
  },
);
