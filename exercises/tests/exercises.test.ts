/** Each exercise accepts right solutions of several shapes, and refuses the usual mistakes in words that fit them. */
import { existsSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { extent, seeds } from "../../test/extent.ts";
import { compile } from "../runner/program.ts";
import { failuresOf, NAMES, verdictOn } from "../runner/verdict.ts";
import { fileOf, mistaken, MISTAKES } from "./mistakes.testkit.ts";

const RIGHT = ["solutions", "tests/alternatives"].flatMap((folder) =>
  NAMES.filter((name) => existsSync(fileOf(name, folder))).map((name) => [name, folder] as const),
);

test.each(RIGHT)("%s accepts the one in %s", async (name, folder) => {
  const options = extent({ gate: { seeds: seeds(12) }, soak: {} });
  const { text } = verdictOn(name, await compile(fileOf(name, folder)), options);
  expect(text).toMatch(extent({ gate: /^No mistake in 12 of/, soak: /^Right/ }));
});

test.for(MISTAKES.filter((_, at) => at % extent({ gate: 5, soak: 1 }) === 0))(
  "%s refuses a solution that %s",
  async (mistake) => {
    const [name, , verdict] = mistake;
    // One mistake can break several rules, each in other runs.
    let message: string | undefined;
    for (const { violation } of failuresOf(name, await compile(fileOf(name), mistaken(mistake)))) {
      message = violation!.message;
      if (verdict.test(message)) break;
    }
    expect(message).toMatch(verdict);
  },
);

test("every mistake quotes its solution", () => {
  expect(new Set(MISTAKES.map(mistaken)).size).toBe(MISTAKES.length);
});

test("the manual shows how figure 8 is told", async () => {
  const manual = readFileSync(new URL("../../docs/course/exercises.md", import.meta.url), "utf8");
  const mistake = MISTAKES.find(([, words]) => words === "commits entries of earlier terms")!;
  const options = extent({ gate: { seeds: [Number(/from seed (\d+)/.exec(manual)![1])] }, soak: {} });
  const { text } = verdictOn("raft-log", await compile(fileOf("raft-log"), mistaken(mistake)), options);
  expect(text).toContain("figure 8");
  expect(manual).toContain(text);
});

test("the history of a forgotten promise lists the promise, the restart and the lower ballot's accept", async () => {
  const mistake = MISTAKES.find(([, words]) => words === "forgets a promise in a restart")!;
  const program = await compile(fileOf("paxos"), mistaken(mistake));
  const [failure] = failuresOf("paxos", program);
  expect(verdictOn("paxos", program, { seeds: [failure!.plan.seed] }).text).toMatch(
    /(n\d) → n\d arrives: .*"promise".*\n.* \1 crashes\n.* \1 starts again\n.* → \1 arrives: .*"accept"/,
  );
});

test("a built-in object is no place for state", async () => {
  onTestFinished(() => void Reflect.deleteProperty(JSON, "total"));
  const program = await compile(
    fileOf("counter"),
    `JSON.total = 0; ${readFileSync(fileOf("counter"), "utf8")}`,
  );
  expect(verdictOn("counter", program, { seeds: [1] }).text).toContain("share a variable, JSON.total");
});

test("what a node logs is part of the history", async () => {
  const program = await compile(fileOf("counter"), "export default () => (_, input) => console.log(input);");
  expect(verdictOn("counter", program, { seeds: [1] }).text).toContain("n1 logs: { type: 'start' }");
});

test.each([
  ["throws", 'JSON.parse("{")', "the machine of n1 threw SyntaxError"],
  ["throws in its third line", "\n\ninput.message.term", "at counter.ts:3"],
  [
    "loops without end",
    "{\nagain: for (;;) do continue again; while (now) }",
    "50000 rounds, at counter.ts:2",
  ],
  [
    "doubles its message",
    '[{ type: "send", to: 1, message: [input.message, input.message].flat() }]',
    "has grown",
  ],
  ["returns a hole", "[undefined]", "array of effects"],
  ["returns nothing", "undefined", "must return an array"],
  ["floods the network", '[1, 2].map((message) => ({ type: "send", to: 1, message }))', "without end"],
  [
    "answers every answer",
    'Array(input.type === "start" ? 60 : 1).fill({ type: "send", to: 1 })',
    "each other's answers",
  ],
  ["replies with text", '[{ type: "reply", id: input.id, value: "1" }]', "no number"],
  ["sends to nobody", '[{ type: "send", to: 2 }]', "no node 2"],
  ["sets a timer without a time", '[{ type: "set-timer", timer: "t" }]', "needs a min and a max"],
  ["sets a real timer", "setTimeout(() => {})", '"set-timer"'],
  ["uses the real disk", 'require("node:fs")', "cannot import node:fs"],
])("a machine that %s is told so", async (_, result, words) => {
  const program = await compile(fileOf("counter"), `export default () => (now, input) => ${result};`);
  const [failure] = failuresOf("counter", program);
  expect(failure?.violation?.message).toContain(words);
});
