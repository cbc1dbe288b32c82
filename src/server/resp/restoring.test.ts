/** Commands over all keys, while a restore has closed a keyspace. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect, register } from "../../entries/client.ts";
import { Restores } from "../backup/cluster/restores.ts";
import { defaultOptions } from "../options/table.ts";
import { startServer } from "../start-server.ts";
import { memoryLog, TestClient } from "./client.testkit.ts";

const CLOSED = /closed until their restore is complete/;
/** The client repeats a call to closed keys until its deadline, and has to hear one refusal by then. */
const BRIEFLY = { timeout: 1000 };

test("a listing fails if it may reach closed keys, and they are neither swapped nor flushed", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "kvorum-restoring-"));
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
  const scan = async (pattern: string, cursor = "0"): Promise<string[]> => {
    const reply = await call(`SCAN ${cursor} MATCH ${pattern}`);
    if (typeof reply === "string") return [reply];
    const [next, keys] = reply as [string, string[]];
    return next === "0" ? keys : [...keys, ...(await scan(pattern, next))];
  };
  await new Promise((done) => node.admin({ type: "keyspace-create", spec: { name: "p", shards: 1 } }, done));
  await call("MSET k v p:k v");
  const restores = new Restores(node);

  await restores.close([{ keyspace: "p", prefix: "" }]);
  expect(await scan("k*")).toEqual(["k"]);
  for (const text of ["KEYS *", "KEYS ?:k", "KEYS p:*", "RANDOMKEY", "DBSIZE", "SWAPDB 0 1", "FLUSHDB"])
    expect(await call(text)).toMatch(CLOSED);
  expect(await scan("*")).toEqual(["k", expect.stringMatching(CLOSED)]);
  expect(await call("GET k")).toBe("v");
  await restores.open([{ keyspace: "p", prefix: "" }]);

  await restores.close([{ keyspace: "default", prefix: "" }]);
  expect(await call("KEYS *")).toMatch(CLOSED);
  expect(await call("KEYS p:*")).toEqual(["p:k"]);
  expect(await call("EVAL return(redis.call('get',KEYS[1])) 1 p:k")).toBe("v");
  await restores.open([{ keyspace: "default", prefix: "" }]);

  await call("MSET p:a:1 v p:b:1 v p:c:1 v");
  const typed = await connect(`kvorum://${server.addresses.resp!}`, { keyspaces: { p: register() } });
  onTestFinished(() => typed.close());
  const keyspace = typed.p;
  const listed = async (prefix: string): Promise<unknown> => (await keyspace.keyPage({ prefix })).keys;
  const page = (prefix: string): Promise<unknown> => keyspace.keyPage({ prefix, ...BRIEFLY });
  const expectClosed = (calls: Promise<unknown>[]): Promise<unknown> =>
    Promise.all(calls.map((each) => expect(each).rejects.toThrow(CLOSED)));
  for (const tenant of [{ prefix: "p:b:" }, { prefix: "p:", match: ["p:b:*"] }]) {
    await restores.close([{ keyspace: "p", ...tenant }]);
    for (const text of ["KEYS *", "KEYS p:*:1", "DBSIZE"]) expect(await call(text)).toMatch(CLOSED);
    expect([await scan("p:a*"), await call("KEYS p:c*")]).toEqual([["p:a:1"], ["p:c:1"]]);
    expect(await call("EVAL return(redis.call('keys','p:b*')) 1 p:k")).toMatch(/^-TRYAGAIN .* restore/);
    expect([await listed("a:"), await listed("c:")]).toEqual([["a:1"], ["c:1"]]);
    await expectClosed([page("b:"), keyspace.count(BRIEFLY)]);
    await restores.open([{ keyspace: "p", ...tenant }]);
  }

  await call("MSET p:served/{a/1} v p:served/{b/1} v");
  await restores.close([{ keyspace: "p", prefix: "p:", match: ["*:b/*"] }]);
  expect(await listed("served/{a/")).toEqual(["served/{a/1}"]);
  await expectClosed([page("served/{b/"), page("a:")]);
});
