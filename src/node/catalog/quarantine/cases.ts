/**
 * A case records what happened to the processes that ran one request (docs/operating/quarantine.md).
 *
 *   unknown --incident--> suspected --proof, or a second incident--> quarantined
 *                             | a process survives it                    | by hand
 *                             '--------------> released <----------------'
 *
 * A case ends at its `until`. Every change is idempotent, and returns the same array if it changes nothing.
 */
import {
  type Fingerprint,
  EVIDENCE,
  type Incident,
  type IncidentReport,
  type Case,
  type Finding,
} from "../../../api/quarantine.ts";
import type { Millis } from "../../../core/replication/machine.ts";

export const MAX_CASES = 256;
export const MAX_INCIDENTS = 8;
export const MAX_REQUEST_CHARACTERS = 200;
export const DEFAULT_RELEASE_AFTER: Millis = 3_600_000;

const isSame = (a: Incident, b: Incident): boolean => a.victim === b.victim && a.event === b.event;
const weightOf = ({ evidence }: Incident): number => EVIDENCE.indexOf(evidence);

/** Whether the evidence suffices to quarantine the request. */
const isSufficient = (incidents: readonly Incident[]): boolean =>
  incidents.some(({ evidence }) => evidence === "proof" || (evidence === "noted" && incidents.length > 1));

/** The cases still open at the wall-clock time `now`. */
export const openCases = (cases: readonly Case[], now: Millis): readonly Case[] =>
  cases.filter(({ state, until }) => state !== "released" && until > now);

export function addIncidents(cases: readonly Case[], report: IncidentReport): readonly Case[] {
  const now = Math.max(...report.incidents.map(({ at }) => at));
  const current = cases.filter(({ until }) => until > now);
  const known = current.find(({ fingerprint }) => fingerprint === report.fingerprint);
  const { incidents: before = [], dismissed = [], until = 0 } = known ?? {};
  const incidents = [...before, ...report.incidents]
    .filter((incident) => !dismissed.some((old) => isSame(old, incident)))
    .sort((a, b) => weightOf(b) - weightOf(a))
    .filter((incident, at, all) => all.findIndex((other) => isSame(other, incident)) === at)
    .slice(0, MAX_INCIDENTS);
  if (incidents.every((incident) => before.includes(incident))) return cases;
  const state = isSufficient(incidents) ? "quarantined" : "suspected";
  const updated: Case = {
    ...report,
    incidents,
    dismissed,
    state,
    until: Math.max(until, report.until),
  };
  const next = [...current.filter((other) => other !== known), updated];
  if (next.length <= MAX_CASES) return next;
  const dropped = next.find((other) => other.state !== "quarantined") ?? next[0];
  return dropped === updated ? cases : next.filter((other) => other !== dropped);
}

/** A process has survived the request. That clears a suspect, and never lifts a quarantine. */
export const clearSuspicion = (cases: readonly Case[], fingerprint: Fingerprint): readonly Case[] =>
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

export function withFinding(cases: readonly Case[], finding: Finding): readonly Case[] {
  if (finding.type === "quarantine-acquit") return clearSuspicion(cases, finding.fingerprint);
  const report = finding.accusation;
  if (finding.type === "quarantine-accuse") return addIncidents(cases, report);
  return clearSuspicion(addIncidents(clearSuspicion(cases, report.fingerprint), report), report.fingerprint);
}

const HARM_VERBS = { exception: "threw an exception at", stall: "stalled", death: "ended" } as const;

/** Such as "stalled n1, ended n2". */
export const describeHarm = ({ incidents }: IncidentReport): string =>
  [
    ...new Set(
      incidents.toSorted((a, b) => a.at - b.at).map(({ harm, victim }) => `${HARM_VERBS[harm]} ${victim}`),
    ),
  ].join(", ");

/** For the caller whose request is refused. */
export const refusalOf = (report: IncidentReport): string =>
  `It ${describeHarm(report)}, and is refused until ${new Date(report.until).toISOString()} (fingerprint ${report.fingerprint}).`;
