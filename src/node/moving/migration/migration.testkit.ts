import { expect } from "vitest";
import type { AdminResult } from "../../../api/admin.ts";
import type { KeyspaceDeclaration, KeyspaceInfo } from "../../../api/keyspaces.ts";
import { type GroupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { isUnderWay, type Migration } from "../../../core/replication/migration.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import type { CatalogApplier } from "../../replicas/catalog-applier.ts";
import type { Catalog } from "../../catalog/state.ts";
import type { OrderedReplica } from "../../replicas/log/ordered-replica.ts";

/** A story of the keyspace `c`. */
export class MigrationStory extends Story {
  /** The node that is asked about it. */
  witness = "n1";

  constructor(
    declared: Omit<KeyspaceDeclaration, "name"> = {},
    nodes = 3,
    options: Partial<ClusterOptions> = {},
  ) {
    super({ nodes, peerVersion: PEER_VERSION, defaultShards: 1, ...options });
    const spec = { name: "c", shards: 1, ...declared };
    expect(this.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ ok: true });
    expect(this.do("n1", "set c:a 0")).toBe("OK");
    this.pass(200);
  }

  keyspace(at = this.witness): KeyspaceInfo {
    return this.host(at)
      .node!.keyspaces()
      .find(({ name }) => name === "c")!;
  }

  get catalog(): Catalog {
    const { replicas } = this.host(this.witness).node!.running!;
    return (replicas.ordered(SYSTEM_GROUP)!.applier as CatalogApplier).catalog;
  }

  /** The group of the first shard, as are `holders` and `replica`. */
  get group(): GroupId {
    return this.keyspace().shardList[0]!.group;
  }

  /** The copier first. */
  get holders(): readonly SimulatedHost[] {
    const nodes = this.host(this.witness).node!.nodes();
    const { replicas } = this.keyspace().shardList[0]!;
    return replicas.map((holder) => this.host(nodes.find(({ id }) => id === holder)!.name));
  }

  replica({ node }: SimulatedHost): OrderedReplica | undefined {
    return node!.running!.replicas.ordered(this.group);
  }

  /** `handle` gets each message of a protocol for this process, with the function that delivers it. */
  intercept({ node }: SimulatedHost, handle: (group: GroupId, deliver: () => void) => void): void {
    const { replicas } = node!.running!;
    const deliver = replicas.deliver.bind(replicas);
    replicas.deliver = (from, group, era, message) => {
      const copy = message.slice();
      handle(group, () => deliver(from, group, era, copy));
    };
  }

  /**
   * Keeps the migration in a phase, by holding back the last holder's report until the returned function is
   * called.
   */
  holdIn(phase: "catching-up" | "sealing", replication: Replication): () => void {
    const { administration } = this.holders.at(-1)!.node!.running!;
    const change = administration.change.bind(administration);
    const last = phase === "sealing" ? "sealed" : "ready";
    const held: (() => void)[] = [];
    administration.change = (command, done) => {
      if (command.type === "migration-report" && command.finding.is === last)
        held.push(() => change(command, done));
      else change(command, done);
    };
    this.start(replication);
    this.until("the report", () => held.length > 0);
    this.pass(60);
    return () => {
      administration.change = change;
      for (const report of held) report();
    };
  }

  start(replication: Replication): AdminResult {
    return this.admin(this.witness, { type: "migration-start", name: "c", to: { replication } });
  }

  untilPhase(phase: Migration["phase"]): void {
    this.until(phase, () => this.keyspace().migration?.phase === phase);
  }

  /** `meanwhile` is done every other millisecond, until shortly after the end. */
  migrate(replication: Replication, meanwhile: () => void = () => undefined): Migration {
    expect(this.start(replication)).toMatchObject({ ok: true });
    for (let left = 60, rounds = 0; left > 0 && rounds < 3000; rounds++) {
      meanwhile();
      this.pass(2);
      if (!isUnderWay(this.keyspace().migration)) left--;
    }
    return this.keyspace().migration!;
  }
}

export const words = (count: number, word: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => word(at)).join(" ");

export const refusal = (words: string): object => ({
  ok: false,
  message: expect.stringContaining(words) as unknown,
});
