/** The starter's server, on a node in this process. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { createNode } from "../../../src/entries/index.ts";
import { startServer } from "../../../starter/server/server.ts";

test("after a withdrawn canary, the starter fails only its deploy check, and both checks once it has stopped", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "kvorum-starter-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const node = await createNode({ dataDir });
  onTestFinished(() => node.close());
  const logged = vi.spyOn(console, "error").mockReturnValue();
  onTestFinished(() => logged.mockRestore());
  async function start() {
    const { http, stop } = await startServer(node, (_request, _response, next) => next());
    onTestFinished(() => void http.close());
    const checks = async (): Promise<number[]> => {
      if (!http.listening) await once(http.listen(0, "127.0.0.1"), "listening");
      const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}/health`;
      return [(await fetch(url)).status, (await fetch(`${url}/deploy`)).status];
    };
    const metrics = (token: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${(http.address() as AddressInfo).port}/metrics`, {
        headers: { authorization: `Bearer ${token}` },
      });
    return { checks, metrics, stop };
  }
  const earlier = await start();
  expect(await earlier.checks()).toEqual([200, 200]);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("METRICS_TOKEN", "");
  expect((await earlier.metrics("")).status).toBe(404);
  vi.stubEnv("METRICS_TOKEN", "secret");
  expect((await earlier.metrics("guess")).status).toBe(404);
  expect(await (await earlier.metrics("secret")).text()).toContain("kvorum_object_calls_waiting{");

  class Canary {
    tries = 0;
    touch(): void {
      this.tries++;
    }
  }
  const db = await node.connect({
    keyspaces: { polls: served(Canary, { version: 2, migrations: { 2: null } }) },
  });
  const canary = await db.polls.serve();
  await db.polls.get("a").call.touch();
  await canary.drain();
  db.close();

  for (const { checks, stop } of [await start(), earlier]) {
    await expect.poll(checks).toEqual([200, 503]);
    const stopped = stop({ delay: 1000 });
    // The load balancer is told while the server still answers.
    expect(await checks()).toEqual([503, 503]);
    await stopped;
    expect(await checks()).toEqual([503, 503]);
  }
});
