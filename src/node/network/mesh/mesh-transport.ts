/**
 * A transport that reaches nodes to which it has no connection: by design in a subset mesh
 * (docs/operating/regions.md), and in any mesh while a link is broken (bridges.ts). The rest of the node cannot
 * tell, so requests keep their guarantees. Between connected nodes that do not both have `mesh: subset` it adds
 * nothing.
 *
 * A connection stands while either side needs it: the other one dials back. So nodes need not agree on the
 * catalog.
 */
import { CodecError } from "../../../core/bytes.ts";
import { type Bytes, joined, Pieces } from "../../../core/encoding/pieces.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import {
  type Address,
  type Peer,
  PEER_VERSION,
  type PeerIdentity,
  type TimerHandle,
  type Transport,
  type TransportHandlers,
  type World,
} from "../../../core/world.ts";
import { type Catalog, EMPTY_CATALOG } from "../../catalog/state.ts";
import { MESH_FRAME, toleratesLoss, warningsFirst } from "../peers/frames.ts";
import { Bridges } from "./bridges.ts";
import { Circuit } from "./circuit.ts";
import { Layout } from "./layout.ts";
import {
  decodePacket,
  encodePacket,
  type LivenessReport,
  MAX_RELAYS,
  type Packet,
  type Routed,
} from "./packet.ts";

type MeshWorld = Pick<World, "clock" | "random" | "log" | "network">;

const TICK_MS = 1000;
/** A hub batches the connection changes within this time into one report. */
const REPORT_AFTER_MS = 10;
/** The report is also repeated periodically, since a full queue drops frames. */
const TICKS_PER_REPORT = 5;
const NO_NODE = nodeId(0);

const isPacket = (frame: Uint8Array): boolean => frame[0] === MESH_FRAME;

export class MeshTransport implements Transport {
  readonly counters = { relayed: 0, resent: 0 };
  readonly #world: MeshWorld;
  readonly #links: Transport;
  readonly #handlers: TransportHandlers;
  #self = NO_NODE;
  #instance: string | undefined;
  #layout = new Layout(EMPTY_CATALOG, NO_NODE);
  #peers: ReadonlyMap<NodeId, Peer> = new Map();
  readonly #linked = new Set<NodeId>();
  /** The peers last reported to the handlers as up. */
  readonly #up = new Set<NodeId>();
  /**
   * Partners whose connection broke. They count as down whatever hubs report, so that elections need not
   * wait.
   */
  readonly #lost = new Set<NodeId>();
  readonly #circuits = new Map<NodeId, Circuit>();
  readonly #hubReports = new HubReports();
  readonly #bridges: Bridges;
  #ticker: TimerHandle | null = null;
  #ticks = 0;
  #isReportDue = false;
  #willFlush = false;
  #closed = false;

