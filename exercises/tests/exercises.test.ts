/** Each exercise accepts right solutions of several shapes, and refuses the usual mistakes in words that fit them. */
import { existsSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { extent, seeds } from "../../test/extent.ts";
import { compile } from "../runner/program.ts";
import { failuresOf, NAMES, verdictOn } from "../runner/verdict.ts";
import { EXPLAINED } from "./explained.testkit.ts";
import { CONSTANTS, fileOf, mistaken, MISTAKES } from "./mistakes.testkit.ts";

type Size = keyof typeof CONSTANTS;

/** The soak tries each case with all constants. Other runs take turns. */
function withSizes<T extends readonly unknown[]>(cases: readonly T[]): (readonly [Size, ...T])[] {
  const sizes = Object.keys(CONSTANTS) as Size[];
  return cases.flatMap((each, at) =>
    extent({ gate: [sizes[at % sizes.length]!], soak: sizes }).map((size) => [size, ...each] as const),
  );
}

const RIGHT = ["solutions", "tests/alternatives"].flatMap((folder) =>
  NAMES.filter((name) => existsSync(fileOf(name, folder))).map((name) => [name, folder] as const),
);

test.for(withSizes(RIGHT))("with %s constants, %s accepts the one in %s", async ([size, name, folder]) => {
  const source = CONSTANTS[size](readFileSync(fileOf(name, folder), "utf8"));
  const options = extent({ gate: { seeds: seeds(12) }, soak: {} });
  const { text } = verdictOn(name, await compile(fileOf(name, folder), source), options);
  expect(text).toMatch(extent({ gate: /^No mistake in 12 of/, soak: /^Right/ }));
});

test.for(withSizes(MISTAKES.filter((_, at) => at % extent({ gate: 5, soak: 1 }) === 0)))(
  "with %s constants, %s refuses a solution that %s",
  async ([size, ...mistake]) => {
    const [name, , verdict] = mistake;
    // One mistake can break several rules, each in other runs.
    let message: string | undefined;
    for (const { violation } of failuresOf(
      name,
      await compile(fileOf(name), CONSTANTS[size](mistaken(mistake))),
    )) {
      message = violation!.message;
      if (verdict.test(message)) break;
    }
    expect(message).toMatch(verdict);
  },
);

test.for(withSizes(EXPLAINED))(
  "with %s constants, %s explains a solution that %s",
  async ([size, ...mistake]) => {
    const [name, , explanation] = mistake;
    const program = await compile(fileOf(name), CONSTANTS[size](mistaken(mistake)));
    expect(verdictOn(name, program).text).toMatch(explanation);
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

async function verdictOnMistake(name: string, words: string, size: Size = "its"): Promise<string> {
  const mistake = MISTAKES.find((each) => each[0] === name && each[1] === words)!;
  return verdictOn(name, await compile(fileOf(name), CONSTANTS[size](mistaken(mistake))), {
    seeds: seeds(200),
  }).text;
}

test.each([
  ["paxos", "ignores an accepted value", /(n\d) → \1 arrives: \{"kind":"promise","ballot":\d+,"has"/],
  [
    "paxos",
    "forgets a promise in a restart",
    /(n\d) → n\d arrives: .*"promise".* \1 crashes.* → \1 arrives: \{"kind":"accept".* replies .* replies /s,
  ],
  [
    "state-machine",
    "numbers a repeated request again",
    /→ n1 arrives.*"submit".*\n.* n1 executes \d+ at position 2/,
  ],
  ["state-machine", "restores a late snapshot", /"snapshot".*\n.* restores a snapshot of position \d+\n\n/],
  ["anti-entropy", "takes any version", /"entries".*(\n.* stores version .*)+\n\n/],
])("in %s, the history of a solution that %s shows the deciding message", async (name, words, history) => {
  expect(await verdictOnMistake(name, words)).toMatch(history);
});

test.for(
  withSizes<[string, string]>([
    ["sends before it persists", "The sequencer must persist"],
    ["forgets its numbers in a crash", "The sequencer must persist"],
    ["executes past a gap", "A replica may execute a value only after"],
    ["restores without the number", "must continue from that number"],
    ["sends only states", "passive replication"],
    ["catches up only at its start", "on a timer"],
    ["replays the whole log", "Send a snapshot"],
  ]),
)("with %s constants, state-machine explains a solution that %s", async ([size, words, hint]) => {
  expect(await verdictOnMistake("state-machine", words, size)).toContain(hint);
});

test.for(
  withSizes<[string, string]>([
    ["ignores an accepted value", "keeps its own value"],
    ["takes the value of the last promise", "highest ballot"],
    ["accepts below a promise", "below the one that it has promised"],
    ["shares its ballots with other proposers", "the same ballot"],
    ["keeps the first value that it has accepted", "keeps its first value"],
    ["counts a promise for an earlier ballot", "promise for an earlier ballot"],
    ["counts an acceptance of an earlier ballot", "acceptance of an earlier ballot"],
    ["counts a promise twice", "promise twice"],
    ["counts an acceptance twice", "acceptance is counted twice"],
    ["changes its value during the second phase", "a late promise"],
    ["accepts without promising", "without also promising"],
    ["forgets an accepted value in a restart", "forgets its accepted value"],
    ["forgets a promise in a restart", "forgets its promise"],
    ["answers before it persists", "before it persists"],
    ["reuses a ballot after a restart", "a ballot again"],
  ]),
)("with %s constants, paxos names the mistake of a solution that %s", async ([size, words, named]) => {
  const verdict = await verdictOnMistake("paxos", words, size);
  expect(verdict).toMatch(new RegExp(`The likely mistake: .*${named}`));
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
  ["sends past the end of a list", '[{ type: "send", to: undefined }]', "no node undefined"],
  ["sets a timer without a time", '[{ type: "set-timer", timer: "t" }]', "needs a min and a max"],
  ["sets a real timer", "setTimeout(() => {})", '"set-timer"'],
  ["uses the real disk", 'require("node:fs")', "cannot import node:fs"],
])("a machine that %s is told so", async (_, result, words) => {
  const program = await compile(fileOf("counter"), `export default () => (now, input) => ${result};`);
  const [failure] = failuresOf("counter", program);
  expect(failure?.violation?.message).toContain(words);
});
