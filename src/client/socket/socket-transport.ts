/**
 * The client's transport over sockets: one connection per node, opened on the first request for it. It
 * discovers the nodes from the first seed that answers.
 */
import type { AdminResult } from "../../api/admin.ts";
import type { CommandName } from "../../api/command-ids.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import {
  type ChannelLinkListener,
  type ClientRequest,
  type ClientTransport,
  type CommandIds,
  type ReplyListener,
  toForwarded,
  type TransportListener,
} from "../../api/transport.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "../../api/watch.ts";
import type { WireTopology } from "../../api/wire/messages.ts";
import { delayAfter } from "../../core/algorithms/backoff.ts";
import { invariant } from "../../core/assert.ts";
import { ERRORS, type ErrorCode, KvorumError } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { Failure } from "../../core/reply.ts";
import { topologyFrom } from "../topology.ts";
import { BASIC_COMMAND_IDS } from "./basic-commands.ts";
import type { LinkError, SocketAddress } from "./channel.ts";
import { Link, type LinkOptions } from "./link.ts";

export interface SocketOptions extends LinkOptions {
  readonly user?: string | undefined;
  /** Nodes to begin with; one that answers is enough. */
  readonly seeds: readonly SocketAddress[];
  /** Maps a node's advertised RESP address to the one to dial, for port forwarding and proxies. */
  readonly route?: (address: SocketAddress) => SocketAddress;
  /** Only the seeds can be reached, as from a web page: they forward what is for others. */
  readonly seedsOnly?: boolean;
  /** Milliseconds between rounds of connection attempts while no node answers. */
  readonly retryInterval: number;
}

/** A request that waits for a connection. */
interface Waiting {
  start(link: Link): void;
  fail(error: LinkError): void;
}

interface Peer {
  address: SocketAddress | null;
  link: Link | null;
  /** Requests made before the link was attached. */
  readonly waiting: Waiting[];
}

/** The longest pause between rounds while nodes reject the client's password, which a retry will not fix. */
const MAX_RETRY_MS = 60_000;

const TRIM_INTERVAL_MS = 1_000;

export class SocketTransport implements ClientTransport {
  readonly #options: SocketOptions;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #commandIds = { ...BASIC_COMMAND_IDS };
  #listener: TransportListener | null = null;
  /** Connections whose node is not yet known. */
  readonly #unnamed = new Set<Link>();
  #asking = false;
  #round: ReturnType<typeof setTimeout> | null = null;
  #trimming: ReturnType<typeof setInterval> | undefined;
  /** Refused connections since a node last accepted the client. */
  #refusals = 0;
  #hasLostLink = false;
  #closed = false;
  /** The most recent connection error. */
  lastError: LinkError | null = null;

  constructor(options: SocketOptions) {
    this.#options = options;
  }

  get user(): string | undefined {
    return this.#options.user;
  }

  listen(listener: TransportListener): void {
    this.#listener = listener;
    this.refresh();
  }

