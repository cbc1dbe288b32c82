/** Each kind of restore is cut off after each of its requests in turn, and the same command has to finish it. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import * as http from "../../../src/cli/shared/remote/http-request.ts";
import { createNode } from "../../../src/entries/embedded/create-node.ts";
import { Restores } from "../../../src/server/backup/cluster/restores.ts";
import { BackupError } from "../../../src/server/backup/errors.ts";
import { extent } from "../../extent.ts";

const root = mkdtempSync(join(tmpdir(), "kvorum-killed-"));
const [backups, stream] = [join(root, "backups"), join(root, "stream")];
const PASSWORD = "a-long-password";
const ADA = "served/{acme/ada}";
/** An object with an alarm, and with a wake, which stands for its timers and messages. */
const PROGRESS = '{"alarm":{"at":1234,"id":"a1"},"wake":{"at":1234,"id":"w1"}}';
const ENTRIES = ["a1:acme/ada", "w1:acme/ada"];
const READS = /\/(inspect|unfinished|history|disks|find)$/;
const ONLY_IN_SOAK = /\/(create|converge|recall|clear|settle|code)/;
const IS_THOROUGH = extent({ gate: false, soak: true });

async function start() {
  const dataDir = mkdtempSync(join(root, "node-"));
  const node = await createNode({ dataDir, respPort: 0, httpPort: 0, defaultShards: 1 });
  await node.ready();
  async function send(line: string, logsIn = false): Promise<unknown> {
    const login = logsIn ? `root:${PASSWORD}@` : "";
    const redis = new Redis(`redis://${login}${node.addresses.resp}`, {
      enableReadyCheck: false,
      protocol: 2,
    });
    const [name, ...args] = line.split(" ");
    return redis
      .call(name!, args)
      .catch(String)
      .finally(() => redis.disconnect());
  }
  async function cli(line: string, logsIn = false): Promise<Buffer> {
    const written: Buffer[] = [];
    const login = logsIn && { KVORUM_USER: "root", KVORUM_PASSWORD: PASSWORD };
    const { run, err } = fakeProcess({
      env: { KVORUM_URL: node.addresses.http!, ...login },
      input: line.startsWith("restore - ") ? readFileSync(stream) : PASSWORD,
      stdout: { write: (data) => void written.push(Buffer.from(data)), isTTY: false, columns: 120, rows: 8 },
    });
    if ((await run(...line.split(" ").map((word) => (word === "backups" ? backups : word)))) !== 0)
      throw new Error(err());
    return Buffer.concat(written);
  }
  return { send, cli, close: () => node.close() };
}

/** Lets only so many requests of the restore reach the node. Returns those, and whether it had no more to send. */
async function cutOff(count: number, restore: () => Promise<unknown>) {
  const { requestJson } = http;
  const sent: string[] = [];
  const spy = vi.spyOn(http, "requestJson").mockImplementation(async (...args) => {
    if (sent.length === count) throw new Error("killed");
    const url = args[1];
    // Cutting it off after a read leaves the same state as after the request before.
    if (url.includes("/restore/") && !READS.test(url) && (IS_THOROUGH || !ONLY_IN_SOAK.test(url)))
      sent.push(url);
    return requestJson(...args);
  });
  const failure = await restore().then(() => null, String);
  spy.mockRestore();
  if (sent.length < count) throw new Error(`the restore has ended by itself: ${failure}`);
  return { sent, isDone: failure === null };
}

let moment: string;
beforeAll(async () => {
  const { send, cli, close } = await start();
  await cli("keyspace create p --shards 1");
  await send(`hset p:${ADA} m ${PROGRESS}`);
  await send(`zadd p:alarms 1 ${ENTRIES.join(" 2 ")}`);
  await send("script load return(1)");
  await cli("user add root --admin");
  moment = (JSON.parse(String(await cli("backup backups --json", true))) as { time: string }).time;
  writeFileSync(stream, await cli("backup -", true));
  await close();
});
afterAll(() => rmSync(root, { recursive: true }));

