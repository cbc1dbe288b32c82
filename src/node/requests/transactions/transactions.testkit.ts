/** Stories about transactions over several shards. */
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import type { DatabaseWatch } from "../../../data/engine/database-call.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import { type Asked, plain, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import type { CallOptions } from "../../api.ts";

export class TransactionStory extends Story {
  /** Keyspaces `a`, `b` and `c`, of one shard each. */
  constructor(how: Omit<KeyspaceDeclaration, "name"> = {}, seed = 1, world: Partial<ClusterOptions> = {}) {
    super({ ...world, seed, peerVersion: PEER_VERSION, defaultShards: 1 });
    for (const name of ["a", "b", "c"])
      this.admin("n1", { type: "keyspace-create", spec: { name, shards: 1, ...how } });
    this.pass(1500);
    for (const name of ["a", "b", "c"]) this.do("n1", `del ${name}:k`);
  }

  /** Commands, separated by semicolons. */
  begin(
    host: string,
    text: string,
    options: CallOptions = {},
    watched: readonly DatabaseWatch[] = [],
  ): Asked {
    const calls = text.split("; ").map((one) => commandCall(...(one.split(" ") as [string, ...string[]])));
    const asked: Asked = { answer: undefined, index: null, done: false };
    this.host(host).node!.transaction(calls, watched, options, (reply) => {
      asked.answer = plain(reply);
      asked.done = true;
    });
    return asked;
  }

  exec(...transaction: Parameters<TransactionStory["begin"]>): unknown {
    return this.answers([this.begin(...transaction)])[0];
  }

  watch(key: string): DatabaseWatch {
    return { key: binaryBytes(key), database: 0, version: this.do("n1", `.version ${key}`) as number };
  }

  /** Summed over the nodes that are up. */
  metric(name: string): number {
    const all = this.cluster.hosts.flatMap(({ node }) => (node === null ? [] : [node.metrics()]));
    return all.reduce((sum, { counters, gauges }) => sum + (counters[name] ?? gauges[name]!), 0);
  }

  untilPrepared(): void {
    this.until("a prepared part", () => this.metric("transactions_prepared") > 0);
  }
}
