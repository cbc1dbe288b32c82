/**
 * A page's connection to a gateway: login, liveness and reconnecting.
 *
 * ```
 *   connecting ── welcome ──▶ live ── lost, silent, or told to retry ──▶ offline ── welcome ──▶ live
 *   any ── refused ──▶ closed ── start ──▶ connecting
 * ```
 */
import type { LiveStatus } from "../../client/watch/status.ts";
import { NDJSON } from "../protocol/http.ts";
import {
  type GatewayMessage,
  type PageMessage,
  PROTOCOL,
  REVISION,
  type Welcome,
  SEARCH_MS,
} from "../protocol/messages.ts";
import { PART_LENGTH, Parts } from "../protocol/parts.ts";
import { definite, isOutdated, PageError } from "./errors.ts";
import { Frames } from "./frames.ts";
import type { PageClock, Socket, Timer } from "./options.ts";
import { onWindow, type Runtime } from "./runtime.ts";

export interface ConnectionListener {
  /** Of `welcome` it hears before `connection.welcome` changes. */
  onMessage(message: GatewayMessage): void;
  /** A frame has been handled, or `status` has changed. */
  onChange(): void;
  /** Nothing that was sent will be answered. */
  onLost(): void;
  /** The browser is leaving the page: the last chance to send. */
  onLeave(): void;
  /** How many calls were sent on this connection, and are not answered. */
  callsUnderWay(): number;
  /** Adds what waits to be sent. */
  onWritable(frames: Frames): void;
}

const CONNECT_TIMEOUT_MS = 10_000;
/** For the first attempts after a silence, since the balancer may choose the same gateway again. */
const SHORT_CONNECT_TIMEOUT_MS = 4000;
const SHORT_ATTEMPTS = 4;
const SILENT_HEARTBEATS = 2.5;
const CHECK_MS = 500;
/** While a call is under way. Checks are counted, not time, so that a page that was busy itself blames nobody. */
const MAX_SILENT_CHECKS = 9;
/** From then on, a call that was sent may not have arrived. */
const DOUBTFUL_CHECKS = 4;
const MAX_SILENCE_FACTOR = 8;
/** A refusal as `outdated` counts as this much of a failure, since the balancer's next gateway may suit the page. */
const REFUSAL_WEIGHT = 0.2;
/**
 * After a drain's goodbye another gateway is probably ready, but the balancer may choose the leaving one until its next
 * health check. These attempts do not count as failures. They are few, since the last gateway may have left.
 */
const QUICK_ATTEMPTS = 10;
/** As so many failures, which makes a pause of up to 25 ms. */
const QUICK_FAILURES = -3;
const LAST_PAUSE_MS = 3000;
const PACE_MS = 50;

export class GatewayLink {
  status: LiveStatus = "connecting";
  /** Why it is offline or closed. */
  error: PageError | null = null;
  /** The welcome of the latest connection. */
  welcome: Welcome | undefined;
  /** The cluster's time minus the page's. */
  #offset = 0;
  /** Set while it is live. */
  frames: Frames | undefined;
  /** The secret of the page's session. Drawn at the first start. */
  secret = "";
  readonly #runtime: Runtime;
  readonly #clock: PageClock;
  readonly #listener: ConnectionListener;
  #socket: Socket | undefined;
  /** For the next attempt, the timeout of this one, or the next check of liveness. */
  #timer: Timer | undefined;
  #pace: Timer | undefined;
  #isFlushDue = false;
  #failures = 0;
  #quickAttempts = 0;
  /** The token that was last sent. */
  #token = "";
  /** Set during the quick attempts: the one token that is asked for. Until it has come, they use the last. */
  #nextToken: Promise<string> | undefined;
  /** When it stops looking for a gateway of its release. 0 unless one has refused it since the last `welcome`. */
  #searchEndsAt = 0;
  #heardAt = 0;
  #mark = 0;
  #pongedAt = 0;
  #silentChecks = 0;
  /** The connections in a row that have gone silent. They stretch the limits, since a very slow line looks the same. */
  #silences = 0;
  /** Empty unless it is started. */
  readonly #unlisten: (() => void)[] = [];

  constructor(runtime: Runtime, listener: ConnectionListener) {
    this.#runtime = runtime;
    this.#clock = runtime.clock;
    this.#listener = listener;
  }

