/** The checker of visitors accepts what is promised, and names what is not. */
import { expect, test } from "vitest";
import { checkVisitors, type VisitorFact } from "./visitors.ts";

const GRACE_MS = 2_000;
const [browser, table] = ["v1", "table:a"];

const login = (user: string): VisitorFact => ({ type: "login", user, browser });
const barred: VisitorFact = { type: "right", user: "ada", table, isGranted: false };
const call: VisitorFact = { type: "action", id: 1, browser, table, users: ["ada"], args: "[1,2]" };
const predicted: VisitorFact = { ...call, isPredicted: true };
const sent = (secret: string): VisitorFact => ({ type: "sent", browser, secret });
const held = (secret: string): VisitorFact => ({ type: "held", browser, user: "ada", secret });
const ran = (user: string, args = "[1,2]"): VisitorFact => ({ type: "effect", id: 1, user, args });
const result = (ids: number[] | null): VisitorFact => ({ type: "result", id: 1, ids });
const view = (ids: number[], guessed: number[]): VisitorFact => ({
  type: "view",
  browser,
  table,
  ids,
  predicted: guessed,
});

/** The facts are a second apart. */
function problemOf(facts: readonly VisitorFact[]): string {
  const verdict = checkVisitors(
    facts.map((fact, at) => ({ ...fact, time: 1_000 * at })),
    GRACE_MS,
  );
  return verdict.ok === false ? verdict.problem : "";
}

const wait = login("ada");

test.each<[string, VisitorFact[]]>([
  [
    "a visitor's own secrets",
    [wait, call, sent("secret/ada/1"), held("secret/ada/1"), held("secret/table:a/1")],
  ],
  ["a secret of the table within the grace", [barred, wait, call, sent("secret/table:a/1")]],
  ["a call that was made before the right was lost", [call, barred, ran("ada")]],
  ["a prediction that gives way to its effect", [predicted, view([], [1]), view([1], []), result([1])]],
  ["a prediction that ends with its call's failure", [predicted, view([], [1]), view([], [])]],
  ["a result while no view is live", [call, result(null)]],
])("it accepts %s", (_what, facts) => expect(problemOf(facts)).toBe(""));

test.each<[string, VisitorFact[]]>([
  ["was sent secret/bob/1, which is not its visitor's", [wait, call, sent("secret/bob/1")]],
  ["was sent secret/bob/1", [login("bob"), wait, wait, call, sent("secret/bob/1")]],
  ["was sent secret/server/0", [wait, sent("secret/server/0")]],
  ["made after ada had lost the right", [barred, wait, wait, call, sent("secret/table:a/1")]],
  ["holds secret/bob/1 while ada is logged in", [held("secret/bob/1")]],
  ["was made for ada, and took effect as bob", [call, ran("bob")]],
  ["was made with [1,2], and ran with [1]", [call, ran("ada", "[1]")]],
  ["took effect, though ada had lost the right", [barred, call, ran("ada")]],
  ["before the view with its effect", [call, result([])]],
  ["its predicted call 1 twice", [predicted, view([1], [1])]],
  ["has taken back the effect", [predicted, view([], []), result([1])]],
])("it refuses: %s", (problem, facts) => expect(problemOf(facts)).toContain(problem));
