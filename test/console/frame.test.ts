import { expect, onTestFinished, test } from "vitest";
import { accessibilityProblems, unlock, useBrowser } from "./browser.testkit.ts";
import { serveNode } from "./node.testkit.ts";

const open = useBrowser();

test("the console opens, and is unlocked", async () => {
  const node = await serveNode();
  onTestFinished(node.close);
  const page = await open(`${node.url}/#/nowhere`);
  await unlock(page);
  expect(await accessibilityProblems(page)).toEqual([]);
});
