/**
 * Detects poison requests from the outside, for a proxy, which only sees which requests were unanswered when
 * a server was lost.
 *
 * Those become suspects, unless the same request was answered recently. A suspect is forwarded as a *trial*:
 * one copy at a time, and one trial per server. An answer acquits it; the loss of that server convicts it.
 */
import type { Millis } from "../../../core/machine.ts";
import type { Case, Finding, Incident } from "../../../api/quarantine.ts";
import { DEFAULT_RELEASE_AFTER, MAX_REQUEST_CHARACTERS, withFinding } from "./cases.ts";
import type { Fingerprint } from "../../../api/quarantine.ts";
import { Recent } from "./recent.ts";

/** One request on its way to one server. Its fingerprint must cover the name of the service. */
export interface Passage {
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
  /** Ask again when another passage has ended. */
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

export class Witness {
  readonly #service: string;
  readonly #releaseAfter: Millis;
  readonly #passages = new Set<Passage>();
  /** The value is true once the trial's server has answered the probe. */
  readonly #trials = new Map<Passage, boolean>();
  readonly #answered = new Recent<Fingerprint>(REMEMBERED_ANSWERS);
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
    this.#know(this.#unfiled.reduce(withFinding, own));
  }

  /**
   * Decides whether to forward a request. After `pass` and `trial` the passage is open until `answered`,
   * `abandoned` or `lost`. `now` is wall-clock time.
   */
  admit(passage: Passage, now: Millis): Admission {
    if (now - this.#agedAt > VOUCHED_MS) {
      this.#answered.age();
      if (now - this.#agedAt > 2 * VOUCHED_MS) this.#answered.age();
      this.#agedAt = now;
    }
    const known = this.#cases.get(passage.fingerprint);
    const isOpen = known !== undefined && known.state !== "released" && known.until > now;
    if (isOpen && known.state === "quarantined") return { type: "refuse", verdict: known };
    if (!isOpen || this.#answered.has(passage.fingerprint)) {
      this.#passages.add(passage);
      return PASS;
    }
    for (const { server, fingerprint } of this.#trials.keys())
      if (server === passage.server || fingerprint === passage.fingerprint) return { type: "wait" };
    this.#passages.add(passage);
    this.#trials.set(passage, false);
    return { type: "trial" };
  }

  probed(passage: Passage): void {
    if (this.#trials.has(passage)) this.#trials.set(passage, true);
  }

  /** The server answered, with any status, so it is alive. */
  answered(passage: Passage): void {
    const { fingerprint } = passage;
    // An answer that ends a stall vouches for nothing.
    if (!this.#passages.has(passage)) return;
    this.abandoned(passage);
    this.#answered.add(fingerprint);
    if (this.#cases.get(fingerprint)?.state === "suspected")
      this.#find({ type: "quarantine-acquit", fingerprint });
  }

  /** The request was never sent, or failed at a server that is alive. */
  abandoned(passage: Passage): void {
    this.#passages.delete(passage);
    this.#trials.delete(passage);
  }

  /** The server `victim` has died, or answers not even probes. Ends all its passages. */
  lost(loss: Omit<Incident, "evidence">): void {
    const accused = new Set<Fingerprint>();
    for (const passage of this.#passages) {
      const { fingerprint, server } = passage;
      if (server !== loss.victim) continue;
      const wasTried = this.#trials.get(passage) === true;
      this.abandoned(passage);
      if (this.#answered.has(fingerprint)) continue;
      if (!wasTried && (accused.has(fingerprint) || accused.size >= MAX_SUSPECTS)) continue;
      accused.add(fingerprint);
      const accusation = {
        fingerprint,
        service: this.#service,
        request: passage.request.slice(0, MAX_REQUEST_CHARACTERS),
        incidents: [{ ...loss, evidence: wasTried ? "noted" : "bystander" }],
        until: loss.at + (wasTried ? this.#releaseAfter : Math.min(this.#releaseAfter, SUSPECTED_MS)),
      } as const;
      this.#find({ type: "quarantine-accuse", accusation });
    }
  }

  #find(finding: Finding): void {
    this.#unfiled = [...this.#unfiled, finding].slice(-MAX_UNFILED);
    this.#know(withFinding([...this.#cases.values()], finding));
  }

  #know(cases: readonly Case[]): void {
    this.#cases = new Map(cases.map((each) => [each.fingerprint, each]));
  }
}
