/** Writes a running node's marks to its log, and exchanges them with its peers (rollback/SPEC.md). */
import { type NodeId, SYSTEM_GROUP, writeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { NodeContext } from "../context.ts";
import { encodeJsonFrame } from "../network/peers/frames.ts";
import type { Persister } from "../replicas/hosting/persister.ts";
import { type Mark, type Marks, MARKS_GROUP, type MemberReport } from "../replicas/rollback/marks.ts";
import { Witnesses } from "../replicas/rollback/witnesses.ts";

/** The pause after a record. Under load, records join batches that are written anyway. */
const PAUSE_MS: Millis = 100;
/** A peer's first mark after this long is recorded at once: it alone outdates all copies of that time. */
const QUIET_MS: Millis = 300;

interface ExchangeHost {
  /** Makes sure that a turn ends soon. */
  schedule(): void;
  /** A peer knows a mark that the log lacks. */
  onRolledBack(): void;
}

export class MarkExchange {
  readonly #node: NodeContext;
  readonly #marks: Marks;
  readonly #persister: Persister;
  readonly #host: ExchangeHost;
  readonly #witnesses: Witnesses;
  /** The peers that lack the latest mark, the longest waiting first. */
  readonly #untold = new Set<NodeId>();
  #isTelling = false;
  #durable: Mark | null = null;
  /** The bytes that the persister had been given up to the last record. */
  #covered = -1;
  #isRecordDue = false;
  #isPaused = false;
  #isUrgent = false;
  readonly #heardAt = new Map<NodeId, Millis>();
  #isEnabled = false;

  constructor(node: NodeContext, marks: Marks, persister: Persister, host: ExchangeHost) {
    this.#node = node;
    this.#marks = marks;
    this.#persister = persister;
    this.#host = host;
    this.#witnesses = new Witnesses(node.self);
  }

  onCatalog(): void {
    const { catalog } = this.#node.table();
    this.#isEnabled = !this.#node.isBelowFloor() && catalog.nodes.length > 1;
    for (const [peer] of this.#marks.peers)
      if (peer < catalog.nextNode && !catalog.nodes.some(({ id }) => id === peer)) {
        this.#marks.forget(peer);
        this.#heardAt.delete(peer);
      }
  }

  /** Call before the persister is flushed. */
  endTurn(): void {
    if ((this.#isPaused && !this.#isUrgent) || this.#node.isStopped()) return;
    const hasWritten = this.#isEnabled && this.#given !== this.#covered;
    if (!hasWritten && !this.#isRecordDue) return;
    // A record that only remembers peers is no new mark, or idle nodes would keep each other writing.
    const mark = hasWritten ? this.#marks.advance(this.#node.epoch) : null;
    const pauses = !this.#isPaused;
    const sink = { group: MARKS_GROUP, onPersisted: () => this.#onPersisted(mark, pauses) };
    this.#persister.add(sink, writeId(0), [this.#marks.encode(this.#node.clock.wall())], true);
    this.#covered = this.#given;
    this.#isRecordDue = false;
    this.#isPaused = true;
    this.#isUrgent = false;
  }

  /** The last record keeps an old segment of the log. */
  writeCheckpoint(): void {
    this.#isRecordDue = true;
  }

  /** Call before anything else is sent to the peer, so that it stops before it can answer. */
  onPeerUp(peer: NodeId): void {
    this.#send(peer, [...this.#marks.peers, this.#durable]);
  }

  /** No later mark of that peer will follow, so everybody must have its last one before it can return. */
  onPeerDown(peer: NodeId): void {
    this.#isUrgent = this.#isRecordDue;
    if (!this.#witnesses.passesOn(this.#node.table().catalog, peer)) return;
    for (const other of this.#connected()) if (other !== peer) this.#send(other, [this.#marks.of(peer)]);
  }

  onMessage(marks: readonly Mark[]): void {
    if (marks.some((mark) => this.#marks.lacks(mark))) return this.#host.onRolledBack();
    const now = this.#node.clock.now();
    for (const mark of marks) {
      if (!this.#marks.hear(mark)) continue;
      this.#isRecordDue = true;
      this.#isUrgent ||= now - (this.#heardAt.get(mark[0]) ?? -Infinity) > QUIET_MS;
      this.#heardAt.set(mark[0], now);
    }
    if (this.#isRecordDue) this.#host.schedule();
  }

  report(members: readonly NodeId[], voters: readonly NodeId[]): MemberReport {
    const { self, replicas, isUp } = this.#node;
    const leader = replicas.ordered(SYSTEM_GROUP)?.leader ?? null;
    const connected = members.filter(isUp);
    const hasLeader = leader !== null && isUp(leader) && 2 * voters.filter(isUp).length > voters.length;
    return {
      node: self,
      marks: this.#marks.peers,
      voters,
      connected,
      hasLeader,
      isCopy: this.#marks.isCopy,
      rolledBackTo: null,
    };
  }

  get #given(): number {
    return this.#persister.appendedBytes + this.#persister.pendingBytes;
  }

  #onPersisted(mark: Mark | null, pauses: boolean): void {
    const { clock, table, isStopped } = this.#node;
    if (isStopped()) return;
    if (pauses)
      clock.setTimer(PAUSE_MS, () => {
        this.#isPaused = false;
        if (!isStopped()) this.#host.schedule();
      });
    if (mark === null) return;
    this.#durable = mark;
    const connected = this.#connected();
    for (const peer of connected) this.#untold.add(peer);
    for (const witness of this.#witnesses.among(table().catalog, connected)) this.#tell(witness);
    this.#tellOthersInTurn();
  }

  #tellOthersInTurn(): void {
    if (this.#isTelling || this.#untold.size === 0) return;
    this.#isTelling = true;
    this.#node.clock.setTimer(PAUSE_MS, () => {
      this.#isTelling = false;
      const [next] = this.#untold;
      if (next === undefined || this.#node.isStopped()) return;
      if (this.#connected().includes(next)) this.#tell(next);
      else this.#untold.delete(next);
      this.#tellOthersInTurn();
    });
  }

  #tell(peer: NodeId): void {
    this.#untold.delete(peer);
    this.#send(peer, [this.#durable, this.#marks.of(peer)]);
  }

  /** In a sparse mesh, the nodes that share a shard with this one are connected to it. */
  #connected(): NodeId[] {
    const { self, table, transport } = this.#node;
    return table()
      .catalog.nodes.filter(({ id, mesh }) => mesh === undefined || transport.whereIs(id) !== null)
      .map(({ id }) => id)
      .filter((id) => id !== self && transport.isUp(id));
  }

  #send(to: NodeId, marks: readonly (Mark | null | undefined)[]): void {
    const known = marks.filter(Boolean);
    if (known.length > 0) this.#node.send(to, encodeJsonFrame("marks", known));
  }
}
