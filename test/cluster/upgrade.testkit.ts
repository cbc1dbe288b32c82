/** Clients that write and check their writes, while nodes change their version. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Redis } from "ioredis";
import { expect, onTestFinished } from "vitest";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { sleep, type TestCluster, type TestNode, until } from "./cluster.testkit.ts";

/** Fills logs quickly, and stays below the size of value files, which close the way back. */
const padded = (key: string): string => key.padEnd(key.startsWith("raft") ? 50_000 : 0);

type Words = readonly [command: string, ...args: string[]];
type Written = readonly [write: Words, read: Words, expected: unknown];

const writesTo = (key: string): readonly Written[] => [
  [["set", `${key}s`, padded(key)], ["get", `${key}s`], padded(key)],
  [["set", `${key}e`, "v", "ex", "86400"], ["get", `${key}e`], "v"],
  [["incrby", `${key}c`, "7"], ["get", `${key}c`], "7"],
  [["hset", `${key}h`, "f", key], ["hget", `${key}h`, "f"], key],
  [["sadd", `${key}m`, key], ["sismember", `${key}m`, key], 1],
];

/** Replies and errors; nothing is sent twice. */
async function send(node: TestNode, commands: readonly Words[]): Promise<unknown[]> {
  const client = new Redis(node.ports.resp, "127.0.0.1", { retryStrategy: () => null });
  client.on("error", () => undefined); // Its commands fail too.
  const replies = await Promise.all(
    commands.map(([name, ...args]) => client.call(name, args).catch((error: unknown) => error)),
  );
  client.disconnect();
  return replies;
}

/** Every type in every protocol, through one node after the other. */
export class Load {
  readonly #acknowledged: Written[] = [];
  readonly #keyspaces: readonly string[];
  readonly #nodes: readonly TestNode[];
  /** Of each node's latest round. */
  readonly #errors = new Map<TestNode, string>();
  readonly #done: Promise<void>;
  readonly #stopping = new AbortController();

  constructor(nodes: readonly TestNode[], keyspaces: readonly string[]) {
    this.#keyspaces = keyspaces;
    this.#nodes = nodes;
    this.#done = this.#run();
  }

  async #run(): Promise<void> {
    for (let round = 0; !this.#stopping.signal.aborted; round++) {
      const batch = this.#keyspaces.flatMap((keyspace) => writesTo(`${keyspace}:${round}`));
      const node = this.#nodes[round % this.#nodes.length]!;
      const replies = await send(
        node,
        batch.map(([write]) => write),
      );
      const errors = new Set(replies.filter((reply) => reply instanceof Error).map(String));
      this.#errors.set(node, `round ${round}, ended ${new Date().toISOString()}: ${[...errors].join("; ")}`);
      this.#acknowledged.push(...batch.filter((_, i) => !(replies[i] instanceof Error)));
      await sleep(300);
    }
  }

  async progress(): Promise<void> {
    const from = this.#acknowledged.length;
    for (const keyspace of this.#keyspaces) {
      const isIn = ([[, key]]: Written): boolean => key!.startsWith(keyspace);
      await until(
        async () => this.#acknowledged.slice(from).filter(isIn).length >= 15,
        `writes to ${keyspace}`,
      ).catch(async (cause: unknown) => {
        throw new Error(`${String(cause)}\n${await this.#describe()}`, { cause });
      });
    }
  }

  /** The nodes' logs are deleted with the cluster, so a failure has to carry its evidence. */
  async #describe(): Promise<string> {
    const parts = this.#nodes.map(async (node) => {
      const replicas = JSON.stringify((await node.status())?.replicas);
      return `${node.name}, ${this.#errors.get(node)}\n${replicas}\n${logOf(node).slice(-4000)}`;
    });
    return (await Promise.all(parts)).join("\n");
  }

  async expectAllAt(node: TestNode): Promise<void> {
    let missing = [...this.#acknowledged];
    const look = async (): Promise<readonly Words[]> => {
      const replies = await send(
        node,
        missing.map(([, read]) => read),
      );
      missing = missing.filter(([, , expected], i) => !isDeepStrictEqual(replies[i], expected));
      return missing.slice(0, 10).map(([, read]) => read);
    };
    await expect.poll(look, { interval: 1000 }).toEqual([]);
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#done;
  }
}

export const logOf = (node: TestNode): string => readFileSync(`${node.directory}.log`, "utf8");
/** Earlier releases ignore the notes on starts and sweeps, and a node makes its ballast once it has run for a minute. */
const INCIDENTAL_FILES = ["starts.json", "swept.json", "running", "ballast"];
export const filesOf = (node: TestNode): string[] =>
  readdirSync(node.directory).filter((file) => !INCIDENTAL_FILES.includes(file));
export const urlOf = (node: TestNode): string => `http://127.0.0.1:${node.ports.http}`;

/** "ok", or what the failed command has printed. */
export async function outcomeOf(node: TestNode, ...words: string[]): Promise<string> {
  const { run, out, err } = fakeProcess();
  return (await run(...words, "--url", urlOf(node))) === 0 ? "ok" : out() + err();
}

/**
 * Polled: these commands follow a restart under load, and are refused until leaders are elected and replicas have
 * caught up.
 */
export async function succeeds(node: TestNode, ...words: string[]): Promise<void> {
  await expect.poll(() => outcomeOf(node, ...words), { interval: 500 }).toBe("ok");
}

/** Polled for the same reason, and because nodes commit to a new version a moment after the last one is upgraded. */
export async function answers(node: TestNode, command: Words, expected: RegExp): Promise<void> {
  await expect.poll(async () => String(await send(node, [command])), { interval: 200 }).toMatch(expected);
}

/** Restarts a node with another version, while the load goes on. */
export const switching =
  (cluster: TestCluster, load: Load) =>
  async (main: string, node: TestNode, signal: NodeJS.Signals = "SIGTERM"): Promise<void> => {
    await succeeds(node, "node", "ok-to-stop", node.name, "--timeout", "0");
    await node.signal(signal);
    await load.progress();
    node.main = main;
    node.start();
    await cluster.untilReady();
    expect(node.isRunning).toBe(true);
    await load.progress();
  };

/** Stops the load: all that it wrote is there, and the replicas are equal. */
export async function expectWhole(cluster: TestCluster, load: Load): Promise<void> {
  await load.stop();
  await load.expectAllAt(cluster.nodes.at(-1)!);
  await cluster.untilWhole();
  const verify = fakeProcess();
  const code = await verify.run("verify", "--url", urlOf(cluster.nodes[0]!));
  expect(code, `${verify.out()}${verify.err()}`).toBe(0);
  // A node that took the other version's data for damage would have healed itself, and hidden it.
  for (const node of cluster.nodes)
    expect(logOf(node)).not.toMatch(/storage failed|replicas differ|malformed/);
}

/** A folder that is deleted after the test. */
export function scratchFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-release-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}
