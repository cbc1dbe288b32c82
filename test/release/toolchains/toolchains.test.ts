/** Nothing that a page gets depends on the compiler of its server, or on the version of Node.js. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { beforeAll, expect, onTestFailed, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { createNode } from "../../../src/entries/index.ts";
import { connectPage } from "../../../src/entries/page.ts";
import { extent } from "../../extent.ts";
import { Project } from "../package/project.testkit.ts";
import type { App } from "./server/shop.ts";
import {
  esbuild,
  here,
  next,
  rolldown,
  swc,
  type Toolchain,
  tsc,
  tsx,
  writeApplication,
} from "./toolchains.testkit.ts";

const CHEAP: Record<string, Toolchain> = {
  tsc: tsc("es2022"),
  tsx,
  esbuild: esbuild("es2018"),
  SWC: swc("es2020"),
  Rolldown: rolldown,
};
const TOO_OLD = { tsc: tsc("es2017"), esbuild: esbuild("es2017"), SWC: swc("es5") };
/** Next.js is installed and built twice. */
const TIMEOUT_MS = 600_000;

beforeAll(async () => void (await promisify(execFile)(process.execPath, [here("install.mjs")])));

function newProject(): Project {
  const project = new Project();
  onTestFinished(() => project.remove());
  return project;
}

async function startNode(): Promise<string> {
  const [respPort] = (await freePorts(1)) as [number];
  const node = await createNode({ dataDir: `${newProject().folder}/data`, respPort });
  onTestFinished(() => node.close());
  return `kvorum://127.0.0.1:${respPort}`;
}

async function deploy(toolchain: Toolchain, edition: number, cluster: string) {
  const project = newProject();
  writeApplication(project, edition);
  const args = await toolchain(project);
  const port = String((await freePorts(1))[0]);
  const env = {
    NODE_ENV: "production",
    KVORUM_URL: cluster,
    PORT: port,
    NEXT_TELEMETRY_DISABLED: "1",
    NEXT_MANUAL_SIG_HANDLE: "true",
  };
  const child = spawn(process.execPath, args, { cwd: project.folder, env });
  const ended = once(child, "close");
  const stop = async (signal: NodeJS.Signals): Promise<void> => void (child.kill(signal), await ended);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += String(text)));
  onTestFinished(() => stop("SIGKILL"));
  onTestFailed(() => console.error(output));
  await expect.poll(() => output.includes("audit: ") || child.exitCode !== null).toBe(true);
  expect(output).toContain("audit: Unbalanced");
  const site = `http://127.0.0.1:${port}`;
  const page = connectPage<App>(`${site}/kvorum`, {
    transport: "http",
    token: "ada",
    release: String(edition),
  });
  onTestFinished(() => page.close());
  return { site, page, shop: page.shops.get("main"), stop, output: () => output };
}

type Server = Awaited<ReturnType<typeof deploy>>;

async function expectShop(
  { page, shop, output }: Server,
  view: NonNullable<Server["shop"]["view"]>,
): Promise<void> {
  await expect(shop.call.buy({ prices: [] })).rejects.toMatchObject({
    code: "empty",
    message: "The basket is empty.",
  });
  expect(await shop.read()).toStrictEqual(view);
  expect(Object.getOwnPropertyNames((await shop.read()).items[0])).toEqual(["prices", "total"]);
  expect(await page.shops.get("main", "mine").read()).toStrictEqual(view.items);
  const streamed = [];
  for await (const item of shop.call.replay()) streamed.push(item);
  expect(streamed).toStrictEqual(view.items);
  expect(output()).not.toContain("kvorum: ");
  await expect(shop.call.coupon()).rejects.toMatchObject({ code: "internal" });
  await expect.poll(output).toContain("An instance of Coupon cannot reach a page");
}

test.each(Object.entries(extent({ gate: CHEAP, soak: { ...CHEAP, "Next.js": next } })))(
  "an application built by %s behaves the same before and after a deploy",
  { timeout: TIMEOUT_MS },
  async (_, toolchain) => {
    const cluster = await startNode();
    const first = await deploy(toolchain, 1, cluster);
    const bought = { prices: [100, 250], total: 360 };
    expect(await first.shop.call.buy({ prices: [100, 250] })).toStrictEqual(bought);
    await first.shop.call.buy({ prices: [50], isRefund: true });
    await expectShop(first, { items: [bought, { prices: [50], total: -60 }], total: 300, migratedFrom: 0 });

    const second = await deploy(toolchain, 2, cluster);
    await Promise.all([second.shop.call.buy({ prices: [1] }), first.stop("SIGTERM")]);
    const items = [
      { ...bought, total: 370 },
      { prices: [50], total: -70 },
      { prices: [1], total: 21 },
    ];
    await expectShop(second, { items, total: 321, migratedFrom: 1 });
    if (toolchain !== next) return;
    expect(await (await fetch(second.site)).text()).toContain("totals: 370,-70,21");
  },
);

test.each(extent({ gate: [], soak: Object.entries(TOO_OLD) }))(
  "below ES2018, %s keeps getters and errors, and a stream fails with the cause",
  async (_, toolchain) => {
    const { shop, output } = await deploy(toolchain, 1, await startNode());
    expect(await shop.call.buy({ prices: [5], isRefund: true })).toStrictEqual({ prices: [5], total: -15 });
    await expect(shop.call.replay().next()).rejects.toMatchObject({ code: "internal" });
    await expect.poll(output).toContain("compile it for ES2018 or later");
  },
);
