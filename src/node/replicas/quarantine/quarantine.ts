/**
 * Stops a poison request, one that harms the process running it, from spreading (docs/operating/quarantine.md).
 * Connects the parts: the detector reports, the store holds the cases, the router refuses, and a guard at
 * each replica handles writes that are already in a log.
 *
 * Its limits:
 *
 * - Some code is not monitored: protocol parsers, commands that an endpoint answers itself, publish/subscribe, the
 *   early validation of blocking commands and transactions, and the merging of deltas. Neither are expiry,
 *   sessions and the last step of a transaction, which a shard cannot skip.
 * - A long call into native code cannot be interrupted, and counts like a garbage collection.
 * - A node that is embedded in a worker thread has no watchdog, and logs that.
 * - The cluster keeps 256 cases, and evicts suspects first. After 1,000 decisions on log entries, only an operator
 *   can skip more. Decisions are deleted with their keyspace.
 */
import type { Incident, QuarantineInfo } from "../../../api/quarantine.ts";
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Failure } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { encodeJsonFrame } from "../../network/peers/frames.ts";
import type { Request } from "../request.ts";
import type { QuarantineContext } from "./context.ts";
import { describeQuarantine } from "./describe.ts";
import { Detector } from "./detector.ts";
import type { QuarantineMessage } from "./messages.ts";
import { identify, isRefusable } from "./operations.ts";
import { ShardGuard } from "./shard-guard.ts";
import { type QuarantineReport, type CatalogView, unfedOf } from "../../catalog/quarantine/state.ts";
import { QuarantineStore, type QuarantineParts } from "./store.ts";
import { Suspicions } from "./suspicions.ts";
import { watchedCheck } from "./watched-runs.ts";

/** If a lost peer left more requests than this unanswered, being one of them is no evidence. */
const MAX_UNANSWERED = 8;

const AWAITING_CRASH_REPORT = failureReply(
  "overloaded",
  "Two nodes were lost while they checked the same request.",
);

export class Quarantine {
  readonly #parts: QuarantineParts;
  readonly #store: QuarantineStore;
  readonly #suspicions: Suspicions;
  readonly #detector: Detector;
  readonly #guards = new Map<GroupId, ShardGuard>();
  #isReviewDue = false;
  #isStopped = false;

