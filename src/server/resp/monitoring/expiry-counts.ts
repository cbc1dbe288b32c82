/** Asks shards how many of their keys have a time to live (data/engine/state/expiring-keys.ts). */
import type { GroupId } from "../../../core/ids.ts";
import type { ExpiringReport } from "../../../data/shard/shard-commands.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { onShard } from "../on-shards.ts";

/** Between the pages of a replica that catches up, so that other requests come first. */
const PAUSE_MS = 10;

export class ExpiryCounts {
  readonly #node: KvorumNode;
  readonly #catchingUp = new Set<GroupId>();

  constructor(node: KvorumNode) {
    this.#node = node;
  }

  /** Null if the shard does not answer in time. An incomplete count goes on in the background. */
  ask(group: GroupId, timeout: number, done: (report: ExpiringReport | null) => void): void {
    onShard(this.#node, group, ".expiring", [], { consistency: "stale", timeout }, (reply) => {
      const report = Array.isArray(reply) ? (reply as unknown as ExpiringReport) : null;
      done(report);
      if (report?.[2] !== 0 || this.#catchingUp.has(group)) return;
      this.#catchingUp.add(group);
      setTimeout(() => this.ask(group, timeout, () => this.#catchingUp.delete(group)), PAUSE_MS).unref();
    });
  }
}