const KINDS = [
  "backups",
  "backups --object p:acme/ada --replace",
  "backups --merge --close",
  "- --tokens-above 0",
  "backups --at MOMENT",
  "backups --no-users",
  "backups --merge",
  "backups --keyspace p --as q",
  "backups --object p:acme/ada",
  "backups --object p:acme/ada --merge",
  ...["--keyspace p", "--prefix p:served/", "--match *:acme/*"].flatMap((selection) =>
    ["", " --merge", " --replace"].map((mode) => `backups ${selection}${mode}`),
  ),
];

test.each(IS_THOROUGH ? KINDS : KINDS.slice(0, 2))("restore %s", { timeout: 120_000 }, async (kind) => {
  const line = `restore ${kind.replace("MOMENT", moment)} --retry-for 0s`;
  const hasUsers = !/--(keyspace|prefix|object|match|no-users)/.test(kind);
  const into = kind.includes("--as") ? "q" : "p";
  for (let count = 1, isLast = false; !isLast; count++) {
    const { send, cli, close } = await start();
    try {
      if (/--merge|--replace/.test(kind)) {
        await cli("keyspace create p --shards 1");
        await send("zadd p:alarms 1 a2:other/bob");
      }
      if (kind.includes("--replace")) await send(`hset p:${ADA} m {}`);
      const { sent, isDone } = await cutOff(count, () => cli(line));
      const [read, after] = [`hget ${into}:${ADA} m`, sent.at(-1)];
      isLast = isDone;
      const wasOpenEarly = !isDone && (await send(read)) === PROGRESS;
      if (!isDone) await cli(line);
      expect({
        after,
        wasOpenEarly,
        needsLogin: String(await send(read)).includes("NOAUTH"),
        object: await send(read, hasUsers),
        index: await send(`zrange ${into}:alarms 0 -1`, hasUsers),
      }).toEqual({
        after,
        wasOpenEarly: false,
        needsLogin: hasUsers,
        object: PROGRESS,
        index: expect.arrayContaining(ENTRIES),
      });
    } finally {
      await close();
    }
  }
});

test("a merge with more alarms than its last request holds adds its users before it opens the keys", async () => {
  const [count, folder] = [25_001, join(root, "many")];
  const source = await start();
  await source.cli("keyspace create p --shards 1");
  // Tabs, since `send` splits at spaces.
  const fill =
    "for\tat=ARGV[1],math.min(ARGV[1]+999,ARGV[2])do\tredis.call('hset','p:served/{'..at..'}','m',ARGV[3])end";
  for (let first = 1; first <= count; first += 1000)
    await source.send(`eval ${fill} 1 p:k ${first} ${count} ${PROGRESS}`);
  await source.cli("user add root --admin");
  await source.cli(`backup ${folder}`, true);
  await source.close();
  const { send, cli, close } = await start();
  try {
    await cli("keyspace create p --shards 1");
    await send("zadd p:alarms 1 a2:other/bob");
    await expect(cli(`restore ${folder} --merge --close`)).rejects.toThrow(
      "as an administrator of the backup",
    );
    expect(await send("zcard p:alarms", true)).toMatch("closed");
    await cli(`restore ${folder} --merge --close`, true);
    expect(await send("zcard p:alarms", true)).toBe(ENTRIES.length * count + 1);
  } finally {
    await close();
  }
});

test.each(["users", "open"] as const)(
  "a node that fails at the step %s keeps the keys closed",
  async (step) => {
    const { send, cli, close } = await start();
    onTestFinished(close);
    const spy = vi.spyOn(Restores.prototype, step).mockRejectedValueOnce(new BackupError("killed", ""));
    onTestFinished(() => spy.mockRestore());
    await expect(cli("restore backups")).rejects.toThrow("killed");
    expect(await send(`hget p:${ADA} m`, step === "open")).toMatch("closed");
    await cli("restore backups", step === "open");
    expect(await send(`hget p:${ADA} m`, true)).toBe(PROGRESS);
  },
);
