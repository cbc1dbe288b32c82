/**
 * One seed, one history: a group in the world of fuzz-world.testkit.ts, a service that makes its views, and clients
 * that write and read. Every step is checked against `Invariants`; at the end the faults stop, and everybody must
 * have the same.
 */
import { InvariantError } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { Ack, Committed, LogIndex } from "../../core/replication/machine.ts";
import { FuzzViews } from "../log-shipping/fuzz-views.testkit.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { bytes, entryLine } from "../ordered/host.testkit.ts";
import { primaryCodec } from "./codec.ts";
import { type FuzzMix, mixOf } from "./fuzz-mix.testkit.ts";
import { type HostEvents, TestHost, testOptions } from "./host.testkit.ts";
import { Invariants } from "./invariants.testkit.ts";
import type { PrimaryOutcome, PrimaryVocabulary } from "./messages.ts";

const THE_END = "the end";

export class FuzzCluster extends FuzzViews<PrimaryVocabulary, TestHost> implements HostEvents {
  readonly mix: FuzzMix;
  readonly invariants: Invariants;
  protected readonly codec = primaryCodec;
  readonly #acks = new Map<string, Ack>();
  /** Lines of which a host was told that they are lost. */
  readonly #given = new Set<string>();
  readonly #reads = new Map<
    RequestId,
    { readonly node: NodeId; readonly incarnation: number; readonly floor: LogIndex }
  >();
  /** `asked`: reads at backups; `truncated`, `undone`: replicas that gave up unapplied and applied entries. */
  #counts = { terms: 0, reads: 0, asked: 0, truncated: 0, undone: 0 };

  constructor(seed: number, mix: FuzzMix = mixOf(seed)) {
    super(seed, mix);
    this.mix = mix;
    this.invariants = new Invariants(
      this.service.views,
      (line) => this.#acks.get(line) ?? (mix.options.ack === "majority" ? "majority" : "all"),
      (ack) => ack === "all" || (ack === "majority" && mix.policy === "majority"),
    );
    for (const id of this.ids) {
      const host = new TestHost(testOptions(id, mix.options), this, 2 + Math.floor(this.random() * 8));
      this.add(host);
      this.invariants.added(host);
    }
  }

  run() {
    this.play(() => {
      this.#schedule();
      this.runUntil(this.mix.duration);
      this.heal();
      this.runUntil(this.mix.duration + 4000);
      this.#checkEnd();
    });
    const { committed, acknowledged } = this.invariants;
    return this.report({
      ...this.#counts,
      committed,
      acknowledged: acknowledged.length,
      joined: this.joined,
    });
  }

  #schedule(): void {
    const { mix } = this;
    this.scheduleFaults();
    this.every(mix.writeEvery, () => this.#write(this.pick(mix.acks)));
    this.every(mix.readEvery, () => this.#read());
    this.makeViews();
  }

  // ---- clients

  #write(ack: Ack, line?: string): void {
    const node = this.target(0.9);
    const { host, incarnation } = node;
    if (!host.alive) return;
    const id = this.nextRequest();
    const command = line ?? `w${id}${"x".repeat(Math.floor(this.random() * 40))}`;
    this.proposals.add(id, command, { node: host.id, incarnation });
    this.#acks.set(command, ack);
    this.onNode(node, 0, () => this.step(node, { type: "propose", id, command: bytes(command), ack }));
  }

