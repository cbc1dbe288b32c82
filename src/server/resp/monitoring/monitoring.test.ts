import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { memoryLog, type RunningServer, startServer, type TestClient, type Wire } from "../client.testkit.ts";
import { FakeNode } from "../fake-node.testkit.ts";
import { Shared } from "../shared.ts";
import { Histogram } from "./monitoring.ts";
import { Slowlog } from "./slowlog.ts";

let running: RunningServer;
let client: TestClient;

beforeEach(async () => {
  running = await startServer({ node: new FakeNode() });
  client = await running.connect();
});

afterEach(() => running.close());

const info = async (section: string): Promise<string> => String(await client.call("INFO", section));
const slow = async (...args: readonly number[]): Promise<readonly string[][]> =>
  ((await client.call("SLOWLOG", "GET", ...args)) as Wire[][]).map((entry) => entry[3] as string[]);

test("a histogram counts beyond 2^32", () => {
  const histogram = new Histogram();
  histogram.record(8, 2 ** 32 - 1);
  histogram.record(8);
  expect(histogram.percentile(50)).toBe(8);
  expect(histogram.powersOfTwo()).toEqual([[8, 2 ** 32]]);
});

test("percentiles are right to within 7%", () => {
  const histogram = new Histogram();
  for (let i = 1; i <= 10_000; i++) histogram.record(i);
  for (const percent of [1, 50, 99, 99.9]) {
    const exact = percent * 100;
    expect(histogram.percentile(percent)).toBeGreaterThanOrEqual(exact);
    expect(histogram.percentile(percent)).toBeLessThan(exact * 1.07);
  }
});

