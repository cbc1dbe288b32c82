/**
 * One seed, one history: the faults of the primary's fuzzer, and clients that write and read at all replicas at once.
 * Every step is checked against `Invariants`; at the end the faults stop, and everybody must have the same.
 */
import { invariant } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { Committed, Effect, LogIndex, RequestOutcome } from "../../core/replication/machine.ts";
import { type Answer, ANSWERS, ORDERINGS } from "../../core/replication/replications.ts";
import { FuzzViews, type ViewsMix } from "../log-shipping/fuzz-views.testkit.ts";
import { testOptions } from "../log-shipping/options.testkit.ts";
import type { FuzzNode } from "../ordered/fuzz-world.testkit.ts";
import { bytes, type HostEvents } from "../ordered/host.testkit.ts";
import { mixOf } from "../primary/fuzz-mix.testkit.ts";
import { activeCodec } from "./codec.ts";
import { TestHost } from "./host.testkit.ts";
import { type Executed, Invariants } from "./invariants.testkit.ts";
import type { ActiveInput, ActiveVocabulary } from "./messages.ts";

type Node = FuzzNode<ActiveVocabulary, TestHost>;

interface Proposed {
  readonly node: NodeId;
  readonly barrier: boolean;
  /** The last barrier that its front end knew of. */
  readonly knew: LogIndex;
}

/**
 * Each fault ends a term here. So in most histories they are rarer than a primary's, and leave time for front ends to
 * compete.
 */
export function activeMixOf(seed: number): ReturnType<typeof mixOf> {
  const mix = { ...mixOf(seed), policy: "majority", duration: 3000 } as const;
  if (seed % 3 === 0) return mix;
  return {
    ...mix,
    founders: mix.nodes,
    drop: mix.drop / 4,
    crashOnWrite: mix.crashOnWrite / 10,
    crashEvery: 2 * mix.crashEvery,
    aloneEvery: 3 * mix.aloneEvery,
    disturbEvery: 2 * mix.disturbEvery,
  };
}

