/** Debian's etcd on free loopback ports, and nodes in this process that use it. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Redis } from "ioredis";
import { vi } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { counter, lock, register } from "../../../src/entries/client.ts";
import { createNode } from "../../../src/entries/embedded/create-node.ts";
import type { NodeSettings } from "../../../src/server/embedded/settings.ts";
import type { TxnResponse } from "../../../src/server/etcd/messages.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

export class EtcdMember {
  readonly url: string;
  readonly directory: string;
  readonly #args: readonly string[];
  #process: ChildProcess | null = null;

  constructor(url: string, directory: string, args: readonly string[]) {
    this.url = url;
    this.directory = directory;
    this.#args = [
      `--data-dir=${directory}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      ...args,
    ];
  }

  start(): void {
    this.#process = spawn("etcd", this.#args, { stdio: "ignore" });
  }

  async kill(): Promise<void> {
    if (this.#process?.kill("SIGKILL") === true) await once(this.#process, "exit");
  }

  async call(path: string, body: object): Promise<TxnResponse & { readonly count?: string }> {
    const response = await fetch(`${this.url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as TxnResponse;
  }

  async revision(): Promise<number> {
    return Number((await this.call("kv/range", { key: btoa("/") })).header!.revision);
  }

  async ready(): Promise<void> {
    await vi.waitFor(() => this.revision(), { timeout: WAIT_LIMIT_MS });
  }
}

const keyspacesOf = (replication: "etcd" | "raft") => ({
  flags: register<string>({ replication }),
  ids: counter({ replication }),
  locks: lock({ replication, ttl: 600_000 }),
  local: register<string>({ shards: 1 }),
});

export type Site = Awaited<ReturnType<Scene["site"]>>;

export class Scene {
  readonly #undo: (() => unknown)[] = [];

  directory(): string {
    const path = mkdtempSync(join(tmpdir(), "kvorum-etcd-"));
    this.#undo.push(() => rmSync(path, { recursive: true, force: true }));
    return path;
  }

  file(content: string): string {
    const path = join(this.directory(), "file");
    writeFileSync(path, content);
    return path;
  }

  async etcd(
    size = 1,
    args: readonly string[] = [],
    scheme = "http",
  ): Promise<[EtcdMember, ...EtcdMember[]]> {
    const ports = await freePorts(2 * size);
    const peers = ports.slice(size).map((port) => `http://127.0.0.1:${port}`);
    const members = peers.map(
      (peer, at) =>
        new EtcdMember(`${scheme}://127.0.0.1:${ports[at]}`, this.directory(), [
          `--name=e${at}`,
          `--listen-peer-urls=${peer}`,
          `--initial-advertise-peer-urls=${peer}`,
          `--initial-cluster=${peers.map((url, i) => `e${i}=${url}`).join()}`,
          ...args,
        ]),
    );
    for (const member of members) {
      member.start();
      this.#undo.push(() => member.kill());
    }
    if (scheme === "http") for (const member of members) await member.ready();
    return [members[0]!, ...members.slice(1)];
  }

  /** A cluster of one node. Several with one prefix meet in etcd just as the nodes of one cluster do. */
  async site(etcd: NonNullable<NodeSettings["etcd"]>, replication: "etcd" | "raft" = "etcd") {
    const node = await createNode({
      dataDir: this.directory(),
      respPort: 0,
      httpPort: 0,
      // Tests kill members of etcd, whose elections take seconds and may fail once: calls wait for them.
      etcd: { timeout: WAIT_LIMIT_MS, ...etcd },
      limits: { requestTimeout: WAIT_LIMIT_MS },
      storage: { logSegmentBytes: 1024 * 1024 },
    });
    this.#undo.push(() => node.close());
    const db = await node.connect({
      keyspaces: keyspacesOf(replication),
      ensure: true,
      timeout: WAIT_LIMIT_MS,
      openTimeout: WAIT_LIMIT_MS,
    });
    const redis = new Redis(`redis://${node.addresses.resp}`);
    this.#undo.push(() => redis.disconnect());
    return { node, db, redis, http: `http://${node.addresses.http}` };
  }

  /**
   * In front of a member, without watches. `onWrite` gets the next compare-and-swap, and says whether its answer is
   * passed on.
   */
  async proxy({ url }: EtcdMember) {
    const proxy = { url: "", onWrite: null as ((send: () => Promise<void>) => Promise<boolean>) | null };
    const server = createServer((request, response) => {
      const pass = async (): Promise<void> => {
        const body = await text(request);
        let answer = "";
        const send = async (): Promise<void> => {
          answer = await (await fetch(url + request.url, { method: "POST", body })).text();
        };
        const intercept = body.includes("request_put") ? proxy.onWrite : null;
        if (intercept === null) await send();
        else {
          proxy.onWrite = null;
          if (!(await intercept(send))) response.destroy();
        }
        response.end(answer);
      };
      pass().catch((error: Error) => response.destroy(error));
    });
    server.keepAliveTimeout = 0;
    await once(server.listen(0, "127.0.0.1"), "listening");
    this.#undo.push(() => server.close().closeAllConnections());
    proxy.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return proxy;
  }

  async end(): Promise<void> {
    for (const undo of this.#undo.splice(0).reverse()) await undo();
  }
}

export async function take<T>(items: AsyncIterable<T>, count = Infinity): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}
