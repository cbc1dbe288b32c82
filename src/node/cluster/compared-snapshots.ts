/** A replica's side of a comparison (comparison.ts): takes a snapshot, digests it, and holds it until the end. */
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { DiskError, type TimerHandle } from "../../core/world.ts";
import type { StateStore } from "../../io/storage/state/state-store.ts";
import type { NodeContext } from "../context.ts";
import type { Replica } from "../replicas/replica.ts";
import type { Answer, Question } from "./comparison-messages.ts";
import type { Step } from "./repair/messages.ts";
import { RecordCheck } from "../../data/merging/index.ts";
import type { SnapshotHandle } from "../../io/storage/state/snapshot-export.ts";
import { canonicalCatalog } from "../replicas/catalog-applier.ts";
import { SlotCheck } from "../replicas/per-key/slot-store.ts";
import { NOTE_SPACE } from "../replicas/refusals.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";
import { RecordDigest } from "./record-digest.ts";
import { Inspection } from "./repair/inspection.ts";

export type ComparedStore = Pick<StateStore, "exportSnapshot" | "flush" | "copiedAt" | "setCopiedAt">;

/** A snapshot of a replica here, which its leader has asked for. */
interface Held {
  readonly group: GroupId;
  readonly asker: NodeId;
  readonly inspection: Inspection | null;
  handle: SnapshotHandle | null;
  /** Releases the snapshot unless its digest is requested in time. */
  timeout: TimerHandle;
}

/** How long a replica may take to reach the compared entry. */
export const CATCH_UP_MS = 5000;
/** A replica releases its snapshot if the digest is not requested within this time. */
const HOLD_MS = 30_000;
/** An inspection waits so long for its next step, since another replica may still be scanning. */
const INSPECTION_MS = 3_600_000;

/** Null: its records are compared with the others' instead. */
function checkOf(replica: Replica): RecordCheck | SlotCheck | null {
  if (replica.kind === "ordered") return null;
  return replica.kind === "merging" ? new RecordCheck(replica.state.summary.tree) : new SlotCheck();
}

export class ComparedSnapshots {
  readonly #node: NodeContext;
  readonly #state: ComparedStore;
  readonly #onWrong: (replica: Replica, problem: DiskError) => void;
  readonly #held = new Map<string, Held>();
  #closed = false;

  constructor(
    node: NodeContext,
    state: ComparedStore,
    onWrong: (replica: Replica, problem: DiskError) => void,
  ) {
    this.#node = node;
    this.#state = state;
    this.#onWrong = onWrong;
  }

  onPeerDown(peer: NodeId): void {
    for (const [id, { asker, inspection }] of this.#held)
      if (asker === peer && inspection !== null) this.release(id);
  }

  close(): void {
    this.#closed = true;
    for (const id of this.#held.keys()) this.release(id);
  }

  take(
    asker: NodeId,
    id: string,
    { group, index, inspects }: Extract<Question, { type: "take" }>,
    reply: (answer: Answer) => void,
  ): void {
    const { clock } = this.#node;
    const { version } = this.#node.options;
    const replica = this.#node.replicas.get(group);
    if (replica === undefined || replica.failure !== null) {
      reply({ problem: replica?.failure?.message ?? "it has no replica" });
      return;
    }
    const take = (inspection: Inspection | null): void =>
      this.#state.exportSnapshot(group, (error, handle) => {
        if (error !== null || handle === undefined) reply({ problem: error?.message ?? "no snapshot" });
        else if (this.#closed || (index !== null && handle.index !== index)) {
          handle.release();
          reply({ problem: "it was busy", again: true });
        } else {
          const timeout = clock.setTimer(HOLD_MS, () => this.release(id));
          this.#held.set(id, { group, asker, inspection, handle, timeout });
          reply({ version });
        }
      });
    if (index === null || replica.kind !== "ordered") return take(null);
    const late = clock.setTimer(CATCH_UP_MS, () => reply({ problem: "it is catching up" }));
    replica.whenApplied(index, (exactly) => {
      late.cancel();
      const applier = inspects === true ? shardStateOf(replica) : null;
      if (exactly) take(applier && new Inspection(replica, applier, this.#state));
      else reply({ problem: "it was ahead", again: true, applied: replica.appliedIndex });
    });
  }

  digest(asker: NodeId, snapshot: string, share: number, reply: (answer: Answer) => void): void {
    const held = this.#held.get(snapshot);
    const replica = held === undefined ? undefined : this.#node.replicas.get(held.group);
    if (held === undefined || held.handle === null || replica === undefined) {
      reply({ problem: "it has given up its snapshot" });
      return;
    }
    const { handle, inspection } = held;
    // The scan holds it from here on.
    held.handle = null;
    held.timeout.cancel();
    const digest = new RecordDigest();
    const check = checkOf(replica);
    handle.scan(
      share,
      (space, id, value) => {
        if (space === NOTE_SPACE && shardStateOf(replica) !== null) return;
        inspection?.add(space, id, value);
        (check ?? digest).add(space, id, held.group === SYSTEM_GROUP ? canonicalCatalog(value) : value);
      },
      (error) => {
        if (inspection !== null && this.#held.has(snapshot)) this.#awaitStep(snapshot, held);
        if (error !== null) reply({ problem: error.message });
        else if (check === null)
          reply({
            digest: digest.toString(),
            records: digest.records,
            selfCheck: inspection?.selfCheck,
            ...(this.#state.copiedAt(held.group) > 0 && { isCopy: true }),
          });
        else if (check.fits) reply({ records: check.items });
        else {
          const problem = `${this.#node.table().titleOf(held.group)}: the replica here has records that contradict each other or their checksums`;
          reply({ problem, again: false });
          // Healing ends this node's comparisons: one that it leads itself is reported first.
          if (asker !== this.#node.self) this.#onWrong(replica, new DiskError("corrupt", "state", problem));
        }
      },
    );
    if (inspection === null) handle.release();
    else inspection.keep(handle);
  }

  step(snapshot: string, step: Step, reply: (answer: Answer) => void): void {
    const held = this.#held.get(snapshot);
    if (!held?.inspection) return reply({ problem: "it has given up its snapshot" });
    this.#awaitStep(snapshot, held);
    held.inspection.onStep(step, reply);
  }

  /** A copy from before that index has its vote again. */
  onAllEqual(group: GroupId, index: LogIndex): void {
    const copiedAt = this.#state.copiedAt(group);
    // If a full disk keeps the old note, the first comparison after a restart removes it.
    if (copiedAt > 0 && copiedAt <= index) this.#state.setCopiedAt(group, 0, () => undefined);
  }

  #awaitStep(snapshot: string, held: Held): void {
    held.timeout.cancel();
    held.timeout = this.#node.clock.setTimer(INSPECTION_MS, () => this.release(snapshot));
  }

  /** Returns the group of the snapshot, if it was held. */
  release(snapshot: string): GroupId | undefined {
    const held = this.#held.get(snapshot);
    this.#held.delete(snapshot);
    held?.handle?.release();
    held?.inspection?.close();
    held?.timeout.cancel();
    return held?.group;
  }
}
