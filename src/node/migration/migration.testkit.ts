import { expect } from "vitest";
import { isUnderWay, type Migration } from "../../core/migration.ts";
import type { Replication } from "../../core/replications.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { type Asked, Story } from "../../sim/stories.testkit.ts";
import type { AdminResult, KeyspaceDeclaration, KeyspaceInfo } from "../api.ts";

/** Of the keyspace `c`, as n1 sees it. */
export class MigrationStory extends Story {
  constructor(declared: Omit<KeyspaceDeclaration, "name"> = {}, nodes = 3) {
    super({ nodes, peerVersion: PEER_VERSION, defaultShards: 1 });
    const spec = { name: "c", shards: 1, ...declared };
    expect(this.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ ok: true });
    expect(this.do("n1", "set c:a 0")).toBe("OK");
    this.pass(200);
  }

  keyspace(at = "n1"): KeyspaceInfo {
    return this.host(at)
      .node!.keyspaces()
      .find(({ name }) => name === "c")!;
  }

  start(replication: Replication): AdminResult {
    return this.admin("n1", { type: "migration-start", name: "c", to: { replication } });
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

  answers(asked: readonly Asked[]): unknown[] {
    this.until("all answers", () => asked.every(({ done }) => done));
    return asked.map(({ answer }) => answer);
  }
}

export const refusal = (words: string): object => ({
  ok: false,
  message: expect.stringContaining(words) as unknown,
});
