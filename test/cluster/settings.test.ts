/** Settings and sizes on a real node, through the command line, HTTP and the Redis protocol. */
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import type { Node } from "../../src/node/node.ts";
import { TestClient } from "../../src/server/resp/client.testkit.ts";
import { type ServedNode, serveNode } from "../release/console/node.testkit.ts";

let node: ServedNode;
beforeAll(async () => void (node = await serveNode({ notifyKeyspaceEvents: "Kx" })));
afterAll(() => node.close());

async function kvorum(line: string): Promise<string> {
  const { run, out, err } = fakeProcess();
  return `${await run(...line.split(" "), "--url", node.url)} ${out()}${err()}`;
}

test("kvorum settings takes values as the options do, and names mistakes", async () => {
  expect(await kvorum("settings set placement.replaceAfter 2h")).toMatch(/^0 /);
  expect(await kvorum("settings")).toMatch(/placement.replaceAfter +2h +5min/);
  expect(await (await fetch(`${node.url}/v1/settings`)).json()).toContainEqual(
    expect.objectContaining({ name: "placement.replaceAfter", cluster: 7_200_000, text: "2h" }),
  );
  expect(await kvorum("settings set placement.movesPerNode 999")).toContain("from 0 to 256");
  expect(await kvorum("settings set placement.replaceAftr 1")).toContain("placement.replaceAfter?");
  expect(await kvorum("node maintenance n1 on")).toMatch(/^0 /);
  expect(await kvorum("status")).toMatch(/maintenance.*Set for all nodes.*placement.replaceAfter/s);
  await kvorum("node maintenance n1 off");
  expect(await kvorum("node list")).not.toContain("maintenance");
});

test("CONFIG SET notify-keyspace-events sets the cluster's value, and a reset restores the option", async () => {
  const listener = await TestClient.connect(node.server.addresses.resp!);
  onTestFinished(() => void listener.socket.destroy());
  await listener.call("SUBSCRIBE", "__keyevent@0__:set");
  await node.redis.pipeline(["CONFIG", "SET", "notify-keyspace-events", "EA"], ["SET", "k", "v"]);
  expect(await listener.read()).toEqual(["message", "__keyevent@0__:set", "k"]);
  expect(await kvorum("settings")).toMatch(/notifyKeyspaceEvents +AE +Kx/);
  await kvorum("settings reset notifyKeyspaceEvents");
  expect(await node.redis.call("CONFIG", "GET", "notify-keyspace-events")).toContain("xK");
});

test("the size of a shard counts its tables and the slots of its large values", async () => {
  const { state } = (node.server.node as Node).running!.storage;
  const flush = promisify((done: (error: Error | null) => void) => state.flush(done));
  const { group } = node.server.node.shards()[0]!;
  for (let round = 0; round < 2; round++) {
    await node.redis.call("SET", "large", randomBytes(1_000_000));
    await flush();
  }
  await node.redis.pipeline(...Array.from({ length: 1000 }, (_, i) => ["SET", `k${i}`, randomBytes(1000)]));
  await flush();
  // Makes LevelDB write its buffer to a table.
  state.reclaim();
  const megabytes = async (): Promise<number> => (await promisify(state.sizeOf.bind(state))(group))! / 1e6;
  // A slot may be a ninth larger than its value.
  await expect.poll(megabytes).toSatisfy((size: number) => size > 2 && size < 2.2);
});
