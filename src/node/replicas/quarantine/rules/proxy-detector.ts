/**
 * Detects poison requests from the outside, for a proxy, which only sees which requests were unanswered when
 * a server was lost.
 *
 * Those become suspects, unless the same request was answered recently. A suspect is forwarded as a *trial*:
 * one copy at a time, and one trial per server. An answer clears it; the loss of that server quarantines it.
 */
import type { Case, Finding, Incident, Fingerprint } from "../../../../api/quarantine.ts";
import { RecentMap } from "../../../../core/algorithms/bounded-maps.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import {
  DEFAULT_RELEASE_AFTER,
  MAX_REQUEST_CHARACTERS,
  withFinding,
} from "../../../catalog/quarantine/cases.ts";

/** One request on its way to one server. Its fingerprint must cover the name of the service. */
export interface ForwardedRequest {
  readonly fingerprint: Fingerprint;
  readonly request: string;
  readonly server: string;
}

export type Admission =
  | { readonly type: "pass" }
  /**
   * Send the request only after the server has answered a probe, then call `probed`: a server that was
   * already dead proves nothing.
   */
  | { readonly type: "trial" }
  /** Ask again when another request has ended. */
  | { readonly type: "wait" }
  | { readonly type: "refuse"; readonly verdict: Case };

/**
 * Suspects per lost server. The oldest unanswered requests are taken, as those behind a poison request never
 * ran.
 */
const MAX_SUSPECTS = 32;
const MAX_UNFILED = 1024;
const SUSPECTED_MS = 600_000;
const REMEMBERED_ANSWERS = 10_000;
/** A harmless request may become harmful, so an answer vouches for it for only one to two times this long. */
const VOUCHED_MS = 60_000;

const PASS: Admission = { type: "pass" };

export class ProxyDetector {
  readonly #service: string;
  readonly #releaseAfter: Millis;
  readonly #inFlight = new Set<ForwardedRequest>();
  /** The value is true once the trial's server has answered the probe. */
  readonly #trials = new Map<ForwardedRequest, boolean>();
  readonly #answered = new RecentMap<Fingerprint, true>(REMEMBERED_ANSWERS);
  #agedAt: Millis = 0;
  #cases = new Map<Fingerprint, Case>();
  #unfiled: readonly Finding[] = [];

  constructor(service: string, releaseAfter = DEFAULT_RELEASE_AFTER) {
    this.#service = service;
    this.#releaseAfter = releaseAfter;
  }

  /** Findings to report to the cluster, in order. They already apply locally. */
  get unfiled(): readonly Finding[] {
    return this.#unfiled;
  }

  /** The cluster's cases, read after it had accepted `filed`. */
  follow(cases: readonly Case[], filed: readonly Finding[] = []): void {
    this.#unfiled = this.#unfiled.filter((finding) => !filed.includes(finding));
    const own: readonly Case[] = cases.filter(({ service }) => service === this.#service);
    this.#setCases(this.#unfiled.reduce(withFinding, own));
  }

  /**
   * Decides whether to forward a request. After `pass` and `trial` the request is open until `answered`,
   * `abandoned` or `lost`. `now` is wall-clock time.
   */
  admit(forwarded: ForwardedRequest, now: Millis): Admission {
    if (now - this.#agedAt > VOUCHED_MS) {
      this.#answered.age();
      if (now - this.#agedAt > 2 * VOUCHED_MS) this.#answered.age();
      this.#agedAt = now;
    }
    const known = this.#cases.get(forwarded.fingerprint);
    const isOpen = known !== undefined && known.state !== "released" && known.until > now;
    if (isOpen && known.state === "quarantined") return { type: "refuse", verdict: known };
    if (!isOpen || this.#answered.has(forwarded.fingerprint)) {
      this.#inFlight.add(forwarded);
      return PASS;
    }
    for (const { server, fingerprint } of this.#trials.keys())
      if (server === forwarded.server || fingerprint === forwarded.fingerprint) return { type: "wait" };
    this.#inFlight.add(forwarded);
    this.#trials.set(forwarded, false);
    return { type: "trial" };
  }

  probed(forwarded: ForwardedRequest): void {
    if (this.#trials.has(forwarded)) this.#trials.set(forwarded, true);
  }

  /** The server answered, with any status, so it is alive. */
  answered(forwarded: ForwardedRequest): void {
    const { fingerprint } = forwarded;
    // An answer that ends a stall vouches for nothing.
    if (!this.#inFlight.has(forwarded)) return;
    this.abandoned(forwarded);
    this.#answered.set(fingerprint, true);
    if (this.#cases.get(fingerprint)?.state === "suspected")
      this.#record({ type: "quarantine-acquit", fingerprint });
  }

  /** The request was never sent, or failed at a server that is alive. */
  abandoned(forwarded: ForwardedRequest): void {
    this.#inFlight.delete(forwarded);
    this.#trials.delete(forwarded);
  }

  /** The server `victim` has died, or answers not even probes. Ends all its requests. */
  lost(loss: Omit<Incident, "evidence">): void {
    const reported = new Set<Fingerprint>();
    for (const forwarded of this.#inFlight) {
      const { fingerprint, server } = forwarded;
      if (server !== loss.victim) continue;
      const wasTried = this.#trials.get(forwarded) === true;
      this.abandoned(forwarded);
      if (this.#answered.has(fingerprint)) continue;
      if (!wasTried && (reported.has(fingerprint) || reported.size >= MAX_SUSPECTS)) continue;
      reported.add(fingerprint);
      const accusation = {
        fingerprint,
        service: this.#service,
        request: forwarded.request.slice(0, MAX_REQUEST_CHARACTERS),
        incidents: [{ ...loss, evidence: wasTried ? "noted" : "bystander" }],
        until: loss.at + (wasTried ? this.#releaseAfter : Math.min(this.#releaseAfter, SUSPECTED_MS)),
      } as const;
      this.#record({ type: "quarantine-accuse", accusation });
    }
  }

  #record(finding: Finding): void {
    this.#unfiled = [...this.#unfiled, finding].slice(-MAX_UNFILED);
    this.#setCases(withFinding([...this.#cases.values()], finding));
  }

  #setCases(cases: readonly Case[]): void {
    this.#cases = new Map(cases.map((each) => [each.fingerprint, each]));
  }
}
