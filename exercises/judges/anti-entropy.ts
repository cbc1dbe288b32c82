/** The judge provides the stores, so it sees each change. Of messages, it knows only the size. */
import type { Cluster, Exercise } from "../runner/cluster.ts";
import type { Store } from "../runner/contract.ts";
import type { Host } from "../runner/host.ts";
import { LATENCY_MS } from "../runner/network.ts";
import { show, Violation } from "../runner/timeline.ts";

const SPREAD_MS = 60_000;
const KEYS = 4_000;
const MAX_REPAIR_BYTES = 60_000;
const MAX_IDLE_BYTES = 150;

export const antiEntropy: Exercise = {
  promise: "all stores became equal, within the budget of bytes",
  runs: 300,
  sizes: [3, 5],
  crashes: "restart",
  requests: {
    max: 300,
    draw: (random) => ({ operation: "write", value: random.integer(0, random.pick([2, 9_999])) }),
  },
  judge(cluster) {
    const { hosts, random } = cluster;
    const stores = new Stores(cluster);
    cluster.runPlan();
    stores.waitUntilEqual(hosts);

    const pair = random.shuffle(hosts).slice(0, 2);
    const heal = cluster.network.partition(pair.map(({ node }) => node));
    for (const [key, host] of pair.entries()) cluster.ask(host, "write", key);
    cluster.run(LATENCY_MS + 1);
    stores.waitUntilEqual(pair);
    // The other node has to pass on a write that is not its own.
    pair[0]!.crash();
    cluster.endLate(heal);
    stores.waitUntilEqual(cluster.running);
    // Large stores take most of the time, so few runs have them.
    if (hosts.length === 3 && cluster.plan.seed % 8 === 1) checkBudgets(cluster, stores);
  },
};

function checkBudgets(cluster: Cluster, stores: Stores): void {
  const { hosts, random, timeline } = cluster;
  for (const host of hosts) host.crash();
  cluster.run(LATENCY_MS + 1);
  const keys = random.shuffle(
    Array.from({ length: KEYS }, (_, at) => 100_000 + 200 * at + random.integer(0, 199)),
  );
  // Each node is ahead by one key or by one version, so that counts and sums of versions are equal.
  const shared = keys.slice(random.pick([0, hosts.length]));
  timeline.say(() => `all stores get ${shared.length} more keys, each store in another order`);
  for (const [at, host] of hosts.entries()) {
    for (const key of random.shuffle(shared)) stores.load(host, key, 1);
    stores.load(host, keys[at]!, 2);
    host.say(() => `alone gets version 2 of key ${keys[at]!}`);
  }

  let [bytes, messages, largest] = [0, 0, ""];
  cluster.on.send = (_, message) => {
    const text = show(message ?? null);
    if (text.length > largest.length) largest = text;
    messages++;
    if ((bytes += text.length) <= MAX_REPAIR_BYTES) return;
    throw new Violation(`the nodes exceed the budget of ${MAX_REPAIR_BYTES} bytes for three differences`, [
      `They have sent ${bytes} bytes in ${messages} messages. The largest has ${describe(largest)}`,
      "Descend only where hashes differ, down to small leaves. A key's leaf must depend on the key alone, and a",
      "leaf's hash must not depend on the order in which its keys came.",
    ]);
  };
  for (const host of hosts) host.start();
  stores.waitUntilEqual(hosts, keys.slice(0, hosts.length));

  delete cluster.on.send;
  cluster.run(2_000);
  cluster.on.send = ({ node }, message) => {
    const text = show(message ?? null);
    if (text.length <= MAX_IDLE_BYTES) return;
    throw new Violation(
      `n${node} sends more than ${MAX_IDLE_BYTES} bytes at once, although all stores are equal`,
      [
        `The message has ${describe(text)}`,
        "Compare the roots first. Equal stores must have equal roots, so update the tree with every change.",
      ],
    );
  };
  cluster.run(5_000);
}

const describe = (text: string): string => `${text.length} bytes: ${text.replace(/^(.{60}).+/, "$1…")}`;

class Stores {
  readonly #cluster: Cluster;
  readonly #versions: ReadonlyMap<Host, Map<number, number>>;
  /** The highest version that was written of each key. */
  readonly #newest = new Map<number, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#versions = new Map(cluster.hosts.map((host) => [host, new Map()]));
    cluster.on.start = (host) => this.#open(host);
    cluster.on.request = ({ host, value }) => this.#noteWrite(value, this.#get(host, value) + 1);
  }

  /** Changes the store of a node that is down. */
  load(host: Host, key: number, version: number): void {
    this.#versions.get(host)!.set(key, version);
    this.#noteWrite(key, version);
  }

  waitUntilEqual(hosts: readonly Host[], keys: readonly number[] = [...this.#newest.keys()]): void {
    const missing = (): string | undefined => {
      for (const key of keys) {
        const version = this.#newest.get(key)!;
        const lacks = hosts.find((host) => this.#get(host, key) < version);
        if (lacks === undefined) continue;
        const has = hosts.find((host) => this.#get(host, key) === version);
        const although = has ? `it reaches n${has.node}, which has it` : "a client has written it";
        return `n${lacks.node} never gets version ${version} of key ${key}, although ${although}`;
      }
      return undefined;
    };
    this.#cluster.waitFor(missing, SPREAD_MS, [
      "Exchanges must never stop, and must reach every peer. The root's hash must change with every key and",
      "version in the store, whether it was there at the start, was written, or came from a peer.",
    ]);
  }

  #get(host: Host, key: number): number {
    return this.#versions.get(host)!.get(key) ?? 0;
  }

  #noteWrite(key: number, version: number): void {
    this.#newest.set(key, Math.max(version, this.#newest.get(key) ?? 0));
  }

  #open(host: Host): Store {
    const versions = this.#versions.get(host)!;
    return {
      get: (key) => this.#get(host, key),
      entries: () => [...versions],
      set: (key, version) => {
        const old = this.#get(host, key);
        if (version === old) return;
        const entry = (): string => `version ${show(version)} of key ${show(key)}`;
        host.say(() => `stores ${entry()}`);
        if (!Number.isInteger(version) || version > (this.#newest.get(key) ?? 0))
          throw new Violation(`n${host.node} stored ${entry()}, which nobody has written`);
        if (version < old)
          throw new Violation(`n${host.node} replaced version ${old} with the older ${entry()}`, [
            "Hashes show that two stores differ, but not which is newer. Compare the versions of each key.",
          ]);
        versions.set(key, version);
      },
    };
  }
}
