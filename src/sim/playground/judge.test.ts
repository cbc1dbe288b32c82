import { expect, test } from "vitest";
import { answer, ask, play } from "./playground.testkit.ts";

test.each([
  [false, "2", "violated"],
  [true, "1", "linearizable"],
])("a retry after a lost answer, request id %s, counts to %s", (requestId, count, verdict) => {
  const playground = play("raft");
  playground.act({ type: "intercept", to: "Ann", count: 1 });
  expect(ask(playground, "n1", "INCR likes", { requestId }).state).toBe("unknown");
  playground.act({ type: "retry", operation: 1, node: "n2" });
  expect([answer(playground).result, playground.judge().verdict]).toEqual([count, verdict]);
});

test("a retry that fails leaves the first attempt in doubt", () => {
  const playground = play("raft");
  playground.act({ type: "intercept", to: "Ann", count: 1 });
  ask(playground, "n1", "SET x 1");
  playground.act({ type: "crash", node: "n3" });
  playground.act({ type: "retry", operation: 1, node: "n3" });
  expect(answer(playground).state).toBe("unknown");
  expect([ask(playground, "n1", "GET x").result, playground.judge().verdict]).toEqual(["1", "unpromised"]);
});

test("a stale read contradicts only the write before it, and only from then on", () => {
  const playground = play("raft", { keys: 3 });
  playground.act({ type: "isolate", node: "n3" });
  for (const command of ["GET k1", "SADD s a", "SET k1 new"]) ask(playground, "n1", command);
  ask(playground, "n3", "GET k1", { client: "Bob", consistency: "stale" });
  expect(playground.judge()).toEqual({
    verdict: "violated",
    operations: [3, 4],
    sentence: expect.stringMatching(
      /Ann got OK for SET k1 new; after that Bob got v1 for GET k1\..* never promised here: a stale read/,
    ),
  });
  playground.advance(-1);
  expect(playground.judge().verdict).toBe("linearizable");
});

test.each([
  ["raft", {}, {}, "linearizable"],
  ["paxos", {}, {}, "linearizable"],
  ["raft", {}, { consistency: "stale" }, "unpromised"],
  ["chain", {}, { consistency: "sequential" }, "unpromised"],
  ["primary", {}, {}, "linearizable"],
  ["primary", { ack: "primary" }, {}, "unpromised"],
  ["primary", { ack: "primary" }, { ack: "all" }, "linearizable"],
  ["active", { answer: "uniform" }, {}, "linearizable"],
  ["active", { answer: "first" }, {}, "unpromised"],
  ["quorum", { r: 2, w: 2 }, {}, "unpromised"],
] as const)(
  "correct answers of %s with %j, to requests with %j, are %s",
  (protocol, setup, choice, verdict) => {
    const playground = play(protocol, setup);
    expect(ask(playground, "n1", "SET x 1", "ack" in choice ? choice : {}).result).toBe("OK");
    expect(ask(playground, "n1", "GET x", "ack" in choice ? {} : choice).result).toBe("1");
    expect(playground.judge().verdict).toBe(verdict);
  },
);

test.each([
  [{ r: 3, w: 3, sloppy: false }, {}, "reads during a write can disagree"],
  [{}, {}, "reads during a write can disagree"],
  [{ r: 3, w: 3, sloppy: true }, {}, "in a sloppy quorum a read may miss"],
  [{ r: 2, w: 3 }, {}, "with R = 2 and W = 3 of 5 replicas, a read may miss"],
  [{ r: 3, w: 3 }, { quorum: 1 }, "with R = 1 and W = 3 of 5 replicas, a read may miss"],
])("a quorum with %j, read with %j, names its own risk", (setup, choice, risk) => {
  const playground = play("quorum", { nodes: 5, ...setup });
  ask(playground, "n1", "SET x 1");
  ask(playground, "n1", "GET x", choice);
  expect(playground.judge().sentence).toContain(risk);
});

test("a retry without a request id has no guarantee, even if it did no harm", () => {
  const playground = play("raft");
  playground.act({ type: "intercept", to: "Ann", count: 1 });
  ask(playground, "n1", "SET x 1");
  playground.act({ type: "retry", operation: 1 });
  expect([answer(playground).result, playground.judge().verdict]).toEqual(["OK", "unpromised"]);
});

test.each([
  ["raft", "linearizable"],
  ["gossip", "unpromised"],
] as const)(
  "%s on one node is judged as a single copy, and expiring keys are skipped",
  (protocol, verdict) => {
    const playground = play(protocol, { nodes: 1, shards: 2 });
    const commands =
      "SET a 5,INCR a,DECR a; INCR b,MGET a b,SADD s b a,SMEMBERS s,HSET h g 1 f 2,HGETALL h,DEL a,ZADD z 1 m,ZRANGE z 0 -1,SET t 1 PX 1,GET t";
    for (const command of commands.split(",")) ask(playground, "n1", command);
    expect(playground.judge()).toMatchObject({
      verdict,
      sentence: expect.stringMatching(/Not checked.*: t\.$/),
    });
  },
);

test("gives up on too many possible orders", () => {
  const playground = play("raft", { nodes: 1 });
  playground.act({ type: "intercept", to: "Bob" });
  for (let i = 0; i < 30; i++)
    playground.act({ type: "request", client: "Bob", node: "n1", command: `APPEND x ${i}` });
  playground.act({ type: "retry", operation: 1 });
  playground.advance(100);
  ask(playground, "n1", "GET x");
  expect(playground.judge().sentence).toContain("Too many operations overlap");
});
