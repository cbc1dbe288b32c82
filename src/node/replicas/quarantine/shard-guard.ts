/**
 * The quarantine guard of one replica: stops it before a quarantined write in its log, by the rules of
 * `../../catalog/quarantine/state.ts`.
 */
import type { Fingerprint } from "../../../api/quarantine.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Batch, Operation } from "../../../data/engine/log/batch.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import type { AnyStep, BatchState, QuarantineGuard, Stepped } from "../hosting/quarantine-guard.ts";
import type { Replica } from "../replica.ts";
import type { Applying, Site, Detector } from "./detector.ts";
import {
  type Hold,
  holdOf,
  type LoggedWrite,
  type QuarantineReport,
  unfedIn,
} from "../../catalog/quarantine/state.ts";
import type { QuarantineParts } from "./store.ts";
import { skipping, WatchedBatch, WatchedRead } from "./watched-runs.ts";

export class ShardGuard implements QuarantineGuard {
  readonly #parts: QuarantineParts;
  readonly #detector: Detector;
  readonly #group: GroupId;
  #owner: NodeId | null = null;
  /** Entries up to this index, or proposed up to this time, may have been applied by an earlier process. */
  #recoveredIndex: LogIndex = Infinity;
  #openedAt: Millis = Infinity;
  /** The entry that was not admitted, until anything changes. */
  #stoppedAt: LogIndex | null = null;
  /** This log's holds by index, and the list they were selected from. */
  readonly #holds = new Map<LogIndex, readonly Hold[]>();
  #allHolds: readonly Hold[] | null = null;

  constructor(parts: QuarantineParts, detector: Detector, group: GroupId) {
    this.#parts = parts;
    this.#detector = detector;
    this.#group = group;
  }

  get isStopped(): boolean {
    return this.#stoppedAt !== null;
  }

  /** Called before the replica starts. */
  onOpened({ kind, machine }: Replica): void {
    this.#owner = kind === "merging" ? this.#parts.self : null;
    this.#recoveredIndex = machine.lastIndex;
    this.#openedAt = this.#parts.clock.wall();
  }

  reconsider(): void {
    this.#stoppedAt = null;
  }

