/** The pages prefer reduced motion, so the clock moves only when a test moves it. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { OwnReplication } from "../../../src/core/replication/replications.ts";
import { LESSONS } from "../../../src/sim/playground/lessons/lessons.ts";
import { encodeHistory } from "../../../src/sim/playground/link.ts";
import { extent } from "../../extent.ts";
import { accessibilityProblems, useBrowser } from "./browser.testkit.ts";
import { serveNode } from "./node.testkit.ts";

const open = useBrowser();
const folder = mkdtempSync(join(tmpdir(), "kvorum-playground-"));
let file: string;

beforeAll(() => {
  const printed = execFileSync(process.execPath, ["dist/cli/main.js", "playground", "--out", folder]);
  file = /file:\S+/.exec(String(printed))![0];
});
afterAll(() => rmSync(folder, { recursive: true }));

const freePlay = (protocol: OwnReplication): string =>
  `#history=${encodeHistory({ setup: { protocol, nodes: 3, seed: 1 }, actions: [] })}`;
const button = (page: Page, name: string | RegExp): Locator =>
  page.getByRole("button", { name, exact: true });
const seek = (page: Page, time: number): Promise<void> => page.getByRole("slider").fill(String(time));
const textOf = (page: Page, panel: string): Promise<string | null> =>
  page.locator(`section[aria-label="${panel}"]`).textContent();

async function press(page: Page, ...names: (string | RegExp)[]): Promise<void> {
  for (const name of names) await button(page, name).press("Enter");
}

/** A lesson's frame in the site, in windows of 390 × 844, 1280 × 620, 1366 × 650 and 1920 × 950 pixels. */
const FRAMES = [
  { width: 390, height: 778 },
  { width: 974, height: 554 },
  { width: 1060, height: 584 },
  { width: 1134, height: 798 },
];

/**
 * Plays a lesson, and lists what was cut off or covered at each step. Runs in the page, which spares a round trip
 * and a painted frame for each click.
 */
async function clickThrough(panel: HTMLElement): Promise<{ phase: string | undefined; hidden: string[] }> {
  const hidden: string[] = [];
  for (let clicks = 0; clicks < 100 && /act|watch/.test(panel.dataset["phase"]!); clicks++) {
    const drawing = document.querySelector("figure > svg") ? "figure > svg" : ".stage";
    const subject = innerWidth < innerHeight ? drawing : ".stage, figure > *";
    const next = panel.querySelector("li") ? "[aria-current=step] > p" : ".lesson fieldset";
    for (const part of document.querySelectorAll(`${subject}, ${next}, .onward`)) {
      const { left, top, right, bottom } = part.getBoundingClientRect();
      const corners = [
        document.elementFromPoint(left + 4, top + 4),
        document.elementFromPoint(right - 4, bottom - 4),
      ];
      if (!corners.every((corner) => part.contains(corner)))
        hidden.push(`click ${clicks}: ${part.outerHTML.slice(0, 40)}`);
    }
    panel.querySelector<HTMLElement>(".onward")!.click();
    await Promise.resolve();
  }
  return { phase: panel.dataset["phase"], hidden };
}

// The gate plays each lesson once, and takes the frames in turn. The soak plays each in all of them.
test.each(extent({ gate: [0], soak: [...FRAMES.keys()] }))(
  "every lesson plays from a file, with its subject and next step in sight (turn %i)",
  async (turn) => {
    const page = await open(`${file}#lesson=none`);
    await page.setViewportSize(FRAMES[turn]!);
    expect(await page.getByRole("alert").textContent()).toBe('There is no lesson "none".');
    await page.getByRole("link", { name: LESSONS[0]!.title }).click();
    await press(page, /^n3,/, "Crash", "Back to the lesson", "Find out");
    await page.emulateMedia({ reducedMotion: "no-preference" });
    // Now the step plays by itself, and the clock stops at its end.
    await page.locator(".onward").click();
    await page.locator("[data-phase=act] .outcome").first().waitFor();
    expect(await button(page, "Play").count()).toBe(1);
    await page.emulateMedia({ reducedMotion: "reduce" });
    const figures = new Set<string | null>();
    for (const [i, { title, steps }] of LESSONS.entries()) {
      const frame = FRAMES[(i + turn) % FRAMES.length]!;
      await page.setViewportSize(frame);
      await page.locator("h1", { hasText: title }).waitFor();
      const played = await page.locator(".lesson").evaluate(clickThrough);
      expect.soft(played, `${title}, ${frame.width} pixels wide`).toEqual({ phase: "done", hidden: [] });
      expect(await page.locator(".outcome").count(), `steps of ${title}`).toBe(steps);
      for (const figure of await page.locator("figure > svg").all())
        figures.add(await figure.getAttribute("class"));
      await page.locator(".onward").dispatchEvent("click");
    }
    expect(figures).toEqual(new Set(["ring", "tree"]));
    await page.getByRole("heading", { name: "Lessons" }).waitFor();
  },
);

