/**
 * Finds a request its server, and decides whether it is sent again.
 *
 *   seeking ──connected──▶ sent ──answered──▶ done
 *      ▲                    │ 421; or lost, if it is idempotent
 *      └────────────────────┘
 */
import type { Case } from "../../../api/quarantine.ts";
import type { Owner } from "../../../api/types/directory/replies.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { refusalOf } from "../../../node/catalog/quarantine/cases.ts";
import type { ForwardedRequest } from "../../../node/replicas/quarantine/rules/proxy-detector.ts";
import type { Turn } from "./backends.ts";
import type { Parts } from "./parts.ts";
import { ProxyRefusal } from "./refusal.ts";
import type { ProxiedRequest } from "./request.ts";
import type { ServerConnection } from "./server-connection.ts";
import type { Server } from "./servers.ts";

export interface Sender {
  send(connection: ServerConnection): void;
  fail(refusal: ProxyRefusal): void;
  /** Gives up the connection, on which no answer has begun. */
  hangUp(): void;
}

const MAX_PAUSE_MS = 100;
/**
 * An owner stops before its lease ends, so after its 421 the directory gets this long to name a successor.
 */
const SUCCESSION_MS = 1000;

const NO_SERVER = new ProxyRefusal(503, "no-server", "No server is up.");
const NO_DIRECTORY = new ProxyRefusal(503, "unreachable", "The key's owner cannot be looked up.");
const UNREACHABLE = new ProxyRefusal(503, "unreachable", "The server cannot be reached.");
const NOT_MINE = new ProxyRefusal(503, "not-mine", "The key is changing its owner.");
const SUSPECTED = new ProxyRefusal(
  503,
  "overloaded",
  "The request was under way when a server failed, and waits for its turn.",
);
const UNANSWERED = new ProxyRefusal(
  502,
  "unknown",
  "The server gave no valid answer. It may have carried out the request.",
);

function quarantined(verdict: Case): ProxyRefusal {
  // Clients need not learn the names of servers.
  const incidents = verdict.incidents.map((incident) => ({ ...incident, victim: "a server" }));
  return new ProxyRefusal(422, "quarantined", refusalOf({ ...verdict, incidents }));
}

export class Delivery {
  /** The owner in the latest attempt; null for a request without a key. */
  owner: Owner | null = null;
  server: Server | null = null;
  readonly #request: ProxiedRequest;
  readonly #sender: Sender;
  readonly #parts: Parts;
  #phase: "seeking" | "sent" | "examining" | "done" = "seeking";
  #deadline: Millis;
  #bodyDeadline: Millis | undefined;
  /** The answer if time runs out now. */
  #timeoutRefusal = NO_DIRECTORY;
  #pauses = 0;
  #sendings = 0;
  #mayHaveRun = false;
  #disowned: { readonly token: number; readonly at: Millis } | null = null;
  #forwarded: ForwardedRequest | null = null;
  #turn: Turn | null = null;
  #probeAt: Millis = Infinity;

  constructor(request: ProxiedRequest, sender: Sender, parts: Parts) {
    this.#request = request;
    this.#sender = sender;
    this.#parts = parts;
    this.#deadline = parts.now + parts.options.wait;
  }

