/** A cluster in virtual time with a keyspace `c` of one shard under views. */
import { expect } from "vitest";
import type { AdminResult } from "../../../api/admin.ts";
import type { InSyncInfo, KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { link } from "../../../sim/world/network-faults.ts";
import { assembleView } from "../../report/cluster-view.ts";
import { diagnose, type Problem } from "../../report/diagnosis.ts";

export type Choice = Omit<KeyspaceDeclaration, "name">;

export const KINDS: Readonly<Record<string, Choice>> = {
  "ack majority": { replication: "primary" },
  "ack all": { replication: "primary", ack: "all" },
  chain: { replication: "chain" },
  "answer uniform": { replication: "active", answer: "uniform" },
  "answer first, order agreed": { replication: "active", answer: "first", order: "agreed" },
};

export class ViewStory extends Story {
  /** In the order of the first view. */
  readonly holders: readonly SimulatedHost[];

  /** `nodes` beyond the replicas keep a majority of all nodes up. */
  constructor(choice: Choice, nodes = 5, options: Partial<ClusterOptions> = {}) {
    const limits = { compactAtBytes: 2000, compactForcedAtBytes: 4000 };
    super({ nodes, peerVersion: PEER_VERSION, defaultShards: 1, limits, ...options });
    this.createKeyspace({ name: "c", shards: 1, ...choice });
    expect(this.do("n1", "set c:a 0")).toBe("OK");
    this.holders = this.shardAt(this.host("n1")).replicas.map((id) =>
      this.cluster.hosts.find(({ node }) => node!.status().id === id)!,
    );
  }

  /** A node that is up; if possible one without a replica. */
  get witness(): SimulatedHost {
    const up = this.cluster.hosts.filter(({ node }) => node?.ready === true);
    return up.find((host) => !this.holders.includes(host)) ?? up[0]!;
  }

  shardAt({ node }: SimulatedHost) {
    return node!.keyspaces().find(({ name }) => name === "c")!.shardList[0]!;
  }

  inSync(at = this.witness): InSyncInfo {
    return this.shardAt(at).inSync!;
  }

  untilInSync(count: number): void {
    this.until(`${count} replicas in sync`, () => {
      const { replicas, takesWrites } = this.inSync();
      return replicas.length === count && takesWrites;
    });
    this.pass(100);
  }

  alter(change: Pick<KeyspaceDeclaration, "ack" | "minInSync">): AdminResult {
    return this.admin(this.witness.name, { type: "keyspace-alter", name: "c", limits: {}, ...change });
  }

  leadSystemGroupAt({ name }: SimulatedHost): void {
    const { group } = this.statusOf(name).replicas[0]!;
    expect(this.admin(name, { type: "transfer-leader", group, to: name })).toMatchObject({ ok: true });
    this.pass(500);
  }

  breakLink(a: SimulatedHost, b: SimulatedHost, bothWays = true): void {
    this.cluster.network.block([link(a.name, b.name), ...(bothWays ? [link(b.name, a.name)] : [])]);
  }

  /** What `kvorum doctor` finds. */
  problems(at = this.witness): readonly Problem[] {
    const status = at.node!.status();
    const nodes = status.nodes.map((info) => {
      const own = this.host(info.name).node?.status() ?? null;
      return { info, status: own, problem: own === null ? "down" : null };
    });
    return diagnose(assembleView({ url: "", status }, nodes)).problems;
  }

  problem(code: string): Problem | undefined {
    return this.problems().find((problem) => problem.code === code && problem.text.includes(" of c"));
  }

  gauge(name: string): number | undefined {
    return this.witness.node!.metrics().gauges[name];
  }
}
