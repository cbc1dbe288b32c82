/** What nodes, proxies and operators say about requests that harm processes (docs/operating/quarantine.md). */
import type { GroupId } from "../core/ids.ts";
import type { LogIndex, Millis } from "../core/replication/machine.ts";

/** 20 hexadecimal digits: four of the request's outline, sixteen of its bytes. */
export type Fingerprint = string;

export const FINGERPRINT = /^[0-9a-f]{20}$/;

export const HARMS = ["exception", "stall", "death"] as const;

/**
 * Strength of evidence. `proof`: the request was observed causing the harm. `noted`: it was under watch, and
 * running. `bystander`: it was merely unanswered, like any request at a killed process; no number of these
 * quarantines a request.
 */
export const EVIDENCE = ["bystander", "noted", "proof"] as const;

export interface Incident {
  /** The name of the node or server. */
  readonly victim: string;
  /** Distinguishes the victim's incidents. All reporters of one incident must use the same value. */
  readonly event: string;
  /** Wall clock. */
  readonly at: Millis;
  readonly harm: (typeof HARMS)[number];
  readonly evidence: (typeof EVIDENCE)[number];
}

export interface IncidentReport {
  readonly fingerprint: Fingerprint;
  /** The service behind a proxy; null: Kvorum's own nodes. */
  readonly service: string | null;
  /** A human-readable summary, such as `GET user:1`. */
  readonly request: string;
  readonly incidents: readonly Incident[];
  /** Wall-clock time at which the case ends. */
  readonly until: Millis;
}

export interface Case extends IncidentReport {
  readonly state: "suspected" | "quarantined" | "released";
  /** Incidents from before a release, so that a late report of one of them changes nothing. */
  readonly dismissed: readonly Incident[];
}

/** A report from a node or proxy to the cluster. */
export type Finding =
  | { readonly type: "quarantine-accuse"; readonly accusation: IncidentReport }
  /** A process survived the request after this one incident, which its victim may not have reported yet. */
  | { readonly type: "quarantine-refute"; readonly accusation: IncidentReport }
  | { readonly type: "quarantine-acquit"; readonly fingerprint: Fingerprint };

export type QuarantineOrder =
  | { readonly type: "quarantine-release"; readonly fingerprint: Fingerprint }
  | { readonly type: "quarantine-skip"; readonly fingerprint: Fingerprint };

/** A quarantined write in a log, before which replicas have stopped. */
export interface HeldWrite {
  readonly fingerprint: Fingerprint;
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  readonly index: LogIndex;
  /**
   * Nodes that have not confirmed stopping before the write. If empty, an operator has to skip or release it.
   */
  readonly awaited: readonly string[];
}

export interface QuarantineInfo {
  readonly cases: readonly Case[];
  readonly held: readonly HeldWrite[];
}
