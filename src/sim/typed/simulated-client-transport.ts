/**
 * The typed client's transport to simulated nodes. Connections add latency, lose requests and replies,
 * duplicate requests, break, and end with the remote process. It guarantees what `ClientTransport` specifies,
 * and no more.
 */
import type { AdminResult } from "../../api/admin.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import {
  type ChannelLinkListener,
  type ClientRequest,
  type ClientTransport,
  type FasterNodes,
  type ReplyListener,
  toForwarded,
  type TransportListener,
} from "../../api/transport.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "../../api/watch.ts";
import { topologyFrom } from "../../client/topology.ts";
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import { RelaySession } from "../../node/network/call-relay/session.ts";
import type { Node } from "../../node/node.ts";
import { ChannelSession } from "../../node/requests/channel-session.ts";
import { nextToAsk, catalogStateOf, runClientRequest } from "../../node/requests/client-request.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import { commandCall } from "../operations/workload.ts";
import { type ClientNetworkFaults, NO_CLIENT_FAULTS } from "./client-network.ts";

/** The delay before asking another node for the topology. */
const ASK_AGAIN_MS = 150;
/** How often a connection checks that the remote process is still alive. */
const WATCH_MS = 50;
/** A machine without power sends nothing, so its connections take up to this long to time out. */
const MAX_SILENCE_MS = 3_000;

interface Pending {
  readonly request: ClientRequest;
  readonly done: ReplyListener;
  /** The number of unanswered copies of the request at the node. */
  atNode: number;
  /** A copy was answered with something else than a definite error. */
  mayBeDone: boolean;
  /** Every copy that arrived was definitely refused, so no further copy may arrive. */
  refused: boolean;
  answered: boolean;
}

interface Connection {
  readonly node: NodeId;
  readonly name: string;
  state: "opening" | "open" | "closed";
  /** The process at the other end. */
  clock: SimulatedClock | null;
  toldFaster?: FasterNodes | undefined;
  readonly pending: Set<Pending>;
  /** Ends each of its watches, and of its links. */
  readonly watches: Set<WatchListener["onEnd"]>;
}

export class SimulatedClientTransport implements ClientTransport {
  readonly #cluster: SimulatedCluster;
  readonly #random: SimulatedRandom;
  readonly #deliver: (task: () => void) => void;
  #faults: ClientNetworkFaults;
  #listener: TransportListener | null = null;
  readonly #names = new Map<NodeId, string>();
  readonly #connections = new Map<NodeId, Connection>();
  readonly #unreachableUntil = new Map<string, Millis>();
  #asking = false;
  #closed = false;
  #isCutOff = false;

  /** `process`: set for a client that can be paused or killed, and then receives nothing. */
  constructor(
    cluster: SimulatedCluster,
    random: SimulatedRandom,
    faults: ClientNetworkFaults,
    process?: SimulatedClock,
  ) {
    this.#deliver = (task) => (process === undefined ? task() : process.deliver(task));
    this.#cluster = cluster;
    this.#random = random;
    this.#faults = faults;
  }

