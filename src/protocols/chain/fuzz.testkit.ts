/**
 * One seed, one history: a chain in the world of fuzz-views.testkit.ts, and clients that write at its head and read
 * at any member. Every step is checked against `Invariants`; at the end the faults stop, and everybody must have the
 * same.
 */
import { InvariantError } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { Committed, LogIndex } from "../../core/replication/machine.ts";
import { FuzzViews } from "../log-shipping/fuzz-views.testkit.ts";
import { testOptions } from "../log-shipping/options.testkit.ts";
import type { FuzzNode } from "../ordered/fuzz-world.testkit.ts";
import { bytes, text } from "../ordered/host.testkit.ts";
import { chainCodec } from "./codec.ts";
import { type FuzzMix, mixOf } from "./fuzz-mix.testkit.ts";
import { type HostEvents, TestHost } from "./host.testkit.ts";
import { Invariants } from "./invariants.testkit.ts";
import type { ChainOutcome, ChainVocabulary } from "./messages.ts";

type Node = FuzzNode<ChainVocabulary, TestHost>;

interface Read {
  readonly node: NodeId;
  readonly incarnation: number;
  /** What anybody had seen of what is read when it began. */
  readonly floor: LogIndex;
}

const THE_END = "the end";

/** Lines change one of so many things each, and a read may be of one of them. */
const THINGS = 5;
const thingOf = (line: string): number => line.length % THINGS;

export class FuzzCluster extends FuzzViews<ChainVocabulary, TestHost> implements HostEvents {
  readonly mix: FuzzMix;
  readonly invariants: Invariants;
  protected readonly codec = chainCodec;
  readonly #acknowledged: string[] = [];
  readonly #reads = new Map<RequestId, Read>();
  /** Reads that wait until their replica has applied so much. */
  #ready: { readonly read: Read; readonly index: LogIndex }[] = [];
  /** `reads`: served by the head; `truncated`: replicas that gave up entries. */
  #counts = { reads: 0, readsElsewhere: 0, truncated: 0 };

  constructor(seed: number, mix: FuzzMix = mixOf(seed)) {
    super(seed, mix);
    this.mix = mix;
    this.invariants = new Invariants(this.service.views);
    for (const id of this.ids) {
      const host = new TestHost(testOptions(id, mix.options), this, 4 + Math.floor(this.random() * 12));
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
    return this.report({ ...this.#counts, acknowledged: this.#acknowledged.length, joined: this.joined });
  }

  #schedule(): void {
    const { mix } = this;
    this.scheduleFaults({ crash: 0.3, isolate: 0.3 });
    this.every(mix.writeEvery, () => this.#write(this.target(0.9)));
    this.every(mix.readEvery, () => this.#read(this.anyNode()));
    this.makeViews();
  }

  protected override crashed(node: Node): void {
    super.crashed(node);
    this.#ready = this.#ready.filter(({ read }) => read.node !== node.host.id);
  }

  // ---- clients

  #write(node: Node, line?: string): void {
    const { host, incarnation } = node;
    if (!host.alive) return;
    const id = this.nextRequest();
    const command = line ?? `w${id}${"x".repeat(Math.floor(this.random() * 40))}`;
    this.proposals.add(id, command, { node: host.id, incarnation });
    this.onNode(node, 0, () => this.step(node, { type: "propose", id, command: bytes(command) }));
  }

  #read(node: Node): void {
    const { host, incarnation } = node;
    if (!host.alive) return;
    const id = this.nextRequest();
    this.onNode(node, this.random() * 2, () => {
      const thing = Math.floor(this.random() * 2 * THINGS);
      const { lastIndex: clean } = host.chain!;
      if (thing < THINGS && this.#isClean(host, thing)) {
        this.#reads.set(id, { node: host.id, incarnation, floor: this.#shownOf(thing) });
        this.step(node, { type: "read", id, lease: true, clean });
      } else {
        this.#reads.set(id, { node: host.id, incarnation, floor: this.invariants.shown });
        this.step(node, { type: "read", id, lease: true });
      }
    });
  }

  /** Nothing that the replica still has to apply changes it. */
  #isClean({ chain, state }: TestHost, thing: number): boolean {
    const { startIndex, entries } = chain!.log;
    if (startIndex > state.length) return false;
    const left = entries.slice(state.length - startIndex);
    return left.every((entry) => entry.kind !== "command" || thingOf(text(entry.command)) !== thing);
  }

  /** The last change of it that anybody has seen. */
  #shownOf(thing: number): LogIndex {
    const { lines, shown } = this.invariants;
    return lines.slice(0, shown).findLastIndex((line) => line !== "-" && thingOf(line) === thing) + 1;
  }

  // ---- what hosts say

  applied(host: TestHost, entry: Committed<ChainVocabulary>, line: string): void {
    this.invariants.applied(host, entry);
    if (entry.kind === "command") this.proposals.applied(line, entry.request);
    this.#serveReads(host);
    if (entry.kind !== "command" || entry.request === null) return;
    if (!this.service.leased.has(host.id)) return;
    this.#acknowledged.push(line);
    this.invariants.shown = Math.max(this.invariants.shown, entry.index);
  }

  replied(_host: TestHost, id: RequestId, outcome: ChainOutcome): void {
    if (this.proposals.replied(id, outcome)) return;
    if (outcome.ok || !this.#reads.delete(id)) throw new InvariantError(`read ${id} is answered twice`);
  }

  readReady(host: TestHost, ids: readonly RequestId[], index: LogIndex): void {
    for (const id of ids) {
      const read = this.#reads.get(id);
      if (read?.node !== host.id) throw new InvariantError(`read ${id} is answered twice`);
      this.#reads.delete(id);
      this.#ready.push({ read, index });
    }
    this.#serveReads(host);
  }

  /** As a host does it: from the state as it is then, and only with a lease. */
  #serveReads(host: TestHost): void {
    const isDue = ({ read, index }: { read: Read; index: LogIndex }): boolean =>
      read.node === host.id && index <= host.state.length;
    for (const { read } of this.#ready.filter(isDue)) {
      if (!this.service.leased.has(host.id)) continue;
      if (host.state.length < read.floor)
        throw new InvariantError(`stale read at ${host.id}: ${host.state.length}, not ${read.floor}`);
      this.invariants.shown = Math.max(this.invariants.shown, host.state.length);
      if (host.chain!.role === "leader") this.#counts.reads++;
      else this.#counts.readsElsewhere++;
    }
    this.#ready = this.#ready.filter((ready) => !isDue(ready));
  }

  leader(): void {
    // Nobody asks.
  }

  diverged(host: TestHost, entries: readonly Committed<ChainVocabulary>[], count: number): void {
    if (entries.length !== count) throw new InvariantError(`${host.id} gives up what it has applied`);
    this.#counts.truncated++;
  }

  // ---- the end

  protected override heal(): void {
    super.heal();
    this.in(2500, () => this.#write(this.first()!, THE_END));
    // Nothing is written any more, and it learns all the same what is committed.
    this.in(3200, () => {
      const node = this.anyNode();
      this.crash(node);
      this.restart(node);
    });
    this.in(3600, () => {
      for (const node of this.nodes.values()) this.#read(node);
    });
  }

  #checkEnd(): void {
    this.checkHealed();
    const { host } = this.first()!;
    if (!host.chain!.isReady || !host.state.includes(THE_END))
      throw new InvariantError("liveness: no progress after healing");
    const lines = new Set(host.state);
    for (const line of this.#acknowledged)
      if (!lines.has(line)) throw new InvariantError(`${line} was acknowledged, and is gone`);
    this.checkAnswered(this.#reads.values());
  }
}
