/**
 * Finishes the transactions that coordinators left open at the shards that this node leads. Safe at any time,
 * even while the coordinator is alive.
 */
import type { GroupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure } from "../../../core/reply.ts";
import { type AttemptId, coordinatorOf, VERDICT } from "../../../data/engine/log/transaction-steps.ts";
import type { NodeContext } from "../../context.ts";
import { shardStateOf } from "../../replicas/shard-applier.ts";
import { COORDINATOR_TIMEOUT_MS } from "./coordinator.ts";
import { finishAt, retryStep, type Shards } from "./shards.ts";

const TICK_MS = 50;
/** A decision blocks nothing, and its coordinator may still ask for it. */
const KEEP_DECISION_MS = 5 * COORDINATOR_TIMEOUT_MS;

interface Sighting {
  readonly since: Millis;
  isRecovering: boolean;
}

export class Recovery {
  /** Prepared parts that were finished here without their coordinators, since the start. */
  recovered = 0;
  readonly #shards: Shards;
  readonly #node: NodeContext;
  readonly #groups = new Set<GroupId>();
  readonly #sightings = new WeakMap<object, Sighting>();
  #isTicking = false;

  constructor(node: NodeContext, shards: Shards) {
    this.#shards = shards;
    this.#node = node;
  }

  /** Checks the shard periodically, for as long as it is led here and has open transactions. */
  watch(group: GroupId): void {
    this.#groups.add(group);
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#shards.clock.setTimer(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    const groups = [...this.#groups];
    this.#groups.clear();
    this.#isTicking = false;
    if (this.#shards.isClosing()) return;
    for (const group of groups) {
      const replica = this.#node.replicas.ordered(group);
      const open = replica?.isReady === true ? shardStateOf(replica)?.transactions : undefined;
      if (open === undefined || open.size === 0) continue;
      this.watch(group);
      for (const [id, prepared] of open.prepared) {
        const timeoutMs = this.#node.isUp(coordinatorOf(id)) ? prepared.timeoutMs : 0;
        this.#recoverAfter(prepared, timeoutMs, (done) =>
          this.#resolve(group, id, prepared.decider, (finished) => {
            if (!finished) replica!.stuckParts.add(prepared);
            done();
          }),
        );
      }
      for (const [id, committed] of open.committed)
        this.#recoverAfter(committed, KEEP_DECISION_MS, (done) =>
          this.#complete(group, id, committed.participants, done),
        );
    }
  }

  /** Starts `work` once the record has been seen for `after`. If it fails, a later tick starts it again. */
  #recoverAfter(record: object, after: Millis, work: (done: () => void) => void): void {
    const now = this.#shards.clock.now();
    const sighting = this.#sightings.get(record) ?? { since: now, isRecovering: false };
    this.#sightings.set(record, sighting);
    if (sighting.isRecovering || now - sighting.since < after) return;
    sighting.isRecovering = true;
    work(() => void (sighting.isRecovering = false));
  }

  #resolve(group: GroupId, id: AttemptId, decider: GroupId, done: (finished: boolean) => void): void {
    const finish = (commit: boolean): void =>
      finishAt(this.#shards, [group], id, commit, (finished) => {
        if (finished) this.recovered++;
        done(finished);
      });
    if (this.#shards.isGone(decider)) {
      finish(false);
      return;
    }
    retryStep(this.#shards, decider, { type: "inquire", id }, (outcome) => {
      if (outcome instanceof Failure) done(false);
      else finish(outcome[0] === VERDICT.done);
    });
  }

  #complete(group: GroupId, id: AttemptId, participants: readonly GroupId[], done: () => void): void {
    finishAt(this.#shards, participants, id, true, (everywhere) => {
      if (everywhere) retryStep(this.#shards, group, { type: "forget", ids: [id], orphaned: true }, done);
      else done();
    });
  }
}
