/** A simulated cluster in which every request for a key that ends in `killer` does harm. */
import type { AdminResult } from "../../../api/admin.ts";
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import type { QuarantineInfo } from "../../../api/quarantine.ts";
import { binaryString } from "../../../core/bytes.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { callsOf } from "../../../data/engine/log/batch.ts";
import { compareReplicas } from "../../../sim/oracle/compare-replicas.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import type { Kill } from "../../../sim/world/simulated-box.ts";
import type { Stage } from "./black-box.ts";

export class Outbreak {
  readonly story: Story;
  /** One for each time that the killer ran. */
  readonly victims: string[] = [];
  /** The holders of the one shard of the keyspace `k`. */
  readonly holders: readonly string[];
  /** A node that holds none of it. */
  readonly entryNode: string;
  stage: Stage = "run";
  kill: (host: string) => Kill | null;

  constructor(
    kill: Kill | null,
    keyspace: Partial<KeyspaceDeclaration> = {},
    options: Partial<ClusterOptions> = {},
  ) {
    this.kill = () => kill;
    this.story = new Story({
      nodes: 5,
      defaultShards: 1,
      peerVersion: PEER_VERSION,
      quarantine: {},
      membership: { enabled: false },
      killer: (operation, host, stage) => {
        const isKiller = callsOf(operation).some(({ args }) =>
          args.some((arg) => binaryString(arg).endsWith("killer")),
        );
        const harm = isKiller && stage === this.stage ? this.kill(host) : null;
        if (harm !== null) this.victims.push(host);
        return harm;
      },
      ...options,
    });
    this.story.admin("n1", { type: "keyspace-create", spec: { name: "k", shards: 1, ...keyspace } });
    this.story.pass(1500);
    const node = this.story.host("n1").node!;
    const { replicas } = node.shards().find((shard) => shard.keyspace === "k")!;
    this.holders = node.nodes().flatMap(({ id, name }) => (replicas.includes(id) ? name : []));
    this.entryNode = node.nodes().find(({ id }) => !replicas.includes(id))!.name;
    this.do("set k:other 1");
  }

  get info(): QuarantineInfo {
    return this.story.host(this.entryNode).node!.status().quarantine!;
  }

  /** Lets the leader run each write first. Followers may, if their disks commit it before the leader's has it. */
  withQuickestLeader(): this {
    const leader = this.story.findLeader("k:killer");
    if (leader !== undefined) for (const { disk } of this.story.othersThan(leader)) disk.setDelay(5);
    return this;
  }

  do(command: string): unknown {
    return this.story.do(this.entryNode, command);
  }

  order(type: "release" | "skip"): AdminResult {
    const { fingerprint } = this.info.held[0] ?? this.info.cases[0]!;
    const result = this.story.admin(this.entryNode, { type: `quarantine-${type}`, fingerprint });
    this.story.pass(500);
    return result;
  }

  /** Restarts whatever has died, each second. */
  supervise(seconds = 5): void {
    for (let second = 0; second < seconds; second++) {
      for (const host of this.story.cluster.hosts) host.start();
      this.story.pass(1000);
    }
  }

  differences(): readonly string[] {
    // A node without a replica learns the leader by a write.
    this.story.do("n1", "del k:nothing");
    return [...this.story.cluster.violations(), ...compareReplicas(this.story.cluster)];
  }

  blackout(): void {
    for (const host of this.story.cluster.hosts) host.crash("power");
    this.supervise();
  }
}
