/**
 * Serves a typed client on a connection upgraded from RESP (`KVORUM ATTACH`). Requests are answered as they
 * complete, in any order, so a leaderless shard does not block the others.
 *
 * Reading pauses while too much is unanswered or unsent, and resumes when half of that has drained. It also
 * pauses while frames wait for the user's rate.
 */
import type { FasterNodes } from "../../api/transport.ts";
import type { AdminResult } from "../../api/admin.ts";
import type { FrameStreamOwner } from "../../api/socket/frame-stream.ts";
import {
  type ClientMessage,
  decodeClientMessage,
  encodeNodeMessage,
  type NodeMessage,
  requestIdOf,
} from "../../api/wire/messages.ts";
import { CodecError } from "../../core/bytes.ts";
import { SEEN_ELSEWHERE } from "../../core/replication/seen.ts";
import type { Failure } from "../../core/reply.ts";
import { MAX_FRAME_BYTES } from "../../core/sizes.ts";
import type { Logger } from "../../core/world.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { ForwardedRequest } from "../../node/network/peers/frames.ts";
import type { Bytes } from "../../core/encoding/pieces.ts";
import { ChannelSession, encodeAround } from "../../node/requests/channel-session.ts";
import { nextToAsk } from "../../node/requests/client-request.ts";
import { LARGE_REPLY_BYTES, NO_ROOM_FOR_REPLY } from "../listeners/reply-room.ts";
import type { Transfers } from "../listeners/transfers.ts";
import { LARGE_UPLOAD_BYTES, type UploadTurn } from "../listeners/upload-turns.ts";
import { ARGUMENT_OVERHEAD, MANY_VALUES, MAX_VALUES } from "../options/heap.ts";
import { parseAdminRequest } from "../schemas/admin.ts";
import type { Access, Need } from "../security/access.ts";
import { administer } from "../security/administer.ts";
import { mayHear } from "../security/channels.ts";
import type { Security } from "../security/security.ts";
import { UNDECIDED_ACCESS } from "../security/starting.ts";
import type { Throttle } from "../security/throttle.ts";
import {
  decodeCounted,
  NO_ROOM,
  TOO_MANY_ARGUMENTS,
  unanswered,
  UNDECODED,
  valuesOf,
} from "./counted-operation.ts";
import { runCall } from "./call.ts";
import { RelayLinks } from "./relaying.ts";
import { topologyOf } from "./topology.ts";
import { AttachedWatches } from "./watching.ts";

export interface AttachedHost {
  readonly node: KvorumNode;
  readonly log: Logger;
  readonly security: Security;
  readonly limits: {
    /** Unanswered requests of one client, at which reading from it pauses. */
    readonly maxPipelinedCommands: number;
    /** Bytes of unanswered requests and unsent replies, at which reading from it pauses. */
    readonly maxPipelinedBytes: number;
    /** A client with more unsent bytes than this is disconnected. */
    readonly maxOutputBytes: number;
  };
  readonly transfers: Transfers;
  readonly stats: { commands: number; protocolErrors: number; slowClientsClosed: number };
  detached(client: AttachedClient): void;
}

export interface AttachedPeer {
  /** host:port, and the host alone. */
  readonly peer: string;
  readonly address: string;
  /** The client's current permissions; null if its login is no longer valid. */
  access(): Access | null;
  readonly throttle?: Throttle | undefined;
  /** A web page of another origin, which may use the data and never the administration. */
  readonly dataOnly?: boolean;
}

/** The transport of the client's frames: `FrameStream`, or a WebSocket. */
export interface ClientStream {
  /** Waiting to be sent. */
  readonly unsentBytes: number;
  /** Grows with what the client has read. */
  readonly takenBytes: number;
  send(frame: Bytes): void;
  /** Pauses reading. */
  pause(): void;
  resume(): void;
  /** Sends what is queued, then closes. */
  close(): void;
  destroy(): void;
}