  refresh(): void {
    if (this.#asking || this.#closed) return;
    this.#asking = true;
    const open = [...this.#peers.values()].flatMap(({ link }) => (link?.attached === true ? [link] : []));
    // Ask all links rather than one in turn, since that one may have gone silent.
    if (open.length > 0) for (const link of open) link.askTopology();
    else this.#askSeeds();
  }

  confirmTopology(): void {
    for (const { link } of this.#peers.values())
      if (link?.attached === true) link.askTopology("confirm-topology");
  }

  addCommands(ids: CommandIds): void {
    Object.assign(this.#commandIds, ids);
  }

  readonly #numberOf = (name: CommandName): { readonly id: number } => {
    const id = this.#commandIds[name];
    invariant(id !== undefined, "a keyspace sent a command that its declaration lacks");
    return { id };
  };

  send(node: NodeId, request: ClientRequest, done: ReplyListener): void {
    this.#whenAttached(node, {
      start: (link) => link.request(toForwarded(request, this.#numberOf), done),
      fail: ({ code, detail }) => done(failureOf(code, detail), null, null),
    });
  }

  watch(node: NodeId, group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle {
    let handle: WatchHandle | null = null;
    let closed = false;
    let paused = false;
    this.#whenAttached(node, {
      start: (link) => {
        if (closed) return;
        handle = link.watch(group, options, listener);
        if (paused) handle.pause();
      },
      fail: ({ code, detail }) => {
        if (!closed) listener.onEnd(code, detail, options.from ?? null);
      },
    });
    return {
      pause: () => {
        paused = true;
        handle?.pause();
      },
      resume: () => {
        paused = false;
        handle?.resume();
      },
      close: () => {
        closed = true;
        handle?.close();
      },
    };
  }

  channels(node: NodeId, listener: ChannelLinkListener): void {
    this.#whenAttached(node, {
      start: (link) => link.channels(listener),
      fail: ({ code, detail }) => listener.onEnd(code, detail),
    });
  }

