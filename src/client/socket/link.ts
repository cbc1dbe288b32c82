/** The client protocol over one channel to one node: requests, replies and watches. It never retries. */
import type { AdminResult } from "../../api/admin.ts";
import type { ShardRequest } from "../../api/request.ts";
import type { ChannelLinkListener, ReplyListener } from "../../api/transport.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "../../api/watch.ts";
import {
  type ClientMessage,
  decodeNodeMessage,
  encodeClientMessage,
  type NodeMessage,
  type WireTopology,
} from "../../api/wire/messages.ts";
import { PendingMap } from "../../core/algorithms/pending-map.ts";
import { CodecError } from "../../core/bytes.ts";
import { RESHARDED } from "../../core/reasons.ts";
import { ERRORS } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import { MERGED_REVISIONS } from "../../core/replication/crossings.ts";
import { SEEN_ELSEWHERE } from "../../core/replication/seen.ts";
import type { TimerHandle } from "../../core/world.ts";
import { systemClock } from "./system-clock.ts";
import { Failure } from "../../core/reply.ts";
import { MAX_FRAME_BYTES } from "../../core/sizes.ts";
import type { Channel, Dial, LinkError, SocketAddress } from "./channel.ts";

export interface LinkOptions {
  /** Opens a channel to a node. */
  readonly dial: Dial;
  /** Milliseconds until an attempt to connect is given up. */
  readonly connectTimeout: number;
  /** Milliseconds of silence, while replies are awaited, after which the node is pinged. */
  readonly silence: number;
}

export interface LinkOwner {
  onAttached(): void;
  onTopology(topology: WireTopology): void;
  /**
   * Called once, after all open requests have been answered. `error`: why the link failed to attach, or was
   * lost.
   */
  onClose(error: LinkError): void;
}

interface LinkWatch {
  readonly listener: WatchListener;
  /** All events up to this revision have been delivered. */
  told: number | null;
  paused: boolean;
  /** The node waits until it is asked for the next page. */
  owesMore: boolean;
  /** Messages received while the watch was paused: at most one page, and the end. */
  held: WatchMessage[];
}

type WatchMessage = Extract<NodeMessage, { type: "watch-start" | "watch-events" | "watch-end" }>;

type Phase = "connecting" | "attached" | "closed";

const NO_BYTES = new Uint8Array(0);

function revisionOf(message: WatchMessage): number {
  if (message.type === "watch-start") return message.revision;
  return message.type === "watch-events" ? message.upTo : (message.resumeFrom ?? 0);
}

export class Link {
  readonly #where: string;
  readonly #options: LinkOptions;
  readonly #owner: LinkOwner;
  readonly #channel: Channel;
  readonly #deadline: TimerHandle;
  #phase: Phase = "connecting";
  readonly #pending = new PendingMap<number, ReplyListener>();
  readonly #pendingAdmin = new Map<number, (result: AdminResult) => void>();
  readonly #watches = new Map<number, LinkWatch>();
  readonly #relays = new Map<number, ChannelLinkListener>();
  #channels: ChannelLinkListener | null = null;
  #lastId = 0;
  #lastHeard = 0;
  #isPinged = false;
  #watchdog: NodeJS.Timeout | null = null;

