/** Single nodes in this process, on which the manual's backup commands run. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, beforeAll } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { createNode } from "../../../src/entries/embedded/create-node.ts";

/** The lines of each shell example of a page. */
export function examplesOf(name: string): string[][] {
  const page = readFileSync(new URL(`../../../docs/operating/${name}`, import.meta.url), "utf8");
  return [...page.matchAll(/```sh\n([^`]*)\n```/g)].map(([, block]) => block!.split("\n"));
}

export const root = mkdtempSync(join(tmpdir(), "kvorum-backups-"));
const closers: (() => unknown)[] = [];
const PASSWORD = "a-long-password";
export const MEMBERS = 20_000;

export const wordsOf = (line: string): string[] =>
  line
    .replace(/^kvorum /, "")
    .split(" ")
    .map((word) => (/^backups|\.kvorum$/.test(word) ? join(root, word) : word));

export async function start(region: string | null = null) {
  const node = await createNode({
    dataDir: mkdtempSync(join(root, "node-")),
    respPort: 0,
    httpPort: 0,
    defaultShards: 4,
    region,
  });
  await node.ready();
  const redis = new Redis(`redis://${node.addresses.resp}`);
  closers.push(
    () => redis.disconnect(),
    () => node.close(),
  );
  const env = { KVORUM_URL: node.addresses.http! };
  async function cli(line: string, user?: string): Promise<string> {
    const words = wordsOf(line);
    const [sign, file] = / [<>] /.test(line) ? words.splice(-2) : [];
    const written: Buffer[] = [];
    const { run, err } = fakeProcess({
      env: { ...env, ...(user && { KVORUM_USER: user, KVORUM_PASSWORD: PASSWORD }) },
      input: sign === "<" ? readFileSync(file!) : PASSWORD,
      stdout: { write: (data) => void written.push(Buffer.from(data)), isTTY: false, columns: 120, rows: 8 },
    });
    if ((await run(...words)) !== 0) throw new Error(err());
    if (sign === ">") writeFileSync(file!, Buffer.concat(written));
    return Buffer.concat(written).toString();
  }
  const send = (line: string) => redis.call(line.split(" ")[0]!, line.split(" ").slice(1));
  return { cli, send, redis, env };
}

export const KEYSPACES = [
  "carts --shards 3",
  "events --shards 2 --placement range",
  "likes --shards 2 --replication gossip",
  "tags --shards 1 --replication gossip --conflicts timestamps",
  "best --shards 1 --replication quorum --conflicts max",
  "flags --shards 2 --replication paxos",
];

/** A write, and a read that shows it. */
export const STORIES = [
  ["set carts:eu:1 a", "get carts:eu:1"],
  ["set carts:eu:é b px 86400000", "pexpiretime carts:eu:é"],
  ["hset carts:us:1 z 1 a 2", "hgetall carts:us:1"],
  ["rpush list c a b", "lrange list 0 -1"],
  ["zadd events:z 2 a 1.5 b", "zrange events:z 0 -1 withscores"],
  ["xadd stream 1-1 f v", "xrange stream - +"],
  ["xgroup create stream g 0", "xinfo groups stream"],
  ["queue.add mail hello ID j", "queue.job mail j"],
  ["ledger.append log a MORE b c", "ledger.prove log 1"],
  ["directory.join rooms http://127.0.0.1:1", "type rooms"],
  ["lock.acquire held me 3600000", "pexpiretime held"],
  ["set likes:n 5 px 86400000", "pexpiretime likes:n"],
  ["incrby likes:n 2", "get likes:n"],
  ["hincrby likes:h f 3", "hgetall likes:h"],
  ["zadd likes:z 0.5 m", "zcard likes:z"],
  ["zincrby likes:z 2 m", "zscore likes:z m"],
  ["sadd likes:s a b", "smembers likes:s"],
  ["sadd tags:s a b", "scard tags:s"],
  ["srem tags:s a", "smembers tags:s"],
  ["set best:n 9", "get best:n"],
  ["set flags:a on px 86400000", "pexpiretime flags:a"],
  ["incr flags:b", "get flags:b"],
] as const;

/** Each test file calls this, since those that share a process load this module only once. */
export function useRoot(): void {
  beforeAll(() => void mkdirSync(root, { recursive: true }));
  afterAll(async () => {
    for (const close of closers.splice(0)) await close();
    rmSync(root, { recursive: true });
  });
}

export const filesOf = (name: string): string[] =>
  readdirSync(join(root, name), { recursive: true, encoding: "utf8" }).map((file) => join(root, name, file));
