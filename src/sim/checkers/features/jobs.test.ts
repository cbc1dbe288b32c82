import { expect, test } from "vitest";
import type { HistoryEvent, HistoryValue, Outcome } from "../../history/event.ts";
import { pairOperations } from "../../history/pair.ts";
import { formatVerdict } from "../verdict.ts";
import { checkJobs, type OpenJob } from "./jobs.ts";

type Step = readonly [f: string, value: HistoryValue, outcome: Outcome];

const words = (text: string): string[] => text.split(" ").filter((word) => word !== "");
const enqueue = (job: string, outcome: Outcome = "ok"): Step => ["enqueue", job, outcome];
const take = (job: string, token: number, key = job): Step => ["take", [[job, token, key]], "ok"];
const commit = (effect: string, outcome: Outcome = "ok"): Step => ["commit", effect, outcome];
const audit = (orders: string, effects: string, ...jobs: OpenJob[]): Step => [
  "audit",
  [words(orders), words(effects), jobs],
  "ok",
];
const open = (job: string, state = "waiting", until: number | null = null): OpenJob => [
  job,
  state,
  100,
  until,
];

/** After a.1 and a.2 were enqueued. */
function verdictOn(steps: readonly Step[]): string {
  const events = [enqueue("a.1"), enqueue("a.2"), ...steps].flatMap(([f, value, outcome], process) =>
    (["invoke", outcome] as const).map((type): HistoryEvent => ({
      process,
      type,
      f,
      key: "q",
      value,
      time: process,
    })),
  );
  return formatVerdict(checkJobs(pairOperations(events)));
}

const BOTH = "a.1 a.2";
const UNTOUCHED = audit(BOTH, "", open("a.1"), open("a.2", "blocked"));
const FIRST_DONE = audit(BOTH, "a.1/5/1", open("a.2"));

test.each<[string, ...Step[]]>([
  [
    "a stalled worker that is fenced",
    take("a.1", 4),
    take("a.1", 5),
    commit("a.1/4/2", "fail"),
    commit("a.1/5/1"),
    FIRST_DONE,
  ],
  [
    "unknown outcomes, late or never",
    enqueue("a.3", "info"),
    commit("a.1/5/1", "info"),
    UNTOUCHED,
    FIRST_DONE,
  ],
  ["a held group", audit(BOTH, "", open("a.1", "dead"), open("a.2", "blocked"))],
  ["a lease that runs", audit(BOTH, "", open("a.1", "active", 101), open("a.2", "blocked"))],
  [
    "any order without a group",
    enqueue(".3"),
    enqueue(".4"),
    commit(".4/5/1"),
    audit(`${BOTH} .3 .4`, ".4/5/1", open("a.1"), open("a.2", "blocked"), open(".3", "dead")),
  ],
])("accepts %s", (_, ...steps) => expect(verdictOn(steps)).toBe("ok"));

test.each<[string, ...Step[]]>([
  ["never audited"],
  ["is lost", audit(BOTH, "", open("a.1"))],
  ["ordered twice", audit(`${BOTH} a.2`, "")],
  ["without its order", audit("a.1", "", open("a.1"), open("a.2", "blocked"))],
  ["done and done", commit("a.1/5/1"), commit("a.1/6/2"), audit(BOTH, "a.1/5/1 a.1/6/2", open("a.2"))],
  ["done and waiting", commit("a.1/5/1"), audit(BOTH, "a.1/5/1", open("a.1"), open("a.2", "blocked"))],
  ["lost its acknowledged enqueue", enqueue("a.3"), UNTOUCHED],
  ["lost its acknowledged commit", commit("a.1/5/1"), UNTOUCHED],
  ["was refused", commit("a.1/5/1", "fail"), FIRST_DONE],
  ["never written", FIRST_DONE, commit("a.1/5/1")],
  ["done before a.1", commit("a.2/5/1"), audit(BOTH, "a.2/5/1", open("a.1"))],
  ["waiting while a.1", audit(BOTH, "", open("a.1"), open("a.2"))],
  ["waiting while a.1", audit(BOTH, "", open("a.1", "dead"), open("a.2"))],
  ["nothing is ahead", audit(BOTH, "", open("a.1", "blocked"), open("a.2", "blocked"))],
  ["still active", audit(BOTH, "", open("a.1", "active", 100), open("a.2", "blocked"))],
  ["leased twice", take("a.1", 5), take("a.1", 5), UNTOUCHED],
  ["6 had replaced", take("a.1", 6), commit("a.1/5/1"), FIRST_DONE],
  ["two idempotency keys", take("a.1", 5), take("a.1", 6, "other"), UNTOUCHED],
  ["idempotency key of a.1", take("a.1", 5), take("a.2", 6, "a.1"), UNTOUCHED],
])("says: %s", (problem, ...steps) => expect(verdictOn(steps)).toContain(problem));
