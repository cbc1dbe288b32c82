/**
 * Passes a request on to the gateway that has its connection, and the lines of the response back, over
 * channels. A request is repeated until the home answers. After any other loss the response ends, and the page asks
 * again.
 */
import { keyspaceChannel } from "../../../api/keyspace-channels.ts";
import { sha256 } from "../../../api/types/ledger/sha256.ts";
import { connectionOf } from "../../../client/channels/connection.ts";
import { publisherOf } from "../../../client/channels/publisher.ts";
import { Subscription } from "../../../client/channels/subscription.ts";
import { encodeText } from "../../../client/calls/utf8.ts";
import { valuesOf } from "../../../client/schema/values.ts";
import { waitAtMost } from "../../../client/user-code.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { uniqueId } from "../../served/unique-id.ts";
import type { GatewayCore } from "../core.ts";
import type { ResponseHead, RequestHead } from "../../protocol/http.ts";
import type { PageSocket, ResponseListener } from "../socket.ts";
import { ConnectionCipher, type Encrypted } from "./cipher.ts";

/** A gateway that does not answer within this time, while the cluster does, counts as gone. */
const ANSWER_TIMEOUT_MS = 2_000;
/** After so long, a request without an answer is repeated, and the last line of a response gets a `count`. */
const REPEAT_MS = 500;
/** A longer request needs the home's consent, since the forwarding gateway cannot tell who has made it. */
const MAX_UNASKED_LENGTH = 2_048;
/** Longer than the time between two pings. */
const MAX_SILENCE_MS = 12_000;
/** A forwarded response ends after so much, which bounds what the forwarding gateway buffers for a slow page. */
const MAX_RESPONSE_LENGTH = 256 * 1024;
const RESUBSCRIBE_MS = 10_000;

interface Addressed {
  readonly from: string;
  readonly id: number;
  /** Names the connection: `ConnectionCipher.name`. */
  readonly pipe: string;
}

type Message =
  /** `body` has the request and its frames, a line each. */
  | (Addressed & { readonly type: "request"; readonly body: Encrypted })
  /** Asks whether a long request may follow. The home answers with `accept`, or ends the response. */
  | (Addressed & { readonly type: "offer"; readonly length: number })
  | { readonly type: "accept"; readonly id: number }
  /** The home has no such connection. */
  | { readonly type: "gone"; readonly id: number }
  /** The page no longer reads the response. */
  | { readonly type: "abort"; readonly from: string; readonly id: number }
  | { readonly type: "line"; readonly id: number; readonly line: Encrypted }
  /** The number of lines so far, which reveals a loss that no later line does. */
  | { readonly type: "count"; readonly id: number; readonly lines: number }
  | { readonly type: "end"; readonly id: number };

/** The connections of this gateway. */
interface Home {
  cipherOf(name: string): ConnectionCipher | undefined;
  admits(name: string, length: number): boolean;
  serve(
    name: string,
    request: RequestHead,
    frames: readonly string[],
    response: PageSocket,
  ): ResponseListener;
}

interface Forwarded {
  readonly cipher: ConnectionCipher;
  readonly response: PageSocket;
  /** Ends the response, and tells the other gateway. */
  abort(): void;
  /** Publishes a long request. Null for a short one, and once it is published. */
  upload: (() => void) | null;
  /** For the home's first answer. */
  isWaiting: boolean;
  lines: number;
  timer?: TimerHandle;
}

const GONE = JSON.stringify({} satisfies ResponseHead);
const NO_LISTENER: ResponseListener = { onDrain: () => undefined, onClose: () => undefined };

export function answerGone(response: PageSocket): ResponseListener {
  response.send(GONE);
  response.close();
  return NO_LISTENER;
}

/** Stands for a keyspace in an address, which pages see before they have logged in. */
const tagOf = (keyspace: string): string =>
  Array.from(sha256(encodeText(keyspace)).subarray(0, 4), (byte) => byte.toString(36)).join("");