test("each step waits to be read, a double click is one click, and Undo goes back step by step", async () => {
  const page = await open(`${file}#lesson=raft`);
  await page.setViewportSize(FRAMES[0]!);
  await page.emulateMedia({ reducedMotion: "no-preference" });
  const step = () => page.locator("[aria-current=step] > button").textContent();
  await press(page, "Find out", "Crash the leader");
  await button(page, "Watch").waitFor();
  expect([await step(), await button(page, "Play").count()]).toEqual(["2", 1]);
  await press(page, "Watch");
  await button(page, "Write").waitFor();

  await page.emulateMedia({ reducedMotion: "reduce" });
  const skip = "Skip to the result";
  await press(page, "Write", skip, skip, skip, "Restart n1");
  await button(page, skip).dblclick();
  await page.getByRole("heading", { name: "The answer" }).waitFor();
  for (const expected of ["6", "5", "4", "3", "2", "1"]) {
    await press(page, "Undo");
    expect(await step()).toBe(expected);
  }
  expect(await button(page, "Undo").getAttribute("aria-disabled")).toBe("true");
});

test("the nodes on the stage have the colours of their points on the ring", async () => {
  const page = await open(`${file}#lesson=consistent-hashing`);
  await press(page, "Find out");
  const fillOf = (shape: Locator): Promise<string> =>
    shape.first().evaluate((it) => getComputedStyle(it).fill);
  const names = ["n1", "n2", "n3"];
  const onStage = await Promise.all(
    names.map((name) => fillOf(button(page, new RegExp(`^${name},`)).locator(".body"))),
  );
  const onRing = await Promise.all(
    names.map((name) => fillOf(page.locator(".ring .owner", { hasText: name }))),
  );
  expect(onStage).toEqual(onRing);
  expect(new Set(onStage).size).toBe(3);
});

test("by keyboard on a phone: a one-way cut causes a stale read, which the checker shows and a link replays", async () => {
  const page = await open(file + freePlay("raft"), { phone: true, dark: true });
  await page.getByLabel("Protocol").selectOption("gossip");
  await press(page, "Start a new cluster");
  await page.getByRole("heading", { name: "Free play: gossip" }).waitFor();
  await press(page, /^n2,/, "Crash", /^n1,/, /^Link to n3/);
  await page.getByLabel("Direction").selectOption("n1 → n3");
  await press(page, "Cut");
  expect(await textOf(page, "Inspector")).toContain("n1 → n3 cut · n3 → n1 healthy");
  await page.getByLabel("Command").fill("SET n <u>ü</u>");
  await press(page, "Send");
  await seek(page, 100);
  await page.getByLabel("To node").selectOption("n3");
  await press(page, "GET n");
  await seek(page, 200);
  const seen = await textOf(page, "What clients saw");
  expect(seen).toMatch(/Not linearizable.*never promised here: in a gossip keyspace/);
  expect(await page.locator(".contradicts code").allTextContents()).toEqual([
    "SET n <u>ü</u> → OK",
    "GET n → (nil)",
  ]);
  expect(await accessibilityProblems(page)).toEqual([]);

  await page.waitForURL(/at=200&/);
  await page.reload();
  expect(await textOf(page, "What clients saw")).toBe(seen);
  await seek(page, 90);
  expect(await textOf(page, "What clients saw")).toContain("No guarantee of linearizability");
});

test("a node serves the playground; messages can be dropped, and time stepped and played", async () => {
  const node = await serveNode();
  onTestFinished(node.close);
  const page = await open(`${node.url}/playground${freePlay("raft")}`);
  await press(page, "SET x 1");

  await page.locator(".topic-client rect").click({ force: true });
  await press(page, "Drop", "SET x 2", "Step forward");
  const time = await page.getByRole("timer").textContent();
  await page.keyboard.press("ArrowRight");
  await page.keyboard.press("ArrowRight");
  expect(await page.getByRole("timer").textContent()).not.toBe(time);
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.press("ArrowLeft");
  expect(await page.getByRole("timer").textContent()).toBe(time);
  await seek(page, 40);
  expect(await page.locator(".timer").count()).toBe(2);

  await page.getByLabel("Speed").selectOption("1:1");
  await press(page, "Play");
  await page.locator(".entry.committed", { hasText: "SET x 2" }).nth(2).waitFor();
  expect(await textOf(page, "Replicas")).not.toContain("SET x 1");
  await page.getByRole("link", { name: "Console" }).click();
  expect(await page.getByRole("link", { name: "Playground", exact: true }).getAttribute("href")).toBe(
    "playground",
  );
});