  /** The cluster's time. An object that was just deleted refuses stamps from before. */
  get time(): number {
    return Math.floor(this.#clock.now() + this.#offset);
  }

  /** Connects, and stays connected until `stop` or a refusal. */
  start(): void {
    if (this.#unlisten.length > 0) return;
    this.#unlisten.push(
      onWindow("online", () => this.frames ?? this.#dial()),
      onWindow("pagehide", () => {
        this.#listener.onLeave();
        // The browser may bring the page back from its cache.
        this.#lose("The page was left.");
      }),
      onWindow("offline", () => this.#lose("The browser is offline.")),
    );
    this.status = "connecting";
    this.error = null;
    this.#failures = 0;
    this.#dial();
  }

  /** Without an error it is as before `start`. */
  stop(error: PageError | null): void {
    for (const unlisten of this.#unlisten.splice(0)) unlisten();
    this.#hangUp();
    this.#nextToken = undefined;
    this.#become(error ? "closed" : "connecting", error);
  }

  /** Sends a short message at the end of this turn, if it is live. */
  send(message: PageMessage): void {
    this.flushSoon();
    this.frames?.add(message);
  }

  /** Sends at once. Returns whether what was sent will arrive even if the page is left now. */
  sendAll(): boolean {
    this.#flush();
    return this.#silentChecks < DOUBTFUL_CHECKS && (this.#socket?.bufferedAmount ?? 0) <= PART_LENGTH;
  }

  flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    void Promise.resolve().then(() => this.#flush());
  }

  #flush(): void {
    this.#isFlushDue = false;
    const { frames } = this;
    // After a sleep, a call would get an old stamp, and be lost on a dead line with an unknown outcome.
    if (!frames || this.#loseIfSilent()) return;
    frames.isHoldingBack = false;
    this.#listener.onWritable(frames);
    frames.flush();
    this.#pace?.cancel();
    if (frames.isHoldingBack) this.#pace = this.#clock.setTimer(PACE_MS, () => this.#flush());
  }

  #dial(): void {
    this.#hangUp();
    const { url, release } = this.#runtime;
    const parts = new Parts();
    const isShort = this.#silences > 0 && this.#failures <= SHORT_ATTEMPTS;
    this.#after(isShort ? SHORT_CONNECT_TIMEOUT_MS : CONNECT_TIMEOUT_MS, () =>
      this.#lose(`Logging in at ${url} has timed out.`),
    );
    const ifCurrent =
      <T = void>(handle: (value: T) => void) =>
      (value: T): void => {
        if (socket === this.#socket) handle(value);
      };
    let socket: Socket;
    try {
      this.secret ||= this.#runtime.secret();
      socket = this.#socket = this.#runtime.socket(url, {
        onOpen: ifCurrent(() =>
          this.#logIn({
            type: "hello",
            protocol: PROTOCOL,
            revision: REVISION,
            session: this.secret,
            release,
          }),
        ),
        onMessage: ifCurrent((part: string) => this.#onFrame(parts.add(part))),
        onClose: ifCurrent((cause: unknown) => {
          if (cause instanceof PageError) return this.#retry(cause);
          const advice = ` Check the address, its \`origins\`, and that proxies pass ${NDJSON}.`;
          this.#lose(`The gateway at ${url} cannot be reached.${this.welcome ? "" : advice}`, cause);
        }),
      });
    } catch (cause) {
      const advice = "Outside a browser, name the host. `crypto` may need a polyfill.";
      this.stop(definite("bad-request", `Cannot connect to ${url}: ${String(cause)}. ${advice}`, cause));
    }
  }

