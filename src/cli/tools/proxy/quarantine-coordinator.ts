/**
 * Coordinates quarantine for the proxied service: reports requests and lost servers to the `ProxyDetector`, and
 * shares its findings with the cluster.
 *
 * Two requests count as the same if their method, path, query, key and body are equal. For a body larger than
 * `--buffer`, only its beginning and its declared length are compared. Quarantine does not catch a harmful request
 * that:
 *
 * - has `Expect: 100-continue` and crashes the server with its headers, before the body is sent;
 * - differs from harmless requests only in a header, or was answered in the last two minutes;
 * - is a WebSocket message, or has a slowly arriving body without a length;
 * - causes the failure after its response has begun, or crashes only a worker behind a port that stays open.
 *
 * Proxies exchange their findings once a second, so within that time the same request can bring down one more
 * server through another proxy. A harmless request is quarantined only if it was in flight during two failures and
 * was not answered in between.
 */
import type { Case, Finding } from "../../../api/quarantine.ts";
import type { Fingerprint } from "../../../api/quarantine.ts";
import type { Logger } from "../../../core/world.ts";
import { MAX_REQUEST_CHARACTERS } from "../../../node/catalog/quarantine/cases.ts";
import { fingerprintOf } from "../../../node/replicas/quarantine/rules/fingerprint.ts";
import {
  type Admission,
  type ForwardedRequest,
  ProxyDetector,
} from "../../../node/replicas/quarantine/rules/proxy-detector.ts";
import type { ProxyOptions } from "./options.ts";
import type { ProxiedRequest } from "./request.ts";
import type { Server } from "./servers.ts";
import type { Upstream } from "./upstream.ts";

/** The cluster's list of cases. */
export interface CaseList {
  file(finding: Finding): Promise<void>;
  cases(): Promise<readonly Case[]>;
}

export class QuarantineCoordinator {
  readonly detector: ProxyDetector;
  readonly #service: string;
  readonly #options: ProxyOptions;
  readonly #caseList: CaseList;
  readonly #log: Logger;
  /**
   * Requests left unanswered by a server that is being probed. A copy sent elsewhere now would be neither
   * suspect nor trial.
   */
  readonly #doubted = new Map<Fingerprint, ForwardedRequest>();
  readonly #filed = new WeakSet<Finding>();
  #sharing: Promise<void> | null = null;
  #isInTouch = true;

  constructor(service: string, options: ProxyOptions, caseList: CaseList, log: Logger) {
    this.detector = new ProxyDetector(service, options.releaseAfter);
    this.#service = service;
    this.#options = options;
    this.#caseList = caseList;
    this.#log = log;
  }

  /** Returns null if the request is not watched: the start of a slow body does not identify it. */
  forwardedOf(request: ProxiedRequest, server: Server): ForwardedRequest | null {
    const { quarantine, buffer } = this.#options;
    const { head, target, key, pieces, bytes, overflows } = request;
    if (!quarantine || !(request.isComplete || overflows)) return null;
    const size = overflows ? request.fields.length : bytes;
    const parts = [
      Buffer.from(`${this.#service}\n${head.method} ${target} ${request.isWebSocket} ${size}\n${key ?? ""}`),
    ];
    if (bytes > 0) parts.push(Buffer.concat(pieces, Math.min(bytes, buffer)));
    const query = target.indexOf("?");
    const path = target.slice(0, query < 0 ? MAX_REQUEST_CHARACTERS : query);
    return { fingerprint: fingerprintOf(0, parts), request: `${head.method} ${path}`, server: server.name };
  }

  admit(forwarded: ForwardedRequest): Admission {
    const doubted = this.#doubted.size > 0 ? this.#doubted.get(forwarded.fingerprint) : undefined;
    if (doubted !== undefined && doubted.server !== forwarded.server) return { type: "wait" };
    return this.detector.admit(forwarded, Date.now());
  }

  /** Returns whether the server is alive. If it has died or stalls, its unanswered requests are reported. */
  async examine(server: Server, upstream: Upstream, forwarded: ForwardedRequest | null): Promise<boolean> {
    if (forwarded !== null) this.#doubted.set(forwarded.fingerprint, forwarded);
    const pulse = await upstream.probe();
    if (forwarded !== null && this.#doubted.get(forwarded.fingerprint) === forwarded)
      this.#doubted.delete(forwarded.fingerprint);
    if (pulse === "death" || pulse === "stall") {
      const at = Date.now();
      // A backend that is restarted quickly dies twice under one lease.
      this.detector.lost({ victim: server.name, event: `${server.lease}@${at}`, at, harm: pulse });
      if (this.detector.unfiled.length > 0) void this.share();
    }
    return typeof pulse === "number";
  }

  /** Never rejects: unfiled findings apply locally, and are retried. */
  async share(): Promise<void> {
    if (this.#options.quarantine)
      await (this.#sharing ??= this.#exchange().finally(() => (this.#sharing = null)));
  }

  async #exchange(): Promise<void> {
    // Only those of earlier rounds: the node that is asked may not have applied the latest yet.
    const filed = this.detector.unfiled.filter((finding) => this.#filed.has(finding));
    const errors: unknown[] = [];
    try {
      for (const finding of this.detector.unfiled) {
        if (!this.#filed.has(finding)) await this.#caseList.file(finding);
        this.#filed.add(finding);
      }
    } catch (error) {
      errors.push(error);
    }
    // A proxy that may not file findings still refuses what is quarantined.
    await this.#caseList.cases().then(
      (cases) => this.detector.follow(cases, filed),
      (error: unknown) => errors.push(error),
    );
    if (errors.length > 0 && this.#isInTouch)
      this.#log.warn({ error: errors[0] }, "cannot share the quarantine with the cluster");
    this.#isInTouch = errors.length === 0;
  }
}
