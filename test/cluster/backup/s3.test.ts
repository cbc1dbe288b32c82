/** Backups in a real S3 server on loopback: the storage, its lock and pins, faults, and the command line. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { createNode } from "../../../src/entries/embedded/create-node.ts";
import { inParallel } from "../../../src/server/backup/attempts.ts";
import { ChangeLog } from "../../../src/server/backup/repository/change-log.ts";
import { KEY, KEY_TEXT, stored } from "../../../src/server/backup/repository/repository.testkit.ts";
import { Repository } from "../../../src/server/backup/repository/repository.ts";
import { Folder } from "../../../src/server/backup/storage/folder.ts";
import { GrowingFile } from "../../../src/server/backup/storage/growing-file.ts";
import type { Storage } from "../../../src/server/backup/storage/storage.ts";
import { lacks } from "../../requirements.ts";
import {
  BUCKET,
  bucketAt,
  clientAt,
  type Exchange,
  proxied,
  refusal,
  type Reply,
  type S3Environment,
  type S3Server,
  startS3,
} from "./s3.testkit.ts";

const { signal } = new AbortController();
const MIB = 1024 * 1024;

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Bytes that differ at every offset that matters, so that a misplaced part shows. */
const patterned = (length: number): Buffer => Buffer.alloc(length, "a period of 23 bytes...");

/** The answer as it would be if the server's clock were ahead. */
const later = (reply: Reply, milliseconds: number): Reply => ({
  ...reply,
  headers: { ...reply.headers, date: new Date(Date.now() + milliseconds).toUTCString() },
});

/** Takes the lock, and keeps it until `release` is called. */
async function held(storage: Storage) {
  let ended!: Promise<void>;
  const { confirm, end } = await new Promise<{ confirm: () => Promise<void>; end: () => void }>(
    (taken, failed) => {
      ended = storage.withLock((confirm) => new Promise<void>((end) => taken({ confirm, end })));
      ended.catch(failed);
    },
  );
  const release = (): Promise<void> => {
    end();
    return ended;
  };
  onTestFinished(release);
  return { confirm, release };
}

