/** Opens the built site in Chromium, and checks what only a browser shows. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { launchChromium } from "../test/release/console/chromium.testkit.ts";
import { serve } from "./serve.mjs";

const TIMEOUT_MS = 60_000;
/** A phone, and both sides of each width at which the theme changes its layout. */
const WIDTHS = [360, 767, 768, 959, 960, 1279, 1280];

const { base } = JSON.parse(readFileSync(new URL("pages/site.json", import.meta.url), "utf8"));
const server = await serve(base, 0);
const [home] = server.resolvedUrls.local;
const browser = await launchChromium();
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  const thrown = [];
  page.on("pageerror", (error) => thrown.push(error.message));

  for (const [address, heading] of [
    ["course/", /replication/],
    ["course", /replication/],
    ["guides/", /manual/],
    ["no/such/page", /not found/i],
  ]) {
    await page.goto(home + address);
    await page.locator("h1", { hasText: heading }).waitFor();
  }

  await page.goto(`${home}course/raft.html`);
  await page.locator(".diagram svg").first().waitFor();
  const anchors = new Set(await page.locator(".header-anchor").allTextContents());
  assert.deepEqual([...anchors], ["\u200b"], "the anchors of headings have no visible text");

  await page.locator("iframe.lesson").first().scrollIntoViewIfNeeded();
  for (const theme of ["dark", "light"]) {
    await page.locator(".VPNavBarAppearance button").click();
    await page.frameLocator("iframe.lesson").first().locator(`html[data-theme=${theme}] .lesson`).waitFor();
  }

  for (const address of ["", "contents.html"]) {
    await page.goto(home + address);
    for (const width of WIDTHS) {
      await page.setViewportSize({ width, height: 800 });
      const needed = await page.evaluate("document.documentElement.scrollWidth");
      assert.ok(needed <= width, `/${address} needs ${needed} pixels in a window of ${width}`);
    }
  }

  // The search's functions reach the browser as text, so check-search.mjs cannot see them fail there.
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill("What is a keyspace?");
  await page.locator('.results li:first-child a[href$="glossary.html#keyspace"]').waitFor();
  assert.deepEqual(thrown, []);
  console.log("the site works in Chromium");
} finally {
  await browser.close();
  await server.close();
}
