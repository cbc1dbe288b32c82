/**
 * The world of a fuzzed history: hosts in virtual time, on a network that loses, doubles, delays and reorders, with
 * disks that forget, processes that crash, pause and come back, and clocks that drift. What is asked of the group,
 * and what must hold, is the protocol's.
 */
import { InvariantError } from "../../core/assert.ts";
import { type NodeId, type RequestId, requestId, type WriteId } from "../../core/ids.ts";
import type {
  Effect,
  Input,
  LogIndex,
  Millis,
  SnapshotChunk,
  SnapshotId,
} from "../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../core/replication/ordered.ts";
import { seededRandom } from "../../core/seeded-random.testkit.ts";
import { Agenda } from "./agenda.testkit.ts";
import type { OrderedHost } from "./host.testkit.ts";

/** Rule H6. */
const MIN_TIMER_MS = 1;

const MAX_STEPS = 400_000;

/** What goes wrong in every history; chances are per event of their kind. */
export interface WorldMix {
  /** Replicas are told round trips up to this. Default: never any. */
  readonly longestRoundTrip?: Millis;
  readonly drop: number;
  readonly duplicate: number;
  /** A message takes up to this long, now and then ten times as long. */
  readonly maxDelay: Millis;
  readonly maxSync: Millis;
  /** Chance of a crash between a write and its sync. */
  readonly crashOnWrite: number;
  /** Rates of clocks differ from true time by up to this fraction. */
  readonly drift: number;
}

export interface FuzzNode<V extends OrderedVocabulary, H extends OrderedHost<V>> {
  readonly host: H;
  readonly offset: Millis;
  readonly rate: number;
  /** Counts incarnations: an event of an earlier one is dropped. */
  incarnation: number;
  pausedUntil: Millis;
  readonly timers: Map<V["timer"], number>;
  timerSerial: number;
  syncUntil: Millis;
  /** The nodes that cannot send to it at the moment. */
  blocked: Set<NodeId>;
}

export interface FuzzReport<Counts> {
  readonly hash: number;
  readonly steps: number;
  /** How often each kind of event happened. */
  readonly counts: Counts;
}

export abstract class FuzzWorld<V extends OrderedVocabulary, H extends OrderedHost<V>> {
  readonly seed: number;
  readonly nodes = new Map<NodeId, FuzzNode<V, H>>();
  /** The last events, for a failure's message. */
  readonly trace: string[] = [];
  protected readonly random: () => number;
  protected now: Millis = 0;
  protected healed = false;
  protected steps = 0;
  protected installs = 0;
  protected hash = 0;
  #requests = 0;
  readonly #agenda = new Agenda();
  readonly #faults: WorldMix;

  constructor(seed: number, faults: WorldMix) {
    this.seed = seed;
    this.#faults = faults;
    this.random = seededRandom(seed);
  }

  protected add(host: H): void {
    this.nodes.set(host.id, {
      host,
      offset: this.random() * 1000,
      rate: 1 + (this.random() * 2 - 1) * this.#faults.drift,
      incarnation: 0,
      pausedUntil: 0,
      timers: new Map(),
      timerSerial: 0,
      syncUntil: 0,
      blocked: new Set(),
    });
  }

  /** Starts the nodes and runs `history`. An error gets the seed and the end of the trace. */
  protected play(history: () => void): void {
    try {
      for (const { host } of this.nodes.values()) host.start(this.clock(host.id));
      history();
    } catch (error) {
      const tail = this.trace.slice(-60).join("\n");
      throw new InvariantError(`seed ${this.seed} at ${this.now.toFixed(2)} ms: ${String(error)}\n${tail}`);
    }
  }

  protected report<Counts>(counts: Counts): FuzzReport<Counts & { readonly installs: number }> {
    return { hash: this.hash, steps: this.steps, counts: { ...counts, installs: this.installs } };
  }

