/**
 * One connection of a page: its login, its renewals and its heartbeat.
 *
 * ```
 *   new ── hello ──▶ logging in ── welcome ──▶ in session ◀── renew, token
 *    └──────────────────┴──────────────────────────┴──▶ ended
 * ```
 */
import { captureContext } from "../../client/process/contexts.ts";
import { inTime, notify } from "../../client/user-code.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { contained } from "../state/calls/floating.ts";
import { utf8Length } from "../state/values/storable.ts";
import type { Deltas } from "../views/diff.ts";
import type { GatewayCore } from "./core.ts";
import { PageDispatcher } from "./dispatcher.ts";
import { failure, hiddenFailure, OLD_PAGE, Refusal, UNREACHABLE } from "./failures.ts";
import { type Arrival, EXPIRED, LocalArrival, type Login, logIn, REVOKED } from "./login.ts";
import { parseFrame } from "./parse.ts";
import {
  type Failure,
  type GatewayMessage,
  type Hello,
  type PageMessage,
  PROTOCOL,
  REVISION,
} from "../protocol/messages.ts";
import { Parts } from "../protocol/parts.ts";
import { openRateOf, type Quotas } from "./quota.ts";
import { Sender } from "./sender.ts";
import { Session } from "./session.ts";
import type { PageSocket, SocketListener } from "./socket.ts";

const HEARTBEAT_MS = 5_000;
/** A ping goes this much earlier if it can share a frame. */
const PING_LEAD_MS = 500;
/** A page that waits for an answer gets a ping at each tick, unless it has got a frame within this time. */
const BUSY_PING_MS = 500;
const MAX_SILENCE_MS = 18_000;
const FLOWING_MS = 2_500;
const HOOK_TIMEOUT_MS = 10_000;
const HELLO_TIMEOUT_MS = 10_000;
/** A login is renewed halfway through what is left of it, but no earlier than this before its end. */
const MAX_RENEWAL_LEAD_MS = 30_000;
const MIN_RENEWAL_LEAD_MS = 40;

interface ConnectionOwner {
  wake(connection: Connection): void;
  remove(connection: Connection): void;
}

export class Connection implements SocketListener {
  readonly isLocal: boolean;
  readonly idempotencyKey: string | undefined;
  readonly quotas: Quotas;
  readonly #inRequest = captureContext();
  readonly #sender: Sender;
  readonly #owner: ConnectionOwner;
  readonly #core: GatewayCore;
  readonly #socket: PageSocket;
  readonly arrival: Arrival;
  readonly #parts = new Parts();
  #dispatcher: PageDispatcher | null = null;
  #login: Login | null = null;
  /** What has come since `hello`, until the session begins. */
  #early: PageMessage[] | null = null;
  #earlyBytes = 0;
  #isRenewing = false;
  #nextToken: string | null = null;
  #loginTimer: TimerHandle | null = null;
  #heardAt: Millis;
  #pingAt: Millis = Infinity;
  #sentAt: Millis = -Infinity;
  /** The page has sent more than a pong since its last frame. A call may be waiting behind that. */
  #isUploading = false;
  #isEnded = false;

  constructor(core: GatewayCore, owner: ConnectionOwner, socket: PageSocket, arrival: Arrival) {
    this.#sender = new Sender(socket, core.clusterClock.now);
    this.#core = core;
    this.#owner = owner;
    this.#socket = socket;
    this.arrival = arrival;
    this.isLocal = arrival instanceof LocalArrival;
    this.idempotencyKey = arrival instanceof LocalArrival ? arrival.idempotencyKey : undefined;
    this.quotas = this.isLocal ? core.localQuotas : core.quotas;
    this.#heardAt = core.clock.now();
  }

  /** Whether ending it now would cut off what cannot go on at another gateway. */
  get isBusy(): boolean {
    return this.isLocal ? this.#dispatcher?.isIdle !== true : this.#dispatcher?.calls.isStreaming === true;
  }

  /** The key of its page among those present. Undefined until that has logged in. */
  get key(): string | undefined {
    return this.#dispatcher?.session.key;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  get isCongested(): boolean {
    return this.#sender.isCongested;
  }