describe("SLOWLOG", () => {
  test("remembers what took longer than the threshold, as it was typed, the newest first", async () => {
    // A busy machine may take longer than the threshold for anything.
    await client.call("CONFIG", "SET", "slowlog-log-slower-than", -1);
    await client.call("SLOWLOG", "RESET");
    await client.call("CLIENT", "SETNAME", "me");
    expect(await slow()).toEqual([]);
    await client.call("CONFIG", "SET", "slowlog-log-slower-than", 0);
    await client.call("SET", "a", "b");
    await client.call("get", "a");
    expect(await slow()).toEqual([
      ["get", "a"],
      ["SET", "a", "b"],
      ["CONFIG", "SET", "slowlog-log-slower-than", "0"],
    ]);
    const [[id, time, microseconds, words, address, name]] = (await client.call("SLOWLOG", "GET", 1)) as [
      Wire[],
    ];
    expect(id).toBe(3);
    expect(Math.abs(Number(time) - Date.now() / 1000)).toBeLessThan(60);
    expect(microseconds).toBeGreaterThanOrEqual(0);
    expect(words).toEqual(["SLOWLOG", "GET"]);
    expect([address, name]).toEqual([expect.stringMatching(/^127\.0\.0\.1:\d+$/), "me"]);
    await client.call("CONFIG", "SET", "slowlog-log-slower-than", -1);
    const length = Number(await client.call("SLOWLOG", "LEN"));
    await client.call("SET", "a", "b");
    expect(await client.call("SLOWLOG", "LEN")).toBe(length);
    expect(await client.call("SLOWLOG", "RESET")).toBe("+OK");
    expect(await slow(-1)).toEqual([]);
    expect(await client.call("SLOWLOG", "GET", -2)).toBe("-ERR count should be greater than or equal to -1");
  });

  test("is bounded: entries, arguments, and bytes of each; passwords are left out", async () => {
    await client.call("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 3);
    await client.call("MSET", ...Array.from({ length: 80 }, (_, i) => i));
    await client.call("SET", "a", "x".repeat(200));
    await client.call("AUTH", "secret");
    const entries = await slow();
    expect(entries).toEqual([
      ["AUTH", "(redacted)"],
      ["SET", "a", `${"x".repeat(128)}... (72 more bytes)`],
      ["MSET", ...Array.from({ length: 30 }, (_, i) => String(i)), "... (50 more arguments)"],
    ]);
  });

  test("is the same at all endpoints of a node", async () => {
    const node = new FakeNode();
    const shared = new Shared(node, memoryLog().log);
    const endpoints = await Promise.all([startServer({ node, shared }), startServer({ node, shared })]);
    const [one, other] = await Promise.all(endpoints.map((endpoint) => endpoint.connect()));
    await one!.call("CONFIG", "SET", "slowlog-log-slower-than", 0);
    await other!.call("PING");
    expect(await one!.call("SLOWLOG", "LEN")).toBe(2);
    for (const endpoint of endpoints) await endpoint.close();
  });
});

describe("INFO", () => {
  test("commandstats count calls, refusals and failures, subcommands apart", async () => {
    await client.call("SET", "a", "b");
    await client.call("GET");
    await client.call("HGET", "a", "b");
    await client.call("CLIENT", "LIST");
    await client.pipeline(["MULTI"], ["SET", "a", "c"], ["HGET", "a", "b"], ["EXEC"]);
    const stats = await info("commandstats");
    const numbers = String.raw`usec=\d+,usec_per_call=\d+\.\d\d`;
    expect(stats).toMatch(new RegExp(`cmdstat_set:calls=2,${numbers},rejected_calls=0,failed_calls=0`));
    expect(stats).toMatch(new RegExp(`cmdstat_get:calls=0,${numbers},rejected_calls=1,failed_calls=0`));
    expect(stats).toMatch(new RegExp(`cmdstat_hget:calls=2,${numbers},rejected_calls=0,failed_calls=2`));
    expect(stats).toContain("cmdstat_client|list:calls=1,");
    expect(stats).toContain("cmdstat_exec:calls=1,");
    expect(await info("latencystats")).toMatch(
      /latency_percentiles_usec_client\|list:p50=\d+\.\d{3},p99=\d+\.\d{3},p99\.9=\d+\.\d{3}/,
    );
    const [name, [, calls, , histogram]] = (await client.call(
      "LATENCY",
      "HISTOGRAM",
      "client|list",
      "nosuch",
    )) as [string, Wire[]];
    expect([name, calls]).toEqual(["client|list", 1]);
    expect(Math.log2((histogram as number[])[0]!) % 1).toBe(0);
    expect((histogram as number[])[1]).toBe(1);
    expect(await info("errorstats")).toMatch(/errorstat_ERR:count=1\r\nerrorstat_WRONGTYPE:count=2/);
    expect(await info("default")).not.toContain("cmdstat_");
    expect(await info("everything")).toContain("cmdstat_");
    await client.call("CONFIG", "RESETSTAT");
    expect(await info("commandstats")).not.toContain("cmdstat_set");
    expect(await info("errorstats")).not.toContain("errorstat_");
  });

  test("CLIENT LIST names the last command with its subcommand", async () => {
    expect(await client.call("CLIENT", "LIST")).toContain(" cmd=client|list ");
    const other = await running.connect();
    await other.call("OBJECT", "ENCODING", "a");
    expect(await client.call("CLIENT", "LIST")).toContain(" cmd=object|encoding ");
  });
});

describe("CONFIG SET", () => {
  const refused = (name: string, why: string): string =>
    `-ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`;

  test("applies supported settings, all or none", async () => {
    expect(await client.call("CONFIG", "SET", "timeout", 5, "maxclients", "x")).toBe(
      refused("maxclients", "argument couldn't be parsed into an integer"),
    );
    expect(await client.call("CONFIG", "GET", "timeout", "tcp-keep*")).toEqual([
      "timeout",
      "0",
      "tcp-keepalive",
      "60",
    ]);
    expect(await client.call("CONFIG", "SET", "maxclients", 1)).toBe("+OK");
    const other = await running.connect();
    expect(await other.read()).toBe("-ERR max number of clients reached");
  });

  test("accepts and returns harmless settings, and refuses the others with a reason", async () => {
    expect(await client.call("CONFIG", "SET", "hash-max-listpack-entries", 64)).toBe("+OK");
    expect(await client.call("CONFIG", "GET", "hash-max-listpack-entries")).toEqual([
      "hash-max-listpack-entries",
      "64",
    ]);
    expect(await client.call("CONFIG", "SET", "min-replicas-to-write", 0)).toBe("+OK");
    expect(await client.call("CONFIG", "SET", "min-replicas-to-write", 1)).toBe(
      refused("min-replicas-to-write", "every acknowledged write is on the disks of a majority"),
    );
    expect(await client.call("CONFIG", "SET", "databases", 2)).toBe(
      refused("databases", "can't set immutable config"),
    );
  });
});

test("COMMAND describes subcommands, and how each command uses its keys", async () => {
  const list = (await client.call("COMMAND", "LIST")) as string[];
  expect(list).toEqual(expect.arrayContaining(["get", "client", "client|list", "object|encoding"]));
  expect(await client.call("COMMAND", "LIST", "FILTERBY", "PATTERN", "object|r*")).toEqual([
    "object|refcount",
  ]);
  const [entry, none] = (await client.call("COMMAND", "INFO", "object|encoding", "object|x")) as Wire[][];
  expect(entry!.slice(0, 6)).toEqual(["object|encoding", 3, ["+readonly"], 2, 2, 1]);
  expect(none).toBeNull();
  expect(await client.call("COMMAND", "GETKEYS", "OBJECT", "ENCODING", "a")).toEqual(["a"]);
  expect(await client.call("COMMAND", "GETKEYS", "MEMORY", "USAGE", "a")).toEqual(["a"]);
  expect(await client.call("COMMAND", "GETKEYSANDFLAGS", "RENAME", "a", "b")).toEqual([
    ["a", ["+RW", "+access", "+delete"]],
    ["b", ["+OW", "+update"]],
  ]);
});

test("MONITOR shows the commands of others, escaped, bounded and without passwords, until RESET", async () => {
  const monitor = await running.connect();
  expect(await monitor.call("MONITOR")).toBe("+OK");
  await client.pipeline(["set", "k", '"\r\n\x1b'], ["AUTH", "ann", "secret"], ["ECHO", "x".repeat(20_000)]);
  expect(await monitor.read()).toMatch(/^\+\d+\.\d{6} \[0 \S+\] "set" "k" "\\"\\r\\n\\x1b"$/);
  expect(await monitor.read()).toMatch(/\] "AUTH" "\(redacted\)"$/);
  expect(await monitor.read()).toMatch(/\] "ECHO" "x{16384}" "\(truncated\)"$/);
  expect(await monitor.call("RESET")).toBe("+RESET");
  await client.call("GET", "k");
  expect(await monitor.call("PING")).toBe("+PONG");
});

test("a process without file descriptors reports its last reading of memory", async () => {
  const resident = async (): Promise<string> => /used_memory_rss:[1-9]\d*/.exec(await info("memory"))![0];
  const before = await resident();
  const usage = vi.spyOn(process, "memoryUsage").mockImplementation(() => {
    throw new Error("EMFILE");
  });
  onTestFinished(() => usage.mockRestore());
  expect(await resident()).toBe(before);
});

test("the words of a slow command keep no larger buffer alive", () => {
  const slowlog = new Slowlog();
  const read = Buffer.alloc(65_536);
  const args = [read.subarray(0, 2000), ...Array.from({ length: 40 }, () => read.subarray(0, 100))];
  slowlog.add("mset", args, 20_000, { peer: "", name: "", isUpperCase: false });
  const { words } = slowlog.latest(1)[0]!;
  expect(words.map(({ buffer }) => buffer.byteLength)).toEqual(words.map(({ length }) => length));
});
