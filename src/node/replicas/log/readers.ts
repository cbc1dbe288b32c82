/**
 * Tells a replica's machine which read replicas to feed, and guards its answers (core/replication/read-replicas.ts).
 */
import type { NodeId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import { READER_GRACE_MS } from "../../../core/replication/read-replicas.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { OrderedBase } from "./ordered-base.ts";

export class Readers {
  readonly #replica: OrderedBase;
  readonly #gate: LeaseGate;
  /** The catalog's readers and those that are being promoted, and when each was last connected. */
  #listed = new Map<NodeId, Millis>();
  /** The list that the machine has. */
  #fed: readonly NodeId[] = [];
  /** For each listed reader that is disconnected or must not be fed: where the log ended when that began. */
  #leftOutAt = new Map<NodeId, LogIndex>();
  /** Each reader's latest request for a read index, while this node has no lease. */
  readonly #held = new Map<NodeId, unknown>();

  constructor(replica: OrderedBase, gate: LeaseGate) {
    this.#replica = replica;
    this.#gate = gate;
  }

  has(node: NodeId): boolean {
    return this.#listed.has(node);
  }

  /** The readers that have been left out since before the log had this entry. */
  without(index: LogIndex): readonly NodeId[] {
    return [...this.#leftOutAt].flatMap(([node, end]) => (end < index && this.isLeftOut(node) ? node : []));
  }

  /** Nothing may be sent to such a reader, which the machine may still try: a promise relies on that. */
  isLeftOut(node: NodeId): boolean {
    if (!this.#leftOutAt.has(node)) return false;
    const { voters, outgoing, learners } = this.#replica.configuration;
    return !voters.includes(node) && !outgoing.includes(node) && !learners.includes(node);
  }

  /** `holders`: the desired voters. */
  follow(readers: readonly NodeId[], holders: readonly NodeId[]): void {
    if (readers.length + this.#listed.size === 0) return;
    const { voters } = this.#replica.configuration;
    // A promoted reader is fed until it votes, so that it never needs a new copy.
    const promoted = holders.filter((node) => this.has(node) && !voters.includes(node));
    this.#listed = new Map(
      [...readers, ...promoted].map((node) => [node, this.#listed.get(node) ?? -Infinity]),
    );
    this.#update();
  }

  /** Called when a node connects or disconnects, and periodically. */
  reconcile(): void {
    if (this.#listed.size > 0) this.#update();
  }

  /** The machine forgets a reader that stays disconnected, which then costs the group no timer, memory or log. */
  #update(): void {
    const { host, group, machine } = this.#replica;
    const { self, isUp, clock } = host;
    const now = clock.now();
    for (const node of this.#listed.keys()) if (node === self || isUp(node)) this.#listed.set(node, now);
    const unfed = host.quarantineGuard(group).unfedReaders();
    const readers: NodeId[] = [];
    const leftOutAt = new Map<NodeId, LogIndex>();
    for (const [node, seen] of this.#listed) {
      if (node === self || (now - seen < READER_GRACE_MS && !unfed.includes(node))) readers.push(node);
      if (node !== self && (!isUp(node) || unfed.includes(node)))
        leftOutAt.set(node, this.#leftOutAt.get(node) ?? machine.lastIndex);
    }
    this.#leftOutAt = leftOutAt;
    if (readers.join() === this.#fed.join()) return;
    this.#fed = readers;
    this.#replica.step({ type: "readers", readers });
  }

  /**
   * Holds a non-member's request for a read index until this node has a lease. The lease is checked
   * after the request has arrived, so the index includes all that was acknowledged before the read began.
   */
  holds(from: NodeId, message: unknown): boolean {
    if (this.#replica.configuration.voters.includes(from) || this.#gate.isOpen) return false;
    this.#held.set(from, message);
    return true;
  }

  onLease(): void {
    for (const [from, message] of this.#held) {
      if (!this.#gate.isOpen) return;
      this.#held.delete(from);
      this.#replica.step({ type: "message", from, message });
    }
  }
}