/** A client is told of moved keys at most this often. */
const MOVES_INTERVAL_MS = 100;
/** A throttled client's pings wait too, so it gets a frame this often, or it would take the node for dead. */
const KEEPALIVE_MS = 1_000;
/** Ids begin at 1, and clients ignore an answer that they do not await. */
const KEEPALIVE: NodeMessage = { type: "admin-result", id: 0, result: { ok: true, detail: "" } };
const NO_TURN = failureReply(
  "overloaded",
  "The large uploads of other clients leave no room for this one (limits.maxBufferedBytes).",
);

export class AttachedClient implements FrameStreamOwner {
  readonly #host: AttachedHost;
  readonly #who: AttachedPeer;
  readonly #stream: ClientStream;
  readonly #watches: AttachedWatches;
  #firstTopology: "unasked" | "waiting" | "told" = "unasked";
  /** Null until the client uses channels. */
  #channels: ChannelSession | null = null;
  #relay: RelayLinks | null = null;
  /** Frames that wait for the user's rate, from `#nextDelayed` on. Empty if none does. */
  #delayed: Uint8Array[] = [];
  #nextDelayed = 0;
  /** The turn of the large frame that is arriving. */
  #upload: UploadTurn | null = null;
  /** This client's part of `transfers.replies`. */
  #replyBytes = 0;
  #isClosed = false;
  #keepalive: NodeJS.Timeout | undefined;
  #requests = 0;
  #requestBytes = 0;
  #values = 0;
  #paused = false;
  #ending = false;
  /** The steps of all layouts when the client was last told of them unasked. */
  #toldSteps = 0;
  #movesToldAt = -Infinity;
  #toldFaster: FasterNodes | undefined;