  isRevoked(): boolean {
    if (this.#login === null) return false;
    const { identity, issuedAt } = this.#login;
    return this.#core.revocations.isRevoked(identity.visitor.id, issuedAt, this.#core.wallTime());
  }

  /** The bulkhead: a step that throws or rejects ends this connection alone, and the page repeats its calls. */
  guard(step: () => unknown): void {
    notify(step, (error) => this.#fail(error));
  }

  /** Runs a function of the application, in the context of the request that has opened the connection. */
  inTime<R>(what: string, code: () => R | Promise<R>, timeout: Millis = Infinity): R | Promise<R> {
    const limit = Math.min(timeout, HOOK_TIMEOUT_MS);
    const late = (): Error => new Error(`${what} has not answered within ${Math.round(limit)} ms.`);
    return inTime(this.#core.clock, limit, contained(what, this.#core.report, code, this.#inRequest), late);
  }

  onFrame(part: string): void {
    if (this.#isEnded) return;
    this.guard(() => {
      const frame = this.#dispatcher === null ? part : this.#parts.add(part);
      const bytes = frame === undefined ? this.#parts.text.length : utf8Length(frame);
      const { frameBytes } = this.quotas.limits;
      if (bytes + this.#earlyBytes > frameBytes)
        throw new Refusal("too-large", `The frame exceeds limits.frameBytes (${frameBytes}).`);
      if (this.#dispatcher === null) this.#receiveEarly(parseFrame(part), bytes);
      else if (frame === undefined) this.#receive(this.#dispatcher, [], 0);
      else this.#receive(this.#dispatcher, parseFrame(frame), bytes);
    });
  }

  onDrain(): void {
    this.wake();
  }

  onClose(): void {
    this.#close(true);
  }

  onTick(now: Millis): void {
    if (this.#dispatcher === null) {
      if (this.#early === null && now - this.#heardAt > HELLO_TIMEOUT_MS)
        this.end(failure("unreachable", "The page has not said hello."), true);
      return;
    }
    if (now - this.#heardAt > MAX_SILENCE_MS)
      return this.end(failure("unreachable", "The page has not answered pings."), true);
    const { calls } = this.#dispatcher;
    // A page keeps its calls for another gateway. A streamed reply would be lost, so one that still flows may stay.
    if (this.#core.isStalled && calls.size > 0 && !calls.hasStreamedSince(now - FLOWING_MS))
      return this.end(UNREACHABLE, true);
    const isAwaited = calls.size > 0 || this.#isUploading;
    if (now >= this.#pingAt || (isAwaited && now - this.#sentAt >= BUSY_PING_MS)) {
      this.#pingAt = Math.max(now, Math.min(now, this.#pingAt) + HEARTBEAT_MS);
      this.#sender.ping();
      this.wake();
    }
    this.#dispatcher.onTick();
  }

  send(message: GatewayMessage | string): void {
    if (this.#isEnded) return;
    this.#sender.add(message);
    this.wake();
  }

  wake(): void {
    this.#owner.wake(this);
  }

  flush(deltas: Deltas, now: Millis): void {
    if (this.#isEnded) return;
    this.#dispatcher?.flush(deltas);
    if (this.#sender.hasFrame && now >= this.#pingAt - PING_LEAD_MS) {
      this.#pingAt = now + HEARTBEAT_MS;
      this.#sender.ping();
    }
    if (this.#sender.hasFrame) {
      this.#sentAt = now;
      this.#isUploading = false;
    }
    this.#sender.flush();
    if (this.#sender.isOverrun) this.end(failure("overloaded", "The page does not read its answers."), true);
  }

  end(error: Failure, mayRetry: boolean, release?: "elsewhere" | "ended"): void {
    // The server would come back to the same gateway with the same login, which helps only after an outage.
    const retry = mayRetry && (!this.isLocal || error.code === "unreachable");
    this.#close(retry, { type: "bye", error, retry, release });
  }

  #close(mayReturn: boolean, bye?: GatewayMessage): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (bye !== undefined) this.guard(() => (this.#sender.add(bye), this.#sender.flush()));
    this.#loginTimer?.cancel();
    this.guard(() => this.#dispatcher?.close(mayReturn));
    this.#owner.remove(this);
    this.guard(() => this.#socket.close());
  }

  #fail(error: unknown): void {
    if (error instanceof Refusal) return this.end(error.failure, error.failure.code === "throttled");
    this.#core.report("A connection", error);
    this.end(hiddenFailure(error), true);
  }

  #receiveEarly(messages: PageMessage[], bytes: number): void {
    this.#earlyBytes += bytes;
    if (this.#early !== null) return messages.forEach((message) => this.#early!.push(message));
    const [hello, ...others] = messages;
    if (hello === undefined) return;
    if (hello?.type !== "hello") throw new Refusal("unauthenticated", "The first message has to be hello.");
    if (hello.protocol !== PROTOCOL) {
      const problem = `The page speaks protocol ${hello.protocol}, and this gateway ${PROTOCOL}.`;
      return this.end(failure("outdated", problem), hello.protocol > PROTOCOL);
    }
    if (!hello.revision) return this.end(OLD_PAGE, false);
    this.#early = others;
    this.guard(() => this.#begin(hello));
  }

  async #begin(hello: Hello): Promise<void> {
    const core = this.#core;
    if (!(await core.reachCluster())) return this.end(UNREACHABLE, true);
    const own = core.settings.release;
    if (own !== undefined && (hello.release ?? own) !== own) return this.#refuseRelease(hello.release!);
    if (this.#isEnded) return;
    const login = await logIn(core, this, hello.token);
    if ("error" in login) return this.end(login.error, login.retry);
    if (!this.#adopt(login)) return;
    const session = new Session(core, this, login.identity, hello);
    const dispatcher = (this.#dispatcher = new PageDispatcher(session));
    const { frameBytes, openCalls, rate, bytesPerSecond } = this.quotas.limits;
    const limits = { frameBytes, openCalls, rate, openRate: openRateOf(rate), bytesPerSecond };
    this.send({
      type: "welcome",
      revision: REVISION,
      visitor: login.identity.visitor.id,
      byToken: login.byToken,
      key: session.key,
      time: core.clusterClock.now(),
      heartbeat: HEARTBEAT_MS,
      limits,
    });
    // Pages that came back together must not all be pinged in one turn.
    this.#pingAt = core.clock.now() + core.driver.random.next() * HEARTBEAT_MS;
    const [early, bytes] = [this.#early!, this.#earlyBytes];
    [this.#early, this.#earlyBytes] = [null, 0];
    this.#receive(dispatcher, early, bytes);
  }

  /** The page keeps trying, since a deploy or a rollback may yet bring its release. */
  async #refuseRelease(release: string): Promise<void> {
    const isRunning = await this.#core.isRunning(release);
    // The same at all gateways, since the page reloads once for each text.
    const problem = isRunning
      ? `The application is being updated. This page is looking for a server of its release (${release}).`
      : `The application has been updated. Reload this page, whose release (${release}) has ended.`;
    this.end(failure("outdated", problem), true, isRunning ? "elsewhere" : "ended");
  }

  #receive(dispatcher: PageDispatcher, messages: readonly PageMessage[], bytes: number): void {
    const now = (this.#heardAt = this.#core.clock.now());
    // The timer may be late.
    if (now >= this.#login!.endsAt) return this.end(EXPIRED, true);
    if (dispatcher.session.quota.isFlood(now, messages.length, bytes))
      throw new Refusal("throttled", "This visitor sends far more than the gateway's limits allow.");
    this.#isUploading ||= messages.length !== 1 || messages[0]!.type !== "pong";
    const isThrottled = !dispatcher.session.quota.bytes.take(now, bytes);
    for (const message of messages) {
      if (this.#isEnded) return;
      if (message.type === "hello") throw new Refusal("bad-request", "A connection has one hello.");
      if (message.type === "pong") {
        if (this.#sender.isCongested) this.wake();
        this.#sender.confirm(message.mark);
      } else if (message.type === "token") {
        dispatcher.session.checkRate("requests", false);
        this.#nextToken = message.token ?? "";
        if (!this.#isRenewing) this.guard(() => this.#renew(dispatcher));
      } else dispatcher.handle(message, isThrottled);
    }
  }

  async #renew(dispatcher: PageDispatcher): Promise<void> {
    this.#isRenewing = true;
    while (this.#nextToken !== null) {
      const token = this.#nextToken;
      this.#nextToken = null;
      const login = await logIn(this.#core, this, token);
      // A new connection brings new cookies, so it may succeed where this has failed.
      if ("error" in login) return this.end(login.error, true);
      if (login.identity.visitor.id !== dispatcher.session.identity.visitor.id)
        return this.end(failure("unauthenticated", "Another visitor has logged in."), true);
      if (!this.#adopt(login)) return;
      dispatcher.onRenewed(login.identity);
    }
    this.#isRenewing = false;
  }

  /** Returns whether the connection goes on. */
  #adopt(login: Login): boolean {
    if (this.#isEnded) return false;
    this.#login = login;
    if (this.isRevoked()) this.end(REVOKED, false);
    else this.#watchExpiry(login.endsAt);
    return !this.#isEnded;
  }

  /** Asks again and again, since a page's library may return the old token until shortly before its end. */
  #watchExpiry(endsAt: Millis): void {
    const { clock } = this.#core;
    const left = Math.max(0, endsAt - clock.now());
    const lead = Math.min(MAX_RENEWAL_LEAD_MS, left / 2);
    this.#loginTimer?.cancel();
    this.#loginTimer =
      lead < MIN_RENEWAL_LEAD_MS
        ? clock.setTimer(left, () => this.end(EXPIRED, true))
        : clock.setTimer(left - lead, () => {
            this.send({ type: "renew" });
            this.#watchExpiry(endsAt);
          });
  }
}
