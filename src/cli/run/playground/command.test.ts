import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../shared/context.testkit.ts";

test("serves the page, which is under 730 KB compressed, until a signal", async () => {
  const { run, printed, signal } = fakeProcess();
  const ended = run("playground", "--port", "0");
  const [url, port] = await printed(/http:\/\/127\.0\.0\.1:(\d+)\//);
  const get = (path: string): Promise<Response> => fetch(url + path, { headers: { connection: "close" } });
  const page = await (await get("")).text();
  expect(page.slice(0, 500)).toMatch(/default-src 'none'; script-src 'sha256-\S+'; style-src 'sha256-\S+';/);
  // A whole node and 23 lessons take 700 KB; the zlib of each Node.js differs a little.
  expect(gzipSync(page).length).toBeLessThan(730_000);
  expect((await get("other")).status).toBe(404);

  const second = fakeProcess();
  expect(await second.run("playground", "--port", port!)).toBe(1);
  expect(second.err()).toMatch(/in use[^]*--port/);
  signal("SIGINT");
  expect(await ended).toBe(0);
});

test("--out replaces an earlier playground, but no other page", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-playground-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { run, err } = fakeProcess();
  const write = (): Promise<number> => run("playground", "--out", join(folder, "my site"));
  expect([await write(), await write()]).toEqual([0, 0]);
  const file = join(folder, "my site/index.html");
  writeFileSync(file, "mine");
  expect(await write()).toBe(1);
  expect(err()).toContain("exists and is not a playground");
  expect(readFileSync(file, "utf8")).toBe("mine");
});

test.each(["web", "70000", "1.5"])("refuses the port %s", async (port) => {
  const { run, err } = fakeProcess();
  expect(await run("playground", "--port", port)).toBe(2);
  expect(err()).toContain("is not a port");
});