  constructor(host: AttachedHost, who: AttachedPeer, open: (owner: FrameStreamOwner) => ClientStream) {
    this.#host = host;
    this.#who = who;
    this.#stream = open(this);
    this.#watches = new AttachedWatches({
      node: host.node,
      send: (message) => {
        this.#send(message);
        this.#settle();
      },
      refusal: (keyspace) => this.#refusal({ type: "keyspace", keyspace, role: "read" }),
    });
  }

  /** Takes no more requests, answers what is under way, then closes. */
  close(): void {
    this.#ending = true;
    this.#watches.endAll("closing");
    this.#channels?.shutDown();
    this.#relay?.shutDown();
    this.#closeWhenDone();
  }

  kill(): void {
    this.#stream.destroy();
  }

  /** A large request that finds no turn is refused unread, and the client repeats it. */
  onPart(bytes: number, start: Uint8Array): (() => void) | null {
    const id = bytes < LARGE_UPLOAD_BYTES || this.#upload !== null ? null : requestIdOf(start);
    if (id === null) return null;
    this.#upload = this.#host.transfers.typedUploads.tryJoin(bytes, this.#requestBytes);
    if (this.#upload !== null) return null;
    return () => {
      this.#tellFirstTopology();
      this.#send({ type: "reply", id, reply: NO_TURN, seen: 0, leader: null });
    };
  }

  onFrame(frame: Uint8Array): void {
    const { throttle } = this.#who;
    if (this.#delayed.length > 0) this.#delayed.push(frame);
    else if (throttle?.isActive !== true || throttle.admits(frame.length)) this.#handle(frame);
    else {
      this.#delayed.push(frame);
      throttle.wait(frame.length, this.#onTurn);
      this.#keepalive = setInterval(
        () => this.#stream.send(encodeNodeMessage(KEEPALIVE)),
        KEEPALIVE_MS,
      ).unref();
      this.#settle();
    }
    this.#takeUpload()?.end();
  }

  /** A request that runs takes over the turn, and ends it with its answer. Any other frame ends it at once. */
  #takeUpload(): UploadTurn | null {
    const turn = this.#upload;
    this.#upload = null;
    return turn;
  }

  readonly #onTurn = (): void => {
    this.#handle(this.#delayed[this.#nextDelayed++]!);
    const next = this.#delayed[this.#nextDelayed];
    if (next !== undefined) this.#who.throttle!.wait(next.length, this.#onTurn);
    else {
      this.#dropDelayed();
      this.#settle();
    }
  };

  #dropDelayed(): void {
    this.#who.throttle?.cancel(this.#onTurn);
    clearInterval(this.#keepalive);
    this.#delayed = [];
    this.#nextDelayed = 0;
  }

  /** The frame has counted as one request already. */
  #chargeBatch(size: number): void {
    const { throttle } = this.#who;
    if (throttle?.isActive === true && size > 1) throttle.charge(size - 1, 0);
  }

  #handle(frame: Uint8Array): void {
    if (this.#ending) return;
    this.#host.stats.commands++;
    // A client that reconnects must learn which cluster this is before it gets any reply.
    this.#tellFirstTopology();
    let message: ClientMessage<Operation>;
    try {
      message = decodeClientMessage(frame, decodeCounted);
      if (message.type === "channels") this.#onChannels(message.body);
      else if (message.type === "relay")
        (this.#relay ??= this.#openRelay()).onMessage(message.link, message.body);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.onProblem(error.message);
      this.#stream.destroy();
      return;
    }
    switch (message.type) {
      case "request":
        this.#request(message.request, frame.length);
        break;
      case "topology":
        this.#answerTopology();
        break;
      case "confirm-topology":
        this.#confirmTopology();
        break;
      case "admin":
        this.#administer(message.id, message.request);
        break;
      case "watch":
        this.#watches.open(message);
        break;
      case "channels":
      case "relay":
        // Handled above, since its body may be malformed too.
        break;
      case "watch-more":
        this.#watches.more(message.number);
        break;
      case "unwatch":
        this.#watches.close(message.number);
        break;
    }
    if (this.#host.node.fasterNodes !== this.#toldFaster && this.#firstTopology !== "waiting")
      this.#tellTopology();
    this.#settle();
  }

  onDrain(): void {
    this.#settle();
    this.#closeWhenDone();
  }

  onClose(): void {
    this.#dropDelayed();
    this.#takeUpload()?.end();
    this.#isClosed = true;
    this.#releaseReplies(0);
    this.#watches.closeAll();
    this.#channels?.close();
    this.#relay?.onConnectionLost();
    this.#host.detached(this);
  }

  onProblem(problem: string): void {
    this.#host.stats.protocolErrors++;
    this.#host.log.warn({ client: this.#who.peer, reason: problem }, "disconnected a client");
  }

  #request(request: ForwardedRequest, bytes: number): void {
    const { group, id, operation } = request;
    const values = valuesOf(operation, bytes);
    // Its own earlier requests do not count, since reading pauses for those.
    const ofOthers = unanswered.values - this.#values;
    const lacksRoom = Math.min(values, ofOthers) >= MANY_VALUES && ofOthers + values > MAX_VALUES;
    if (lacksRoom || operation === UNDECODED)
      return this.#send({
        type: "reply",
        id,
        reply: lacksRoom ? NO_ROOM : TOO_MANY_ARGUMENTS,
        seen: 0,
        leader: null,
      });
    this.#begin(bytes, values);
    // A delayed request must leave the turn to the frame that is arriving.
    const upload = this.#delayed.length > 0 ? null : this.#takeUpload();
    if (operation.kind === "transaction") this.#chargeBatch(operation.calls.length);
    runCall(this.#host.node, this.#who.access(), request, (reply, told) => {
      const seen = told || (this.#host.node.hasMovingSlots(group) ? SEEN_ELSEWHERE : 0);
      if (told === null) this.#tellMoves();
      this.#finish(bytes, values);
      upload?.end();
      const leader = nextToAsk(this.#host.node, group);
      const answer = encodeNodeMessage({ type: "reply", id, reply, seen, leader });
      const refusal = answer.length < LARGE_REPLY_BYTES ? null : this.#admitReply(request, answer.length);
      if (refusal === null) this.#sendFrame(answer);
      else this.#send({ type: "reply", id, reply: refusal, seen, leader });
      this.#settle();
      this.#closeWhenDone();
    });
  }

  /** Takes room for a large reply, or returns the error to send in its place. */
  #admitReply(request: ForwardedRequest, bytes: number): Failure | null {
    const { replies } = this.#host.transfers;
    if (bytes > MAX_FRAME_BYTES) return tooLong(request, bytes);
    if (this.#isClosed) return null;
    if (!request.write && !replies.fits(bytes)) return NO_ROOM_FOR_REPLY;
    replies.take(bytes);
    this.#replyBytes += bytes;
    return null;
  }

  #releaseReplies(unsent: number): void {
    if (this.#replyBytes <= unsent) return;
    this.#host.transfers.replies.release(this.#replyBytes - unsent);
    this.#replyBytes = unsent;
  }

  /** An answer without a position may mean that the client has named a shard which the key has left. */
  #tellMoves(): void {
    const now = performance.now();
    if (now < this.#movesToldAt + MOVES_INTERVAL_MS) return;
    this.#movesToldAt = now;
    const steps = this.#host.node.keyspaces().reduce((sum, { layout }) => sum + (layout?.step ?? 0), 0);
    if (steps !== this.#toldSteps) this.#tellTopology();
    this.#toldSteps = steps;
  }

  #onChannels(body: Uint8Array): void {
    const { throttle } = this.#who;
    this.#channels ??= new ChannelSession({
      channels: this.#host.node.channels,
      send: (notice) => {
        this.#send({ type: "channels", body: notice });
        this.#settle();
      },
      sendMessage: (notice) => {
        const frame = encodeAround(notice, (body) => encodeNodeMessage({ type: "channels", body }));
        if (throttle?.isActive === true) throttle.onPushed(frame.length);
        this.#stream.send(frame);
        this.#settle();
      },
      unsentBytes: () => this.#stream.unsentBytes,
      takenBytes: () => this.#stream.takenBytes,
      isFlooded: () => throttle?.isFlooded === true,
      refusal: (role, keyspace) =>
        this.#refusal(
          keyspace === undefined ? { type: "everywhere", role } : { type: "keyspace", keyspace, role },
        ),
      grants: {
        cover: (name, role) => this.#who.access()?.onChannel(name, role) === true,
        mayHear: (channel, message) => {
          const access = this.#who.access();
          return access !== null && mayHear(this.#host.node, access, channel, message);
        },
      },
      onPublish: (count) => this.#chargeBatch(count),
      repeat: (interval, task) => {
        const timer = setInterval(task, interval).unref();
        return { cancel: () => clearInterval(timer) };
      },
    });
    this.#begin(body.length);
    this.#channels.onRequest(body, () => {
      this.#finish(body.length);
      this.#settle();
      this.#closeWhenDone();
    });
  }

  #openRelay(): RelayLinks {
    const { node, limits } = this.#host;
    return new RelayLinks(node.relay, {
      send: (link, body) => {
        this.#send({ type: "relay", link, body });
        this.#settle();
      },
      // Below the limit at which reading pauses, so that a busy server's heartbeats and commits get through.
      isCongested: () =>
        2 * this.#stream.unsentBytes > Math.min(limits.maxPipelinedBytes, limits.maxOutputBytes),
      login: {
        user: () => this.#who.access()?.user ?? "",
        refusal: (keyspace, role) => this.#refusal({ type: "keyspace", keyspace, role }),
      },
    });
  }

  #refusal(need: Need): "unauthenticated" | "forbidden" | "no-leader" | null {
    const access = this.#who.access();
    if (access === null) return "unauthenticated";
    if (access === UNDECIDED_ACCESS) return "no-leader";
    return access.allows(need) ? null : "forbidden";
  }

  /**
   * Waits until the node is ready: the client would take what a starting node does not know yet as
   * nonexistent.
   */
  #tellTopology(isCurrent = false): void {
    const { node } = this.#host;
    this.#toldFaster = node.fasterNodes;
    node.whenReady(() => {
      const access = this.#who.access();
      if (access === null) {
        this.onProblem("its login is no longer valid");
        this.#stream.destroy();
        return;
      }
      this.#send({ type: "topology", topology: topologyOf(node, access, isCurrent) });
    });
  }

  /** The first one waits for a current catalog. Without a majority it still leads to merging keyspaces. */
  #answerTopology(): void {
    if (this.#firstTopology === "told") return this.#tellTopology();
    this.#firstTopology = "waiting";
    return this.#host.node.catalog.catchUp(() => this.#tellFirstTopology());
  }

  #tellFirstTopology(): void {
    if (this.#firstTopology !== "waiting") return;
    this.#firstTopology = "told";
    this.#tellTopology();
  }

  #confirmTopology(): void {
    this.#begin(0);
    this.#host.node.catalog.catchUp((refusal) => {
      this.#finish(0);
      if (refusal === null) this.#tellTopology(true);
      this.#settle();
      this.#closeWhenDone();
    });
  }

  #administer(id: number, body: unknown): void {
    const answer = (result: AdminResult): void => this.#send({ type: "admin-result", id, result });
    const request = parseAdminRequest(body);
    if ("problem" in request) {
      answer({ ok: false, code: "bad-request", message: request.problem });
      return;
    }
    if (this.#who.dataOnly === true) {
      answer({ ok: false, code: "forbidden", message: "Web pages of other origins may not administer." });
      return;
    }
    this.#begin(0);
    const finish = (result: AdminResult): void => {
      this.#finish(0);
      answer(result);
      this.#settle();
      this.#closeWhenDone();
    };
    const { node, security, log } = this.#host;
    const askedBy = { access: this.#who.access(), address: this.#who.address, endpoint: "resp" } as const;
    administer(node, security, askedBy, request).then(finish, (error: unknown) => {
      log.error({ error }, "internal error in an administrative request");
      finish({ ok: false, code: "internal", message: "The node's log says why." });
    });
  }

  #begin(bytes: number, values = 0): void {
    this.#requests++;
    this.#requestBytes += bytes;
    this.#values += values;
    unanswered.values += values;
  }

  #finish(bytes: number, values = 0): void {
    this.#requests--;
    this.#requestBytes -= bytes;
    this.#values -= values;
    unanswered.values -= values;
  }

  #send(message: NodeMessage): void {
    this.#sendFrame(encodeNodeMessage(message));
  }

  #sendFrame(frame: Uint8Array): void {
    const { throttle } = this.#who;
    if (throttle?.isActive === true) throttle.onSent(frame.length);
    this.#stream.send(frame);
  }

  #closeWhenDone(): void {
    if (this.#ending && this.#requests === 0) this.#stream.close();
  }

  #settle(): void {
    const { maxOutputBytes, maxPipelinedBytes, maxPipelinedCommands } = this.#host.limits;
    const unsent = this.#stream.unsentBytes;
    this.#releaseReplies(unsent);
    if (unsent > maxOutputBytes) {
      this.#host.stats.slowClientsClosed++;
      this.onProblem(`${unsent} bytes of replies wait for it (limit ${maxOutputBytes})`);
      this.#stream.destroy();
      return;
    }
    const bytes = this.#requestBytes + this.#values * ARGUMENT_OVERHEAD + unsent;
    const isDelayed = this.#delayed.length > 0;
    if (!this.#paused) {
      if (isDelayed || this.#requests > maxPipelinedCommands || bytes > maxPipelinedBytes) {
        this.#paused = true;
        this.#stream.pause();
      }
    } else if (!isDelayed && this.#requests * 2 <= maxPipelinedCommands && bytes * 2 <= maxPipelinedBytes) {
      this.#paused = false;
      this.#stream.resume();
    }
  }
}

/** The error for a reply too large for a frame. The request's effects remain. */
const tooLong = ({ write }: ForwardedRequest, bytes: number): Failure =>
  failureReply(
    write ? "reply-forgotten" : "too-large",
    `The reply has ${bytes} bytes, over ${MAX_FRAME_BYTES}.`,
  );
