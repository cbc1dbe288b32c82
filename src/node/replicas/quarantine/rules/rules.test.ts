import { describe, expect, test } from "vitest";
import { type IncidentReport, type Case, type Incident, FINGERPRINT } from "../../../../api/quarantine.ts";
import { binaryBytes } from "../../../../core/bytes.ts";
import {
  addIncidents,
  clearSuspicion,
  MAX_CASES,
  openCases,
  release,
  withFinding,
} from "../../../catalog/quarantine/cases.ts";
import { fingerprintOf } from "./fingerprint.ts";
import { type ForwardedRequest, ProxyDetector } from "./proxy-detector.ts";

const print = (...parts: string[]): string => fingerprintOf(0, parts.map(binaryBytes));
const NONE: readonly Case[] = [];

const against = (victim: string, evidence: Incident["evidence"], request = "x", at = 0): IncidentReport => ({
  fingerprint: print(request),
  service: null,
  request,
  incidents: [{ victim, event: "1", at, harm: "death", evidence }],
  until: at + 1000,
});

test("fingerprints tell apart content, order and where arguments end", () => {
  const prints = [
    print("ab", "c"),
    print("a", "bc"),
    print("c", "ab"),
    print("ab", "d"),
    print("ab", "c", ""),
    print(),
    print(""),
  ];
  expect(new Set(prints).size).toBe(prints.length);
  for (const each of prints) expect(each).toMatch(FINGERPRINT);
  // Decisions on log entries name writes so: it must never change.
  expect(fingerprintOf(17, [binaryBytes("key"), binaryBytes("value")])).toMatchInlineSnapshot(
    `"1d81834d95106021a4a3"`,
  );
});

describe("cases", () => {
  test.each([
    [[against("a", "proof")], "quarantined"],
    [[against("a", "noted")], "suspected"],
    [[against("a", "bystander"), against("b", "noted")], "quarantined"],
    [[against("a", "bystander"), against("a", "noted")], "suspected"],
    [["a", "b", "c", "d"].map((victim) => against(victim, "bystander")), "suspected"],
    [[against("a", "noted"), against("b", "noted", "x", 1001)], "suspected"],
  ])("get their state from their evidence: %#", (reports, state) => {
    const cases = reports.reduce(addIncidents, NONE);
    expect(cases).toMatchObject([{ state }]);
    expect(addIncidents(cases, reports.at(-1)!)).toBe(cases);
  });

  test("survival clears a suspect only, and a late report does not undo a release", () => {
    const cleared = clearSuspicion(addIncidents(NONE, against("a", "noted")), print("x"));
    expect(addIncidents(cleared, against("b", "noted"))).toMatchObject([{ state: "suspected" }]);
    const quarantined = addIncidents(NONE, against("a", "proof"));
    expect(clearSuspicion(quarantined, print("x"))).toBe(quarantined);
    expect(openCases(addIncidents(release(quarantined, print("x")), against("a", "proof")), 0)).toEqual([]);
  });

  test("suspects do not crowd out a quarantined request", () => {
    const suspects = Array.from({ length: 2 * MAX_CASES }, (_, i) => against("a", "bystander", `r${i}`));
    const cases = [against("a", "proof"), ...suspects].reduce(addIncidents, NONE);
    expect(cases).toHaveLength(MAX_CASES);
    expect(cases[0]).toMatchObject({ request: "x", state: "quarantined" });
  });
});

describe("the detector of a proxy", () => {
  const to = (server: string, request: string): ForwardedRequest => ({
    fingerprint: print(request),
    request,
    server,
  });
  const lose = (detector: ProxyDetector, victim: string): void =>
    detector.lost({ victim, event: "1", at: 0, harm: "death" });

  test("quarantines only the fatal request after its second crash, for other proxies too", () => {
    const detector = new ProxyDetector("rooms", 1000);
    for (const request of ["bystander", "killer"]) detector.admit(to("a", request), 0);
    lose(detector, "a");
    const [bystander, killer] = [to("b", "bystander"), to("b", "killer")];
    expect([bystander, killer].map((each) => detector.admit(each, 0).type)).toEqual(["trial", "wait"]);
    detector.answered(bystander);
    expect([killer, to("c", "killer")].map((each) => detector.admit(each, 0).type)).toEqual([
      "trial",
      "wait",
    ]);
    detector.probed(killer);
    lose(detector, "b");
    const shared = detector.unfiled.reduce(withFinding, NONE);
    const other = new ProxyDetector("rooms");
    other.follow(shared);
    for (const proxy of [detector, other]) {
      expect(proxy.admit(to("c", "killer"), 0).type).toBe("refuse");
      expect(proxy.admit(to("c", "bystander"), 0).type).toBe("pass");
    }
    expect(other.admit(to("c", "killer"), 1000).type).toBe("pass");
    detector.follow(release(shared, print("killer")), detector.unfiled);
    expect(detector.admit(to("c", "killer"), 0).type).toBe("pass");
  });

  test("quarantines neither a hot request nor one that meets dead servers", () => {
    const detector = new ProxyDetector("rooms");
    const first = to("a", "hot");
    detector.admit(first, 0);
    detector.answered(first);
    for (const server of ["a", "b", "c"]) {
      expect(detector.admit(to(server, "hot"), 0).type).toBe("pass");
      detector.admit(to(server, "unlucky"), 0);
      lose(detector, server);
    }
    expect(detector.unfiled.reduce(withFinding, NONE)).toMatchObject([
      { request: "unlucky", state: "suspected" },
    ]);
  });
});