  #read(): void {
    const node = this.target(0.8);
    const { host, incarnation } = node;
    if (!host.alive) return;
    const id = this.nextRequest();
    this.onNode(node, this.random() * 2, () => {
      this.#reads.set(id, {
        node: host.id,
        incarnation,
        floor: this.invariants.floor(this.first()?.host ?? host),
      });
      this.step(node, { type: "read", id, lease: true });
    });
  }

  // ---- what hosts say

  applied(host: TestHost, entry: Committed<PrimaryVocabulary>, line: string): void {
    this.invariants.applied(host, entry);
    if (entry.kind !== "command") return;
    this.proposals.applied(line, entry.request);
    if (entry.request === null) return;
    if (this.service.leased.has(host.id)) this.invariants.acknowledge(host, entry.index, line);
  }

  replied(_host: TestHost, id: RequestId, outcome: PrimaryOutcome): void {
    if (this.proposals.replied(id, outcome)) return;
    if (outcome.ok || !this.#reads.delete(id)) throw new InvariantError(`read ${id} is answered twice`);
  }

  readReady(host: TestHost, ids: readonly RequestId[], index: LogIndex): void {
    for (const id of ids) {
      const read = this.#reads.get(id);
      if (read?.node !== host.id) throw new InvariantError(`read ${id} is answered twice`);
      this.#reads.delete(id);
      if (!this.service.leased.has(host.id)) continue;
      if (index < read.floor) throw new InvariantError(`stale read: index ${index}, not ${read.floor}`);
      this.#counts.reads++;
      if (host.primary!.role === "backup") this.#counts.asked++;
    }
  }

  leader(host: TestHost, leader: NodeId | null): void {
    if (leader !== host.id || !host.primary!.isReady) return;
    this.#counts.terms++;
  }

  diverged(host: TestHost, entries: readonly Committed<PrimaryVocabulary>[], count: number): void {
    if (count === 0) return;
    const { members } = this.service.views.get(epochOf(host.primary!.term))!;
    if (members.includes(host.id) || this.service.basis.includes(host.id))
      throw new InvariantError(`${host.id} gives up ${count} entries, and may still be needed`);
    const lines = entries.map(entryLine);
    // Of what the log has forgotten, the state still knows.
    const first = (entries[0]?.index ?? host.state.length + 1) - (count - entries.length);
    lines.push(...host.state.slice(first - 1));
    for (const line of lines) {
      if (line !== "-") this.#given.add(line);
    }
    if (host.state.length < first) {
      this.#counts.truncated++;
      return;
    }
    this.#counts.undone++;
    // Some hosts do not wait for a snapshot.
    if (this.random() < 0.5)
      this.onNode(this.nodes.get(host.id)!, this.random() * 20, () => this.#renew(host));
  }

  #renew(host: TestHost): void {
    // It has told others by now what it has from a snapshot.
    if (
      host.primary !== null &&
      !(host.primary.status() as { readonly needsSnapshot: boolean }).needsSnapshot
    )
      return;
    const node = this.nodes.get(host.id)!;
    const view = this.viewOf(host.id);
    this.crash(node);
    host.wipe();
    this.invariants.added(host);
    this.restart(node);
    if (view !== undefined) this.step(node, { type: "view", view });
  }

  // ---- the end

  protected override heal(): void {
    super.heal();
    this.in(2500, () => {
      const id = this.nextRequest();
      const node = this.first()!;
      this.proposals.add(id, THE_END, { node: node.host.id, incarnation: node.incarnation });
      this.#acks.set(THE_END, "all");
      this.step(node, { type: "propose", id, command: bytes(THE_END), ack: "all" });
    });
    // Nothing is written any more, and it learns all the same what is committed.
    this.in(3200, () => {
      const backup = this.nodes.get(this.service.view.members.at(-1)!)!;
      this.crash(backup);
      this.restart(backup);
    });
  }

  #checkEnd(): void {
    this.checkHealed();
    const { host } = this.first()!;
    if (!host.primary!.isReady || !this.proposals.isApplied(THE_END))
      throw new InvariantError("liveness: no progress after healing");
    const lines = new Set(host.state);
    for (const line of this.#given)
      if (lines.has(line)) throw new InvariantError(`${line} was given up for lost, and is there`);
    for (const { line, ack } of this.invariants.acknowledged) {
      if (!lines.has(line) && (this.invariants.outlasts(ack) || !this.#given.has(line)))
        throw new InvariantError(`${line} was acknowledged, is gone, and nobody was told`);
    }
    this.checkAnswered(this.#reads.values());
  }
}