  relay(node: NodeId, listener: ChannelLinkListener): void {
    this.#whenAttached(node, {
      start: (link) => link.relay(listener),
      fail: ({ code, detail }) => listener.onEnd(code, detail),
    });
  }

  #whenAttached(node: NodeId, waiting: Waiting): void {
    const peer = this.#peers.get(node);
    const link = this.#attachedTo(peer);
    if (!this.#closed && link !== undefined) waiting.start(link);
    else if (peer === undefined || peer.address === null || this.#closed) {
      const detail = this.#closed ? "the client is closed" : `node ${node} is not known`;
      queueMicrotask(() => waiting.fail({ code: "unreachable", detail }));
    } else {
      peer.waiting.push(waiting);
      peer.link ??= this.#open(peer.address, node);
    }
  }

  /** The node's attached link; with `seedsOnly`, any other one, since nodes forward. */
  #attachedTo(peer: Peer | undefined): Link | undefined {
    if (peer?.link?.attached === true) return peer.link;
    return this.#options.seedsOnly === true ? this.#anyAttached() : undefined;
  }

  #anyAttached(): Link | undefined {
    for (const { link } of this.#peers.values()) if (link?.attached === true) return link;
    return undefined;
  }

  createKeyspace(definition: KeyspaceDeclaration, done: (result: AdminResult) => void): void {
    const link = this.#anyAttached();
    if (link === undefined) {
      queueMicrotask(() => done({ ok: false, code: "unreachable", message: "No node is connected." }));
    } else link.admin({ type: "keyspace-create", spec: definition }, done);
  }

  close(): void {
    this.#closed = true;
    if (this.#round !== null) clearTimeout(this.#round);
    clearInterval(this.#trimming);
    for (const link of this.#unnamed) link.close();
    for (const { link } of this.#peers.values()) link?.close();
  }

  #subset(): readonly NodeId[] | null {
    return this.#options.seedsOnly === true ? null : (this.#listener!.subset?.() ?? null);
  }

  /**
   * Closes idle connections outside the subset, to seeds and fallback nodes. Keeps one to ask for the
   * topology.
   */
  #trim(): void {
    const subset = this.#subset()!;
    let open = [...this.#peers.values()].filter(({ link }) => link?.attached === true).length;
    for (const [node, peer] of this.#peers) {
      const { link } = peer;
      if (open === 1 || link?.attached !== true || !link.idle || subset.includes(node)) continue;
      open--;
      peer.link = null;
      this.#asking = false;
      link.close();
    }
  }

  // Discovery

  #askSeeds(): void {
    const known = (this.#subset() ?? [...this.#peers.keys()]).flatMap(
      (node) => this.#peers.get(node)?.address ?? [],
    );
    const all = new Map([...this.#options.seeds, ...known].map((a) => [`${a.host}:${a.port}`, a]));
    for (const address of all.values()) this.#open(address, null);
  }

  /** Retries all nodes while none answers. */
  #askAgain(): void {
    if (this.#closed || this.#round !== null) return;
    const base = this.#options.retryInterval;
    const pause = delayAfter(this.#refusals + 1, { base, cap: Math.max(base, MAX_RETRY_MS) });
    this.#round = setTimeout(() => {
      this.#round = null;
      this.#asking = false;
      this.refresh();
    }, pause);
  }

  #open(address: SocketAddress, node: NodeId | null): Link {
    let named = node;
    const link: Link = new Link(this.#options.route?.(address) ?? address, this.#options, {
      onAttached: () => {
        // Another cluster may answer at this address now. Its topology must arrive before any of its replies.
        if (named === null || this.#hasLostLink) link.askTopology();
        if (named !== null) this.#flush(named, link);
      },
      onTopology: (topology) => {
        if (named === null && this.#unnamed.delete(link)) {
          named = topology.self;
          if (!this.#adopt(named, link)) {
            link.close();
            if (named === null) return;
          }
        }
        this.#onTopology(topology);
      },
      onClose: (error) => {
        this.#unnamed.delete(link);
        this.#onClosed(named, link, error);
      },
    });
    if (node === null) this.#unnamed.add(link);
    return link;
  }

  /** Returns false if the link is redundant, because the node already has one. */
  #adopt(node: NodeId | null, link: Link): boolean {
    if (node === null) return false;
    const peer = this.#peer(node);
    if (peer.link !== null) return false;
    peer.link = link;
    this.#flush(node, link);
    return true;
  }

  #peer(node: NodeId): Peer {
    let peer = this.#peers.get(node);
    if (peer === undefined) {
      peer = { address: null, link: null, waiting: [] };
      this.#peers.set(node, peer);
    }
    return peer;
  }

  #flush(node: NodeId, link: Link): void {
    for (const { start } of this.#peer(node).waiting.splice(0)) start(link);
  }

  #onTopology(topology: WireTopology): void {
    const { nodes } = topology;
    this.#asking = false;
    this.#refusals = 0;
    if (this.#closed) return;
    for (const { id, resp } of nodes)
      this.#peer(id).address = resp === "" || this.#options.seedsOnly === true ? null : addressOf(resp);
    for (const [id, peer] of this.#peers) {
      if (nodes.some((node) => node.id === id)) continue;
      peer.address = null;
      if (peer.link === null) this.#peers.delete(id);
    }
    this.#listener!.onTopology(topologyFrom(topology));
    if (this.#subset() !== null && !this.#closed)
      this.#trimming ??= setInterval(() => this.#trim(), TRIM_INTERVAL_MS);
  }

  #onClosed(node: NodeId | null, link: Link, error: LinkError): void {
    const peer = node === null ? undefined : this.#peers.get(node);
    const wasInUse = peer?.link === link;
    if (wasInUse) {
      this.#hasLostLink = true;
      peer.link = null;
      for (const { fail } of peer.waiting.splice(0)) fail(error);
    }
    if (this.#closed) return;
    this.lastError = error;
    if (error.code !== "unreachable") {
      this.#refusals++;
      this.#listener!.onRefused(new KvorumError(error.code, error.detail));
    }
    if (wasInUse) this.#listener!.onDown(node!);
    if (this.#unnamed.size === 0 && ![...this.#peers.values()].some((other) => other.link !== null)) {
      this.#askAgain();
    }
  }
}

const failureOf = (code: ErrorCode, detail: string): Failure =>
  new Failure(`${code.toUpperCase()} ${ERRORS[code].sentence} ${detail}`, code);

/** `host:port`, an IPv6 host in brackets. */
function addressOf(text: string): SocketAddress {
  const colon = text.lastIndexOf(":");
  return { host: text.slice(0, colon).replace(/^\[|\]$/g, ""), port: Number(text.slice(colon + 1)) };
}
