/** Samples the commands for keyspaces of one shard, to tell their owners how many would cross further shards. */
import type { RecentCommands } from "../../api/status.ts";
import type { DatabaseKey } from "../../core/keys/databases.ts";
import { keyGroupOf } from "../../core/placement/hash-slot.ts";
import type { Clock } from "../../core/world.ts";
import { type DatabaseCall, databaseKeysOf } from "../../data/engine/database-call.ts";
import { runsAsScript } from "../../data/engine/state/scope.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";

const WINDOW_MS = 300_000;
/** In each window so many commands are sampled, then as many that count for two, for three, and so on. */
const SAMPLES_PER_STRIDE = 128;

export class CommandSample {
  readonly #clock: Pick<Clock, "now">;
  /** By keyspace and kind of command, of which there are 72. */
  #current = new Map<string, RecentCommands>();
  #previous = new Map<string, RecentCommands>();
  #window = 0;
  #samples = 0;
  #untilNext = 1;
  /** A generator of its own, since drawing from the world's would change simulated histories. */
  #random = 1;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Counts a command, and says whether to `add` it. */
  isDue(): boolean {
    return --this.#untilNext <= 0;
  }

  /** The calls must be well formed. */
  add(table: RoutingTable, calls: readonly DatabaseCall[], watched: readonly DatabaseKey[]): void {
    this.#turnWindow();
    const stride = 1 + Math.floor(this.#samples++ / SAMPLES_PER_STRIDE);
    // Even gaps would always hit the same place in a pipeline.
    this.#random = (this.#random * 48_271) % 0x7f_ff_ff_ff;
    this.#untilNext = 1 + (this.#random % (2 * stride - 1));
    const isScript = calls.some(({ spec, args }) => runsAsScript(spec, args));
    const all = [...calls.flatMap(databaseKeysOf), ...watched];
    for (const [keyspace, keys] of Map.groupBy(all, ({ key, database }) =>
      table.keyspaceOfKey(key, database),
    )) {
      if (keyspace?.shards !== 1) continue;
      const groups = new Set(keys.map(({ key }) => keyGroupOf(key)));
      const keyGroups = [Math.min(...groups), Math.max(...groups)] as const;
      const kind = `${keyspace.name} ${keyGroups.join()} ${isScript}`;
      const count = stride + (this.#current.get(kind)?.count ?? 0);
      this.#current.set(kind, { keyspace: keyspace.name, keyGroups, isScript, count });
    }
  }

  recent(): RecentCommands[] {
    this.#turnWindow();
    return [...this.#previous.values(), ...this.#current.values()];
  }

  #turnWindow(): void {
    const window = Math.floor(this.#clock.now() / WINDOW_MS);
    if (window === this.#window) return;
    this.#previous = window === this.#window + 1 ? this.#current : new Map();
    this.#current = new Map();
    this.#window = window;
    this.#samples = 0;
  }
}
