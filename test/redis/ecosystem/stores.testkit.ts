/** Kvorum and Redis as a package sees them: two addresses that stay good when a node dies. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { TestClient } from "../../../src/server/resp/client.testkit.ts";
import { TestCluster, type TestNode, until } from "../../cluster/cluster.testkit.ts";
import { startRedis } from "../differential/redis.testkit.ts";

export interface Store {
  /** Empties the store, and answers two ports: the first leads to the leader, the second to a follower. */
  prepare(): Promise<readonly number[]>;
  /** The HTTP port of a follower, after `prepare`. Redis has none. */
  httpUrl?(): string;
  killLeader(): Promise<void>;
  close(): Promise<void>;
}

interface Balancer {
  readonly port: number;
  close(): void;
}

async function startBalancer(target: () => number): Promise<Balancer> {
  const server = createServer({ noDelay: true }, (client) => {
    const node = connect({ host: "127.0.0.1", port: target(), noDelay: true });
    // An error closes both sockets, which is how the client learns of it.
    pipeline(client, node, client, () => undefined);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close: () => void server.close(),
  };
}

async function empty(port: number): Promise<void> {
  const client = await TestClient.connect(`127.0.0.1:${port}`);
  await until(async () => /^\+?OK$/.test(String(await client.call("FLUSHALL"))), "an empty store");
  await client.close();
}

export async function redisStore(): Promise<Store> {
  const redis = await startRedis();
  const port = Number(redis.address.split(":")[1]);
  const balancer = await startBalancer(() => port);
  return {
    prepare: () => empty(port).then(() => [balancer.port, port]),
    killLeader: () => Promise.reject(new Error("A single Redis has no failover.")),
    close() {
      balancer.close();
      return redis.close();
    },
  };
}

export async function kvorumStore(): Promise<Store> {
  // One shard, as users have it by default. Most packages do not repeat a command that an election fails, and three
  // nodes that share two cores with a package as it loads can miss heartbeats for longer than the default election
  // timeout.
  const args = ["--raft-election-timeout-min=1s", "--raft-election-timeout-max=2s"];
  const cluster = await TestCluster.create(3, { shards: 1, args });
  let leaderFirst: readonly TestNode[] = [];
  const balancers = await Promise.all(
    [0, 1].map((i) => startBalancer(() => leaderFirst[leaderFirst[i]!.isRunning ? i : 2]!.ports.resp)),
  );
  return {
    async prepare() {
      for (const node of cluster.nodes) if (!node.isRunning) node.start();
      await cluster.untilReady();
      const leader = await leaderOf(cluster);
      leaderFirst = [leader, ...cluster.nodes.filter((node) => node !== leader)];
      await empty(leader.ports.resp);
      return balancers.map(({ port }) => port);
    },
    httpUrl: () => `http://127.0.0.1:${leaderFirst[1]!.ports.http}`,
    async killLeader() {
      await (await leaderOf(cluster)).signal("SIGKILL");
    },
    close() {
      for (const balancer of balancers) balancer.close();
      return cluster.end();
    },
  };
}

/** Waits until all running nodes are in one term, and one of them leads. */
async function leaderOf({ nodes }: TestCluster): Promise<TestNode> {
  const running = nodes.filter((node) => node.isRunning);
  let leader: TestNode | undefined;
  await until(async () => {
    const states = await Promise.all(running.map((node) => node.status()));
    const replicas = states.map((state) => state?.replicas.find(({ keyspace }) => keyspace === "default"));
    leader = running.find((_, i) => replicas[i]?.role === "leader");
    const term = replicas[0]?.term ?? 0;
    return leader !== undefined && replicas.every((replica) => replica?.term === term);
  }, "a leader");
  return leader!;
}
