import resolver from "node:dns";
import dns from "node:dns/promises";
import { Command } from "commander";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { nodeId } from "../../../core/ids.ts";
import { fakeNode, fakeStatus } from "../../../server/http/fake-node.testkit.ts";
import { cleanUp, http, resp } from "../../program.testkit.ts";
import { fakeProcess } from "../context.testkit.ts";
import { clusterView } from "./cluster-status.ts";
import { reachNode } from "./http-client.ts";
import { forgetRemote, resolveRemote } from "./login.ts";
import { reachable } from "./published-ports.ts";

afterEach(cleanUp);

const portOf = (address: string): number => Number(address.split(":")[1]);

/** Two nodes that advertise a host which seems not to resolve. Only the first has published its port for Redis clients. */
async function containers(behindResp = fakeStatus()) {
  const lookup = vi.spyOn(dns, "lookup").mockRejectedValue(new Error("unknown host"));
  onTestFinished(() => lookup.mockRestore());
  const status = JSON.stringify(behindResp);
  const bulk = `$${Buffer.byteLength(status)}\r\n${status}\r\n`;
  const redis = await resp(bulk, bulk, "+OK\r\n");
  const fakes = [fakeNode(), fakeNode({ id: nodeId(2), name: "n2" })];
  const urls = await Promise.all(fakes.map(http));
  const inside = (address: string): string => `127.0.0.2:${portOf(address) - 10}`;
  const nodes = urls.map((url, at) => ({
    ...fakeStatus().nodes[at]!,
    http: inside(url),
    resp: at === 0 ? inside(redis.address) : "",
  }));
  for (const fake of fakes) fake.state = { ...fake.state, nodes };
  const { run, context } = fakeProcess({ env: { KVORUM_URL: `http://${urls.join(",")}` } });
  await resolveRemote(new Command().option("--url <url>").option("--password-file <file>"), context);
  onTestFinished(forgetRemote);
  return { redis, urls, nodes, run, fakes };
}

test("a command reaches the node's other port where it is published", async () => {
  const { run, redis } = await containers();
  expect(await run("set", "k", "v")).toBe(0);
  expect(redis.received()).toContain("set");
});

test("a published port for Redis clients gets no HTTP request", async () => {
  const { urls } = await containers();
  const redis = await resp("+PONG\r\n");
  const { run } = fakeProcess({ env: { KVORUM_URL: `${urls[0]},${redis.address}` } });
  expect(await run("keyspace", "list")).toBe(0);
  expect(redis.received()).toMatch(/^PING[^]*STATUS/);
});

test("the other nodes are reached where they are published", async () => {
  const { urls } = await containers();
  const view = await clusterView([`http://${urls[0]}`]);
  expect(view.nodes.map(({ status }) => status?.name)).toEqual(["n1", "n2"]);
});

test("a node without a published port is judged by what the cluster knows of it", async () => {
  const { urls, nodes, fakes } = await containers();
  const { lookup } = resolver;
  const unknown = Object.assign(new Error("no such name"), { code: "EAI_AGAIN" });
  const mock = vi.spyOn(resolver, "lookup").mockImplementation((...args: unknown[]) => {
    if (args[0] === "n3.invalid") setImmediate(args.at(-1) as (error: Error) => void, unknown);
    else Reflect.apply(lookup, resolver, args);
  });
  onTestFinished(() => mock.mockRestore());
  const thirdIf = async (up: boolean): Promise<unknown> => {
    const third = { ...nodes[1]!, id: nodeId(3), name: "n3", http: "n3.invalid:7411", up };
    fakes[0]!.state = { ...fakes[0]!.state, nodes: [...nodes, third] };
    return (await clusterView([`http://${urls[0]}`])).nodes[2];
  };
  expect(await thirdIf(true)).toMatchObject({ problem: "unknown host", unresolved: true });
  expect(await thirdIf(false)).toMatchObject({ problem: "unreachable" });
});

test.each([{ cluster: "another" }, { id: nodeId(2) }])(
  "a port with %o behind it is not the node's",
  async (other) => {
    const { nodes, urls } = await containers(fakeStatus(other));
    await reachNode([`http://${urls[0]}`]);
    const [first] = nodes;
    expect([first!.http, first!.resp].map(reachable)).toEqual([urls[0], first!.resp]);
  },
);
