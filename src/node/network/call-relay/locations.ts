/**
 * Knows at which node each server of objects is connected, and ends the leases of servers that are dead
 * (SPEC.md). It has no timer and sends nothing while it knows of no server.
 */
import { isObjectServer, PULSES_KEY, serversKeyOf, wholeKey } from "../../../api/objects/served.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import type { ServerInfo } from "../../../api/types/directory/replies.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import type { Hello, Timeouts } from "../../../api/wire/relay-messages.ts";
import { isWorthRetrying, KvorumError } from "../../../core/errors.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { encodeJsonFrame } from "../peers/frames.ts";
import { askEach } from "../peers/questions.ts";
import { ask, type RelayContext } from "./context.ts";

const TICK_MS = 100;
const ROSTER_PERIOD_MS = 1_000;
/** Without a roster from a server's node. */
const ROSTER_TIMEOUT_MS = 5_000;
/** What a server needs to notice that its node has fallen silent. */
const NOTICE_MS = 1_500;
/** For a server of unknown location to show up. */
const EXPECT_MS = 1_500;
const RECHECK_MS = 500;
/** Servers that are known only because somebody has named them. */
const MAX_EXPECTED = 1_000;

interface Listed {
  readonly keyspace: string;
  readonly name: string;
  generation: number;
  /** The time that it gets to connect elsewhere once its node is down. */
  failover: Millis;
}

export type LocationMessage =
  /** All servers that are connected to the sender. */
  | { readonly type: "roster"; readonly servers: readonly Listed[] }
  | { readonly type: "expect"; readonly keyspace: string; readonly name: string };

interface Server extends Listed {
  /** Null: it is not known to be connected. */
  node: NodeId | null;
  /** Set if it was last connected to this node. */
  timeouts: Timeouts | null;
  /** Since the last news of it. Counted in ticks, so that a pause of this node does not add to it. */
  silence: Millis;
  limit: Millis;
  isChecking: boolean;
}

interface LocationListener {
  onMoved(keyspace: string, server: string): void;
  onDead(keyspace: string, server: string): void;
}

const idOf = (keyspace: string, name: string): string => `${keyspace} ${name}`;

const isOverdue = ({ silence, limit }: Server): boolean => silence > limit;

export class Locations {
  readonly #context: RelayContext;
  readonly #listener: LocationListener;
  readonly #servers = new Map<string, Server>();
  readonly #expected = new Set<Server>();
  #timer: TimerHandle | null = null;
  #rosterAt: Millis = Infinity;
  #isClosed = false;

  constructor(context: RelayContext, listener: LocationListener) {
    this.#context = context;
    this.#listener = listener;
  }

  nodeOf(keyspace: string, name: string): NodeId | null {
    return this.#servers.get(idOf(keyspace, name))?.node ?? null;
  }

