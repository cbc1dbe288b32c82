/** Three nodes that rows share. Commands ask n1, checks ask n2, and n3 is the one that goes missing. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import type { KeyspaceInfo } from "../../../src/api/keyspaces.ts";
import type { NodeStatus } from "../../../src/api/status.ts";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import type { CliContext } from "../../../src/cli/shared/context.ts";
import { TestCluster, type TestNode, until } from "../cluster.testkit.ts";

export interface Outcome {
  readonly code: number;
  readonly text: string;
}

export class Stage {
  readonly cluster: TestCluster;
  readonly redis: Redis;
  readonly until = until;
  /** Set once the cluster has users. */
  login: { readonly user: string; readonly password: string } | null = null;
  readonly #folder = mkdtempSync(join(tmpdir(), "kvorum-exit-codes-"));
  readonly #shared = new Map<unknown, Promise<unknown>>();
  readonly #others: TestCluster[] = [];
  readonly #undo: (() => unknown)[] = [];

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.redis = new Redis(this.node(2).ports.resp, "127.0.0.1", { lazyConnect: true });
    // It reconnects after a restart of its node.
    this.redis.on("error", () => undefined);
  }

  static async start(): Promise<Stage> {
    const cluster = await TestCluster.create(3, { shards: 2, args: ["--insecure"] });
    cluster.start();
    await cluster.untilWhole();
    return new Stage(cluster);
  }

  node(number: number): TestNode {
    return this.cluster.nodes[number - 1]!;
  }

  /** A new, empty folder. */
  folder(name: string): string {
    mkdirSync(join(this.#folder, name));
    return join(this.#folder, name);
  }

  /** Calls `make` once for all trials. */
  shared<T>(make: (stage: Stage) => Promise<T>): Promise<T> {
    if (!this.#shared.has(make)) this.#shared.set(make, make(this));
    return this.#shared.get(make) as Promise<T>;
  }

  /** Not started. It ends with the stage. */
  async otherCluster(size: number): Promise<TestCluster> {
    const cluster = await TestCluster.create(size, { shards: 1 });
    this.#others.push(cluster);
    return cluster;
  }

  afterTrial(undo: () => unknown): void {
    this.#undo.unshift(undo);
  }

  async endTrial(): Promise<void> {
    for (const undo of this.#undo.splice(0)) await undo();
  }

  /** A missing node is named first. */
  async run(line: string, changes: Partial<CliContext> = {}): Promise<Outcome> {
    const named = this.node(3).isRunning ? [1] : [3, 1];
    const env = {
      KVORUM_URL: named.map((number) => `127.0.0.1:${this.node(number).ports.http}`).join(),
      ...(this.login && { KVORUM_USER: this.login.user, KVORUM_PASSWORD: this.login.password }),
    };
    const { run, out, err } = fakeProcess({ env, ...changes });
    return { code: await run(...line.split(" ")), text: out() + err() };
  }

  /** For set-ups. */
  async ok(line: string, changes: Partial<CliContext> = {}): Promise<string> {
    const { code, text } = await this.run(line, changes);
    if (code !== 0) throw new Error(`kvorum ${line}: ${text}`);
    return text;
  }

  async bytesOf(line: string): Promise<Buffer> {
    const pieces: Buffer[] = [];
    const write = (piece: string | Uint8Array): void => void pieces.push(Buffer.from(piece));
    await this.ok(line, { stdout: { ...fakeProcess().context.stdout, write } });
    return Buffer.concat(pieces);
  }

  request(path: string, body?: object, login = this.login, node = this.node(2)): Promise<Response> {
    return fetch(`http://127.0.0.1:${node.ports.http}/v1/${path}`, {
      headers: {
        "content-type": "application/json",
        ...(login && { authorization: `Basic ${btoa(`${login.user}:${login.password}`)}` }),
      },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
  }

  async ask<T>(path: string, body?: object): Promise<T> {
    const response = await this.request(path, body);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${text}`);
    return JSON.parse(text || "null") as T;
  }

  /** With every change of the catalog that was made before. */
  status(): Promise<NodeStatus> {
    return this.ask("status?current=true");
  }

  async keyspace(name: string): Promise<KeyspaceInfo | undefined> {
    return (await this.status()).keyspaces.find((each) => each.name === name);
  }

  async loseNode(): Promise<void> {
    await this.node(3).signal("SIGKILL");
    await until(async () => {
      const answers = await Promise.all(
        [1, 2].map((number) => this.request("status?current=true", undefined, this.login, this.node(number))),
      );
      if (!answers.every(({ ok }) => ok)) return false;
      const states = (await Promise.all(answers.map((answer) => answer.json()))) as NodeStatus[];
      return states.every(({ nodes, replicas }) => {
        const isUp = (id: unknown): boolean => nodes.some((node) => node.id === id && node.up);
        return (
          nodes.some(({ name, up }) => name === "n3" && !up) && replicas.every(({ leader }) => isUp(leader))
        );
      });
    }, "the others to go on without n3");
  }

  async end(): Promise<void> {
    this.redis.disconnect();
    await Promise.all([this.cluster, ...this.#others].map((cluster) => cluster.end()));
    rmSync(this.#folder, { recursive: true });
  }
}