describe.skipIf(lacks("seaweedfs"))("S3", () => {
  let server: S3Server;
  let root: string;
  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "kvorum-s3-test-"));
    server = await startS3();
  });
  afterAll(async () => {
    rmSync(root, { recursive: true });
    await server.stop();
  });
  afterEach(() => void vi.restoreAllMocks());

  // This comes first, since the server takes empty objects while it is still warming up.
  test("a listing goes on beyond one page", async () => {
    const bucket = bucketAt(server.env, "pages");
    const names = Array.from({ length: 1003 }, (_, at) => `many/${1000 + at}`);
    await inParallel(names, bucket.width, (name) => bucket.touch(name));
    expect(await all(bucket.namesIn("many"))).toEqual(names);
  });

  test.each(["folder", "bucket"])("a %s meets the storage contract", async (kind) => {
    const storage: Storage =
      kind === "folder" ? new Folder(join(root, "contract")) : bucketAt(server.env, "odd/a b+c&d=é'%20");
    expect([await storage.read("a/1"), await storage.check("a/1")]).toEqual([null, "missing"]);
    for (const name of ["a/1", "a/2", "ab/1"]) await storage.write(name, Buffer.from(`of ${name}`));
    await storage.touch("pin");
    expect(String(await storage.read("a/1", { offset: 3, length: 10 }))).toBe("a/1");
    expect((await all(storage.namesIn("a"))).sort()).toEqual(["a/1", "a/2"]);
    expect(await storage.entries("", /1|pin/)).toEqual([
      { name: "pin", size: 0, ageMs: expect.closeTo(0, -5) },
    ]);
    for (const _ of [1, 2]) await storage.remove("a/1");
    expect(await storage.check("a/1")).toBe("missing");

    const content = patterned(9 * MIB);
    const appender = await storage.beginAppending("log");
    await appender.commit(content.subarray(0, 5));
    await appender.append(content.subarray(5, -5));
    await appender.commit(content.subarray(-5));
    await appender.close();
    const file = (await GrowingFile.open(storage, "log"))!;
    expect(Buffer.concat(await all(file.blocks(() => new Error("gap")))).equals(content)).toBe(true);
    expect(await file.tail(3)).toEqual({ offset: content.length - 3, bytes: content.subarray(-3) });
  });

  test("a large file is uploaded in parts, though each request fails once or loses its answer", async () => {
    const seen = new Set<string>();
    const env = await proxied(server, async ({ line, forward }) => {
      if (seen.has(line)) return forward();
      seen.add(line);
      if (line.includes("partNumber=1")) return refusal(503, "SlowDown");
      await forward();
      return null;
    });
    const bucket = bucketAt(env, "parts");
    const content = patterned(9 * MIB);
    await bucket.write("chunks/large", content);
    expect([...seen].filter((line) => line.includes("partNumber"))).toHaveLength(2);
    expect((await bucket.read("chunks/large"))!.equals(content)).toBe(true);
    expect(await bucket.check("chunks/large")).toBe("intact");

    // The upload whose beginning lost its answer is still open.
    const open = async (): Promise<string> =>
      String(
        (await clientAt(server.env, "").send({ method: "GET", name: null, query: { uploads: "" } })).body,
      );
    expect(await open()).toContain("parts/chunks/large");
    await bucket.removeUnfinished("chunks");
    expect(await open()).not.toContain("parts/chunks/large");
  });

  test("a chunk is reused without a download, unless it was replaced", async () => {
    const lines: string[] = [];
    const env = await proxied(server, ({ line, forward }) => {
      lines.push(line);
      return forward();
    });
    const repository = new Repository(bucketAt(env, "reuse"));
    const { code } = await stored(repository, 1);
    lines.length = 0;
    await stored(repository, 1);
    expect(lines).toEqual([expect.stringMatching(/^HEAD /)]);
    const [name] = await all(repository.storage.namesIn("chunks"));
    await clientAt(server.env, "reuse").send({ method: "PUT", name: name!, body: Buffer.from("damage") });
    await expect(repository.verify(code, signal)).rejects.toThrow("cannot be unpacked");
    await stored(repository, 1);
    await repository.verify(code, signal);
  });

  test("one of several writers racing for a free or abandoned lock gets it", async () => {
    for (const abandoned of [false, true]) {
      if (abandoned) await bucketAt(server.env, "race").write("lock", Buffer.from("1 on elsewhere"));
      const waiting: (() => void)[] = [];
      const env = await proxied(server, async ({ forward }) => {
        const reply = await forward();
        if (waiting.length === 3) return reply;
        await new Promise<void>((go) => waiting.push(go) === 3 && waiting.forEach((each) => each()));
        return later(reply, 130_000);
      });
      const outcomes = await Promise.allSettled(
        [1, 2, 3].map(() => held(bucketAt(env, "race", { warn: expect.unreachable }))),
      );
      const winners = outcomes.flatMap((outcome) => (outcome.status === "fulfilled" ? [outcome.value] : []));
      expect(winners).toHaveLength(1);
      await expect(held(bucketAt(server.env, "race"))).rejects.toThrow(`process ${process.pid} on`);
      await winners[0]!.release();
      expect(await bucketAt(server.env, "race").check("lock")).toBe("missing");
    }
  });

  test("the lock of a dead local process is taken at once, even if the answer is lost", async () => {
    const bucket = bucketAt(server.env, "dead");
    const ours = await bucket.withLock(async () => String(await bucket.read("lock")));
    const heldBy = (pid: number) => bucket.write("lock", Buffer.from(ours.replace(/^\d+/, String(pid))));
    let isLost = false;
    const env = await proxied(server, async ({ line, forward }) => {
      const reply = await forward();
      if (isLost || !line.startsWith("PUT")) return reply;
      isLost = true;
      return null;
    });
    await heldBy(process.ppid);
    await expect(held(bucketAt(env, "dead"))).rejects.toThrow("holds");
    await heldBy(2 ** 30);
    await (await held(bucketAt(env, "dead"))).confirm();
    expect(isLost).toBe(true);
  });

  test("a removal that is repeated after an outage does not reach a bucket that was taken over", async () => {
    const successor = bucketAt(server.env, "outage");
    const env = await proxied(server, async ({ line, forward }) => {
      if (!line.startsWith("DELETE") || vi.isMockFunction(Date.now)) return forward();
      const now = Date.now;
      await successor.write("lock", Buffer.from("1 on elsewhere"));
      vi.spyOn(Date, "now").mockImplementation(() => now() + 130_000);
      return null;
    });
    const bucket = bucketAt(env, "outage");
    await bucket.write("chunk", Buffer.from("needed"));
    await expect(bucket.withLock(() => bucket.remove("chunk"))).rejects.toThrow("taken over");
    expect(String(await successor.read("chunk"))).toBe("needed");
    expect(String(await successor.read("lock"))).toBe("1 on elsewhere");
  });

  test("an old lease is renewed; a writer that has lost it neither commits nor prunes", async () => {
    const bucket = bucketAt(server.env, "lost");
    const repository = new Repository(bucket);
    await repository.exclusively(async () => {
      const before = String(await bucket.read("lock"));
      vi.spyOn(Date, "now").mockReturnValue(Date.now() + 60_000);
      const manifest = await stored(repository, 1);
      expect(String(await bucket.read("lock"))).not.toBe(before);
      await bucket.write("lock", Buffer.from("1 on elsewhere"));
      await expect(repository.commit(manifest)).rejects.toThrow("taken over");
      await expect(repository.prune(1)).rejects.toThrow("taken over");
      await repository.verify(manifest.code, signal);
    });
  });

  test("without conditional writes there is a warning, and a second writer is still refused", async () => {
    const isConditional = ({ headers }: Exchange): boolean =>
      "if-none-match" in headers || "if-match" in headers;
    const servers: Record<string, (exchange: Exchange) => Promise<Reply>> = {
      refuses: async (exchange) =>
        isConditional(exchange) ? refusal(501, "NotImplemented") : exchange.forward(),
      async ignores(exchange) {
        const reply = await exchange.forward();
        return reply.status === 412 ? { status: 200 } : reply;
      },
    };
    await inParallel(Object.entries(servers), Infinity, async ([name, handle]) => {
      const env = await proxied(server, handle);
      const warn = vi.fn();
      const first = await held(bucketAt(env, name, { warn }));
      expect(warn.mock.calls).toEqual([[expect.stringContaining("no conditional writes")]]);
      await expect(held(bucketAt(env, name))).rejects.toThrow("holds");
      await first.confirm();
      await first.release();
    });
  });

  test("a backup that is pinned while it is pruned stays, for a day by the server's clock", async () => {
    const reader = new Repository(bucketAt(server.env, "pins"));
    const old = await stored(reader, 1);
    for (const manifest of [old, await stored(reader, 2)]) await reader.commit(manifest);
    let ahead = 0;
    const env = await proxied(server, async ({ line, forward }) => {
      if (ahead === 0 && /^DELETE .*manifests/.test(line)) await (await reader.pin(old.id))!.leave();
      return later(await forward(), ahead);
    });
    const pruner = new Repository(bucketAt(env, "pins"));
    expect(await pruner.prune(1)).toEqual([]);
    await reader.verify((await reader.manifest(old.id)).code, signal);
    ahead = 86_410_000;
    expect(await pruner.prune(1)).toEqual([old.id]);
    await expect(reader.verify(old.code, signal)).rejects.toThrow("is missing");
  });

  test.each([
    ["a manifest cannot be read", /^GET .*\.json/, refusal(500, "InternalError"), "InternalError"],
    [
      "a listing is a web page",
      /prefix=.*manifests/,
      { status: 200, body: "<html></html>" },
      "not a listing",
    ],
    ["a manifest gets another 404", /^GET .*\.json/, refusal(404, "NoSuchBucket"), "NoSuchBucket"],
  ])("nothing is pruned or committed if %s", async (name, pattern, reply, reason) => {
    const sound = new Repository(bucketAt(server.env, name));
    const manifest = await stored(sound, 1);
    await sound.commit(manifest);
    const env = await proxied(server, async ({ line, forward }) => (pattern.test(line) ? reply : forward()));
    const repository = new Repository(bucketAt(env, name, { retryForMs: 0 }));
    await expect(repository.prune(1)).rejects.toThrow(reason);
    await expect(repository.commit(await stored(repository, 2))).rejects.toThrow(reason);
    expect(await sound.ids()).toEqual([manifest.id]);
    await sound.verify(manifest.code, signal);
  });

  test("an interruption ends pruning and committing, and the lock is still removed", async () => {
    const bucket = bucketAt(server.env, "stop");
    const manifest = await stored(new Repository(bucket), 1);
    const garbage = Array.from({ length: 40 }, (_, at) => `chunks/00/${String(at).padStart(64, "0")}.gz`);
    await inParallel(garbage, bucket.width, (name) => bucket.touch(name));
    const stop = new AbortController();
    const env = await proxied(server, ({ line, forward }) => {
      if (line.startsWith("DELETE")) stop.abort();
      return forward();
    });
    const repository = new Repository(bucketAt(env, "stop", { signal: stop.signal }));
    await expect(repository.exclusively(() => repository.prune(1))).rejects.toThrow("aborted");
    expect(await all(bucket.namesIn("chunks"))).toHaveLength(garbage.length + 1 - bucket.width);
    expect(await bucket.check("lock")).toBe("missing");
    await expect(repository.commit(manifest)).rejects.toThrow("aborted");
  });

  test.each(["GET", "DELETE"])(
    "after an interruption, a failed %s does not leave the lock",
    async (method) => {
      const stop = new AbortController();
      let failures = 0;
      const env = await proxied(server, async ({ line, forward }) =>
        stop.signal.aborted && line.startsWith(method) && failures++ === 0
          ? refusal(500, "InternalError")
          : forward(),
      );
      await bucketAt(env, "last", { signal: stop.signal }).withLock(async () => stop.abort());
      expect(failures).toBeGreaterThan(1);
      expect(await bucketAt(server.env, "last").check("lock")).toBe("missing");
    },
  );

  test("a missing, truncated or swapped segment of a backup log is detected", async () => {
    const bucket = bucketAt(server.env, "log");
    const writer = await new Repository(bucket, KEY).beginChanges("id");
    for (const time of [10, 20, 30]) {
      await writer.add(Uint8Array.of(time));
      await writer.moment(time);
    }
    const log = new ChangeLog(bucket, "changes/id.log", KEY, 1);
    expect((await all(log.chunksUpTo(await log.momentUpTo(29)))).map(([byte]) => byte)).toEqual([10, 20]);
    const [, first, second] = (await all(bucket.namesIn("changes"))) as [string, string, string];
    const [other, own] = [(await bucket.read(first))!, (await bucket.read(second))!];
    for (const content of [other, own.subarray(0, -1), null]) {
      await (content === null ? bucket.remove(second) : bucket.write(second, content));
      await expect(log.verify(signal)).rejects.toThrow("its changes after 1970-01-01T00:00:00.010Z are lost");
      expect(await all(log.chunksUpTo(await log.momentUpTo(10)))).toHaveLength(1);
    }
  });

  async function cli(env: S3Environment, line: string): Promise<string> {
    const { run, out, err } = fakeProcess({ env });
    if ((await run(...line.split(" "))) !== 0) throw new Error(err());
    return out();
  }

  test("all commands work with a key, while every seventh request fails", async () => {
    const node = await createNode({ dataDir: join(root, "node"), respPort: 0, httpPort: 0 });
    onTestFinished(() => node.close());
    await node.ready();
    const redis = new Redis(`redis://${node.addresses.resp}`);
    onTestFinished(() => redis.disconnect());
    let requests = 0;
    const flaky = await proxied(server, async ({ forward }) => {
      if (++requests % 7 !== 0) return forward();
      return requests % 2 === 0 ? refusal(500, "InternalError") : forward().then(() => null);
    });
    const plain = { ...server.env, KVORUM_URL: node.addresses.http! };
    const env = { ...plain, ...flaky, KVORUM_BACKUP_KEY: KEY_TEXT };
    const place = `s3://${BUCKET}/shop`;
    await redis.set("a", "first");
    await redis.sadd(
      "set",
      Array.from({ length: 2000 }, (_, at) => String(at).padEnd(300, "x")),
    );
    const first = JSON.parse(await cli(env, `backup ${place} --json`)) as { id: string };

    const follower = fakeProcess({ env });
    const ended = follower.run("backup", place, "--follow", "--resolution", "100ms");
    onTestFinished(() => follower.signal("SIGTERM"));
    await follower.printed(/^backup .*encrypted/);
    await expect(cli(env, `backup prune ${place} --keep 1`)).rejects.toThrow(`holds ${place}/lock`);
    await redis.set("a", "second");
    const until = async (): Promise<number> =>
      Date.parse(
        (JSON.parse(await cli(env, `backup list ${place} --json`)) as { until: string }[])[1]!.until,
      );
    await expect.poll(until).toBeGreaterThan(Date.now());
    follower.signal("SIGTERM");
    expect(await ended).toBe(0);

    await cli(env, `restore ${place}/ --as latest`);
    await cli(env, `restore ${place} --as earlier --at ${first.id}`);
    expect(await redis.get("latest:a")).toBe("second");
    expect([await redis.get("earlier:a"), await redis.scard("latest:set")]).toEqual(["first", 2000]);
    await expect(cli(plain, `backup list ${place}`)).rejects.toThrow("no key was given");
    const wrong = { ...plain, KVORUM_BACKUP_KEY: "f".repeat(64) };
    for (const line of [`backup ${place}`, `restore ${place}`, `backup prune ${place} --keep 1`])
      await expect(cli(wrong, line)).rejects.toThrow("wrong key");

    // Copied object by object, the backups open in a folder.
    const [bucket, folder] = [bucketAt(server.env, "shop"), new Folder(join(root, "copy"), false)];
    for (const part of ["manifests", "chunks", "changes"])
      for await (const name of bucket.namesIn(part)) await folder.write(name, (await bucket.read(name))!);
    expect(await cli(env, `backup list ${folder.place}`)).toBe(await cli(env, `backup list ${place}`));
    expect(await cli(env, `backup verify ${folder.place}`)).toMatch(/sound\n.*sound/);

    await cli(env, `backup ${place}`);
    expect(await cli(env, `backup prune ${place} --keep 1`)).toBe("removed 2 backups\n");
    expect(await cli(env, `backup verify ${place}`)).toMatch(/^\S+: sound\n$/);
    expect([await all(bucket.namesIn("changes")), await bucket.entries("", /./)]).toEqual([[], []]);

    const stream: Uint8Array[] = [];
    const stdout = {
      write: (data: string | Uint8Array) => void stream.push(Buffer.from(data)),
      isTTY: false,
      columns: 80,
      rows: 8,
    };
    expect(await fakeProcess({ env, stdout }).run("backup", "-", "--keyspace", "latest")).toBe(0);
    await bucket.write("one.kvorum", Buffer.concat(stream));
    expect(await cli(env, `restore ${place}/one.kvorum --as streamed`)).toContain("2 keys restored");
  });

  test("refusals name their cause, and no secret", async () => {
    const token = "a/session+token=";
    const answering = async (reply: (exchange: Exchange) => Reply | null): Promise<S3Environment> => ({
      ...(await proxied(server, async (exchange) => reply(exchange))),
      AWS_SESSION_TOKEN: token,
    });
    const { env } = server;
    const list = `backup list s3://${BUCKET}/none`;
    const cases: [S3Environment, string, RegExp][] = [
      [env, list, /holds no finished backup/],
      [env, "backup list s3://no-such-bucket", /NoSuchBucket[^]*Create the bucket/],
      [{ ...env, AWS_SECRET_ACCESS_KEY: token }, list, /SignatureDoesNotMatch[^]*AWS_SECRET_ACCESS_KEY/],
      [{ ...env, AWS_ACCESS_KEY_ID: "" }, list, /needs AWS_ACCESS_KEY_ID/],
      [
        { ...env, AWS_ENDPOINT_URL: env.AWS_ENDPOINT_URL.replace("http", "https") },
        list,
        /does not speak TLS/,
      ],
      [
        await answering(({ headers }) =>
          refusal(400, "ExpiredToken", String(headers["x-amz-security-token"])),
        ),
        list,
        /ExpiredToken \(\*\*\*\)[^]*new credentials/,
      ],
      [
        await answering(() => ({ status: 301, headers: { "x-amz-bucket-region": "eu-west-1" } })),
        list,
        /AWS_REGION=eu-west-1/,
      ],
      [{ ...env, KVORUM_BACKUP_KEY: "" }, list, /KVORUM_BACKUP_KEY is empty/],
      [{ ...env, KVORUM_BACKUP_KEY: token }, list, /does not hold a key[^]*openssl rand/],
      [env, `${list} --key-file ${KEY_TEXT}`, /--key-file names no file/],
    ];
    for (const [variables, line, reason] of cases) {
      const message = await cli(variables, `${line} --debug`).catch(String);
      expect(message).toMatch(reason);
      for (const secret of [token, KEY_TEXT, env["AWS_SECRET_ACCESS_KEY"]!])
        expect(message).not.toContain(secret);
    }
  });
});