  private constructor(world: MeshWorld, links: Transport, handlers: TransportHandlers) {
    this.#world = world;
    this.#links = links;
    this.#handlers = handlers;
    const isNeighbour = (node: NodeId): boolean => links.isUp(node);
    this.#bridges = new Bridges({
      clock: world.clock,
      self: () => this.#self,
      isPeer: (node) => this.#peers.has(node),
      instanceOf: (node) => (node === this.#self ? this.#instance : this.#peers.get(node)?.instance),
      isNeighbour,
      neighbours: () => [...this.#linked].filter(isNeighbour),
      missing: () => [...this.#peers.keys()].filter((peer) => this.#isMissing(peer)),
      post: (neighbour, packet) => void this.#post(neighbour, packet),
      onChange: (peer) => this.#onBridgeChange(peer),
    });
  }

  /** As `Network.listen`. */
  static listen(
    world: MeshWorld,
    address: Address,
    handlers: TransportHandlers,
    done: (error: Error | null, transport?: MeshTransport) => void,
  ): void {
    let mesh: MeshTransport | undefined;
    const own: TransportHandlers = {
      ...handlers,
      onFrames: (from, frames) => mesh!.#onFrames(from, warningsFirst(frames)),
      onUp: (peer) => mesh!.#onLinkUp(peer),
      onDown: (peer) => mesh!.#onLinkDown(peer),
    };
    world.network.listen(address, own, (error, links) => {
      mesh = links && new MeshTransport(world, links, handlers);
      done(error, mesh);
    });
  }

  /** Nodes that this one is connected to. */
  get linkCount(): number {
    return this.#linked.size;
  }

  speaksOtherVersions(peer: NodeId): boolean {
    return this.#links.speaksOtherVersions?.(peer) ?? false;
  }

  /** The neighbour that relays to the peer while their link is broken. */
  bridgeTo(peer: NodeId): NodeId | undefined {
    return this.#bridges.to(peer)?.via;
  }

  follow(catalog: Catalog): void {
    const before = this.#layout;
    this.#layout = new Layout(catalog, this.#self);
    if (before.members.size === 0 && this.#layout.members.size === 0) return;
    for (const peer of this.#lost) if (!this.#layout.partners.has(peer)) this.#lost.delete(peer);
    this.setPeers(this.#peers);
    this.#reportSoon();
    this.#startTicking();
    this.#world.clock.defer(() => this.#reviewAll());
  }

  identify(identity: PeerIdentity, peers: ReadonlyMap<NodeId, Peer>): void {
    this.#self = identity.node;
    this.#instance = identity.instance;
    this.#peers = peers;
    this.#links.identify(identity, peers);
  }

  forgetIdentity(): void {
    this.#peers = new Map();
    this.follow(EMPTY_CATALOG);
    this.#self = NO_NODE;
    this.#links.forgetIdentity();
  }

  setPeers(peers: ReadonlyMap<NodeId, Peer>): void {
    this.#peers = peers;
    for (const [peer, circuit] of this.#circuits) {
      if (peers.has(peer)) continue;
      circuit.reset();
      this.#circuits.delete(peer);
    }
    const marked = new Map(peers);
    for (const [id, peer] of peers)
      if (!this.#layout.needsLink(id)) marked.set(id, { onDemand: true, ...peer });
    this.#links.setPeers(marked);
    this.#bridges.seekSoon();
  }

  hangUp(peer: NodeId): void {
    this.#links.hangUp(peer);
  }

  whereIs(peer: NodeId): Address | null {
    return this.#links.whereIs(peer);
  }

  isUp(peer: NodeId): boolean {
    if (this.#layout.isRouted(peer)) return this.#up.has(peer);
    return this.#links.isUp(peer) || (this.#isBridged(peer) && this.#up.has(peer));
  }

  versionOf(peer: NodeId): number {
    return (
      this.#links.versionOf(peer) ||
      (this.isUp(peer) ? (this.#bridges.to(peer) ?? this.#hubReports).version : 0)
    );
  }

  send(to: NodeId, frame: Bytes): boolean {
    if (!this.#sharesSubset(to) && !this.#isBridged(to)) return this.#links.send(to, frame);
    if (!this.isUp(to)) return false;
    // Also to neighbours: connections come and go with the catalog, and requests must keep their order
    // meanwhile.
    if (!toleratesLoss(frame instanceof Pieces ? frame.parts[0]! : frame))
      return this.#circuitTo(to).send(joined(frame));
    if (this.#linked.has(to)) return this.#links.send(to, frame);
    return this.#route(
      { type: "routed", relays: 0, from: this.#self, to, segment: null, frame: joined(frame) },
      0,
    );
  }

  flush(): void {
    this.#links.flush();
  }

  call(...call: Parameters<Transport["call"]>): void {
    this.#links.call(...call);
  }

  close(done: () => void): void {
    this.#closed = true;
    this.#ticker?.cancel();
    this.#bridges.close();
    for (const circuit of this.#circuits.values()) circuit.reset();
    this.#up.clear();
    this.#links.close(done);
  }

  // Frames

  #onFrames(from: NodeId, frames: readonly Uint8Array[]): void {
    if (!frames.some(isPacket)) {
      this.#handlers.onFrames(from, frames);
      return;
    }
    for (const frame of frames) {
      try {
        if (isPacket(frame)) this.#onPacket(from, decodePacket(frame));
        else this.#handlers.onFrames(from, [frame]);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        this.#world.log.warn({ from, problem: error.message }, "dropped a malformed frame");
      }
    }
  }

  #onPacket(neighbour: NodeId, packet: Packet): void {
    if (packet.type === "unneeded") this.#release(neighbour);
    else if (packet.type === "probe") this.#bridges.onProbe(neighbour, packet);
    else if (packet.type === "unreachable") this.#bridges.onUnreachable(neighbour, packet.peer);
    else if (packet.type === "liveness") {
      this.#hubReports.hear(neighbour, packet);
      if (this.#hubReports.combine(this.#linkedHubs())) this.#reviewAll();
    } else if (packet.to === this.#self) this.#arrive(packet);
    else if (packet.relays < MAX_RELAYS && this.#route({ ...packet, relays: packet.relays + 1 }, 0))
      this.counters.relayed++;
  }

  #arrive({ from, segment, frame }: Routed): void {
    if (!this.#peers.has(from)) return;
    if (segment === null) this.#handlers.onFrames(from, [frame]);
    // Otherwise the answer to a request could not be sent. The sender repeats it, or gives up.
    else if (this.#linked.has(from) || this.#hasWayTo(from)) this.#circuitTo(from).receive(segment, frame);
  }

  /** Sends directly if connected, else to a bridge, the closest finger on the ring (as in Chord), or a hub. */
  #route(packet: Routed, detour: number): boolean {
    const { from, to } = packet;
    if (this.#linked.has(to)) return this.#post(to, packet);
    const bridge = this.bridgeTo(to);
    if (bridge !== undefined) return this.#post(bridge, packet);
    if (this.#layout.isHub) return false;
    const finger = this.#layout.towards(to, this.#linked);
    const hubs = finger === null || detour > 0 ? this.#linkedHubs() : [];
    const next = hubs[(from + to + detour) % hubs.length] ?? finger;
    return next !== null && this.#post(next, packet);
  }

  #post(neighbour: NodeId, packet: Packet): boolean {
    if (!this.#willFlush) {
      this.#willFlush = true;
      this.#world.clock.defer(() => {
        this.#willFlush = false;
        this.#links.flush();
      });
    }
    return this.#links.send(neighbour, encodePacket(packet));
  }

  #circuitTo(to: NodeId): Circuit {
    let circuit = this.#circuits.get(to);
    if (circuit !== undefined) return circuit;
    circuit = new Circuit({
      clock: this.#world.clock,
      random: this.#world.random,
      transmit: (segment, frame, detour) => {
        if (segment.resent) this.counters.resent++;
        this.#route({ type: "routed", relays: 0, from: this.#self, to, segment, frame }, detour);
      },
      deliver: (frame) => this.#handlers.onFrames(to, [frame]),
      onBroken: () => {
        if (this.#up.delete(to)) this.#handlers.onDown(to);
        this.#review(to);
      },
      onAnswer: () => this.#review(to),
    });
    this.#circuits.set(to, circuit);
    return circuit;
  }

  // Peer liveness

  #onLinkUp(peer: NodeId): void {
    this.#linked.add(peer);
    this.#lost.delete(peer);
    this.#bridges.onLinkUp(peer);
    if (!this.#sharesSubset(peer)) this.#circuits.get(peer)?.handOver();
    this.#onLinkChange(peer);
  }

  #onLinkDown(peer: NodeId): void {
    this.#linked.delete(peer);
    this.#hubReports.forget(peer);
    if (this.#layout.partners.has(peer)) this.#lost.add(peer);
    this.#release(peer);
    this.#bridges.onLinkDown(peer);
    this.#onLinkChange(peer);
  }

  #onBridgeChange(peer: NodeId): void {
    const via = this.bridgeTo(peer);
    if (via !== undefined) {
      this.#world.log.info({ peer, via }, "reaching a peer through another node");
      this.#startTicking();
    }
    this.#review(peer);
  }

  #onLinkChange(peer: NodeId): void {
    this.#review(peer);
    this.#reportSoon();
    if (this.#layout.isMember && (this.#hubReports.combine(this.#linkedHubs()) || this.#linked.size <= 1))
      this.#reviewAll();
  }

  /** Closes a connection that this node does not need. Deferred, as its own callback may be running. */
  #release(peer: NodeId): void {
    if (!this.#layout.needsLink(peer)) this.#world.clock.defer(() => this.hangUp(peer));
  }

  #linkedHubs(): readonly NodeId[] {
    return this.#layout.hubs.filter((hub) => this.#linked.has(hub));
  }

  #isUpByHubs(peer: NodeId): boolean {
    if (!this.#layout.isRouted(peer) || this.#linked.size === 0) return false;
    return this.#peers.has(peer) && !this.#lost.has(peer) && this.#hubReports.isUp(peer);
  }

  #sharesSubset(peer: NodeId): boolean {
    return this.#layout.isMember && this.#layout.members.has(peer);
  }

  #isMissing(peer: NodeId): boolean {
    // A partner counts even if the hubs reach it: their link may have been broken from the start.
    const isNeeded = !this.#layout.isRouted(peer) || this.#layout.partners.has(peer);
    return isNeeded && !this.#linked.has(peer);
  }

  #isBridged(peer: NodeId): boolean {
    return this.#bridges.size > 0 && this.#bridges.to(peer) !== undefined;
  }

  #hasWayTo(peer: NodeId): boolean {
    return this.#isBridged(peer) || this.#isUpByHubs(peer);
  }

  #review(peer: NodeId): void {
    const circuit = this.#circuits.get(peer);
    const isUp = this.#linked.has(peer) || (this.#hasWayTo(peer) && circuit?.silent !== true);
    if (isUp === this.#up.has(peer) || this.#closed) return;
    if (isUp) {
      this.#up.add(peer);
      circuit?.greet();
      this.#handlers.onUp(peer);
    } else {
      this.#up.delete(peer);
      circuit?.reset();
      this.#handlers.onDown(peer);
    }
  }

  #reviewAll(): void {
    for (const peer of this.#up) if (!this.#peers.has(peer)) this.#review(peer);
    for (const peer of this.#peers.keys()) this.#review(peer);
  }

  /** At a hub: tells the connected members which of the others are down. */
  #reportSoon(): void {
    if (this.#isReportDue || !this.#layout.isHub || this.#layout.members.size === 0) return;
    this.#isReportDue = true;
    this.#world.clock.setTimer(REPORT_AFTER_MS, () => {
      this.#isReportDue = false;
      const others = [...this.#layout.members].filter((node) => node !== this.#self);
      const up = others.filter((node) => this.#linked.has(node));
      const down = others.filter((node) => !this.#linked.has(node));
      const version = Math.min(PEER_VERSION, ...up.map((node) => this.#links.versionOf(node)));
      for (const node of up) this.#post(node, { type: "liveness", version, down });
    });
  }

  #startTicking(): void {
    this.#ticker ??= this.#world.clock.setTimer(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    this.#ticker = null;
    if (this.#layout.members.size + this.#bridges.size > 0 && !this.#closed) this.#startTicking();
    if (++this.#ticks % TICKS_PER_REPORT === 0) this.#reportSoon();
    for (const peer of this.#linked)
      if (!this.#layout.needsLink(peer)) this.#post(peer, { type: "unneeded" });
    for (const [peer, circuit] of this.#circuits) if (circuit.silent && this.#hasWayTo(peer)) circuit.greet();
  }
}

/** Combines the hubs' reports on nodes without a direct connection. A node is down if no hub reaches it. */
class HubReports {
  /** The minimum peer protocol version of the nodes on the ring. */
  version = 1;
  readonly #heard = new Map<NodeId, LivenessReport>();
  /** Null until a hub has reported. */
  #down: ReadonlySet<NodeId> | null = null;

  isUp(node: NodeId): boolean {
    return this.#down?.has(node) === false;
  }

  hear(hub: NodeId, report: LivenessReport): void {
    this.#heard.set(hub, report);
  }

  forget(hub: NodeId): void {
    this.#heard.delete(hub);
  }

  /**
   * Uses these hubs' reports from now on; without any, the last verdict stands. Returns whether it changed.
   */
  combine(hubs: readonly NodeId[]): boolean {
    const heard = hubs.flatMap((hub) => this.#heard.get(hub) ?? []);
    if (heard.length === 0) return false;
    this.version = Math.min(...heard.map(({ version }) => version));
    const lists = heard.map(({ down }) => new Set(down));
    const down = heard[0]!.down.filter((node) => lists.every((list) => list.has(node)));
    const before = this.#down;
    this.#down = new Set(down);
    return before?.size !== down.length || down.some((node) => !before.has(node));
  }
}
