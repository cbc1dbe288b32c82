/**
 * The client transport to a node in the same process, without a socket. The node forwards requests for shards
 * that it does not hold.
 */
import type { AdminResult } from "../../api/admin.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { toForwarded } from "../../api/transport.ts";
import type {
  ChannelLinkListener,
  ClientRequest,
  ClientTransport,
  ReplyListener,
  TransportListener,
} from "../../api/transport.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "../../api/watch.ts";
import { clusterTag, type GroupId, type NodeId } from "../../core/ids.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import type { Clock } from "../../core/world.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import type { KvorumNode, ReplyCallback } from "../../node/api.ts";
import { RelaySession } from "../../node/network/call-relay/session.ts";
import { ChannelSession } from "../../node/requests/channel-session.ts";
import { catalogStateOf, runClientRequest } from "../../node/requests/client-request.ts";

export class NodeTransport implements ClientTransport {
  readonly #node: KvorumNode;
  readonly #clock: Pick<Clock, "defer">;
  #listener: TransportListener | null = null;
  #asked = false;
  #closed = false;

  constructor(node: KvorumNode, clock: Pick<Clock, "defer">) {
    this.#node = node;
    this.#clock = clock;
  }

  listen(listener: TransportListener): void {
    this.#listener = listener;
    this.refresh();
  }

  /** Answered once the node is ready. */
  refresh(): void {
    if (this.#asked) return;
    this.#asked = true;
    this.#node.whenReady(() => this.#clock.defer(() => this.#tell()));
  }

  confirmTopology(): void {
    this.#node.catalog.catchUp((refusal) => {
      if (refusal === null) this.#tell(true);
    });
  }

  #tell(isCurrent = false): void {
    this.#asked = false;
    const { id, cluster, catalogVersion } = this.#node.status();
    if (this.#closed || id === null) return;
    const { clusterVersion } = this.#node;
    const keyspaces = this.#node.keyspaces().filter(({ name }) => !isDatabase(name));
    this.#listener!.onTopology({
      nodes: [id],
      toldBy: id,
      keyspaces,
      clusterVersion,
      catalog: catalogStateOf(catalogVersion, isCurrent),
      cluster: clusterTag(cluster ?? ""),
    });
  }

  /** Ignores the target node: the request goes to the local node, which forwards it. */
  send(_node: NodeId, request: ClientRequest, done: ReplyListener): void {
    const { group } = request;
    let returned = false;
    const answered: ReplyCallback = (reply, seen) => {
      const answer = (): void => done(reply, this.#node.leaderOf(group), seen);
      if (returned) answer();
      else this.#clock.defer(answer);
    };
    runClientRequest(this.#node, toForwarded(request, commandNamed), answered, false);
    returned = true;
  }

  createKeyspace(definition: KeyspaceDeclaration, done: (result: AdminResult) => void): void {
    this.#node.admin({ type: "keyspace-create", spec: definition }, done);
  }

  watch(_node: NodeId, group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle {
    return this.#node.watch(group, options, listener);
  }

  channels(_node: NodeId, listener: ChannelLinkListener): void {
    let isOpen = true;
    let unsentBytes = 0;
    let takenBytes = 0;
    const session = new ChannelSession({
      channels: this.#node.channels,
      send: (notice) => {
        unsentBytes += notice.length;
        this.#clock.defer(() => {
          unsentBytes -= notice.length;
          takenBytes += notice.length;
          if (isOpen) listener.onNotice(notice);
        });
      },
      unsentBytes: () => unsentBytes,
      takenBytes: () => takenBytes,
      refusal: () => null,
    });
    const close = (): void => {
      isOpen = false;
      session.close();
    };
    this.#clock.defer(() =>
      listener.onOpen({ send: (request) => session.onRequest(request, () => undefined), close }),
    );
  }

  relay(_node: NodeId, listener: ChannelLinkListener): void {
    let isOpen = true;
    const session = new RelaySession(this.#node.relay, {
      send: (notice) => this.#clock.defer(() => (isOpen ? listener.onNotice(notice) : undefined)),
      isEmbedded: true,
    });
    const close = (): void => {
      isOpen = false;
      session.close(true);
    };
    this.#clock.defer(() => listener.onOpen({ send: (request) => session.onRequest(request), close }));
  }

  close(): void {
    this.#closed = true;
  }
}
