/**
 * Stops a poison request, one that harms the process running it, from spreading (docs/QUARANTINE.md).
 * Connects the parts: the detector accuses, the store holds the verdicts, the router refuses, and a guard at
 * each replica handles writes that are already in a log.
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Incident, QuarantineInfo } from "../../api/quarantine.ts";
import { refusalOf } from "./judging/cases.ts";
import type { Logger, Transport } from "../../core/world.ts";
import type { Failure } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import type { Operation } from "../../data/engine/batch.ts";
import type { Replica } from "../replication/replica.ts";
import type { Request } from "../replication/request.ts";
import type { QuarantineReport, CatalogView } from "./docket.ts";
import { encodeJsonFrame } from "../peers/frames.ts";
import type { QuarantineOptions } from "./black-box.ts";
import { DocketStore, type DocketStoreHost } from "./docket-store.ts";
import { describeQuarantine } from "./describe.ts";
import { Detector } from "./detector.ts";
import { QUARANTINE_VERSION, type QuarantineMessage } from "./messages.ts";
import { identify, isRefusable } from "./operations.ts";
import { type GuardHost, ShardGuard } from "./shard-guard.ts";
import { Suspicions } from "./suspicions.ts";
import { watchedCheck } from "./watched-runs.ts";
import { failureReply } from "../../data/engine/failures.ts";

export interface QuarantineHost extends Omit<DocketStoreHost, "onChange"> {
  readonly logger: Logger;
  readonly transport: Transport;
  readonly options: QuarantineOptions;
  readonly self: NodeId;
  readonly name: string;
  readonly life: number;
  /** The version that the data directory had committed to at startup. */
  readonly committedVersion: number;
  clusterVersion(): number;
  replica(group: GroupId): Replica | undefined;
  schedule(replica: Replica): void;
}

/** If a lost peer left more requests than this unanswered, being one of them is no evidence. */
const MAX_UNANSWERED = 8;

const AWAITING_VERDICT = failureReply(
  "overloaded",
  "Two nodes were lost while they checked the same request.",
);

export class Quarantine {
  readonly counters = { refused: 0 };
  readonly #host: QuarantineHost;
  readonly #docketStore: DocketStore;
  readonly #suspicions: Suspicions;
  readonly #detector: Detector;
  readonly #guardHost: GuardHost;
  readonly #guards = new Map<GroupId, ShardGuard>();
  #isReviewDue = false;
  #isStopped = false;

