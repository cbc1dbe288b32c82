/** The commands of docs/operating/scaling.md, on real processes. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { freeNodePorts } from "../../src/cli/shared/launch/free-ports.ts";
import { connect, counter } from "../../src/entries/client.ts";
import { blocksOf, commandsOf } from "../release/scripts/readme.testkit.ts";
import { TestNode, until } from "./cluster.testkit.ts";

const page = readFileSync(new URL("../../docs/operating/scaling.md", import.meta.url), "utf8");

test("one node grows to three, gets more shards, loses a machine and shrinks", async () => {
  const commands = blocksOf(page).flatMap(({ language, code }) =>
    language === "sh" ? commandsOf(code) : [],
  );
  const folder = mkdtempSync(join(tmpdir(), "kvorum-scaling-"));
  const ports = await freeNodePorts(4);
  const nodes: TestNode[] = [];
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.signal("SIGKILL")));
    rmSync(folder, { recursive: true, force: true });
  });
  const addresses = (port: "resp" | "http"): string =>
    nodes.flatMap((node) => (node.isRunning ? `127.0.0.1:${node.ports[port]}` : [])).join(",");

  /** The page's next command starts a node, here with other ports and another directory. */
  async function serve(): Promise<void> {
    const line = commands.shift()!;
    const name = /^kvorum serve --name (\w+)/.exec(line)![1]!;
    const args = line
      .replace(/^kvorum serve| --(name|data-dir|\w+-port) \S+/g, "")
      .replace(/:74(\d)2/, (_, node: string) => `:${ports[Number(node) - 1]!.peer}`);
    const node =
      nodes.find((each) => each.name === name) ??
      new TestNode(name, ports[nodes.length]!, join(folder, name), []);
    if (!nodes.includes(node)) nodes.push(node);
    const id = (await node.status())?.cluster ?? "";
    await node.signal("SIGTERM");
    node.args = args.replace("ID", id).trim().split(" ");
    node.start();
    await until(async () => (await node.status())?.ready === true, `${name} to be ready`);
  }

  async function type(line: string): Promise<string> {
    const { run, out, err } = fakeProcess({ env: { KVORUM_URL: addresses("http") } });
    const code = await run(...line.split(" ").slice(1));
    expect(code, `${line}\n${out()}${err()}`).toBe(0);
    return out() + err();
  }
  const next = (): Promise<string> => type(commands.shift()!);
  const problems = async (): Promise<string[]> => {
    const response = await fetch(`http://${addresses("http").split(",")[0]}/v1/cluster/problems`);
    return ((await response.json()) as { problems: { code: string }[] }).problems
      .map(({ code }) => code)
      .filter((code) => code !== "node-slow");
  };
  const open = () =>
    connect(`kvorum://${addresses("resp")}`, { keyspaces: { carts: counter({ shards: 2 }) }, ensure: true });

  await serve();
  await next();
  await next();
  expect(await next()).toMatch(/^carts +raft +2 +1 of 3 +healthy$/m);
  expect(await problems()).toEqual([]);
  const db = await open();
  onTestFinished(() => db.close());
  const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
  const addToAll = () => Promise.all(keys.map((key) => db.carts.increment(key)));
  await addToAll();

  await serve();
  await serve();
  await serve();
  expect(await next()).toMatch(/^carts +raft +2 +3 +healthy$/m);

  expect(await next()).toMatch(/drop the replica at[^]*--replicas 3[^]*nothing was changed/);
  expect(await next()).toContain("default has 1 shard, each with 3 replicas");

  expect(await next()).toMatch(/From 2 to 4 shards: 8192 slots to move, about 50% of the keys/);
  const [resharded] = await Promise.all([next(), addToAll()]);
  expect(resharded).toContain("carts has 4 shards, each with 3 replicas");
  expect(await next()).toContain("apples");

  await next();
  expect(await next()).toMatch(/survive the loss of a zone[^]*No replica has to move/);
  await expect.poll(problems).toEqual([]);

  await nodes[0]!.signal("SIGKILL");
  expect(await next()).toContain("apples");
  await serve();
  expect(await next()).toMatch(/^ok .*\n(.*\n)*ok +n1 has left the cluster/);
  expect(await next()).toContain("3 of 3 nodes ready");

  await next();
  expect(await next()).toContain("nothing was changed");
  expect(await next()).toMatch(/n4 has left the cluster[^]*will have 2 replicas, fewer than the 3 wanted/);
  expect(await next()).toContain("2 of 2 nodes ready");
  await nodes[3]!.signal("SIGKILL");
  expect(await problems()).toContain("replicas-missing");
  expect(commands).toEqual([]);

  // The program still declares two shards.
  const late = await open();
  onTestFinished(() => late.close());
  expect(await Promise.all(keys.map((key) => late.carts.get(key)))).toEqual(keys.map(() => 2));
});
