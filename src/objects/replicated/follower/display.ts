/**
 * The state that a copy shows: that of its replica, migrated if it is of an earlier version, with the fields
 * that the class has gained, and with the predictions of open calls. None of these reach the log from here.
 */
import type { ObjectState } from "../../classes/object-state.ts";
import type { Replica } from "../replica/replica.ts";
import { removesKey } from "../replica/run.ts";
import type { CopySetup } from "../replica/setup.ts";
import type { CallQueue, PendingCall } from "./call-queue.ts";
import { SMALL_STATE_BYTES } from "./snapshots.ts";

/** Such tentative runs stay until the state is read, since most are settled before that. */
const isSlowToUndo = <T extends object>({ runner, pending }: Replica<T>): boolean =>
  runner.state.size > SMALL_STATE_BYTES && pending.some(({ run }) => run?.steps.some(removesKey));

const areSame = (one: readonly PendingCall[], other: readonly PendingCall[]): boolean =>
  one.length === other.length && one.every((call, at) => call === other[at]);

export class Display<T extends object> {
  state!: ObjectState<T>;
  /** Whether the stored state lacks fields of the class. */
  addsFields = false;
  /** Grows whenever `state` changes. */
  changes = 0;
  readonly #setup: CopySetup<T>;
  readonly #queue: CallQueue;
  #replica: Replica<T> | null = null;
  #replicaChanges = 0;
  #visibleChanges = 0;
  #undos: (() => void)[] = [];
  #isBare = true;
  /** The calls that `state` predicts. */
  #predicted: PendingCall[] = [];
  /** Those of them that change it. */
  #effective: PendingCall[] = [];

  constructor(setup: CopySetup<T>, queue: CallQueue) {
    this.#setup = setup;
    this.#queue = queue;
  }

  /** Takes back all that the replica does not know of. */
  clear(): void {
    while (this.#undos.length > 0) this.#undos.pop()!();
    this.#isBare = true;
  }

  /** Throws the error of a migration. */
  show(replica: Replica<T>, mayPredict: boolean): void {
    const calls = mayPredict ? this.#unplaced(replica) : [];
    if (replica.hasTentativeRuns && (calls.length > 0 || !isSlowToUndo(replica))) {
      this.clear();
      replica.undoTentativeRuns();
    }
    const hasChanged =
      replica !== this.#replica ||
      replica.visibleChanges !== this.#visibleChanges ||
      this.state.graph.needsReload;
    const isNew = hasChanged || replica.changes !== this.#replicaChanges;
    if (!isNew && areSame(calls, this.#predicted) && !this.#isBare) return;
    this.clear();
    if (isNew) {
      const [{ runner }, [own]] = [replica, this.#setup.classes];
      this.state = runner.state.version === own.version ? runner.usableState() : runner.migrated(own);
      this.#replica = replica;
      this.#replicaChanges = replica.changes;
      this.#visibleChanges = replica.visibleChanges;
    }
    const added = this.state.addFields();
    this.addsFields = added !== null;
    if (added !== null) this.#undos.push(added.undo);
    this.#isBare = false;
    const effective = this.#effective;
    [this.#predicted, this.#effective] = [[], []];
    for (const call of calls) this.predict(call);
    if (hasChanged || !areSame(effective, this.#effective)) this.changes++;
  }

  /** Shows one more call. Returns whether the state changed. */
  predict(call: PendingCall): boolean {
    this.#predicted.push(call);
    const applied = this.state.apply(call.method, call.args, call.predicted!(), false);
    if (!applied.ok || applied.patch === null) return false;
    this.#undos.push(applied.undo);
    this.#effective.push(call);
    return true;
  }

  /** The optimistic calls that the replica does not show. */
  #unplaced(replica: Replica<T>): PendingCall[] {
    const { sent, waiting, predictions } = this.#queue;
    if (predictions === 0) return [];
    const isPlaced =
      sent === null || sent.answers !== null || replica.shows(this.#setup.writer, sent.sequence);
    return [...(isPlaced ? [] : sent.calls), ...waiting].filter(({ predicted }) => predicted !== null);
  }
}
