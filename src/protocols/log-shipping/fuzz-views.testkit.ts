/**
 * The world of a fuzzed history in which a service makes the views of the group: who is out of touch with it is left
 * out, and comes back.
 */
import { InvariantError } from "../../core/assert.ts";
import { type NodeId, nodeId } from "../../core/ids.ts";
import { type Codec, type Effect, type Input, type Millis } from "../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../core/replication/ordered.ts";
import type { View } from "../../core/replication/views.ts";
import { Proposals } from "../ordered/fuzz-proposals.testkit.ts";
import { type FuzzNode, FuzzWorld, type WorldMix } from "../ordered/fuzz-world.testkit.ts";
import type { OrderedHost } from "../ordered/host.testkit.ts";
import { epochOf } from "./terms.ts";
import { type Policy, ViewService } from "./view-service.testkit.ts";

export interface ViewsMix extends WorldMix {
  readonly nodes: number;
  readonly founders: number;
  readonly policy: Policy;
  /** How often the views are adapted to who is there. */
  readonly viewEvery: Millis;
  readonly duration: Millis;
  /** Mean time between events of each kind, of the whole cluster; 0: never. */
  readonly crashEvery: Millis;
  /** All nodes crash at once. */
  readonly blackoutEvery?: Millis;
  readonly partitionEvery: Millis;
  /** A node loses touch with whoever makes the views, and perhaps with everybody. */
  readonly aloneEvery: Millis;
  readonly pauseEvery: Millis;
  /** Views change though nothing is wrong. */
  readonly disturbEvery: Millis;
  readonly compactEvery: Millis;
  readonly writeEvery: Millis;
  readonly readEvery: Millis;
}

/** A protocol's invariants, which are told of everything that hosts do. */
interface Observer<V extends OrderedVocabulary, H> {
  crashed(host: H): void;
  stepped(host: H, effects: readonly Effect<V>[]): void;
  sent(host: H, message: V["message"]): void;
  durable(host: H, records: readonly V["record"][]): void;
  synchronised?(epoch: number): void;
  caughtUp?(host: H, learner: NodeId): void;
}

export abstract class FuzzViews<V extends OrderedVocabulary, H extends OrderedHost<V>> extends FuzzWorld<
  V,
  H
