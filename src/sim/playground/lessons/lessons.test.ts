import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { firstAtOrAfter } from "../../../core/placement/ring.ts";
import type { Frame } from "../frame.ts";
import type { Playground } from "../playground.ts";
import { CHAPTERS, LESSONS } from "./lessons.ts";
import { lessonOf, open, play } from "./play.testkit.ts";
import type { Figure, RingFigure, TableFigure, TreeFigure } from "./view.ts";

interface Played {
  readonly playground: Playground;
  readonly end: Frame;
  readonly figure: Figure | null;
  /** When the step with this number began, and its task was done. */
  readonly at: (step: number) => Frame;
}

const values = ({ nodes }: Frame, key: string): readonly (string | null)[] =>
  nodes.map(
    ({ replicas }) =>
      replicas.flatMap((replica) => replica.values).find((it) => it.key === key)?.value ?? null,
  );

const results = ({ operations }: Frame, verb: string): readonly (string | null)[] =>
  operations.filter(({ command }) => command.startsWith(verb)).map(({ result }) => result);

const shardsOf = ({ nodes }: Frame, node: number): readonly number[] =>
  nodes[node - 1]!.replicas.filter(({ leads }) => leads).map(({ shard }) => shard);

/** Read from the frames, without the lessons' own goals. */
const POINTS: Readonly<Record<string, (played: Played) => void>> = {
  raft: ({ end, at }) => {
    const copies = ({ nodes }: Frame): number =>
      nodes.filter(({ replicas }) => replicas[0]!.log.some(({ text }) => text === "SET x 1")).length;
    const moments = [at(4), at(5), at(6), end];
    expect(moments.map(copies)).toEqual([1, 2, 2, 3]);
    expect(moments.flatMap((frame) => results(frame, "SET"))).toEqual([null, null, "OK", "OK"]);
    expect(at(3).nodes[1]!.replicas[0]!.epoch!.number).toBeGreaterThan(
      at(1).nodes[1]!.replicas[0]!.epoch!.number,
    );
  },
  "broken-link": ({ end, at, playground }) => {
    const chain = ({ nodes }: Frame): readonly string[] => nodes[0]!.replicas[0]!.members;
    expect([at(3), at(4), end].map(chain)).toEqual([
      ["n1", "n2", "n3"],
      ["n1", "n2"],
      ["n1", "n2", "n3"],
    ]);
    expect(at(3).nodes.map(({ state }) => state)).toEqual(["up", "up", "up"]);
    expect(results(end, "SET")).toEqual(["OK", "OK"]);
    expect(playground.judge().verdict).toBe("linearizable");
  },
  "active-replication": ({ end, at }) => {
    expect(values(at(3), "word")).toEqual(["s", "s", "s"]);
    expect(results(at(5), "APPEND").toSorted()).toEqual(["1", "2", "3", "4"]);
    expect(values(at(5), "word")[2]).toHaveLength(3);
    expect([...new Set(values(end, "word"))]).toEqual([expect.stringMatching(/^s(on|no)g$/)]);
  },
  "replicated-class": ({ end, at, figure }) => {
    const heard = at(2).nodes.map(({ delivered }) => delivered.map(({ text }) => text).join());
    expect(new Set(heard)).toEqual(new Set(["ada 12,bob 12", "bob 12,ada 12"]));
    const hasLastBid = ({ nodes }: Frame): number =>
      nodes.filter(({ replicas }) => replicas[0]!.log.some(({ text }) => text.endsWith("cy 15"))).length;
    expect([at(5), at(6)].map(hasLastBid)).toEqual([2, 3]);
    expect(new Set(results(end, "XRANGE")).size).toBe(1);
    expect((figure as TableFigure).rows.map((row) => row.at(-1))).toEqual(["cy", "cy", "cy"]);
  },
  "lost-acknowledgement": ({ end, playground }) => {
    expect(results(end, "INCR")).toEqual(["1", "3"]);
    expect(values(end, "likes")).toEqual(["3", "3", "3"]);
    expect(playground.judge().verdict).toBe("violated");
  },
  "send-to-all": ({ end, at, playground }) => {
    expect(playground.judge().verdict).toBe("violated");
    expect(results(at(6), "SET")).toEqual(Array(6).fill("OK"));
    expect(values(at(6), "price")).toEqual(["12", "12", "10"]);
    expect(values(end, "price")).toEqual(["10", "10", "10"]);
  },
  "request-ids": ({ end }) => {
    expect(results(end, "SREM")).toEqual(["1", "1"]);
    expect(results(end, "SADD")).toEqual(["1", "1"]);
    expect(values(end, "fans")).toEqual(["{ada}", "{ada}", "{ada}"]);
  },
  paxos: ({ end, at }) => {
    expect(values(at(4), "owner").slice(1)).toEqual(["ada", null, null, null]);
    expect(values(end, "owner").slice(1)).toEqual(["ada", "ada", "ada", null]);
    expect(results(end, "SET owner bob")).toEqual(["(nil)"]);
  },
  "split-vote": ({ end, at }) => {
    const [, one, other] = at(3).nodes.map(({ replicas }) => replicas[0]!);
    expect([one!.facts["voted for"], other!.facts["voted for"]]).toEqual(["n2", "n3"]);
    expect(one!.epoch).toEqual(other!.epoch);
    expect(end.nodes[1]!.replicas[0]!.log.map(({ term }) => term)).not.toContain(one!.epoch!.number);
    expect(results(end, "SET")).toEqual(["OK"]);
  },
  "dirty-read": ({ end, at, playground }) => {
    expect(playground.judge().verdict).toBe("linearizable");
    expect(results(end, "GET")).toEqual(["red", "red", "green"]);
    expect(at(5).nodes[0]!.replicas[0]!.values[0]!.facts).toHaveProperty("dirty");
  },
  "add-and-remove": ({ end, at }) => {
    expect(values(at(3), "fans")).toEqual(["{ada}", null]);
    expect(values(at(4), "fans")).toEqual([null, null]);
    expect(values(end, "fans")).toEqual(["{bob}", "{bob}"]);
  },
  rumors: ({ end, at, playground }) => {
    expect(playground.messages().filter(({ lostAt }) => lostAt !== null)).toEqual([]);
    expect(new Set(values(at(2), "news")).size).toBe(2);
    expect(new Set(values(end, "news")).size).toBe(1);
    expect(playground.messages(at(2).time, end.time).map(({ type }) => type)).not.toContain("rumors");
  },
  "hash-tree": ({ end, at, figure }) => {
    const { levels } = figure as TreeFigure;
    expect(values(at(3), "k500")).toEqual(["changed", "v500"]);
    expect(results(end, "GET")).toEqual(["changed"]);
    expect(levels.flat().length).toBeLessThan(100);
    expect(levels.map((cells) => cells.filter(({ differs }) => differs).length)).toEqual([1, 1, 1, 1, 1]);
  },
  "hinted-handoff": ({ end, at, playground }) => {
    expect(playground.messages().map(({ type }) => type)).not.toContain("families");
    expect(playground.judge().verdict).toBe("violated");
    expect(values(at(2), "cart")).toEqual(["tea", "tea", null, "tea"]);
    expect(playground.judge().verdict).toBe("unpromised");
    expect(values(at(3), "cart")).toEqual(["tea", "tea", "tea", null]);
    expect(results(end, "GET")).toEqual(["tea", "coffee"]);
    expect(values(end, "cart")[2]).toBe("coffee");
  },
  "consistent-hashing": ({ end, at, figure }) => {
    const { shards } = figure as RingFigure;
    expect(Math.abs(shardsOf(at(2), 4).length / shards.length - 0.25)).toBeLessThan(0.03);
    for (const node of [1, 2, 3])
      expect(shardsOf(at(1), node)).toEqual(expect.arrayContaining([...shardsOf(at(2), node)]));
    expect([1, 3, 4].flatMap((node) => shardsOf(end, node))).toHaveLength(shards.length);
    expect(shards.filter(({ movedFrom }) => movedFrom !== null)).toHaveLength(shardsOf(at(2), 2).length);
  },
  "delivery-order": ({ end, at }) => {
    const heard = (name: string): readonly string[] =>
      end.nodes.map(({ delivered }) =>
        delivered.flatMap(({ channel, text }) => (channel === name ? [text] : [])).join(" "),
      );
    expect(heard("chat")).toEqual(["lunch? yes", "lunch? yes", "yes lunch?"]);
    expect(at(5).nodes[2]!.heldBack).toHaveLength(1);
    expect(heard("causal:chat")).toEqual([
      "lunch? yes pizza sushi",
      "lunch? yes sushi pizza",
      expect.stringMatching(/^lunch\? yes /),
    ]);
    expect(new Set(heard("total:chat")).size).toBe(1);
  },
  fencing: ({ end }) => {
    expect(results(end, "LOCK.CHECK").slice(0, 2)).toEqual(["OK", expect.stringMatching(/^FENCED/)]);
    expect([values(end, "plain")[0], values(end, "fenced")[0]]).toEqual(["ada", "bob"]);
  },
  "lost-write": ({ end, playground }) => {
    expect(results(end, "SET")).toEqual(["OK", "OK"]);
    expect(values(end, "mail")).toEqual(["draft", "draft", "draft"]);
    expect(playground.judge().verdict).toBe("violated");
  },
  partition: ({ end, at }) => {
    expect(end.operations.map(({ state }) => state === "ok")).toEqual([true, false, true, false, true]);
    expect(values(at(6), "seat")).toEqual(["free", "free", "bob", "bob", "bob"]);
  },
  "read-levels": ({ end }) => {
    const scores = results(end, "GET").map((result) => /^\d:\d$/.exec(result!)?.[0]);
    expect(scores).toEqual(["0:0", "0:0", undefined, undefined, "1:0"]);
  },
  siblings: ({ at }) => {
    for (const value of values(at(5), "dinner"))
      expect(value!.split(" | ").sort()).toEqual(["curry", "pizza"]);
  },
  "stalled-move": ({ end }) => {
    expect(results(end, "DIRECTORY.LOOKUP").map((result) => /url: (\S+),/.exec(result!)![1])).toEqual([
      "http://a",
      "http://b",
    ]);
  },
  "two-phase-commit": ({ end, at }) => {
    const balances = (frame: Frame): readonly number[] =>
      frame.nodes
        .flatMap(({ replicas }) => replicas.filter(({ leads }) => leads))
        .map((replica) => Number(replica.values[0]!.value));
    expect([at(4), at(6), end].map(balances)).toEqual([
      [100, 0],
      [100, 30],
      [70, 30],
    ]);
    expect(end.nodes[2]!.state).toBe("down");
  },
};

