/** Clients that write under failures and remember exactly what was acknowledged. */
import { randomUUID } from "node:crypto";
import { onTestFinished } from "vitest";
import { sleep, type TestCluster, type TestNode, until } from "./cluster.testkit.ts";

/** Between two writes of a writer, after an error or while the test waits for something else. */
const PAUSE_MS = 50;
const KEYS_PER_READ = 500;

/** Each writer counts upwards under keys of its own, each key its own value. Writers end with the test. */
export class Writers {
  /** Tests share clusters, and an earlier test's key must not stand in for a lost one. */
  readonly #prefix = randomUUID();
  readonly #acknowledged: string[] = [];
  /** Through which node each of them went. */
  readonly #through: TestNode[] = [];
  readonly #loops: readonly Promise<void>[];
  readonly #stopping = new AbortController();
  #isPaced = false;

  constructor(cluster: TestCluster, count: number) {
    const { nodes } = cluster;
    this.#loops = Array.from({ length: count }, (_, i) => this.#write(nodes[i % nodes.length]!, i));
    onTestFinished(() => this.stop());
  }

  async #write(node: TestNode, writer: number): Promise<void> {
    const client = node.client();
    for (let n = 0; !this.#stopping.signal.aborted; n++) {
      const key = `${this.#prefix}-${writer}-${n}`;
      const [{ status }] = await Promise.allSettled([client.set(key, key)]);
      if (status === "fulfilled") {
        this.#acknowledged.push(key);
        this.#through.push(node);
      }
      if (status === "rejected" || this.#isPaced) await sleep(PAUSE_MS);
    }
    client.disconnect();
  }

  /** Until more than `count` further writes are acknowledged, by any node or by the given one. */
  untilMore(count: number, node?: TestNode): Promise<void> {
    const from = this.#through.length;
    const since = (): number =>
      this.#through.slice(from).filter((each) => node === undefined || each === node).length;
    return until(async () => since() > count, `${count} more writes`);
  }

  /** Writes slowly until `wait` is over: at full speed, writers would starve a node that starts. */
  async pacedDuring(wait: Promise<void>): Promise<void> {
    this.#isPaced = true;
    await wait;
    this.#isPaced = false;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#loops);
  }

  /** Acknowledged keys that cannot be read back with their value. */
  async missing(node: TestNode): Promise<string[]> {
    const client = await node.connected();
    const missing: string[] = [];
    for (let at = 0; at < this.#acknowledged.length; at += KEYS_PER_READ) {
      const keys = this.#acknowledged.slice(at, at + KEYS_PER_READ);
      const values = await client.mget(keys);
      missing.push(...keys.filter((key, i) => values[i] !== key));
    }
    client.disconnect();
    return missing;
  }
}
