import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { defaultOptions } from "../../options/table.ts";
import { startServer } from "../../start-server.ts";
import { memoryLog, TestClient } from "../client.testkit.ts";

test("SWAPDB and a flush inside MULTI reach all keys of a keyspace that was split", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "kvorum-split-"));
  const options = defaultOptions({ dataDir, respPort: 0, httpPort: 0, peerPort: 0 });
  const server = await startServer(options, memoryLog().log, "0.0.0-test");
  const { node } = server;
  await new Promise<void>((ready) => node.whenReady(ready));
  const client = await TestClient.connect(server.addresses.resp!);
  onTestFinished(async () => {
    await client.close();
    await server.close();
    rmSync(dataDir, { recursive: true });
  });
  const call = (text: string): Promise<unknown> => client.call(...text.split(" "));
  const keys = Array.from({ length: 40 }, (_, i) => `p:${i}`);
  const count = (): Promise<unknown> => call(`EXISTS ${keys.join(" ")}`);
  await new Promise((done) => node.admin({ type: "keyspace-create", spec: { name: "p" } }, done));
  await call(`MSET ${keys.join(" v ")} v`);
  await new Promise((done) => node.admin({ type: "keyspace-alter", name: "p", limits: {}, shards: 4 }, done));
  await expect
    .poll(() => node.keyspaces().some(({ shards, resharding }) => shards === 4 && resharding === undefined))
    .toBe(true);

  expect([await call("SWAPDB 0 1"), await count()]).toEqual(["+OK", 0]);
  expect([await call("SWAPDB 0 1"), await count()]).toEqual(["+OK", 40]);
  for (const text of ["MULTI", "FLUSHDB", "SET p:1 new"]) await call(text);
  expect(await call("EXEC")).toEqual(["+OK", "+OK"]);
  expect([await count(), await call("DBSIZE")]).toEqual([1, 1]);
});