export class Forwarding {
  /** The id and the tags of the keyspaces, so that a gateway with other keyspaces finds one that both have. */
  readonly address: string;
  readonly #id: string;
  readonly #core: GatewayCore;
  readonly #home: Home;
  /** By their tags. */
  readonly #keyspaces: ReadonlyMap<string, string>;
  /** By keyspace, what ends its subscription or the wait for a new one. */
  readonly #listening = new Map<string, TimerHandle>();
  /** The requests that this gateway has passed on, by id. */
  readonly #forwarded = new Map<number, Forwarded>();
  /** The open responses to requests of other gateways, by sender and id. */
  readonly #served = new Map<string, ResponseListener>();
  #requests = 0;
  #nonces = 0;
  #started: Promise<void> | null = null;
  #lastPublished: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(core: GatewayCore, home: Home) {
    this.#core = core;
    this.#home = home;
    this.#keyspaces = new Map(core.keyspaces.map(({ names }) => [tagOf(names.keyspace), names.keyspace]));
    this.#id = uniqueId(core.driver);
    this.address = [this.#id, ...this.#keyspaces.keys()].join(".");
  }

  /** Resolves once other gateways can reach this one, or that has taken too long. */
  start(): Promise<void> {
    const subscribe = () =>
      Promise.all(Array.from(this.#keyspaces.values(), (each) => this.#subscribe(each)));
    return (this.#started ??= waitAtMost(this.#core.clock, ANSWER_TIMEOUT_MS, subscribe()));
  }

  forward(
    home: string,
    request: RequestHead,
    frames: readonly string[],
    response: PageSocket,
  ): ResponseListener {
    const [to = "", ...tags] = home.split(".");
    const keyspace = tags.map((tag) => this.#keyspaces.get(tag)).find((known) => known !== undefined);
    if (keyspace === undefined) return answerGone(response);
    const isFull = this.#forwarded.size >= this.#core.settings.limits.totalConnections;
    // Without the cluster, each request that came here would hold its page up until a timeout.
    if (this.#isClosed || isFull || this.#core.isStalled) {
      response.close();
      return NO_LISTENER;
    }
    const id = ++this.#requests;
    const abort = (): void => {
      if (this.#end(id)) this.#publish(keyspace, to, { type: "abort", from: this.#id, id });
    };
    const cipher = new ConnectionCipher(request.key);
    const addressed = { from: this.#id, id, pipe: cipher.name };
    const text = [JSON.stringify(request), ...frames].join("\n");
    const upload = (): void => {
      const body = this.#encrypt(cipher, text, `${this.#id}.${id}`);
      this.#publish(keyspace, to, { type: "request", ...addressed, body });
    };
    const offer = (): void =>
      this.#publish(keyspace, to, { type: "offer", ...addressed, length: text.length });
    const isLong = text.length > MAX_UNASKED_LENGTH;
    const forwarded = { cipher, response, abort, upload: isLong ? upload : null, isWaiting: true, lines: 0 };
    this.#forwarded.set(id, forwarded);
    this.#repeat(forwarded, isLong ? offer : upload);
    return { ...NO_LISTENER, onClose: abort };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const forwarded of this.#forwarded.values()) forwarded.abort();
    for (const listening of this.#listening.values()) listening.cancel();
    await this.#lastPublished;
  }

  /** Asks until the home answers, or counts as gone. */
  #repeat(forwarded: Forwarded, ask: () => void, waited = 0): void {
    if (waited >= ANSWER_TIMEOUT_MS) return void this.#giveUp(forwarded);
    ask();
    forwarded.timer = this.#core.clock.setTimer(REPEAT_MS, () =>
      this.#repeat(forwarded, ask, waited + REPEAT_MS),
    );
  }

  /** If the cluster does not answer either, the fault may be this gateway's, and the page tries another. */
  async #giveUp(forwarded: Forwarded): Promise<void> {
    const isReachable = await this.#core.reachCluster();
    if (!forwarded.isWaiting) return;
    if (isReachable) forwarded.response.send(GONE);
    forwarded.abort();
  }

  /** Returns false if the response had ended already. */
  #end(id: number): boolean {
    const forwarded = this.#forwarded.get(id);
    if (forwarded === undefined) return false;
    this.#forwarded.delete(id);
    forwarded.isWaiting = false;
    forwarded.timer?.cancel();
    forwarded.response.close();
    return true;
  }

  #receive(keyspace: string, message: Message): void {
    if (message.type === "request" || message.type === "offer") this.#onRequest(keyspace, message);
    else if (message.type === "abort") this.#served.get(`${message.from}.${message.id}`)?.onClose();
    else this.#onAnswer(message);
  }

  #onAnswer(message: Exclude<Message, { from: string }>): void {
    const { id, type } = message;
    const forwarded = this.#forwarded.get(id);
    if (forwarded === undefined) return;
    forwarded.isWaiting = false;
    forwarded.timer?.cancel();
    const maxSilence = forwarded.lines === 0 && type !== "line" ? ANSWER_TIMEOUT_MS : MAX_SILENCE_MS;
    forwarded.timer = this.#core.clock.setTimer(maxSilence, forwarded.abort);
    if (type === "accept") {
      forwarded.upload?.();
      forwarded.upload = null;
    } else if (type === "line") {
      // This also fails for a line whose predecessor was lost.
      const text = forwarded.cipher.decrypt(message.line, `${this.#id}.${id}.${forwarded.lines++}`);
      if (text === null) forwarded.abort();
      else forwarded.response.send(text);
    } else if (type === "count") {
      if (message.lines !== forwarded.lines) forwarded.abort();
    } else {
      if (type === "gone") forwarded.response.send(GONE);
      this.#end(id);
    }
  }

  #onRequest(keyspace: string, message: Extract<Message, Addressed>): void {
    const { from, id, pipe } = message;
    const answer = (reply: Message): void => this.#publish(keyspace, from, reply);
    const name = `${from}.${id}`;
    const cipher = this.#home.cipherOf(pipe);
    if (cipher === undefined) return answer({ type: "gone", id });
    if (message.type === "offer")
      return answer({ type: this.#home.admits(pipe, message.length) ? "accept" : "end", id });
    const text = cipher.decrypt(message.body, name);
    if (text === null || this.#served.has(name)) return;
    const [head, ...frames] = text.split("\n");
    let [lines, length, hasEnded] = [0, 0, false];
    let timer: TimerHandle | undefined;
    const write = (reply: Message, followUp: Message): void => {
      answer(reply);
      timer?.cancel();
      timer = this.#core.clock.setTimer(REPEAT_MS, () => this.#isClosed || answer(followUp));
    };
    const end = (): void => {
      if (!hasEnded) write({ type: "end", id }, { type: "end", id });
      hasEnded = true;
    };
    const send = (line: string): void => {
      if (hasEnded) return;
      const encrypted = this.#encrypt(cipher, line, `${name}.${lines++}`);
      write({ type: "line", id, line: encrypted }, { type: "count", id, lines });
      if ((length += line.length) >= MAX_RESPONSE_LENGTH) end();
    };
    let isOpen = true;
    const close = (): void => {
      isOpen = false;
      this.#served.delete(name);
      end();
    };
    const request = JSON.parse(head!) as RequestHead;
    const listener = this.#home.serve(pipe, request, frames, { send, close, bufferedAmount: 0 });
    if (isOpen) this.#served.set(name, listener);
  }

  #encrypt(cipher: ConnectionCipher, text: string, place: string): Encrypted {
    return cipher.encrypt(text, `${this.#id}.${++this.#nonces}`, place);
  }

  /** Resolves once the subscription is confirmed, or has failed. */
  async #subscribe(keyspace: string): Promise<void> {
    const { driver } = this.#core;
    if (this.#isClosed || driver.closed) return;
    const { decode } = valuesOf<never, Message | null>({});
    const name = channelOf(keyspace, this.#id);
    const source = { name, isPattern: false, topicAt: Infinity, decode, onPosition: null };
    const subscription = new Subscription(connectionOf(driver), source, {});
    this.#listening.set(keyspace, { cancel: () => subscription.close() });
    const listen = async (): Promise<void> => {
      for await (const event of subscription)
        if (event.kind === "message" && event.value !== null) this.#receive(keyspace, event.value);
    };
    listen().catch((error: unknown) => {
      subscription.close();
      if (this.#isClosed || driver.closed) return;
      this.#listening.set(
        keyspace,
        driver.clock.setTimer(RESUBSCRIBE_MS, () => void this.#subscribe(keyspace)),
      );
      this.#report(error);
    });
    // `listen` gets the same error.
    await Promise.allSettled([subscription.started()]);
  }

  #publish(keyspace: string, to: string, message: Message): void {
    this.#lastPublished = publisherOf(connectionOf(this.#core.driver))
      .publish(channelOf(keyspace, to), encodeText(JSON.stringify(message)), ANSWER_TIMEOUT_MS, undefined)
      .catch((error: unknown) => this.#report(error));
  }

  #report(error: unknown): void {
    if (!isTransient(error)) this.#core.report("Forwarding a request to another gateway", error);
  }
}

const channelOf = (keyspace: string, id: string): Uint8Array =>
  encodeText(keyspaceChannel(keyspace, `pipes:${id}`));