  get connected(): readonly NodeId[] {
    return [...this.#connections.values()].flatMap(({ node, state }) => (state === "open" ? node : []));
  }

  /** Ends all network faults. */
  heal(): void {
    this.#faults = NO_CLIENT_FAULTS;
    this.#unreachableUntil.clear();
  }

  /** Applies to requests from now on. */
  setFaults(faults: ClientNetworkFaults): void {
    this.#faults = faults;
  }

  /** Breaks all connections, and lets no new one open until `reconnect`. */
  cutOff(): void {
    this.#isCutOff = true;
    for (const connection of this.#connections.values()) this.#break(connection);
  }

  /** Lets no new connection to this host open, as a firewall would. */
  block(host: string): void {
    this.#unreachableUntil.set(host, Infinity);
  }

  reconnect(): void {
    this.#isCutOff = false;
  }

  listen(listener: TransportListener): void {
    this.#listener = {
      onTopology: (topology) => this.#deliver(() => listener.onTopology(topology)),
      onRefused: (error) => this.#deliver(() => listener.onRefused(error)),
      onDown: (node) => this.#deliver(() => listener.onDown(node)),
    };
    this.refresh();
  }

  refresh(): void {
    if (this.#asking || this.#closed) return;
    this.#asking = true;
    this.#askSomebody();
  }

  send(node: NodeId, request: ClientRequest, listener: ReplyListener): void {
    const done: ReplyListener = (...answer) => this.#deliver(() => listener(...answer));
    const name = this.#names.get(node);
    if (name === undefined || this.#closed) {
      this.#later(0, () => done(failureOf("unreachable"), null, null));
      return;
    }
    const connection = this.#connections.get(node) ?? this.#connect(node, name);
    const pending = { request, done, atNode: 0, mayBeDone: false, refused: false, answered: false };
    connection.pending.add(pending);
    if (connection.state === "open") this.#transmit(connection, pending);
  }

  createKeyspace(spec: KeyspaceDeclaration, done: (result: AdminResult) => void): void {
    const { name } = this.#random.pick(this.#cluster.hosts);
    const answer = firstCallOf((result: AdminResult): void => {
      this.#later(this.#delay(name), () => this.#deliver(() => done(result)));
    });
    this.#later(this.#delay(name), () => {
      const { node, clock } = this.#hostOf(name) ?? {};
      if (!node?.ready || !clock || !this.#isReachable(name))
        answer({ ok: false, code: "unreachable", message: ERRORS.unreachable.sentence });
      else clock.deliver(() => node.admin({ type: "keyspace-create", spec }, answer));
    });
    this.#later(MAX_SILENCE_MS, () =>
      answer({ ok: false, code: "unknown", message: ERRORS.unknown.sentence }),
    );
  }

  /** As over TCP: in order, and ended with its connection. */
  watch(id: NodeId, group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle {
    const connection = this.#connections.get(id) ?? this.#connect(id, this.#names.get(id) ?? "");
    const { node, clock } = this.#hostOf(connection.name) ?? {};
    let handle: WatchHandle | undefined;
    let open = true;
    const toClient = this.#inOrder(connection);
    const tell = (task: () => void): void => toClient(() => this.#deliver(() => (open ? task() : undefined)));
    const close = (): void => {
      open = false;
      connection.watches.delete(end);
      handle?.close();
    };
    const end: WatchListener["onEnd"] = (...why) =>
      tell(() => {
        close();
        listener.onEnd(...why);
      });
    connection.watches.add(end);
    this.#later(this.#delay(connection.name), () => {
      if (!node || !clock || clock.killed) end("unreachable", "", null);
      else
        clock.deliver(() => {
          if (!open) return;
          handle = node.watch(group, options, {
            onStart: (revision) => tell(() => listener.onStart(revision)),
            onEvents: (events, upTo) => {
              if (events.length > 0) tell(() => listener.onEvents(events, upTo));
            },
            onEnd: end,
          });
        });
    });
    return { pause: () => handle?.pause(), resume: () => handle?.resume(), close };
  }