  seek(): void {
    if (this.#phase !== "seeking") return;
    const { key } = this.#request;
    const { directory, servers, now } = this.#parts;
    if (key === null) {
      const server = this.#preferred() ?? servers.any(now);
      return server === undefined ? this.#pause(NO_SERVER) : this.#approach(server, null);
    }
    const owner = directory.cached(key);
    if (owner === undefined) this.#lookUp(key);
    else this.#approach(owner, owner);
  }

  /**
   * Checks a request whose head was sent before its body arrived. Returns false if the body must not follow,
   * because the request was refused or has to wait.
   */
  admitBody(): boolean {
    const { coordinator, options, now } = this.#parts;
    if (this.#forwarded !== null) return true;
    const forwarded = coordinator.forwardedOf(this.#request, this.server!);
    if (forwarded === null) return true;
    const admission = coordinator.admit(forwarded);
    if (admission.type === "refuse") this.#refuse(quarantined(admission.verdict));
    else if (admission.type === "wait") {
      this.#bodyDeadline ??= now + options.wait;
      if (now > this.#bodyDeadline) this.#refuse(SUSPECTED);
    } else {
      this.#forwarded = forwarded;
      // A server that has asked for the body has shown what a probe would.
      if (this.#request.isContinued) coordinator.detector.probed(forwarded);
    }
    return this.#forwarded !== null;
  }

  /**
   * Called when a response starts. Returns false if it is not for the client, and its connection was dropped.
   */
  onStatus(status: number): boolean {
    const { coordinator, servers, metrics, now } = this.#parts;
    const { owner } = this;
    servers.answered(this.server!);
    // A 421 has not run, so it clears no suspect.
    if (status !== 421 && this.#forwarded !== null) coordinator.detector.answered(this.#forwarded);
    this.#leave();
    if (status !== 421 || owner === null || this.#disowned?.token === owner.token) {
      this.#phase = "done";
      return true;
    }
    this.#sender.hangUp();
    this.#disowned = { token: owner.token, at: now };
    this.#phase = "seeking";
    this.#lookUp(this.#request.key!);
    if (this.#request.isKept) metrics.retried("not-mine");
    else this.#refuse(NOT_MINE);
    return false;
  }

  /**
   * The connection ended without a response. The server is examined first, so that the client's retry meets
   * quarantine.
   */
  async onBroken(): Promise<void> {
    this.#phase = "examining";
    // Connections of the same age may have ended as well.
    this.#parts.servers.at(this.server!.url).closeIdle(Infinity);
    await this.#examine();
    this.#leave();
    if (this.#phase === "examining") this.#repeat();
  }

  tick(): void {
    const { now } = this.#parts;
    if (this.#phase === "seeking" && now > this.#deadline) this.#refuse(this.#timeoutRefusal);
    else if (this.#phase === "sent" && now >= this.#probeAt) void this.#checkOnServer();
  }

  /** Called when the client no longer waits. The request may still be stalling its server. */
  cancel(): void {
    const phase = this.#phase;
    this.#phase = "done";
    if (phase === "sent" && this.#forwarded !== null) void this.#examine().then(() => this.#leave());
    else if (phase !== "examining") this.#leave();
  }

  /** The server that the client's cookie names. */
  #preferred(): Server | undefined {
    const { affinity, servers, now } = this.#parts;
    return affinity?.serverOf(this.#request, servers.usable(now));
  }

  async #ownerOf(key: string): Promise<Owner> {
    const { affinity, directory, log } = this.#parts;
    const preferred = this.#preferred();
    // If that server takes no key, the look-up finds another.
    if (preferred !== undefined)
      await affinity!
        .place(key, preferred)
        .catch((error: unknown) => log.debug({ error }, "a placement failed"));
    return directory.lookup(key, { fresh: true });
  }

  #lookUp(key: string): void {
    const { metrics, log } = this.#parts;
    metrics.lookups.inc();
    this.#ownerOf(key).then(
      (owner) => this.#phase === "seeking" && this.#approach(owner, owner),
      (error: unknown) => {
        log.debug({ error }, "a look-up failed");
        const code = error instanceof KvorumError ? error.code : "internal";
        if (code === "forbidden" || code === "too-large")
          this.#refuse(new ProxyRefusal(503, code, "The directory refuses to give the key an owner."));
        else this.#pause(code === "no-server" ? NO_SERVER : NO_DIRECTORY);
      },
    );
  }

  #approach(server: Server, owner: Owner | null): void {
    const { servers, backends, coordinator, now } = this.#parts;
    const disowned = this.#disowned;
    if (disowned !== null && disowned.token === owner?.token && now - disowned.at < SUCCESSION_MS)
      return this.#pause(NOT_MINE);
    const upstream = servers.at(server.url);
    // One failure in a tick is enough, however many requests wait.
    if (upstream.failedAt === now || !backends.admits(server)) return this.#pause(UNREACHABLE);
    const turn = owner && backends.enter(this.#request.key!, owner, now);
    if (turn === "wait") return this.#pause(NOT_MINE);
    this.#turn = turn;
    this.server = server;
    this.owner = owner;
    this.#forwarded = coordinator.forwardedOf(this.#request, server);
    const admission = this.#forwarded && coordinator.admit(this.#forwarded);
    if (admission?.type === "wait") return this.#pause(SUSPECTED);
    if (admission?.type === "refuse") return this.#refuse(quarantined(admission.verdict));
    const isTrial = admission?.type === "trial";
    const probes = isTrial || upstream.failedAt !== null;
    const idle = probes ? undefined : upstream.take();
    if (idle === undefined) void this.#connect(server, probes);
    else this.#send(idle);
  }

  async #connect(server: Server, probes: boolean): Promise<void> {
    const parts = this.#parts;
    const upstream = parts.servers.at(server.url);
    this.#timeoutRefusal = UNREACHABLE;
    let connection: ServerConnection;
    try {
      const pulse = probes ? await upstream.probe() : null;
      if (typeof pulse === "string") throw new Error(`no answer to a probe: ${pulse}`);
      connection = await upstream.open();
    } catch (error) {
      parts.servers.failed(server, error, parts.now);
      parts.metrics.retried("unreachable");
      return this.#pause(UNREACHABLE);
    }
    if (this.#phase === "seeking" && !this.#hasMoved() && parts.backends.admits(server)) {
      if (this.#forwarded !== null) parts.coordinator.detector.probed(this.#forwarded);
      return this.#send(connection);
    }
    connection.close();
    this.#pause(NOT_MINE);
  }

  #send(connection: ServerConnection): void {
    const { servers, fenceName } = this.#parts;
    this.#phase = "sent";
    this.#sendings++;
    this.#probeLater();
    this.#request.writeHead(connection.output, servers.at(this.server!.url), fenceName, this.owner);
    this.#sender.send(connection);
  }

  /** Schedules the probe at a time common to all requests, so that they share it. */
  #probeLater(): void {
    const { now, options } = this.#parts;
    const period = options.stallAfter / 3;
    this.#probeAt = Math.ceil(now / period + 0.5) * period;
  }

  /** A slow answer is waited for, unless its server is lost and the key has another. */
  async #checkOnServer(): Promise<void> {
    const sending = this.#sendings;
    this.#probeAt = Infinity;
    const lives = await this.#examine();
    if (this.#phase !== "sent" || sending !== this.#sendings) return;
    if (lives || !(this.#hasMoved() || this.#hasLeft())) return this.#probeLater();
    this.#sender.hangUp();
    this.#leave();
    this.#repeat();
  }

  #hasMoved(): boolean {
    const { owner } = this;
    return (
      owner?.shared === false && (this.#parts.directory.cached(this.#request.key!)?.token ?? 0) > owner.token
    );
  }

  #hasLeft(): boolean {
    return this.#parts.servers.up.every(({ lease }) => lease !== this.server!.lease);
  }

  async #examine(): Promise<boolean> {
    const { coordinator, servers } = this.#parts;
    const server = this.server!;
    const lives = await coordinator.examine(server, servers.at(server.url), this.#forwarded);
    if (!lives) servers.failed(server, "no answer to a probe", this.#parts.now);
    return lives;
  }

  #repeat(): void {
    const { metrics, options, now } = this.#parts;
    if (this.#mayHaveRun || !this.#request.isIdempotent || !this.#request.isKept)
      return this.#refuse(UNANSWERED);
    metrics.retried("unanswered");
    this.#mayHaveRun = true;
    this.#phase = "seeking";
    this.#deadline = now + options.wait;
    this.seek();
  }

  #pause(timeoutRefusal: ProxyRefusal): void {
    this.#leave();
    this.#timeoutRefusal = timeoutRefusal;
    setTimeout(() => this.seek(), Math.min(MAX_PAUSE_MS, 5 * ++this.#pauses));
  }

  #refuse(refusal: ProxyRefusal): void {
    if (this.#phase === "done") return;
    this.#phase = "done";
    this.#leave();
    this.#sender.fail(this.#mayHaveRun ? UNANSWERED : refusal);
  }

  #leave(): void {
    if (this.#forwarded !== null) this.#parts.coordinator.detector.abandoned(this.#forwarded);
    if (this.#turn !== null) this.#parts.backends.leave(this.#turn);
    this.#forwarded = null;
    this.#turn = null;
  }
}