  unfedReaders(): readonly NodeId[] {
    return unfedIn(this.#parts.store.expected, this.#group);
  }

  admits(index: LogIndex, command: Uint8Array): boolean {
    if (index === this.#stoppedAt) return false;
    const { store, suspicions } = this.#parts;
    const isPlain =
      store.quarantined.isEmpty && suspicions.onTrial.isEmpty && this.#holdsAt(index) === undefined;
    this.#stoppedAt = isPlain || this.#examine(index, decodeBatch(command)) ? null : index;
    return this.#stoppedAt === null;
  }

  #examine(index: LogIndex, batch: Batch): boolean {
    const { store, suspicions } = this.#parts;
    const holds = this.#holdsOf(index, batch);
    const open = new Set(holds.flatMap(({ ruling, fingerprint }) => (ruling === null ? fingerprint : [])));
    const crash = this.#crashSite();
    const crashedHere = crash?.index === index;
    const crashedAfterDecision = crashedHere && crash.runs === this.#runsOf(index, batch);
    // A replay may contain harmless copies from before the request became harmful.
    if (this.#mayHold() && (crashedHere || this.#isUntouched(index, batch))) {
      for (const operation of batch.operations) {
        const fingerprint = store.quarantined.find(operation)?.fingerprint;
        if (fingerprint === undefined) continue;
        const decision = holds.find((hold) => hold.fingerprint === fingerprint)?.ruling;
        if (decision === undefined || (decision === "run" && crashedAfterDecision)) open.add(fingerprint);
      }
    }
    if (open.size > 0) {
      this.#parts.report([...open].map((fingerprint) => this.#promise(index, batch, fingerprint)));
      return false;
    }
    // A restart must find the decision that was followed.
    if (holds.length > 0 && !store.isSaved) return false;
    return batch.operations.every((operation) => suspicions.onTrial.find(operation) === undefined);
  }

  apply<Step extends AnyStep>(index: LogIndex, batch: Batch, state: BatchState<Step>): Stepped<Step> {
    const applying: Applying = {
      site: () => ({
        group: this.#group,
        index,
        untouched: this.#isUntouched(index, batch),
        runs: this.#runsOf(index, batch),
      }),
      lastPromises: (fingerprint) => (this.#mayHold() ? [this.#promise(index, batch, fingerprint)] : []),
    };
    const start = (rest: Batch): Stepped<Step> => new WatchedBatch(this.#detector, applying, rest, state);
    if (this.#holdsAt(index) === undefined) return start(batch);
    const skipped = this.#holdsOf(index, batch).flatMap(({ ruling, fingerprint }) =>
      ruling === "skip" ? fingerprint : [],
    );
    return skipping(skipped, batch, start);
  }

  read<Step extends AnyStep>(
    operation: Operation,
    run: Stepped<Step>,
    refused: (reply: Failure) => Step,
  ): Stepped<Step> {
    return new WatchedRead(this.#detector, this.#parts.store, operation, run, refused);
  }

  /** False while the directory may go back to release 0.1.0, which would break a promise to hold an entry. */
  #mayHold(): boolean {
    return Math.max(this.#parts.committedVersion, this.#parts.clusterVersion()) >= SINCE.quarantine;
  }

  #promise(index: LogIndex, batch: Batch, fingerprint: Fingerprint): QuarantineReport {
    const write: LoggedWrite = {
      group: this.#group,
      index,
      stamp: stampOf(batch),
      owner: this.#owner,
      fingerprint,
    };
    const hold = holdOf(this.#parts.store.expected, write);
    const replica = this.#parts.replica(this.#group);
    const unfed =
      replica?.kind === "ordered" && this.#isNew(index, batch) ? replica.readersWithout(index) : [];
    const untouched = this.#isUntouched(index, batch);
    const pledge = { node: this.#parts.self, untouched, ...(unfed.length > 0 && { unfed }) };
    return { type: "quarantine-pledge", write, round: hold === undefined ? 0 : runsOf(hold), pledge };
  }

  #runsOf(index: LogIndex, batch: Batch): number {
    return this.#holdsOf(index, batch).reduce((sum, hold) => sum + runsOf(hold), 0);
  }

  #isUntouched(index: LogIndex, batch: Batch): boolean {
    const crash = this.#crashSite();
    return (crash?.untouched === true && index >= crash.index) || this.#isNew(index, batch);
  }

  /**
   * Whether no earlier process had the entry. The time counts too, as a replica may apply or send an entry
   * before its own disk has it.
   */
  #isNew(index: LogIndex, { time }: Batch): boolean {
    return index > this.#recoveredIndex && time > this.#openedAt;
  }

  #crashSite(): Site | null {
    const { crashSite } = this.#detector;
    return crashSite?.group === this.#group ? crashSite : null;
  }

  #holdsOf(index: LogIndex, batch: Batch): readonly Hold[] {
    return this.#holdsAt(index)?.filter(({ stamp }) => stamp === stampOf(batch)) ?? [];
  }

  #holdsAt(index: LogIndex): readonly Hold[] | undefined {
    const { holds } = this.#parts.store.expected;
    if (holds !== this.#allHolds) {
      this.#allHolds = holds;
      this.#holds.clear();
      for (const hold of holds)
        if (hold.group === this.#group && hold.owner === this.#owner)
          this.#holds.set(hold.index, [...(this.#holds.get(hold.index) ?? []), hold]);
    }
    return this.#holds.get(index);
  }
}

export const stampOf = ({ time, seed }: Batch): string => `${time}.${seed}`;

/** How often `run` has been ruled. */
const runsOf = ({ round, ruling }: Hold): number => round + (ruling === "run" ? 1 : 0);