export class FuzzCluster
  extends FuzzViews<ActiveVocabulary, TestHost>
  implements HostEvents<ActiveVocabulary>
{
  readonly #mix: ViewsMix;
  readonly #answer: Answer;
  protected readonly invariants = new Invariants(this.service.views);
  protected readonly codec = activeCodec;
  /** By their lines, which are their ids. */
  readonly #proposed = new Map<string, Proposed>();
  readonly #acknowledged = new Set<Executed>();
  readonly #answered = new Set<RequestId>();
  /** `before`: so many writes were acknowledged when it began. */
  readonly #reads = new Map<
    RequestId,
    { readonly node: Node; readonly incarnation: number; readonly before: number }
  >();
  /** Acknowledged, and not shown by a later read. */
  readonly #missed = new Set<Executed>();
  /** `answered`: by another replica first; `lost`: first answers; `overtaken`: by a barrier. */
  readonly #counts = { answered: 0, lost: 0, overtaken: 0, reads: 0, rejoins: 0 };

  constructor(seed: number, mix = activeMixOf(seed)) {
    super(seed, mix);
    this.#mix = mix;
    this.#answer = this.pick(ANSWERS);
    const choice = {
      answer: this.#answer,
      order: this.pick(ORDERINGS),
      maxUncommittedBytes: this.pick([300, 4096, 4096]),
      maxInflightBytes: this.pick([100, 1024, 1024]),
    };
    for (const id of this.ids) {
      const host = new TestHost({ ...testOptions(id, mix.options), ...choice }, this);
      this.add(host);
      this.invariants.added(host);
    }
  }

  run() {
    const mix = this.#mix;
    this.play(() => {
      this.scheduleFaults();
      this.every(2 * mix.writeEvery, () => {
        for (let burst = this.pick([1, 2, 6]); burst > 0; burst--) this.#write(this.anyNode());
      });
      this.every(mix.readEvery, () => this.#read(this.anyNode()));
      this.makeViews();
      this.runUntil(mix.duration);
      this.heal();
      this.runUntil(mix.duration + 3000);
      const before = this.#writeEverywhere();
      // So quickly that the view stays.
      const member = this.nodes.get(this.service.view.members.at(-1)!)!;
      this.crash(member);
      this.restart(member);
      this.runUntil(this.now + 500);
      this.#checkEnd([...before, ...this.#writeEverywhere()]);
    });
    return this.report({ ...this.#counts, acknowledged: this.#acknowledged.size });
  }

  // ---- clients

  #write(node: Node): string {
    const { host, incarnation } = node;
    const id = this.nextRequest();
    const line = String(id);
    if (!host.alive || this.now < node.pausedUntil) return line;
    const ack = this.random() < 0.15 ? "majority" : "primary";
    const barrier = !this.healed && this.random() < 0.08;
    if (ack === "majority" || this.#answer === "uniform") this.invariants.uniform.add(line);
    this.proposals.add(id, line, { node: host.id, incarnation });
    this.#proposed.set(line, { node: host.id, barrier, knew: host.machine!.frontEndFrom ?? 0 });
    this.step(node, { type: "propose", id, command: bytes(line), ack, barrier });
    return line;
  }

  #writeEverywhere(): readonly string[] {
    const lines = [...this.nodes.values()].map((node) => this.#write(node));
    this.runUntil(this.now + 1000);
    return lines;
  }

  #read(node: Node): void {
    if (!node.host.alive) return;
    const id = this.nextRequest();
    this.#reads.set(id, { node, incarnation: node.incarnation, before: this.#acknowledged.size });
    this.onNode(node, 0, () => this.step(node, { type: "read", id, lease: true }));
  }

  // ---- what hosts say

  override stepped(host: TestHost, input: ActiveInput, effects: readonly Effect<ActiveVocabulary>[]): void {
    super.stepped(host, input, effects);
    if (input.type !== "message") return;
    if (input.message.type === "rejoin") this.#counts.rejoins++;
    if (input.message.type === "cast" && effects.some(({ type }) => type === "reply"))
      this.#counts.overtaken++;
  }

  leader(): void {}

  applied(host: TestHost, entry: Committed<ActiveVocabulary>, line: string): void {
    this.invariants.applied(host, entry);
    // A replica that was dropped may execute what never counts; what does count is seen at the end.
    if (entry.kind !== "command" || entry.request === null) return;
    this.#acknowledged.add(this.invariants.executed.get(line)!);
    this.proposals.applied(line, entry.request);
  }

  answered(_host: TestHost, id: RequestId, index: LogIndex, result: string): void {
    const done = this.invariants.executed.get(String(id));
    invariant(
      done?.line === result && done.index === index,
      `I8: ${id} is answered with the result of ${result}`,
    );
    invariant(!this.#answered.has(id), `I8: ${id} is answered twice`);
    this.#answered.add(id);
    this.#acknowledged.add(done);
    this.#counts.answered++;
  }

  replied(_host: TestHost, id: RequestId, outcome: RequestOutcome<ActiveVocabulary>): void {
    invariant(this.proposals.replied(id, outcome) || this.#reads.delete(id), `read ${id} is answered twice`);
  }

  readReady(host: TestHost, ids: readonly RequestId[], index: LogIndex): void {
    invariant(index <= host.state.length, `I6: a read is ready at ${index}, which is not applied`);
    for (const id of ids) {
      const read = this.#reads.get(id);
      invariant(read !== undefined, `read ${id} is answered twice`);
      this.#reads.delete(id);
      if (!this.service.leased.has(host.id)) continue;
      this.#counts.reads++;
      for (const done of [...this.#acknowledged].slice(0, read.before))
        if (host.state[done.index - 1] !== done.line) this.#missed.add(done);
    }
  }

  diverged(host: TestHost, _entries: unknown, count: number): void {
    invariant(
      count === 0 || !this.service.basis.includes(host.id),
      `${host.id} gives up entries, and may still be needed`,
    );
  }

  // ---- the end

  #checkEnd(last: readonly string[]): void {
    this.checkHealed();
    const { state } = this.first()!.host;
    invariant(
      last.every((line) => state.includes(line)),
      "I10: not all are front ends after healing",
    );
    for (const done of this.invariants.executed.values()) {
      if (state[done.index - 1] === done.line) {
        invariant(!this.#missed.has(done), `I6: a read has missed ${done.line}`);
        this.proposals.applied(done.line, null);
      } else {
        this.invariants.checkMayBeLost(done);
        if (this.#acknowledged.has(done)) this.#counts.lost++;
      }
    }
    this.#checkOrder(state);
    this.proposals.checkAnswered((node) => this.nodes.get(node)!.incarnation);
    for (const { node, incarnation } of this.#reads.values())
      invariant(node.incarnation !== incarnation, `I10: a read was never answered at ${node.host.id}`);
  }

  #checkOrder(state: readonly string[]): void {
    const latest = new Map<NodeId, number>();
    let barrier: { readonly node: NodeId; readonly index: LogIndex } | null = null;
    for (const [at, line] of state.entries()) {
      const proposed = this.#proposed.get(line);
      if (proposed === undefined) continue;
      const { node, knew } = proposed;
      invariant(
        Number(line) > (latest.get(node) ?? 0),
        `I2: ${line} was overtaken by a later write of ${node}`,
      );
      latest.set(node, Number(line));
      invariant(
        barrier === null || barrier.node === node || knew >= barrier.index,
        `I9: ${line} has passed a barrier`,
      );
      if (proposed.barrier) barrier = { node, index: at + 1 };
    }
  }
}