  constructor(address: SocketAddress, options: LinkOptions, owner: LinkOwner) {
    this.#where = `${address.host}:${address.port}`;
    this.#options = options;
    this.#owner = owner;
    this.#deadline = systemClock.setTimer(options.connectTimeout, () => {
      this.#fail("unreachable", `no connection within ${options.connectTimeout} ms`);
    });
    this.#channel = options.dial(address, {
      onAttached: () => {
        this.#deadline.cancel();
        this.#phase = "attached";
        owner.onAttached();
      },
      onFrame: (frame) => this.#onFrame(frame),
      onLost: (code, detail) => this.#fail(code, detail),
    });
  }

  get attached(): boolean {
    return this.#phase === "attached";
  }

  /** No answer and no event is awaited. */
  get idle(): boolean {
    return (
      this.#pending.size + this.#pendingAdmin.size + this.#watches.size + this.#relays.size === 0 &&
      this.#channels === null
    );
  }

  /** Adds an `id` to the request and sends it. The link must be attached. */
  request(request: ShardRequest, done: ReplyListener): void {
    const id = ++this.#lastId;
    const frame = encodeClientMessage({ type: "request", request: Object.assign(request, { id }) });
    if (frame.length > MAX_FRAME_BYTES) {
      // The node would end the connection, with everything else on it.
      const text = `TOOLARGE ${ERRORS["too-large"].sentence} The request has ${frame.length} bytes, over ${MAX_FRAME_BYTES}.`;
      queueMicrotask(() => done(new Failure(text, "too-large"), null, null));
      return;
    }
    this.#pending.set(id, done);
    this.#sendFrame(frame);
  }

  admin(request: unknown, done: (result: AdminResult) => void): void {
    const id = ++this.#lastId;
    this.#pendingAdmin.set(id, done);
    this.#send({ type: "admin", id, request });
  }

  watch(
    group: GroupId,
    { from, prefix, crossings = false, shards = 0 }: WatchOptions,
    listener: WatchListener,
  ): WatchHandle {
    const number = ++this.#lastId;
    const watch: LinkWatch = { listener, told: from ?? null, paused: false, owesMore: false, held: [] };
    this.#watches.set(number, watch);
    this.#send({
      type: "watch",
      number,
      group,
      from: from ?? null,
      prefix: prefix ?? NO_BYTES,
      crossings,
      shards,
    });
    return {
      pause: () => void (watch.paused = true),
      resume: () => {
        watch.paused = false;
        for (const message of watch.held.splice(0)) this.#onWatch(message);
        this.#askForMore(number, watch);
      },
      close: () => {
        if (this.#watches.delete(number) && this.attached) this.#send({ type: "unwatch", number });
      },
    };
  }

  channels(listener: ChannelLinkListener): void {
    this.#channels = listener;
    queueMicrotask(() => {
      if (this.#channels !== listener) return;
      listener.onOpen({
        send: (body) => this.#send({ type: "channels", body }),
        close: () => void (this.#channels = null),
      });
    });
  }

  relay(listener: ChannelLinkListener): void {
    const link = ++this.#lastId;
    const send = (body: Uint8Array): void => {
      if (this.#relays.has(link)) this.#send({ type: "relay", link, body });
    };
    const close = (): void => {
      send(NO_BYTES);
      this.#relays.delete(link);
    };
    this.#relays.set(link, listener);
    queueMicrotask(() => {
      if (this.#relays.has(link)) listener.onOpen({ send, close });
    });
  }

  /** The node sends one page at a time. */
  #askForMore(number: number, watch: LinkWatch): void {
    if (!watch.owesMore || watch.paused || !this.#watches.has(number)) return;
    watch.owesMore = false;
    this.#send({ type: "watch-more", number });
  }

  askTopology(type: "topology" | "confirm-topology" = "topology"): void {
    this.#send({ type });
  }

  close(): void {
    this.#fail("unreachable", "the client was closed");
  }

  #send(message: ClientMessage): void {
    this.#sendFrame(encodeClientMessage(message));
  }

  #sendFrame(frame: Uint8Array): void {
    this.#channel.send(frame);
    if (this.#watchdog !== null) return;
    this.#lastHeard = performance.now();
    this.#isPinged = false;
    this.#watchdog = setInterval(() => this.#checkSilence(), this.#options.silence / 2);
    // Do not keep the process alive. Timers in browsers have no `unref`.
    this.#watchdog.unref?.();
  }

  /** Detects a dead peer: a machine that lost power never closes its connections. */
  #checkSilence(): void {
    if (performance.now() - this.#lastHeard < this.#options.silence) return;
    if (this.idle && !this.#isPinged) {
      clearInterval(this.#watchdog!);
      this.#watchdog = null;
    } else if (this.#isPinged) {
      this.#fail("unreachable", "it stopped answering");
    } else {
      this.#isPinged = true;
      this.#lastHeard = performance.now();
      this.askTopology();
    }
  }

  // Answers

  #onFrame(frame: Uint8Array): void {
    this.#lastHeard = performance.now();
    this.#isPinged = false;
    let message: NodeMessage;
    try {
      message = decodeNodeMessage(frame);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#fail("unreachable", `a malformed frame: ${error.message}`);
      return;
    }
    switch (message.type) {
      case "reply": {
        const done = this.#pending.get(message.id);
        this.#pending.delete(message.id);
        done?.(message.reply, message.leader, message.seen === SEEN_ELSEWHERE ? 0 : message.seen);
        break;
      }
      case "topology":
        this.#owner.onTopology(message.topology);
        break;
      case "admin-result": {
        const done = this.#pendingAdmin.get(message.id);
        this.#pendingAdmin.delete(message.id);
        done?.(message.result);
        break;
      }
      case "relay":
        this.#relays.get(message.link)?.onNotice(message.body);
        break;
      case "channels":
        this.#channels?.onNotice(message.body);
        break;
      case "watch-start":
      case "watch-events":
      case "watch-end":
        this.#onWatch(message);
        break;
    }
  }

  #onWatch(message: WatchMessage): void {
    const { number } = message;
    const watch = this.#watches.get(number);
    if (watch === undefined) return;
    if (watch.paused) {
      watch.held.push(message);
      return;
    }
    // The node takes the client for one that cannot follow resharding. Following it is cheaper.
    if (revisionOf(message) >= MERGED_REVISIONS) {
      this.#watches.delete(number);
      this.#send({ type: "unwatch", number });
      watch.listener.onEnd(RESHARDED.error, RESHARDED.detail, watch.told);
      return;
    }
    switch (message.type) {
      case "watch-start":
        watch.told = message.revision;
        watch.listener.onStart(message.revision);
        break;
      case "watch-events":
        watch.told = message.upTo;
        watch.owesMore = true;
        watch.listener.onEvents(message.events, message.upTo);
        this.#askForMore(number, watch);
        break;
      case "watch-end":
        this.#watches.delete(number);
        watch.listener.onEnd(message.code, message.detail, message.resumeFrom);
        break;
    }
  }

  #fail(code: LinkError["code"], detail: string): void {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    const error = { code, detail: `${this.#where}: ${detail}` };
    this.#deadline.cancel();
    if (this.#watchdog !== null) clearInterval(this.#watchdog);
    this.#channel.close();
    this.#answerAll(error.detail);
    this.#owner.onClose(error);
  }

  /** Fails all open requests. Any of them may have taken effect. */
  #answerAll(detail: string): void {
    const open = [...this.#pending.values()];
    const admin = [...this.#pendingAdmin.values()];
    const watches = [...this.#watches.values()];
    const relays = [...this.#relays.values()];
    this.#relays.clear();
    this.#pending.clear();
    this.#pendingAdmin.clear();
    this.#watches.clear();
    const failure = new Failure(`UNKNOWN ${ERRORS.unknown.sentence}`, "unknown");
    for (const done of open) done(failure, null, null);
    for (const { listener, told } of watches) listener.onEnd("unreachable", detail, told);
    const channels = this.#channels;
    this.#channels = null;
    channels?.onEnd("unreachable", detail);
    for (const relay of relays) relay.onEnd("unreachable", detail);
    for (const done of admin) done({ ok: false, code: "unknown", message: detail });
  }
}