  constructor(context: QuarantineContext) {
    const onChange = (): void => this.#reviewSoon();
    this.#store = new QuarantineStore(context, onChange);
    this.#suspicions = new Suspicions(context.clock, onChange);
    this.#parts = {
      ...context,
      store: this.#store,
      suspicions: this.#suspicions,
      broadcast: (message) => this.#send(message),
      report: (reports) => this.#sendReports(this.#store.add(reports)),
    };
    this.#detector = new Detector(this.#parts);
  }

  /** Before any replica runs. Throws `DiskError` if what was saved is damaged. */
  start(): void {
    this.#store.start();
    this.#detector.start();
  }

  quarantineGuard(group: GroupId): ShardGuard {
    return getOrInsert(this.#guards, group, () => new ShardGuard(this.#parts, this.#detector, group));
  }

  onDeleted(group: GroupId): void {
    this.#guards.delete(group);
    if (this.#detector.crashSite?.group === group) this.#detector.crashSite = null;
  }

  check({ spec, args }: CommandCall): Failure | null {
    const operation = { kind: "command", spec, args } as const;
    // Unlike a run, a check cannot be delayed.
    if (this.#suspicions.awaitsCrashReport(operation)) return AWAITING_CRASH_REPORT;
    return watchedCheck(this.#detector, this.#store, operation);
  }

  /** Returns true if the request was refused, and thereby answered. */
  refuses(request: Request): boolean {
    const known = this.#store.quarantined.find(request.operation);
    if (known === undefined) return false;
    request.giveUp("quarantined", this.#store.refuse(known));
    return true;
  }

  /**
   * Whether the local replica cannot take the request now: a peer is trying the same request, or the log
   * would grow without being applied.
   */
  delays({ operation, write, group }: Request): boolean {
    if (this.#suspicions.onTrial.find(operation) !== undefined) return true;
    return write && this.#store.expected.holds.length > 0 && this.#guards.get(group)?.isStopped === true;
  }

  follow(catalog: CatalogView): void {
    this.#store.follow(catalog);
  }

  onMessage(from: NodeId, message: QuarantineMessage): void {
    switch (message.type) {
      case "testimony":
        this.#store.add(message.testimonies);
        break;
      case "unanswered":
        // Only the sender has lost this node.
        if (message.incident.victim !== this.#parts.name)
          this.#suspicions.hint(message.fingerprints, message.incident);
        break;
      case "trial":
        this.#suspicions.onTrialAt(from, message.trial);
        // Each direction has its own connection, so the news of a peer's death can overtake its last message.
        if (!this.#parts.transport.isUp(from)) this.#suspicions.onPeerDown(from);
        break;
      case "survived":
        this.#suspicions.forget(message.fingerprint);
        break;
    }
  }

  onPeerUp(peer: NodeId): void {
    this.#suspicions.onPeerUp(peer);
    this.#sendReports(this.#store.sendable, [peer]);
  }

  /** Before the router sends `unanswered` elsewhere. */
  onPeerDown(peer: NodeId, unanswered: Iterable<Operation>): void {
    const { options, clock, name } = this.#parts;
    if (!options.enabled) return;
    const distinct = new Set<string>();
    for (const operation of unanswered)
      if (isRefusable(operation) && distinct.add(identify(operation)).size > MAX_UNANSWERED) break;
    const fingerprints = [...distinct].filter((each) => !this.#suspicions.harmless.has(each));
    if (fingerprints.length > 0 && distinct.size <= MAX_UNANSWERED) {
      const at = Math.floor(clock.wall());
      const victim = this.#parts.catalog().nodes.find(({ id }) => id === peer)?.name ?? `node ${peer}`;
      const incident: Incident = { victim, event: `${name}.${at}`, at, harm: "death", evidence: "bystander" };
      this.#suspicions.hint(fingerprints, incident);
      this.#send({ type: "unanswered", fingerprints, incident });
    }
    this.#suspicions.onPeerDown(peer);
  }

  sweep(): void {
    this.#suspicions.sweep();
    this.#detector.sweep();
    // A replica may have got past a hold, by completing the entry or by a snapshot.
    if (this.#store.committed.holds.some(({ ruling }) => ruling === null)) this.#review();
    this.#store.sweep();
  }

  describe(): QuarantineInfo {
    return describeQuarantine(this.#parts.catalog(), this.#store.expected, this.#parts.clock.wall());
  }

  get counters(): { readonly refused: number; readonly notes: number } {
    return { refused: this.#store.refusals, notes: this.#detector.notes };
  }

  stop(): void {
    this.#isStopped = true;
  }

  #sendReports(reports: readonly QuarantineReport[], peers?: NodeId[]): void {
    if (reports.length > 0) this.#send({ type: "testimony", testimonies: reports }, peers);
  }

  #send(message: QuarantineMessage, peers = this.#parts.catalog().nodes.map(({ id }) => id)): void {
    const { transport, self } = this.#parts;
    const frame = encodeJsonFrame("quarantine", message);
    for (const peer of peers) if (peer !== self && transport.isUp(peer)) transport.send(peer, frame);
    transport.flush();
  }

  /** Deferred, because the state can change in the middle of a command. */
  #reviewSoon(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    this.#parts.clock.defer(() => {
      this.#isReviewDue = false;
      if (!this.#isStopped) this.#review();
    });
  }

  #review(): void {
    for (const fingerprint of this.#store.quarantined.fingerprints()) this.#suspicions.forget(fingerprint);
    for (const [group, guard] of this.#guards) {
      const replica = guard.isStopped ? this.#parts.replica(group) : undefined;
      guard.reconsider();
      if (replica !== undefined) this.#parts.schedule(replica);
    }
    this.#reportApplied();
    this.#promiseLate();
    this.#store.submit();
  }

  /** Tells the replicas that this node knows of a write that they skipped without it, and may be fed. */
  #promiseLate(): void {
    const { self: node } = this.#parts;
    for (const hold of this.#store.committed.holds) {
      if (hold.ruling !== "skip" || !unfedOf(hold).includes(node)) continue;
      const { group, index, stamp, owner, fingerprint, round } = hold;
      const write = { group, index, stamp, owner, fingerprint };
      const pledge = { node, untouched: true, unfed: unfedOf(hold).filter((other) => other !== node) };
      this.#store.add([{ type: "quarantine-pledge", write, round, pledge }]);
    }
  }

  #reportApplied(): void {
    for (const { ruling, group, index, stamp, owner, fingerprint } of this.#store.committed.holds) {
      if (ruling !== null || (owner !== null && owner !== this.#parts.self)) continue;
      if ((this.#parts.replica(group)?.appliedIndex ?? 0) < index) continue;
      this.#store.add([{ type: "quarantine-applied", write: { group, index, stamp, owner, fingerprint } }]);
    }
  }
}