  /** `isEmbedded`: the server runs in this process, and so cannot go to another node. */
  onHeartbeat(
    self: NodeId,
    { keyspace, name, generation }: Hello,
    timeouts: Timeouts,
    isEmbedded: boolean,
  ): void {
    const failover = timeouts.reconnect + (isEmbedded ? 0 : NOTICE_MS);
    if (this.#locate({ keyspace, name, generation, failover }, self, timeouts)) this.#sendRoster();
  }

  /** `isOrderly`: the server has closed its link itself, perhaps to go to another node. */
  onDisconnected({ keyspace, name, generation }: Hello, isOrderly: boolean): void {
    const server = this.#servers.get(idOf(keyspace, name));
    if (server?.generation !== generation || server.timeouts === null) return;
    this.#lose(server, server.timeouts.reconnect + (isOrderly ? NOTICE_MS : 0));
    this.#sendRoster();
  }

  /** Ends the server's lease unless it shows up. */
  expect(keyspace: string, name: string, within = EXPECT_MS): void {
    // Any caller can name a server, and one in a program's own directory never shows up.
    if (!isObjectServer(name)) return;
    if (this.#servers.has(idOf(keyspace, name)) || this.#expected.size >= MAX_EXPECTED) return;
    this.#expected.add(this.#add(keyspace, name, within + this.#slack));
  }

  onMessage(from: NodeId, message: LocationMessage): void {
    if (message.type === "expect") return this.expect(message.keyspace, message.name, ROSTER_PERIOD_MS);
    for (const listed of message.servers) this.#locate(listed, from, null);
    const present = new Set(message.servers.map(({ keyspace, name }) => idOf(keyspace, name)));
    // Their node ends their leases sooner, unless it fails too.
    for (const [id, server] of this.#servers)
      if (server.node === from && !present.has(id)) this.#lose(server, server.failover);
  }

  onPeerUp(): void {
    if (this.#rosterAt !== Infinity) this.#rosterAt = -Infinity;
  }

  onPeerDown(peer: NodeId): void {
    for (const server of this.#servers.values())
      if (server.node === peer) this.#lose(server, server.failover);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#servers.clear();
  }

  /** The time that news of a server may need to get here. */
  get #slack(): Millis {
    return 2 * (this.#context.running()?.roundTrips.farthest ?? 0);
  }

  #add(keyspace: string, name: string, limit: Millis): Server {
    const unknown = {
      generation: -1,
      failover: 0,
      node: null,
      timeouts: null,
      silence: 0,
      isChecking: false,
    };
    const server: Server = { keyspace, name, limit, ...unknown };
    this.#servers.set(idOf(keyspace, name), server);
    if (!this.#isClosed) this.#timer ??= this.#context.clock.setTimer(TICK_MS, () => this.#tick());
    return server;
  }

  /** Returns whether the server has moved. */
  #locate(
    { keyspace, name, generation, failover }: Listed,
    node: NodeId,
    timeouts: Timeouts | null,
  ): boolean {
    const server = this.#servers.get(idOf(keyspace, name)) ?? this.#add(keyspace, name, 0);
    if (generation < server.generation) return false;
    const hasMoved = generation > server.generation || node !== server.node;
    const limit = timeouts?.silence ?? ROSTER_TIMEOUT_MS + this.#slack;
    Object.assign(server, { generation, failover, node, timeouts, limit, silence: 0 });
    this.#expected.delete(server);
    if (hasMoved) this.#listener.onMoved(keyspace, name);
    return hasMoved;
  }

  #lose(server: Server, limit: Millis): void {
    server.node = null;
    server.silence = 0;
    server.limit = limit + this.#slack;
    this.#listener.onMoved(server.keyspace, server.name);
  }

  #sendRoster(): void {
    const running = this.#context.running();
    if (running === null) return;
    const servers = [...this.#servers.values()]
      .filter(({ node }) => node === running.self)
      .map(({ keyspace, name, generation, failover }) => ({ keyspace, name, generation, failover }));
    this.#rosterAt = servers.length === 0 ? Infinity : this.#context.clock.now() + ROSTER_PERIOD_MS;
    const frame = encodeJsonFrame("locations", { type: "roster", servers } satisfies LocationMessage);
    for (const { id } of running.table().catalog.nodes)
      if (id !== running.self && running.isUp(id)) running.send(id, frame);
  }

  #tick(): void {
    const { clock, node } = this.#context;
    this.#timer = this.#servers.size === 0 ? null : clock.setTimer(TICK_MS, () => this.#tick());
    if (this.#context.running() === null) return;
    if (clock.now() >= this.#rosterAt) this.#sendRoster();
    const isCutOff = node.isCutOff();
    for (const server of this.#servers.values()) {
      server.silence += TICK_MS;
      // It may be at a node that this one does not hear.
      if (isCutOff) server.limit = Math.max(server.limit, server.silence + NOTICE_MS);
      if (isOverdue(server) && !server.isChecking) this.#check(server);
    }
  }

  #check(server: Server): void {
    server.isChecking = true;
    const finish = (isOver: boolean): void => {
      server.isChecking = false;
      if (!isOverdue(server)) return;
      if (isOver) this.#remove(server);
      else server.limit = server.silence + RECHECK_MS;
    };
    ask(this.#context, server.keyspace, directoryCalls.info(), (info) => {
      if (info instanceof KvorumError) finish(!isWorthRetrying(info.code));
      else this.#endLeases(server, info.servers, finish);
    });
  }

  #endLeases(server: Server, all: readonly ServerInfo[], finish: (isOver: boolean) => void): void {
    const { keyspace, name, timeouts, silence } = server;
    const { node } = this.#context;
    const running = this.#context.running();
    if (running === null || !isOverdue(server)) return finish(false);
    const leases = all.filter((each) => each.name === name);
    if (timeouts === null) {
      if (leases.length === 0) return finish(true);
      // One node decides for all, so that a node with bad links cannot evict the servers of the others.
      const leader = node.leaderOf(node.groupOfKey(serversKeyOf(keyspace), 0)!) ?? running.self;
      const message: LocationMessage = { type: "expect", keyspace, name };
      if (leader !== running.self) return finish(running.send(leader, encodeJsonFrame("locations", message)));
    } else if (server.node !== null && silence < timeouts.silenceAlone) {
      if (!all.some((other) => other.name !== name && other.status === "up")) return finish(false);
    }
    if (leases.length > 0) {
      const reason = server.node === null ? "not connected" : "silent";
      running.logger.info({ keyspace, server: name, reason }, "ending the lease of a server of objects");
    }
    askEach<ServerInfo, boolean | KvorumError>(
      leases,
      ({ lease }, left) => ask(this.#context, keyspace, directoryCalls.leave(lease), left),
      (results) => {
        if ([...results.values()].some((result) => result instanceof KvorumError)) return finish(false);
        // Each server up to 1.4.0 has a field there. One that stays behind does no harm.
        ask(
          this.#context,
          keyspace,
          hashCalls.remove([name]),
          () => finish(true),
          wholeKey(keyspace, PULSES_KEY),
        );
      },
    );
  }

  #remove(server: Server): void {
    const { keyspace, name } = server;
    this.#servers.delete(idOf(keyspace, name));
    if (this.#expected.delete(server)) return;
    this.#listener.onDead(keyspace, name);
    this.#listener.onMoved(keyspace, name);
    if (server.timeouts !== null && server.node !== null) this.#sendRoster();
  }
}