describe.each(LESSONS)("$id", (lesson) => {
  it.each(seeds(extent({ gate: 1, soak: 4 })))("demonstrates its point with seed %i", (seed) => {
    const visit = open(lesson, seed);
    const { playground } = visit;
    const view = play(visit);
    expect([view.phase, view.steps.length]).toEqual(["done", lesson.steps]);
    expect(JSON.stringify({ ...view, figure: "" })).not.toMatch(/undefined|null|NaN|``/);
    const at = (step: number): Frame => {
      playground.seek(view.steps[step - 1]!.start.time);
      return playground.frame;
    };
    POINTS[lesson.id]!({ playground, end: playground.frame, figure: view.figure, at });
  });

  it("does not advance while the visitor only waits", () => {
    const { playground, tutor } = open(lesson);
    expect(tutor.advance(playground, 1000)).toBe(false);
    expect(tutor.view(playground)).toMatchObject({ phase: "act", steps: [{ outcome: null }] });
  });
});

it.each(["raft", "split-vote"])("%s shows the heartbeats that it speaks of, before any request", (id) => {
  const { playground } = open(lessonOf(id));
  playground.advance(200);
  expect(playground.messages()).toContainEqual(expect.objectContaining({ type: "heartbeat", from: "n1" }));
});

it("has the chapters and lessons of the course, in its order", () => {
  const page = (name: string): string => readFileSync(`docs/course/${name}.md`, "utf8");
  const listed = [...page("README").matchAll(/^\d+\. \[(.+?)\]\((.+?)\.md\)/gm)];
  expect(listed.map(([, title, id]) => [id, title])).toEqual(CHAPTERS.map(({ id, title }) => [id, title]));
  for (const { id, lessons } of CHAPTERS) {
    const shown = [...page(id).matchAll(/^\*\*Lesson:\*\* \[(.+?)\]\(.+#lesson=(.+?)\)/gm)];
    expect(shown.map(([, title, name]) => [name, title])).toEqual(lessons.map((it) => [it.id, it.title]));
  }
});

it.each([
  { id: "lost-acknowledgement", step: 5, key: "likes", value: "2" },
  { id: "send-to-all", step: 3, key: "price", value: "10" },
  { id: "two-phase-commit", step: 3, key: "cash", value: "70" },
])("nothing goes wrong in $id without the fault of step $step", ({ id, step, key, value }) => {
  const visit = open(lessonOf(id));
  const { playground } = visit;
  play(visit, { toStep: step });
  playground.advance(500);
  expect(values(playground.frame, key)).toEqual([value, value, value]);
  const { phase, steps } = visit.tutor.view(playground);
  expect([phase, steps.length]).toEqual(["strayed", step]);
});

it.each([1, 2, 3])(
  "at step %i, the ring shows few points, and a shard's next one is its owner's",
  (toStep) => {
    const { points, shards } = play(open(lessonOf("consistent-hashing")), { toStep }).figure as RingFigure;
    expect(points.length).toBeLessThanOrEqual(2 * shards.length);
    for (const { position, node } of shards)
      expect(points[firstAtOrAfter(points, position)]!.node).toBe(node);
    const marks = [...points, ...shards].map(({ position }) => 360 * position).sort((a, b) => a - b);
    expect(Math.min(...marks.slice(1).map((degrees, i) => degrees - marks[i]!))).toBeGreaterThan(3);
  },
);

it("the ring marks the shards that moved to the new node until the next step", () => {
  const { shards } = play(open(lessonOf("consistent-hashing")), { toStep: 2 }).figure as RingFigure;
  expect(shards.filter(({ movedFrom }) => movedFrom !== null)).toEqual(
    shards.filter(({ node }) => node === "n4"),
  );
});
