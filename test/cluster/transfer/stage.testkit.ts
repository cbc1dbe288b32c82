/** A node with TLS and a user, and a real Redis, both empty before each test. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, afterEach, beforeAll, beforeEach, expect } from "vitest";
import { loneNode } from "../../../src/cli/admin/certs/certs.testkit.ts";
import { type FakeProcess, fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { ByteWriter } from "../../../src/core/bytes.ts";
import { FATE, writePiece } from "../../../src/data/engine/keys/backup-pieces.ts";
import { spanOfKey } from "../../../src/data/merging/address.ts";
import { ITEMS } from "../../../src/data/merging/items.ts";
import { threeReplicas } from "../../../src/data/merging/merging.testkit.ts";
import { defaultOptions } from "../../../src/server/options/table.ts";
import { memoryLog } from "../../../src/server/resp/client.testkit.ts";
import { type RunningServer, startServer } from "../../../src/server/start-server.ts";
import { commandCall } from "../../../src/sim/operations/workload.ts";
import { type RedisServer, type RunningRedis, startRedis } from "../../redis/differential/redis.testkit.ts";

export const PASSWORD = "correct-horse-battery";
export const FAR = 4_102_444_800_000;
export const LIBRARY = "#!lua name=greet\nredis.register_function('hi', function() return 'hé' end)";

interface Result {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export type Started = FakeProcess & { readonly ended: Promise<Result> };

export const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);

export class Stage {
  kvorum!: Redis;
  redis!: Redis;
  url = "";
  #folder = "";
  #node!: RunningServer;
  #server!: RunningRedis;
  #env: Record<string, string> = {};
  readonly #started: Started[] = [];

  constructor(server: RedisServer = "redis-server") {
    beforeAll(() => this.#open(server));
    beforeEach(async () => {
      await Promise.all([this.redis.flushall(), this.kvorum.flushall(), this.kvorum.function("FLUSH")]);
    });
    afterEach(async () => {
      for (const { signal, ended } of this.#started.splice(0)) {
        signal("SIGINT");
        await ended;
      }
      rmSync(this.path("state"), { recursive: true, force: true });
    });
    afterAll(async () => {
      this.redis.disconnect();
      this.kvorum.disconnect();
      await Promise.all([this.#server.close(), this.#node.close()]);
      rmSync(this.#folder, { recursive: true });
    });
  }

  path(name: string): string {
    return join(this.#folder, name);
  }

  start(line: string, input: string | Uint8Array = ""): Started {
    const cli = fakeProcess({ env: this.#env, input });
    const ended = cli.run(...line.split(" ")).then((code) => ({ code, out: cli.out(), err: cli.err() }));
    this.#started.push({ ...cli, ended });
    return { ...cli, ended };
  }

  /** Returns standard output. */
  async ok(line: string, input?: string | Uint8Array): Promise<string> {
    const { code, out, err } = await this.start(line, input).ended;
    expect(code === 0 ? "" : err).toBe("");
    return out;
  }

  /** Returns standard error. */
  async fails(line: string, input?: string | Uint8Array, code = 1): Promise<string> {
    const result = await this.start(line, input).ended;
    expect(result).toEqual({ ...result, code });
    return result.err;
  }

  /** Gives the only node a key as if three replicas had each run the command, with their id as the value. */
  async writeConcurrently(command: string, key: string, ...rest: string[]): Promise<void> {
    const replicas = threeReplicas("siblings");
    for (const each of replicas) each.run(command, key, ...rest, each.id);
    for (const delta of replicas.flatMap(({ deltas }) => deltas)) replicas[0].merge(delta);
    const { entries } = replicas[0].records.load({ space: ITEMS, from: "", limit: 9 });
    const elements = entries.map(({ id, value }) => ({ id: id.slice(spanOfKey(key).from.length), value }));
    const piece = new ByteWriter();
    writePiece(piece, { key, follows: "", elements, header: new Uint8Array() });
    const { node } = this.#node;
    const { spec, args } = commandCall(".restore", "1000", "t", key, "");
    const call = { spec, args: [...args.slice(0, 3), piece.finish()] };
    const group = node.groupOfKey(Buffer.from(key), 0)!;
    expect(await new Promise((done) => node.backup!.ask(group, call, done))).toEqual([FATE.restored]);
  }

  async #open(server: RedisServer): Promise<void> {
    this.#folder = mkdtempSync(join(tmpdir(), "kvorum-transfer-"));
    const material = await loneNode();
    for (const [name, text] of Object.entries({ ...material, password: PASSWORD }))
      writeFileSync(this.path(name), text, { mode: 0o600 });
    const options = defaultOptions({ respPort: 0, httpPort: 0, peerPort: 0, dataDir: this.path("data") });
    const tls = { ...options.tls, ca: this.path("ca"), cert: this.path("cert"), key: this.path("key") };
    this.#node = await startServer({ ...options, tls }, memoryLog().log, "test");
    await new Promise<void>((resolve) => this.#node.node.whenReady(resolve));
    const { resp, http } = this.#node.addresses;
    this.#env = { KVORUM_ADDRESS: `${resp}`, KVORUM_URL: `https://${http}`, KVORUM_CA: tls.ca };
    await this.ok("keyspace create likes --replication gossip --shards 2");
    await this.ok("keyspace create flags --replication paxos --shards 1");
    await this.ok("user add root --admin", PASSWORD);
    this.#env = { ...this.#env, KVORUM_USER: "root", KVORUM_PASSWORD: PASSWORD };
    this.kvorum = new Redis(`rediss://root:${PASSWORD}@${resp}`, {
      tls: { ca: material.ca },
      protocol: 2,
    });
    this.#server = await startRedis({ dir: this.#folder }, server);
    this.url = `redis://${this.#server.address}`;
    this.redis = new Redis(this.url, { protocol: 2 });
  }
}

/** All that a server holds, read without the code under test. */
export async function contents(server: Redis): Promise<Record<string, unknown>> {
  const text = (all: (Buffer | null)[]): string[] => all.map((bytes) => bytes?.toString("latin1") ?? "");
  const readers: Record<string, (key: Buffer) => Promise<unknown>> = {
    string: async (key) => text([await server.getBuffer(key)]),
    list: async (key) => text(await server.lrangeBuffer(key, 0, -1)),
    set: async (key) => text(await server.smembersBuffer(key)).toSorted(),
    hash: async (key) => {
      const values = text(await server.hvalsBuffer(key));
      return text(await server.hkeysBuffer(key))
        .map((field, at) => `${field}=${values[at]}`)
        .toSorted();
    },
    zset: async (key) =>
      (await server.zrange(key, "0", "-1", "WITHSCORES")).map((each) => Number(each) || each),
    stream: async (key) => [
      await server.xrange(key, "-", "+"),
      ((await server.xinfo("GROUPS", key)) as unknown[][]).map((group) => group.slice(0, 8)),
    ],
  };
  const all = (await server.keysBuffer("*")).map(async (key): Promise<[string, unknown]> => [
    key.toString("latin1"),
    [JSON.stringify(await readers[await server.type(key)]!(key)), (await server.pttl(key)) > 0],
  ]);
  return Object.fromEntries(await Promise.all(all));
}