  channels(id: NodeId, listener: ChannelLinkListener): void {
    this.#link(id, listener, ({ channels }, send) => {
      const session = new ChannelSession({ channels, send, unsentBytes: () => 0, refusal: () => null });
      return {
        onRequest: (request) => session.onRequest(request, () => undefined),
        close: () => session.close(),
      };
    });
  }

  relay(id: NodeId, listener: ChannelLinkListener): void {
    const isCongested = (): boolean => this.#random.chance(this.#faults.dropRequest);
    this.#link(id, listener, ({ relay }, send) => new RelaySession(relay, { send, isCongested }));
  }

  /** As over TCP: in order in both directions, and ended with its connection. */
  #link(
    id: NodeId,
    listener: ChannelLinkListener,
    sessionAt: (node: Node, send: (notice: Uint8Array) => void) => Pick<RelaySession, "onRequest" | "close">,
  ): void {
    const connection = this.#connections.get(id) ?? this.#connect(id, this.#names.get(id) ?? "");
    const { node, clock } = this.#hostOf(connection.name) ?? {};
    const [toNode, toClient] = [this.#inOrder(connection), this.#inOrder(connection)];
    let open = true;
    const tell = (task: () => void): void => toClient(() => this.#deliver(() => (open ? task() : undefined)));
    if (!node || !clock || (connection.state === "opening" && !this.#isReachable(connection.name))) {
      tell(() => listener.onEnd("unreachable", ""));
      return;
    }
    const session = sessionAt(node, (notice) => tell(() => listener.onNotice(notice)));
    const ask = (task: () => void): void => toNode(() => clock.deliver(task));
    const close = (): void => {
      open = false;
      connection.watches.delete(end);
      ask(() => session.close(true));
    };
    const end = (): void => {
      tell(() => listener.onEnd("unreachable", ""));
      toClient(() => this.#deliver(close));
      // A client that was killed hears of nothing, but the node still drops its subscriptions.
      ask(() => session.close(false));
    };
    const send = (request: Uint8Array): void => {
      if (open && connection.state !== "closed")
        ask(() => {
          session.onRequest(request);
          this.#tellVerdict(connection, node);
        });
    };
    connection.watches.add(end);
    ask(() => tell(() => listener.onOpen({ send, close })));
  }

  close(): void {
    this.#closed = true;
    for (const connection of this.#connections.values()) this.#break(connection);
  }

  // Topology

  #askSomebody(): void {
    if (!this.#asking || this.#closed) return;
    this.#askTopology(false);
    this.#later(ASK_AGAIN_MS, () => this.#askSomebody());
  }

  confirmTopology(): void {
    this.#askTopology(true);
  }

  #askTopology(isCurrent: boolean): void {
    const { name } = this.#random.pick(this.#cluster.hosts);
    this.#later(this.#delay(name), () => {
      const { node, clock } = this.#hostOf(name) ?? {};
      if (node === null || node === undefined || clock === null || clock === undefined) return;
      if (!this.#isReachable(name)) return;
      const tell = (refusal: Failure | null): void => {
        if (refusal === null) this.#tellTopology(name, node, isCurrent);
      };
      clock.deliver(() => (isCurrent ? node.catalog.catchUp(tell) : tell(null)));
    });
  }

  #tellTopology(name: string, node: Node, isCurrent: boolean): void {
    if (!node.ready) return;
    const { id: self, nodes, catalogVersion } = node.status();
    const keyspaces = node.keyspaces();
    const { clusterVersion, fasterNodes } = node;
    const catalog = catalogStateOf(catalogVersion, isCurrent);
    this.#later(this.#delay(name), () => {
      if (this.#closed) return;
      this.#asking = false;
      for (const { id, name } of nodes) this.#names.set(id, name);
      this.#listener!.onTopology(
        topologyFrom({ self, nodes, keyspaces, clusterVersion, catalog, fasterNodes }),
      );
    });
  }

  /** As `AttachedClient` does at each message. */
  #tellVerdict(connection: Connection, node: Node): void {
    if (connection.state === "closed" || connection.toldFaster === node.fasterNodes) return;
    connection.toldFaster = node.fasterNodes;
    this.#tellTopology(connection.name, node, false);
  }

  // Connections

  #connect(node: NodeId, name: string): Connection {
    const connection: Connection = {
      node,
      name,
      state: "opening",
      clock: null,
      pending: new Set(),
      watches: new Set(),
    };
    this.#connections.set(node, connection);
    this.#later(this.#delay(name), () => {
      if (connection.state === "closed") return;
      const clock = this.#hostOf(name)?.clock ?? null;
      if (clock === null || !this.#isReachable(name)) {
        this.#break(connection);
        return;
      }
      connection.state = "open";
      connection.clock = clock;
      for (const pending of connection.pending) this.#transmit(connection, pending);
      this.#watch(connection);
    });
    return connection;
  }

  #watch(connection: Connection): void {
    this.#later(WATCH_MS, () => {
      if (connection.state === "closed") return;
      if (this.#hostOf(connection.name)?.clock === connection.clock) this.#watch(connection);
      else {
        const silence = this.#random.chance(0.5) ? 0 : this.#random.between(0, MAX_SILENCE_MS);
        this.#later(silence, () => this.#break(connection));
      }
    });
  }

  /** Breaks the connection. Any request already sent on it may have been executed. */
  #break(connection: Connection): void {
    if (connection.state === "closed") return;
    const code = connection.state === "opening" ? "unreachable" : "unknown";
    connection.state = "closed";
    if (this.#connections.get(connection.node) === connection) this.#connections.delete(connection.node);
    const { pending } = connection;
    for (const each of pending) {
      each.answered = true;
      this.#later(0, () => each.done(failureOf(code), null, null));
    }
    pending.clear();
    for (const end of connection.watches) end("unreachable", "", null);
    if (!this.#closed) this.#later(0, () => this.#listener!.onDown(connection.node));
  }

  #isReachable(name: string): boolean {
    return !this.#isCutOff && this.#cluster.scheduler.now() >= (this.#unreachableUntil.get(name) ?? 0);
  }

  /** Returns a function that carries tasks in one direction of the connection, none overtaking another. */
  #inOrder({ name }: Connection): (task: () => void) => void {
    const { scheduler } = this.#cluster;
    let arrival = 0;
    return (task) => {
      arrival = Math.max(arrival, scheduler.now() + this.#delay(name));
      scheduler.at(arrival, task);
    };
  }

  #afterLoss(connection: Connection): void {
    const within = this.#faults.lossBreaksWithin;
    if (within !== undefined) this.#later(this.#random.between(0, within), () => this.#break(connection));
  }

  // Requests and replies

  #transmit(connection: Connection, pending: Pending): void {
    const { request } = pending;
    const random = this.#random;
    const { dropRequest, repeatRequest, longDelay, cut, outage } = this.#faults;
    if (random.chance(cut)) {
      this.#later(random.between(0, 10), () => {
        const until = this.#cluster.scheduler.now() + random.between(0, outage);
        this.#unreachableUntil.set(connection.name, until);
        this.#break(connection);
      });
    }
    const delay = this.#delay(connection.name);
    if (random.chance(dropRequest)) this.#afterLoss(connection);
    else this.#later(delay, () => this.#arrive(connection, pending));
    const mayRepeat = !request.write || request.envelope !== null;
    if (random.chance(repeatRequest) && mayRepeat)
      this.#later(delay + random.between(0, longDelay), () => this.#arrive(connection, pending));
  }

  #arrive(connection: Connection, pending: Pending): void {
    if (pending.refused) return;
    // The node may still receive some of the requests in flight when the connection was cut.
    if (connection.state === "closed" && this.#random.chance(0.5)) return;
    const { node, clock } = this.#hostOf(connection.name) ?? {};
    if (!node || !clock || clock !== connection.clock) return;
    pending.atNode++;
    clock.deliver(() => {
      this.#tellVerdict(connection, node);
      submitTo(node, pending.request, (reply, leader, seen) => {
        if (clock.killed) return;
        pending.atNode--;
        this.#answer(connection, pending, reply, leader, seen);
      });
    });
  }

  /** A definite error is told only when it holds for every copy of the request. */
  #answer(connection: Connection, pending: Pending, ...answer: Parameters<ReplyListener>): void {
    if (!isDefiniteFailure(answer[0])) pending.mayBeDone = true;
    else if (pending.mayBeDone || pending.atNode > 0) return;
    else pending.refused = true;
    if (this.#random.chance(this.#faults.dropReply)) {
      const { envelope } = pending.request;
      if (this.#random.chance(this.#faults.endSession) && envelope?.kind === "session")
        this.#endSession(connection, pending.request, envelope.token);
      this.#afterLoss(connection);
      return;
    }
    this.#later(this.#delay(connection.name), () => {
      if (connection.state === "closed" || pending.answered) return;
      pending.answered = true;
      connection.pending.delete(pending);
      pending.done(...answer);
    });
  }

  #endSession({ name }: Connection, { group }: ClientRequest, token: number): void {
    this.#later(this.#random.between(0, 100), () => {
      const { node, clock } = this.#hostOf(name) ?? {};
      const call = commandCall(".session-close", String(token));
      if (node && clock) clock.deliver(() => node.executeOn(group, call, {}, () => undefined));
    });
  }

  #hostOf(name: string): SimulatedCluster["hosts"][number] | undefined {
    return this.#cluster.hosts.find((host) => host.name === name);
  }

  #delay(host: string): Millis {
    const { slow, longDelay, distance } = this.#faults;
    if (distance !== undefined) return distance(host);
    return this.#random.chance(slow) ? this.#random.between(0, longDelay) : this.#random.between(0.2, 3);
  }

  #later(delay: Millis, task: () => void): void {
    this.#cluster.scheduler.after(delay, task);
  }
}

const failureOf = (code: ErrorCode): Failure =>
  new Failure(`${code.toUpperCase()} ${ERRORS[code].sentence}`, code);

const isDefiniteFailure = (reply: Reply): boolean =>
  reply instanceof Failure && reply.code !== null && ERRORS[reply.code].definite;

function submitTo(node: Node, request: ClientRequest, done: ReplyListener): void {
  runClientRequest(node, toForwarded(request, commandNamed), (reply, seen) =>
    done(reply, nextToAsk(node, request.group), seen),
  );
}