  #logIn(
    message: PageMessage,
    known = this.#nextToken && Promise.race([this.#nextToken, this.#token]),
  ): void {
    const socket = this.#socket!;
    this.#runtime.logins
      .token(known)
      .then(
        (token) =>
          socket === this.#socket &&
          socket.send(JSON.stringify([{ ...message, token: (this.#token = token) }])),
      )
      .catch((cause: unknown) => {
        let reason = "No token could be had";
        try {
          reason += `: ${String(cause)}`;
        } catch {
          // The option `token` may throw anything, also what has no text.
        }
        if (socket === this.#socket) this.#lose(reason, cause);
      });
  }

  /** `frame` is undefined until its last part has arrived. */
  #onFrame(frame: string | undefined): void {
    const socket = this.#socket;
    this.#heardAt = this.#clock.now();
    this.#silentChecks = 0;
    if (frame === undefined) return;
    try {
      for (const message of JSON.parse(frame) as GatewayMessage[])
        if (socket === this.#socket) this.#onMessage(message);
    } catch (cause) {
      this.#lose("The gateway's answer cannot be read.", cause);
    }
    this.#listener.onChange();
  }

  #onMessage(message: GatewayMessage): void {
    // A gateway of 0.4.0 would take the kept calls of an earlier page for new ones.
    if (message.type === "welcome" && !message.revision)
      return this.#retry(definite("outdated", "The gateway is too old for this page. Upgrade its Kvorum."));
    this.#listener.onMessage(message);
    if ("time" in message) this.#offset = message.time - this.#heardAt;
    const { type } = message;
    if (type === "welcome") {
      this.welcome = message;
      this.frames = new Frames(this.#socket!, message, this.#clock);
      this.status = "live";
      this.error = null;
      this.#mark = this.#searchEndsAt = this.#quickAttempts = 0;
      const [{ frames }, next] = [this, this.#nextToken];
      this.#nextToken = undefined;
      // The gateway ends the connection if that is another visitor's.
      void next?.then(
        (token) => frames === this.frames && token !== this.#token && this.#logIn({ type: "token" }, next),
      );
      this.#runtime.onRelease("");
      this.#checkLater();
      // Over HTTP, this shows the gateway that no proxy holds its responses back.
      this.#pong();
    } else if (type === "ping") {
      this.#mark = message.mark;
      if (this.#listener.callsUnderWay() === 0) this.#silences = 0;
      this.#pong();
    } else if ("sequence" in message) this.#silences = 0;
    else if (type === "renew") this.#logIn({ type: "token" });
    else if (type === "bye") {
      const error = new PageError(message.error);
      // A token may be good for one login, or have expired.
      const wantsToken = this.#nextToken && (!message.retry || error.code === "unauthenticated");
      if (error.code !== "closing") {
        // Any other refusal has cost a gateway some work.
        this.#quickAttempts = wantsToken ? 1 : 0;
        this.#nextToken = undefined;
      } else if (this.frames) this.#hurry();
      if (message.retry || wantsToken) this.#retry(error);
      else this.stop(error);
      if (!message.release) return;
      const left = (this.#searchEndsAt ||= this.#heardAt + SEARCH_MS) - this.#heardAt;
      if (message.release === "ended" || left <= 0) this.#runtime.onRelease("", error);
      // The usual pause could delay the last attempt by seconds.
      else if (left < LAST_PAUSE_MS) this.#after(left, () => this.#dial());
    }
  }

  /** Before a live page changes its connection. */
  #hurry(): void {
    this.#quickAttempts = QUICK_ATTEMPTS;
    // If the login service is down, the gateway decides whether the last token still holds.
    this.#nextToken = this.#runtime.logins.token().catch(() => this.#token);
  }

  #pong(): void {
    this.#pongedAt = this.#clock.now();
    this.send({ type: "pong", mark: this.#mark });
  }

  #checkLater(checks = 0): void {
    const { heartbeat } = this.welcome!;
    this.#after(CHECK_MS, () => {
      // Only now, so that a gateway that welcomes and then hangs up meets a growing pause.
      if (++checks > 2) this.#failures = 0;
      this.#silentChecks = this.#listener.callsUnderWay() > 0 ? this.#silentChecks + 1 : 0;
      if (this.#silentChecks === 0 && this.#socket!.isSecondBest?.()) {
        this.#hurry();
        return this.#lose("The page changes to a WebSocket.");
      }
      if (this.#loseIfSilent()) return;
      if (this.#clock.now() - this.#pongedAt > 1.1 * heartbeat) this.#pong();
      this.#checkLater(checks);
    });
  }

  #loseIfSilent(): boolean {
    const factor = Math.min(this.#silences || 1, MAX_SILENCE_FACTOR);
    const heartbeats = Math.abs(this.#clock.now() - this.#heardAt) / this.welcome!.heartbeat;
    if (heartbeats < SILENT_HEARTBEATS * factor && this.#silentChecks < MAX_SILENT_CHECKS * factor)
      return false;
    this.#silences++;
    this.#lose("The gateway has gone silent.");
    return true;
  }

  #lose(reason: string, cause?: unknown): void {
    this.#retry(definite("unreachable", reason, cause));
  }

  #retry(error: PageError): void {
    this.#hangUp();
    let failures = QUICK_FAILURES;
    if (this.#quickAttempts-- <= 0) {
      failures = this.#failures += isOutdated(error) ? REFUSAL_WEIGHT : 1;
      this.#nextToken = undefined;
    }
    this.#timer = this.#runtime.retryLater(failures, () => this.#dial());
    this.#become("offline", error.message === this.error?.message ? this.error : error);
  }

  #become(status: LiveStatus, error: PageError | null): void {
    this.status = status;
    this.error = error;
    this.#listener.onLost();
    this.#listener.onChange();
  }

  #hangUp(): void {
    const socket = this.#socket;
    this.#socket = this.frames = undefined;
    this.#timer?.cancel();
    this.#pace?.cancel();
    socket?.close();
  }

  #after(delay: number, fire: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(delay, fire);
  }
}
