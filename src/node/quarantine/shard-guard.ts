/**
 * The quarantine guard of one replica: stops it before a quarantined write in its log, by the rules of
 * `quarantine/docket.ts`.
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/machine.ts";
import type { Fingerprint } from "../../api/quarantine.ts";
import type { Failure } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { Batch, Operation } from "../../data/engine/batch.ts";
import { decodeBatch } from "../../data/shard/batch-codec.ts";
import type {
  AnyStep,
  BatchState,
  QuarantineGuard,
  Stepped,
} from "../replication/hosting/quarantine-guard.ts";
import type { Replica } from "../replication/replica.ts";
import { type Hold, holdOf, type LoggedWrite, type QuarantineReport } from "./docket.ts";
import type { DocketStore } from "./docket-store.ts";
import type { Applying, Site } from "./detector.ts";
import type { Suspicions } from "./suspicions.ts";
import { type RunsHost, skipping, WatchedBatch, WatchedRead } from "./watched-runs.ts";

export interface GuardHost extends RunsHost {
  readonly clock: Clock;
  readonly self: NodeId;
  readonly docketStore: DocketStore;
  readonly suspicions: Suspicions;
  /** False while some nodes run a version that does not support holds. */
  mayHold(): boolean;
  testify(testimonies: readonly QuarantineReport[]): void;
}

export class ShardGuard implements QuarantineGuard {
  readonly #host: GuardHost;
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

  constructor(host: GuardHost, group: GroupId) {
    this.#host = host;
    this.#group = group;
  }

  get isStopped(): boolean {
    return this.#stoppedAt !== null;
  }

  /** Called before the replica starts. */
  onOpened({ kind, machine }: Replica): void {
    this.#owner = kind === "merging" ? this.#host.self : null;
    this.#recoveredIndex = machine.lastIndex;
    this.#openedAt = this.#host.clock.wall();
  }

  reconsider(): void {
    this.#stoppedAt = null;
  }

  admits(index: LogIndex, command: Uint8Array): boolean {
    if (index === this.#stoppedAt) return false;
    const { docketStore, suspicions } = this.#host;
    const isPlain =
      docketStore.quarantined.isEmpty && suspicions.onTrial.isEmpty && this.#holdsAt(index) === undefined;
    this.#stoppedAt = isPlain || this.#examine(index, decodeBatch(command)) ? null : index;
    return this.#stoppedAt === null;
  }

  #examine(index: LogIndex, batch: Batch): boolean {
    const { docketStore, suspicions } = this.#host;
    const holds = this.#holdsOf(index, batch);
    const open = new Set(holds.flatMap(({ ruling, fingerprint }) => (ruling === null ? fingerprint : [])));
    const fell = this.#fellAt();
    const fellHere = fell?.index === index;
    const fellByRuling = fellHere && fell.runs === this.#runsOf(index, batch);
    // A replay may contain harmless copies from before the request became harmful.
    if (this.#host.mayHold() && (fellHere || this.#isUntouched(index, batch))) {
      for (const operation of batch.operations) {
        const fingerprint = docketStore.quarantined.find(operation)?.fingerprint;
        if (fingerprint === undefined) continue;
        const ruling = holds.find((hold) => hold.fingerprint === fingerprint)?.ruling;
        if (ruling === undefined || (ruling === "run" && fellByRuling)) open.add(fingerprint);
      }
    }
    if (open.size > 0) {
      this.#host.testify([...open].map((fingerprint) => this.#pledge(index, batch, fingerprint)));
      return false;
    }
    // A restart must find the ruling that was followed.
    if (holds.length > 0 && !docketStore.isKept) return false;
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
      lastPledges: (fingerprint) => (this.#host.mayHold() ? [this.#pledge(index, batch, fingerprint)] : []),
    };
    const start = (rest: Batch): Stepped<Step> =>
      new WatchedBatch(this.#host.detector, applying, rest, state);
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
    return new WatchedRead(this.#host, operation, run, refused);
  }

  #pledge(index: LogIndex, batch: Batch, fingerprint: Fingerprint): QuarantineReport {
    const write: LoggedWrite = {
      group: this.#group,
      index,
      stamp: stampOf(batch),
      owner: this.#owner,
      fingerprint,
    };
    const hold = holdOf(this.#host.docketStore.expected, write);
    const pledge = { node: this.#host.self, untouched: this.#isUntouched(index, batch) };
    return { type: "quarantine-pledge", write, round: hold === undefined ? 0 : runsOf(hold), pledge };
  }

  #runsOf(index: LogIndex, batch: Batch): number {
    return this.#holdsOf(index, batch).reduce((sum, hold) => sum + runsOf(hold), 0);
  }

  /** The time counts too, as a replica may apply an entry before its own disk has it. */
  #isUntouched(index: LogIndex, { time }: Batch): boolean {
    const fell = this.#fellAt();
    return (
      (fell?.untouched === true && index >= fell.index) ||
      (index > this.#recoveredIndex && time > this.#openedAt)
    );
  }

  #fellAt(): Site | null {
    const { fellAt } = this.#host.detector;
    return fellAt?.group === this.#group ? fellAt : null;
  }

  #holdsOf(index: LogIndex, batch: Batch): readonly Hold[] {
    return this.#holdsAt(index)?.filter(({ stamp }) => stamp === stampOf(batch)) ?? [];
  }

  #holdsAt(index: LogIndex): readonly Hold[] | undefined {
    const { holds } = this.#host.docketStore.expected;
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
