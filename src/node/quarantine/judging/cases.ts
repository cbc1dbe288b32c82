/**
 * Judges requests by what happened to the processes that ran them (docs/QUARANTINE.md).
 *
 *   unknown --incident--> suspected --proof, or a second incident--> quarantined
 *                             | a process survives it                    | by hand
 *                             '--------------> released <----------------'
 *
 * A case ends at its `until`. Every change is idempotent, and returns the same array if it changes nothing.
 */
import type { Millis } from "../../../core/machine.ts";
import type { Fingerprint } from "./fingerprint.ts";

export const HARMS = ["exception", "stall", "death"] as const;

/**
 * Strength of evidence. `proof`: the request was observed causing the harm. `noted`: it was under watch, and
 * running. `bystander`: it was merely unanswered, like any request at a killed process; no number of these
 * convicts.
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

export interface Accusation {
  readonly fingerprint: Fingerprint;
  /** The service behind a proxy; null: Kvorum's own nodes. */
  readonly service: string | null;
  /** A human-readable summary, such as `GET user:1`. */
  readonly request: string;
  readonly incidents: readonly Incident[];
  /** Wall-clock time at which the case ends. */
  readonly until: Millis;
}

export interface Case extends Accusation {
  readonly state: "suspected" | "quarantined" | "released";
  /** Incidents from before a release, so that a late report of one of them changes nothing. */
  readonly dismissed: readonly Incident[];
}

export const MAX_CASES = 256;
export const MAX_INCIDENTS = 8;
export const MAX_REQUEST_CHARACTERS = 200;
export const DEFAULT_RELEASE_AFTER: Millis = 3_600_000;

const isSame = (a: Incident, b: Incident): boolean => a.victim === b.victim && a.event === b.event;
const weightOf = ({ evidence }: Incident): number => EVIDENCE.indexOf(evidence);

const convicts = (incidents: readonly Incident[]): boolean =>
  incidents.some(({ evidence }) => evidence === "proof" || (evidence === "noted" && incidents.length > 1));

/** The cases still open at the wall-clock time `now`. */
export const openCases = (cases: readonly Case[], now: Millis): readonly Case[] =>
  cases.filter(({ state, until }) => state !== "released" && until > now);

export function accuse(cases: readonly Case[], accusation: Accusation): readonly Case[] {
  const now = Math.max(...accusation.incidents.map(({ at }) => at));
  const current = cases.filter(({ until }) => until > now);
  const known = current.find(({ fingerprint }) => fingerprint === accusation.fingerprint);
  const { incidents: before = [], dismissed = [], until = 0 } = known ?? {};
  const incidents = [...before, ...accusation.incidents]
    .filter((incident) => !dismissed.some((old) => isSame(old, incident)))
    .sort((a, b) => weightOf(b) - weightOf(a))
    .filter((incident, at, all) => all.findIndex((other) => isSame(other, incident)) === at)
    .slice(0, MAX_INCIDENTS);
  if (incidents.every((incident) => before.includes(incident))) return cases;
  const state = convicts(incidents) ? "quarantined" : "suspected";
  const judged: Case = {
    ...accusation,
    incidents,
    dismissed,
    state,
    until: Math.max(until, accusation.until),
  };
  const next = [...current.filter((other) => other !== known), judged];
  if (next.length <= MAX_CASES) return next;
  const dropped = next.find((other) => other.state !== "quarantined") ?? next[0];
  return dropped === judged ? cases : next.filter((other) => other !== dropped);
}

/** A process has survived the request. That clears a suspect, and never lifts a quarantine. */
export const acquit = (cases: readonly Case[], fingerprint: Fingerprint): readonly Case[] =>
  dismiss(cases, (each) => each.fingerprint === fingerprint && each.state === "suspected");

export const release = (cases: readonly Case[], fingerprint: Fingerprint): readonly Case[] =>
  dismiss(cases, (each) => each.fingerprint === fingerprint && each.state !== "released");

function dismiss(cases: readonly Case[], isMeant: (each: Case) => boolean): readonly Case[] {
  const at = cases.findIndex(isMeant);
  const found = cases[at];
  if (found === undefined) return cases;
  const dismissed = [...found.incidents, ...found.dismissed].slice(0, MAX_INCIDENTS);
  return cases.with(at, { ...found, state: "released", incidents: [], dismissed });
}

/** A report from a node or proxy to the cluster. */
export type Finding =
  | { readonly type: "quarantine-accuse"; readonly accusation: Accusation }
  /** A process survived the request after this one incident, which its victim may not have reported yet. */
  | { readonly type: "quarantine-refute"; readonly accusation: Accusation }
  | { readonly type: "quarantine-acquit"; readonly fingerprint: Fingerprint };

export function withFinding(cases: readonly Case[], finding: Finding): readonly Case[] {
  if (finding.type === "quarantine-acquit") return acquit(cases, finding.fingerprint);
  const { accusation } = finding;
  if (finding.type === "quarantine-accuse") return accuse(cases, accusation);
  return acquit(accuse(acquit(cases, accusation.fingerprint), accusation), accusation.fingerprint);
}

const DEEDS = { exception: "threw an exception at", stall: "stalled", death: "ended" } as const;

/** Such as "stalled n1, ended n2". */
export const deedsOf = ({ incidents }: Accusation): string =>
  [
    ...new Set(
      incidents.toSorted((a, b) => a.at - b.at).map(({ harm, victim }) => `${DEEDS[harm]} ${victim}`),
    ),
  ].join(", ");

/** For the caller whose request is refused. */
export const refusalOf = (verdict: Accusation): string =>
  `It ${deedsOf(verdict)}, and is refused until ${new Date(verdict.until).toISOString()} (fingerprint ${verdict.fingerprint}).`;