  protected nextRequest(): RequestId {
    return requestId(++this.#requests);
  }

  // ---- time and chance

  protected clock(id: NodeId): Millis {
    const node = this.nodes.get(id)!;
    return node.offset + this.now * node.rate;
  }

  protected runUntil(end: Millis): void {
    for (;;) {
      const event = this.#agenda.take();
      if (event === undefined) return;
      if (event.at > end) {
        this.#agenda.add(event.at, event.run);
        this.now = end;
        return;
      }
      this.now = event.at;
      event.run();
    }
  }

  protected in(delay: Millis, run: () => void): void {
    this.#agenda.add(this.now + delay, run);
  }

  /** In this incarnation of the node, and not while it is paused. */
  protected onNode(node: FuzzNode<V, H>, delay: Millis, run: () => void): void {
    const { incarnation } = node;
    const attempt = (): void => {
      if (node.incarnation !== incarnation) return;
      if (this.now < node.pausedUntil) this.#agenda.add(node.pausedUntil, attempt);
      else run();
    };
    this.in(delay, attempt);
  }

  protected every(mean: Millis, run: () => void): void {
    if (mean <= 0) return;
    const again = (): void => {
      if (this.healed) return;
      run();
      this.in(mean * (0.2 + 1.6 * this.random()), again);
    };
    this.in(mean * this.random(), again);
  }

  protected pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)]!;
  }

  protected anyNode(): FuzzNode<V, H> {
    return this.pick([...this.nodes.values()]);
  }

  protected log(line: string): void {
    this.trace.push(`${this.now.toFixed(2)} ${line}`);
    if (this.trace.length > 400) this.trace.splice(0, 200);
    for (let i = 0; i < line.length; i++) this.hash = (Math.imul(this.hash, 31) + line.charCodeAt(i)) >>> 0;
  }

  protected step(node: FuzzNode<V, H>, input: Input<V>, now = this.clock(node.host.id)): void {
    node.host.step(now, input);
  }

  // ---- faults

  /** Somebody has lost everything that was not durable. */
  protected abstract crashed(node: FuzzNode<V, H>): void;

  protected crash(node: FuzzNode<V, H>): void {
    if (!node.host.alive) return;
    const writes = node.host.unsyncedWrites.length;
    node.host.crash(Math.floor(this.random() * (writes + 1)));
    this.crashed(node);
    node.incarnation++;
    node.timers.clear();
    node.pausedUntil = 0;
    this.log(`crash ${node.host.id}`);
    for (const other of this.nodes.values()) {
      if (this.random() < 0.7)
        this.onNode(other, 0.1, () => this.step(other, { type: "unreachable", peer: node.host.id }));
    }
    const { incarnation } = node;
    this.in(this.random() * (this.random() < 0.5 ? 50 : 800), () => {
      if (node.incarnation === incarnation) this.restart(node);
    });
  }

  protected restart(node: FuzzNode<V, H>): void {
    if (node.host.alive) return;
    node.incarnation++;
    node.syncUntil = 0;
    this.log(`restart ${node.host.id}`);
    node.host.start(this.clock(node.host.id));
  }

  protected pause(node: FuzzNode<V, H>, longest: Millis): void {
    node.pausedUntil = this.now + this.random() * longest;
    this.log(`pause ${node.host.id}`);
  }

  /** Some nodes do not hear some others for a while: a split in two, in one direction only, or single links. */
  protected partition(leaderOf: () => FuzzNode<V, H> | undefined): void {
    const all = [...this.nodes.values()];
    const kind = this.pick(["split", "split", "one way", "links"]);
    const leader = this.random() < 0.4 ? leaderOf() : undefined;
    const cut = all.filter((node) => (leader === undefined ? this.random() < 0.4 : node === leader));
    for (const to of all) {
      const blocked = all.filter((from) => {
        if (kind === "links") return from !== to && this.random() < 0.35;
        return cut.includes(from) !== cut.includes(to) && (kind === "split" || cut.includes(to));
      });
      to.blocked = new Set(blocked.map((from) => from.host.id));
      for (const from of blocked) {
        if (this.random() < 0.3)
          this.onNode(to, 1, () => this.step(to, { type: "unreachable", peer: from.host.id }));
      }
    }
    this.log(`partition: ${kind}, ${cut.map((node) => node.host.id).join(",")}`);
    this.in(this.random() * 900, () => {
      for (const node of all) node.blocked.clear();
    });
  }

  protected heal(): void {
    this.healed = true;
    this.log("heal");
    for (const node of this.nodes.values()) {
      node.blocked.clear();
      node.pausedUntil = 0;
      if (!node.host.alive) this.restart(node);
    }
  }

  // ---- what hosts ask for

  /** Now and then a replica is told another round trip, which need not be the true one (H9). */
  #changeRoundTrip({ machine }: OrderedHost<V>, input: Input<V>): void {
    const { longestRoundTrip: longest } = this.#faults;
    if (longest === undefined || machine === null) return;
    if (input.type !== "start" && this.random() > 0.03) return;
    const draw = (): Millis => (this.healed || this.random() < 0.2 ? 0 : Math.ceil(this.random() * longest));
    machine.roundTrip = draw();
    // A rare long lease stands out against the short ones that follow, and some replicas miss it.
    machine.setLeaseMargin?.(this.random() < 0.3 ? 12 * draw() : 0);
  }

  protected noteStep(host: OrderedHost<V>, input: Input<V>, effects: readonly Effect<V>[]): void {
    this.#changeRoundTrip(host, input);
    if (++this.steps > MAX_STEPS) throw new InvariantError("livelock: too many steps");
    const what =
      input.type === "message"
        ? `${(input.message as { readonly type: string }).type} from ${input.from}`
        : input.type;
    this.log(`${host.id} ${what}${effects.length > 0 ? ` -> ${effects.map(brief).join(", ")}` : ""}`);
  }

  protected transport(host: OrderedHost<V>, to: NodeId, frame: Uint8Array): void {
    const { drop, duplicate } = this.#faults;
    if (!this.healed && this.random() < drop) return;
    this.#transmit(host.id, to, frame);
    if (!this.healed && this.random() < duplicate) this.#transmit(host.id, to, frame);
  }

  #transmit(from: NodeId, to: NodeId, frame: Uint8Array): void {
    const slow = !this.healed && this.random() < 0.03 ? 10 : 1;
    const node = this.nodes.get(to)!;
    this.in(0.1 + this.random() * (this.healed ? 5 : this.#faults.maxDelay) * slow, () => {
      if (node.blocked.has(from) || !node.host.alive) return;
      // A frame that came while the process was paused is read when it goes on.
      this.onNode(node, 0, () => node.host.receive(this.clock(to), from, frame));
    });
  }

  setTimer(host: OrderedHost<V>, timer: V["timer"], min: Millis, max: Millis): void {
    const node = this.nodes.get(host.id)!;
    const serial = ++node.timerSerial;
    node.timers.set(timer, serial);
    const delay = Math.max(MIN_TIMER_MS, min + this.random() * (max - min));
    this.onNode(node, delay / node.rate, () => {
      if (node.timers.get(timer) === serial) this.step(node, { type: "timer", timer });
    });
  }

  cancelTimer(host: OrderedHost<V>, timer: V["timer"]): void {
    this.nodes.get(host.id)!.timers.delete(timer);
  }

  write(host: OrderedHost<V>, id: WriteId): void {
    const node = this.nodes.get(host.id)!;
    const delay = 0.1 + this.random() * (this.healed ? 2 : this.#faults.maxSync);
    node.syncUntil = Math.max(node.syncUntil, this.now + delay);
    if (!this.healed && this.random() < this.#faults.crashOnWrite) {
      this.onNode(node, delay * this.random(), () => this.crash(node));
    }
    this.onNode(node, node.syncUntil - this.now, () => {
      if (host.unsyncedWrites.includes(id)) host.sync(this.clock(host.id), id);
    });
  }

  load(host: OrderedHost<V>, peer: NodeId, snapshot: SnapshotId | null, cursor: Uint8Array): void {
    const node = this.nodes.get(host.id)!;
    this.onNode(node, this.random() * (this.healed ? 1 : 10), () =>
      host.finishLoad(this.clock(host.id), peer, snapshot, cursor),
    );
  }

  store(host: OrderedHost<V>, snapshot: SnapshotId, chunk: SnapshotChunk): void {
    const node = this.nodes.get(host.id)!;
    this.onNode(node, this.random() * (this.healed ? 1 : 20), () => {
      if (chunk.next === null) this.installs++;
      host.finishStore(this.clock(host.id), snapshot, chunk);
    });
  }

  protected compact(node: FuzzNode<V, H>): void {
    if (!node.host.alive || this.now < node.pausedUntil) return;
    const keep = Math.floor(this.random() * 12);
    const upTo: LogIndex = Math.max(0, node.host.state.length - keep);
    node.host.compact(this.clock(node.host.id), upTo);
    if (this.random() < 0.3) node.host.checkpoint();
  }
}

function brief(effect: Effect<OrderedVocabulary>): string {
  const after = "after" in effect ? `@${effect.after}` : "";
  if (effect.type === "send")
    return `${(effect.message as { readonly type: string }).type} to ${effect.to}${after}`;
  if (effect.type === "persist") return `persist@${effect.id}`;
  return effect.type;
}
