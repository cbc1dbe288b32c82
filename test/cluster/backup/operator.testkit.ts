/** Three nodes in this process, of which the first can lag, and commands whose requests can be held up. */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { Redis } from "ioredis";
import { type FakeProcess, fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { SYSTEM_GROUP } from "../../../src/core/ids.ts";
import { createNode } from "../../../src/entries/embedded/create-node.ts";
import { ReplicaSet } from "../../../src/node/replicas/replica-set.ts";

export interface Command {
  readonly process: FakeProcess;
  readonly exitCode: Promise<number>;
  /** Resolves once its request is held up, or it has ended without sending that many. */
  readonly stalled: Promise<unknown>;
  /** Lets the request arrive, and resolves once it is answered. */
  readonly release: () => Promise<void>;
  /** Ends the command. The request that is held up can still be released. */
  readonly interrupt: () => Promise<unknown>;
}

/** The requests of a restore that change something. */
const CHANGES = /^\/v1\/restore\/(close|create|clear|settle|keys|open|finish)/;

export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), "kvorum-operator-"));
  readonly redis: Redis[] = [];
  readonly #urls: string[] = [];
  readonly #closers: (() => unknown)[] = [];
  /** The messages of shards that wait for the first node. Null: it does not lag. */
  #held: (() => void)[] | null = null;

  async start(): Promise<void> {
    this.#interceptMessages();
    const ports = await freePorts(3);
    const initial = ports.map((port, at) => `n${at + 1}=127.0.0.1:${port}`);
    const options = { initial, respPort: 0, httpPort: 0, defaultShards: 1 };
    const nodes = await Promise.all(
      ports.map((peerPort, at) =>
        createNode({ ...options, name: `n${at + 1}`, peerPort, dataDir: join(this.folder, `n${at + 1}`) }),
      ),
    );
    for (const node of nodes) {
      await node.ready();
      const redis = new Redis(`redis://${node.addresses.resp}`);
      this.redis.push(redis);
      this.#urls.push(node.addresses.http!);
      this.#closers.push(
        () => redis.disconnect(),
        () => node.close(),
      );
    }
  }

  #interceptMessages(): void {
    // oxlint-disable-next-line typescript/unbound-method -- It is called with its receiver.
    const { deliver } = ReplicaSet.prototype;
    const senders = new Map<ReplicaSet, Set<number>>();
    const heldAt = (replicas: ReplicaSet, from: number): (() => void)[] | null => {
      const known = senders.set(replicas, (senders.get(replicas) ?? new Set()).add(from)).get(replicas)!;
      // Only the first node hears from the second and the third.
      return known.has(2) && known.has(3) ? this.#held : null;
    };
    ReplicaSet.prototype.deliver = function (from, group, era, message): void {
      const held = heldAt(this, from);
      if (held === null || group === SYSTEM_GROUP) return deliver.call(this, from, group, era, message);
      const copy = Uint8Array.from(message);
      held.push(() => deliver.call(this, from, group, era, copy));
    };
    this.#closers.push(() => (ReplicaSet.prototype.deliver = deliver));
  }

  /** The shards of the first node get no messages until the result is called, or the time is over. */
  lag(milliseconds: number, messages: "late" | "lost"): () => void {
    const held: (() => void)[] = (this.#held = []);
    const end = (): void => {
      clearTimeout(timer);
      if (this.#held === held) this.#held = null;
      for (const deliver of held.splice(0)) if (messages === "late") deliver();
    };
    const timer = setTimeout(end, milliseconds);
    return end;
  }

  /** Starts a command at a node. Of its requests that change something, the one numbered `holdAt` is held up. */
  async command(line: string, node = 0, holdAt = Infinity): Promise<Command> {
    const [stalled, released, answered] = [
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
    ];
    let count = 0;
    const proxy = createServer((request, response) => {
      const relay = async (): Promise<void> => {
        const { method = "", url = "", headers } = request;
        const body = method === "GET" ? null : await buffer(request);
        const isHeld = CHANGES.test(url) && count++ === holdAt;
        if (isHeld) {
          stalled.resolve();
          await released.promise;
        }
        const type = { "content-type": headers["content-type"] ?? "" };
        const answer = await fetch(`http://${this.#hostOf(node)}${url}`, { method, body, headers: type });
        const content = Buffer.from(await answer.arrayBuffer());
        response
          .writeHead(answer.status, { "content-type": answer.headers.get("content-type") ?? "" })
          .end(content);
        if (isHeld) answered.resolve();
      };
      relay().catch((error: Error) => response.destroy(error));
    });
    await new Promise<void>((done) => proxy.listen(0, "127.0.0.1", done));
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const process = fakeProcess({ env: { KVORUM_URL: url } });
    const exitCode = process.run(...line.split(" ")).finally(() => proxy.close());
    return {
      process,
      exitCode,
      stalled: Promise.race([stalled.promise, exitCode]),
      async release() {
        released.resolve();
        if (count > holdAt) await answered.promise;
      },
      interrupt() {
        process.signal("SIGINT");
        proxy.closeAllConnections();
        return exitCode;
      },
    };
  }

  #hostOf(node: number): string {
    return this.#urls[node]!.replace("http://", "");
  }

  /** Returns what the command has printed, and throws if it fails. */
  async must(line: string, node = 0): Promise<string> {
    const { process, exitCode } = await this.command(line, node);
    if ((await exitCode) !== 0) throw new Error(`kvorum ${line}: ${process.err()}`);
    return process.out();
  }

  /** The keyspaces with an unfinished restore, at any node. */
  async restoring(): Promise<string[]> {
    const statuses = await Promise.all(
      this.#urls.map(async (_, node) => (await fetch(`http://${this.#hostOf(node)}/v1/status`)).json()),
    );
    return (statuses as { restoring?: string[] }[]).flatMap(({ restoring = [] }) => restoring);
  }

  async close(): Promise<void> {
    await Promise.all(this.#closers.map((close) => close()));
    rmSync(this.folder, { recursive: true });
  }
}
