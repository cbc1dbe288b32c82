/**
 * A real browser for the tests of one file. A test fails if a page throws, violates its policy or asks another
 * origin.
 */
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { afterAll, expect, onTestFinished, TestRunner } from "vitest";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { launchChromium, watch } from "./chromium.testkit.ts";

/** Shorter while one writes a test, so that a wrong locator fails soon. */
const TIMEOUT_MS = Number(process.env["KVORUM_BROWSER_TIMEOUT"] ?? WAIT_LIMIT_MS);

export const PHONE = { width: 390, height: 844 };
export const DESKTOP = { width: 1280, height: 800 };

interface Visit {
  readonly phone?: boolean;
  readonly dark?: boolean;
}

/** Call at the top of a file. The result opens a page until the test ends, or skips the test if there is no browser. */
export function useBrowser(): (url: string, visit?: Visit) => Promise<Page> {
  let browser: Promise<Browser> | undefined;
  afterAll(async () => (await browser)?.close());
  return async (url, { phone = false, dark = false } = {}) => {
    if (lacks("chromium")) return TestRunner.getCurrentTest()!.context.skip();
    browser ??= launchChromium();
    const page = await (
      await browser
    ).newPage({
      viewport: phone ? PHONE : DESKTOP,
      hasTouch: phone,
      colorScheme: dark ? "dark" : "light",
      reducedMotion: "reduce",
    });
    page.setDefaultTimeout(TIMEOUT_MS);
    // A stalled machine must not look like a node that is gone.
    await page.addInitScript((ms) => {
      AbortSignal.timeout = AbortSignal.timeout.bind(AbortSignal, ms);
    }, WAIT_LIMIT_MS);
    const faults = watch(page);
    onTestFinished(async () => {
      await page.close();
      expect(faults).toEqual([]);
    });
    await page.goto(url, { timeout: WAIT_LIMIT_MS });
    return page;
  };
}

/** What axe finds wrong with the page as it is now, and whether it is wider than the window. */
export async function accessibilityProblems(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>(
    // For some seconds, an announcement of react-aria refers to a button that may be gone.
    `axe.run({ exclude: ["[data-live-announcer]"] }, { resultTypes: ["violations"], preload: false })`,
  );
  const tooWide = await page.evaluate(() => document.documentElement.scrollWidth > innerWidth);
  return violations
    .flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`))
    .concat(tooWide ? ["the page scrolls sideways"] : []);
}

/** Allows writes as a visitor does. */
export async function unlock(page: Page): Promise<void> {
  await page.getByRole("banner").getByRole("button", { name: "Unlock" }).click();
  await page.getByRole("button", { name: "Allow writes" }).click();
  await page.getByRole("banner").getByText("Writes allowed").waitFor();
}
