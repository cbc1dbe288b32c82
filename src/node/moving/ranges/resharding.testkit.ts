/** A simulated cluster with a keyspace whose number of shards changes. */
import { expect } from "vitest";
import type { KeyspaceDeclaration, KeyspaceInfo } from "../../../api/keyspaces.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { shardStateOf } from "../../replicas/shard-applier.ts";

export class Resharded extends Story {
  readonly name: string;

  constructor(
    { name = "k", ...spec }: Partial<KeyspaceDeclaration> = {},
    options: Partial<ClusterOptions> = {},
  ) {
    super({ defaultShards: 1, peerVersion: PEER_VERSION, ...options });
    this.name = name;
    this.pass(1500);
    if (name !== "default") this.createKeyspace({ name, shards: 1, ...spec });
    this.pass(500);
  }

  get keyspace(): KeyspaceInfo {
    return this.host("n1")
      .node!.keyspaces()
      .find(({ name }) => name === this.name)!;
  }

  alter(shards: number): void {
    const result = this.admin("n1", { type: "keyspace-alter", name: this.name, limits: {}, shards });
    expect(result).toMatchObject({ ok: true });
    this.until("the catalog to show it", () => this.keyspace.shards === shards);
  }

  /** `meanwhile` is called every five milliseconds. */
  reshard(shards: number, meanwhile?: () => void): void {
    this.alter(shards);
    for (let left = 10_000; this.keyspace.resharding !== undefined; this.pass(5)) {
      if (left-- === 0) throw new Error("resharding does not end");
      meanwhile?.();
    }
    this.pass(100);
  }

  fill(count: number): string[] {
    const keys = Array.from({ length: count }, (_, i) => `${this.name}:${10_000 + i}`);
    expect(this.do("n1", `mset ${keys.map((key) => `${key} value`).join(" ")}`)).toBe("OK");
    return keys;
  }

  /** Runs a command without keys, as an endpoint does. */
  at(shard: number, name: string, ...args: string[]): unknown {
    const replies: unknown[] = [];
    const { group } = this.keyspace.shardList[shard]!;
    this.host("n2").node!.executeOn(group, commandCall(name, ...args), {}, (reply) =>
      replies.push(plain(reply)),
    );
    this.until("an answer", () => replies.length > 0);
    return replies[0];
  }

  /** How many keys each shard stores. */
  stored(): number[] {
    const { replicas } = this.host("n1").node!.running!;
    return this.keyspace.shardList.map(({ group }) => shardStateOf(replicas.get(group))!.keys);
  }
}
