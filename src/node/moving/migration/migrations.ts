/**
 * A node's part in the migrations that its catalog shows (SPEC.md). It keeps nothing durable, and costs
 * nothing while there is none.
 */
import type { GroupId } from "../../../core/ids.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import type { MigrationContext } from "./context.ts";
import { MigrationParticipant } from "./participant.ts";

const TICK_MS = 50;
/** Polled, because no event signals that a shadow is complete. */
const SEALING_TICK_MS = 4;

/**
 * Whether a replica of that protocol generation may pass the seal of that step. An outdated catalog only errs
 * towards waiting.
 */
export function isSealLifted(table: RoutingTable, group: GroupId, era: number, step: number): boolean {
  const isOver = (table.keyspaceOfGroup(group)?.migration?.step ?? 0) > step;
  return isOver && (table.group(group)?.era?.number ?? 0) === era;
}

export class Migrations {
  readonly #context: MigrationContext;
  readonly #participants = new Map<string, MigrationParticipant>();
  #timer: TimerHandle | null = null;
  #isDue = false;

  constructor(context: MigrationContext) {
    this.#context = context;
  }

  /** The catalog is current, and the replicas here follow it. */
  follow(): void {
    for (const { name, migration } of this.#context.table().catalog.keyspaces)
      if (isUnderWay(migration) && !this.#participants.has(name))
        this.#participants.set(name, new MigrationParticipant(this.#context, name));
    this.#tick();
  }

  /** A replica has reached a seal, or has another leader. */
  wake(): void {
    if (this.#isDue || this.#participants.size === 0) return;
    this.#isDue = true;
    this.#context.clock.defer(() => this.#tick());
  }

  #tick(): void {
    this.#isDue = false;
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#context.isStopped()) return;
    for (const [name, participant] of this.#participants)
      if (!participant.advance()) this.#participants.delete(name);
    if (this.#participants.size === 0) return;
    const { clock, table } = this.#context;
    const seals = table().catalog.keyspaces.some(({ migration }) => migration?.phase === "sealing");
    this.#timer = clock.setTimer(seals ? SEALING_TICK_MS : TICK_MS, () => this.#tick());
  }
}