  constructor(host: QuarantineHost) {
    this.#host = host;
    const onChange = (): void => this.#reviewSoon();
    this.#docketStore = new DocketStore({ ...host, onChange });
    this.#suspicions = new Suspicions(host.clock, onChange);
    const parts = {
      ...host,
      docketStore: this.#docketStore,
      suspicions: this.#suspicions,
      testify: (testimonies: readonly QuarantineReport[]) => this.#testify(testimonies),
    };
    this.#detector = new Detector({ ...parts, tell: (message) => this.#tell(message) });
    this.#guardHost = {
      ...parts,
      detector: this.#detector,
      counters: this.counters,
      mayHold: () => Math.max(host.committedVersion, host.clusterVersion()) >= QUARANTINE_VERSION,
    };
  }

  /** Before any replica runs. Throws `DiskError` if what was kept is damaged. */
  start(): void {
    this.#docketStore.start();
    this.#detector.start();
  }

  quarantineGuard(group: GroupId): ShardGuard {
    const quarantineGuard = this.#guards.get(group) ?? new ShardGuard(this.#guardHost, group);
    this.#guards.set(group, quarantineGuard);
    return quarantineGuard;
  }

  onDeleted(group: GroupId): void {
    this.#guards.delete(group);
    if (this.#detector.fellAt?.group === group) this.#detector.fellAt = null;
  }

  check({ spec, args }: CommandCall): Failure | null {
    const operation = { kind: "command", spec, args } as const;
    // Unlike a run, a check cannot be delayed.
    if (this.#suspicions.isAwaitingVerdict(operation)) return AWAITING_VERDICT;
    return watchedCheck(this.#guardHost, operation);
  }

  /** Returns true if the request was refused, and thereby answered. */
  refuses(request: Request): boolean {
    const verdict = this.#docketStore.quarantined.find(request.operation);
    if (verdict === undefined) return false;
    this.counters.refused++;
    request.giveUp("quarantined", refusalOf(verdict));
    return true;
  }

  /**
   * Whether the local replica cannot take the request now: a peer is trying the same request, or the log
   * would grow without being applied.
   */
  delays({ operation, write, group }: Request): boolean {
    if (this.#suspicions.onTrial.find(operation) !== undefined) return true;
    return (
      write && this.#docketStore.expected.holds.length > 0 && this.#guards.get(group)?.isStopped === true
    );
  }

  follow(catalog: CatalogView): void {
    this.#docketStore.follow(catalog);
  }

  onMessage(from: NodeId, message: QuarantineMessage): void {
    switch (message.type) {
      case "testimony":
        this.#docketStore.add(message.testimonies);
        break;
      case "unanswered":
        // Only the sender has lost this node.
        if (message.incident.victim !== this.#host.name)
          this.#suspicions.hint(message.fingerprints, message.incident);
        break;
      case "trial":
        this.#suspicions.onTrialAt(from, message.trial);
        // Each direction has its own connection, so the news of a peer's death can overtake its last message.
        if (!this.#host.transport.isUp(from)) this.#suspicions.onPeerDown(from);
        break;
      case "survived":
        this.#suspicions.forget(message.fingerprint);
        break;
    }
  }

  onPeerUp(peer: NodeId): void {
    this.#suspicions.onPeerUp(peer);
    const testimonies = this.#docketStore.tellable;
    if (testimonies.length > 0) this.#tell({ type: "testimony", testimonies }, [peer]);
  }

  /** Before the router sends `unanswered` elsewhere. */
  onPeerDown(peer: NodeId, unanswered: Iterable<Operation>): void {
    const { options, clock, name } = this.#host;
    if (!options.enabled) return;
    const distinct = new Set<string>();
    for (const operation of unanswered)
      if (isRefusable(operation) && distinct.add(identify(operation)).size > MAX_UNANSWERED) break;
    const fingerprints = [...distinct].filter((each) => !this.#suspicions.harmless.has(each));
    if (fingerprints.length > 0 && distinct.size <= MAX_UNANSWERED) {
      const at = Math.floor(clock.wall());
      const victim = this.#host.catalog().nodes.find(({ id }) => id === peer)?.name ?? `node ${peer}`;
      const incident: Incident = { victim, event: `${name}.${at}`, at, harm: "death", evidence: "bystander" };
      this.#suspicions.hint(fingerprints, incident);
      this.#tell({ type: "unanswered", fingerprints, incident });
    }
    this.#suspicions.onPeerDown(peer);
  }

  sweep(): void {
    this.#suspicions.sweep();
    this.#detector.sweep();
    // A replica may have got past a hold, by completing the entry or by a snapshot.
    if (this.#docketStore.docket.holds.some(({ ruling }) => ruling === null)) this.#review();
    this.#docketStore.sweep();
  }

  describe(): QuarantineInfo {
    return describeQuarantine(this.#host.catalog(), this.#docketStore.expected, this.#host.clock.wall());
  }

  get notes(): number {
    return this.#detector.notes;
  }

  stop(): void {
    this.#isStopped = true;
  }

  #testify(own: readonly QuarantineReport[]): void {
    const testimonies = this.#docketStore.add(own);
    if (testimonies.length > 0) this.#tell({ type: "testimony", testimonies });
  }

  #tell(message: QuarantineMessage, peers = this.#host.catalog().nodes.map(({ id }) => id)): void {
    const { transport, self } = this.#host;
    const frame = encodeJsonFrame("quarantine", message);
    for (const peer of peers)
      if (peer !== self && transport.versionOf(peer) >= QUARANTINE_VERSION) transport.send(peer, frame);
    transport.flush();
  }

  /** Deferred, because the state can change in the middle of a command. */
  #reviewSoon(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    this.#host.clock.defer(() => {
      this.#isReviewDue = false;
      if (!this.#isStopped) this.#review();
    });
  }

  #review(): void {
    for (const fingerprint of this.#docketStore.quarantined.fingerprints())
      this.#suspicions.forget(fingerprint);
    for (const [group, quarantineGuard] of this.#guards) {
      const replica = quarantineGuard.isStopped ? this.#host.replica(group) : undefined;
      quarantineGuard.reconsider();
      if (replica !== undefined) this.#host.schedule(replica);
    }
    this.#reportApplied();
    this.#docketStore.file();
  }

  #reportApplied(): void {
    for (const { ruling, group, index, stamp, owner, fingerprint } of this.#docketStore.docket.holds) {
      if (ruling !== null || (owner !== null && owner !== this.#host.self)) continue;
      if ((this.#host.replica(group)?.appliedIndex ?? 0) < index) continue;
      this.#docketStore.add([
        { type: "quarantine-applied", write: { group, index, stamp, owner, fingerprint } },
      ]);
    }
  }
}