> {
  readonly service: ViewService;
  protected readonly ids: readonly NodeId[];
  protected abstract readonly codec: Codec<V>;
  protected abstract readonly invariants: Observer<V, H>;
  protected readonly proposals = new Proposals();
  /** Learners that became members. */
  protected joined = 0;
  readonly #faults: ViewsMix;
  /** The nodes that are out of touch with the service. */
  readonly #alone = new Set<NodeId>();
  #lastView: View | null = null;
  readonly #told = new Map<NodeId, { readonly incarnation: number; readonly view: View }>();

  constructor(seed: number, mix: ViewsMix) {
    super(seed, mix);
    this.#faults = mix;
    this.ids = Array.from({ length: mix.nodes }, (_, at) => nodeId(at + 1));
    const { founders } = mix;
    this.service = new ViewService(mix.policy, this.ids.slice(0, founders), this.ids.slice(founders));
  }

  /** `bias`: the chances with which these faults aim at the first member. */
  protected scheduleFaults(bias = { crash: 0.5, isolate: 0.6 }): void {
    const mix = this.#faults;
    this.every(mix.crashEvery, () => this.crash(this.target(bias.crash)));
    this.every(mix.blackoutEvery ?? 0, () => {
      for (const node of this.nodes.values()) this.crash(node);
    });
    this.every(mix.partitionEvery, () => this.partition(() => this.first()));
    this.every(mix.pauseEvery, () => this.pause(this.anyNode(), 500));
    this.every(mix.aloneEvery, () => this.isolate(this.target(bias.isolate), this.random() < 0.5));
    this.every(mix.disturbEvery, () =>
      this.service.disturb(this.random() < 0.4, Math.floor(this.random() * 10)),
    );
    this.every(mix.compactEvery, () => this.compact(this.anyNode()));
  }

  /** It loses touch with the service, and perhaps with everybody. Clients still reach it. */
  protected isolate({ host: { id } }: FuzzNode<V, H>, wholly: boolean): void {
    this.log(`alone ${id}${wholly ? ", wholly" : ""}`);
    this.#alone.add(id);
    const links = [...this.nodes.values()].flatMap((node) =>
      [...this.nodes.keys()]
        .filter((from) => from !== node.host.id && (from === id || node.host.id === id))
        .map((from) => ({ blocked: node.blocked, from })),
    );
    if (wholly) for (const { blocked, from } of links) blocked.add(from);
    this.in(this.random() * 900, () => {
      this.#alone.delete(id);
      if (wholly) for (const { blocked, from } of links) blocked.delete(from);
    });
  }

  #isInTouch({ host, pausedUntil }: FuzzNode<V, H>): boolean {
    return host.alive && !this.#alone.has(host.id) && this.now >= pausedUntil;
  }

  protected makeViews(): void {
    const present = [...this.nodes.values()].filter((node) => this.#isInTouch(node));
    this.service.adapt(present.map(({ host }) => host.id));
    if (this.service.view !== this.#lastView) {
      this.#lastView = this.service.view;
      const { epoch, members, learners, established } = this.#lastView;
      this.log(
        `view ${epoch}: ${members.join(",")} learners ${learners.join(",")}${established ? ", established" : ""}`,
      );
    }
    for (const node of present) this.#tell(node);
    this.in(this.healed ? 30 : this.#faults.viewEvery * (0.2 + 1.6 * this.random()), () => this.makeViews());
  }

  /** What the node was told last. */
  protected viewOf(id: NodeId): View | undefined {
    return this.#told.get(id)?.view;
  }

  /** Now and then again, or so late that there is a later one. */
  #tell(node: FuzzNode<V, H>): void {
    const { view } = this.service;
    const { id } = node.host;
    const told = this.#told.get(id);
    if (
      told !== undefined &&
      told.incarnation === node.incarnation &&
      told.view === view &&
      this.random() < 0.9
    )
      return;
    this.onNode(node, this.random() * (this.healed ? 2 : 30), () => {
      if (!this.#isInTouch(node)) return;
      this.#told.set(id, { incarnation: node.incarnation, view });
      this.step(node, { type: "view", view });
      this.service.told(id, view);
    });
  }

  /** The first member of the latest view. */
  protected first(): FuzzNode<V, H> | undefined {
    return this.nodes.get(this.service.view.members[0]!);
  }

  protected target(firstChance: number): FuzzNode<V, H> {
    return (this.random() < firstChance ? this.first() : undefined) ?? this.anyNode();
  }

  protected crashed({ host }: FuzzNode<V, H>): void {
    this.service.leased.delete(host.id);
    this.invariants.crashed(host);
  }

  stepped(host: H, input: Input<V>, effects: readonly Effect<V>[]): void {
    this.noteStep(host, input, effects);
    this.invariants.stepped(host, effects);
  }

  send(host: H, to: NodeId, frame: Uint8Array): void {
    this.invariants.sent(host, this.codec.decodeMessage(frame));
    this.transport(host, to, frame);
  }

  watch(): void {
    throw new InvariantError("a protocol under views watches no peers");
  }

  durable(host: H, records: readonly V["record"][]): void {
    this.invariants.durable(host, records);
  }

  synchronised(_host: H, epoch: number): void {
    this.invariants.synchronised?.(epoch);
    this.in(this.random() * 30, () => this.service.synchronised(epoch));
  }

  caughtUp(host: H, peer: NodeId): void {
    this.invariants.caughtUp?.(host, peer);
    const epoch = epochOf(host.machine!.term);
    this.in(this.random() * 30, () => {
      const before = this.service.view;
      this.service.caughtUp(epoch, peer);
      if (this.service.view !== before) this.joined++;
    });
  }

  protected override heal(): void {
    super.heal();
    this.#alone.clear();
  }

  /** Every request has been answered, unless its process has crashed since. */
  protected checkAnswered(
    openReads: Iterable<{ readonly node: NodeId; readonly incarnation: number }>,
  ): void {
    this.proposals.checkAnswered((node) => this.nodes.get(node)!.incarnation);
    for (const { node, incarnation } of openReads)
      if (this.nodes.get(node)!.incarnation === incarnation)
        throw new InvariantError(`a read was never answered at ${node}`);
  }

  /** Some time after the faults have ended all are members, have the same state, and nothing to do. */
  protected checkHealed(): void {
    const { members } = this.service.view;
    if (members.length !== this.nodes.size)
      throw new InvariantError(`liveness: only ${members.join(",")} are members`);
    const { host } = this.first()!;
    for (const { host: other } of this.nodes.values()) {
      if (other.state.join("\n") !== host.state.join("\n"))
        throw new InvariantError(`${other.id} does not end with the state of ${host.id}`);
      if (!other.machine!.isQuiesced) throw new InvariantError(`${other.id} has a timer, and nothing to do`);
    }
  }
}
