/** Firefox and WebKit as Debian ships them. Playwright drives only its own builds of these, so this speaks WebDriver. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { expect, onTestFinished } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { pathOf } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

export interface Tab {
  goto(url: string): Promise<unknown>;
  /** What the page shows, in one line. */
  text(): Promise<string>;
  click(button: string): Promise<unknown>;
  /** Waits until the page no longer asks its visitor to stay, and leaves it. */
  leave(): Promise<unknown>;
}

/** Firefox's own services would otherwise reach out to the internet. */
const LOOPBACK_ONLY = { "network.proxy.type": 0, "network.dns.disabled": true, "network.trr.mode": 5 };

/** The browser keeps its files in the new folder `home`, and ends with the test. */
export async function openTab(browser: "Firefox" | "WebKit", home: string): Promise<Tab> {
  const [port, socketPort] = await freePorts(2);
  const isFirefox = browser === "Firefox";
  const [program, ...args] = isFirefox
    ? [pathOf("geckodriver"), `--websocket-port=${socketPort}`]
    : [pathOf("xvfb-run"), "--auto-servernum", pathOf("WebKitWebDriver")];
  mkdirSync(home);
  const env = { PATH: process.env["PATH"], HOME: home, TMPDIR: home, WEBKIT_DISABLE_COMPOSITING_MODE: "1" };
  const driver = spawn(program!, [...args, `--port=${port}`], { env, detached: true, stdio: "ignore" });
  const ended = once(driver, "exit");
  onTestFinished(async () => {
    process.kill(-driver.pid!);
    await ended;
  });

  async function request<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      method,
      signal: AbortSignal.timeout(WAIT_LIMIT_MS),
      ...(body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
    });
    const { value } = (await response.json()) as { value: T };
    if (!response.ok) throw new Error(`${browser} refuses ${path}: ${JSON.stringify(value)}`);
    return value;
  }

  await expect.poll(() => request("GET", "/status")).toMatchObject({ ready: true });
  const alwaysMatch = isFirefox
    ? { "moz:firefoxOptions": { binary: pathOf("firefox"), args: ["-headless"], prefs: LOOPBACK_ONLY } }
    : {};
  const { sessionId } = await request<{ sessionId: string }>("POST", "/session", {
    capabilities: { alwaysMatch },
  });
  onTestFinished(async () => void (await request("DELETE", `/session/${sessionId}`)));
  const command = <T>(path: string, body: object): Promise<T> =>
    request("POST", `/session/${sessionId}/${path}`, body);
  return {
    goto: (url) => command("url", { url }),
    text: () =>
      command("execute/sync", { script: 'return document.body.innerText.replace(/\\s+/g, " ")', args: [] }),
    async leave() {
      const script = 'return dispatchEvent(new Event("beforeunload", { cancelable: true }))';
      await expect.poll(() => command("execute/sync", { script, args: [] })).toBe(true);
      return command("url", { url: "about:blank" });
    },
    async click(button) {
      const found = await command<object>("element", {
        using: "xpath",
        value: `//button[contains(., "${button}")]`,
      });
      return command(`element/${Object.values(found)[0]}/click`, {});
    },
  };
}
