import { expect, test } from "vitest";
import { Story } from "../../sim/stories.testkit.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import { parseTraceparent, type Span } from "./span.ts";
import { type Sampling, SpanTracer } from "./tracer.ts";

const TRACE = "12".repeat(16);
const CALLER = "ab".repeat(8);
const traceparent = `00-${TRACE}-${CALLER}-01`;

function traced(options: Partial<ClusterOptions> = {}, sampling: Sampling = { ratio: 0, parentBased: true }) {
  const spans: Span[] = [];
  const sink = { counters: { exported: 0, dropped: 0 }, add: (span: Span) => void spans.push(span) };
  const tracer = new SpanTracer(sampling, sink, () => story.cluster.scheduler.now());
  const story: Story = new Story({ defaultShards: 2, ...options, node: { tracer } });
  story.pass(10_000);
  const below = (parent: string): string =>
    spans
      .filter(({ parentSpanId }) => parentSpanId === parent)
      .map(({ name, spanId, attributes: { "error.type": error } }) =>
        `${name}${error === undefined ? "" : `!${error}`}(${below(spanId)})`.replace("()", ""),
      )
      .join(", ");
  const tree = (host: string, command: string): string => {
    spans.length = 0;
    story.do(host, command, { traceparent });
    story.pass(200);
    return below(CALLER);
  };
  const leader = story.leaderOf("secret");
  const [entry, third] = story.cluster.hosts.filter((host) => host !== leader);
  return { story, spans, tree, leader, entry: entry!, third: third! };
}

test("a write is followed to its leader, through commit and apply, without its key or value", () => {
  const { tree, spans, entry, leader } = traced();
  expect(tree(entry.name, "set secret secret")).toBe("SET(shard(forward(serve(queue, commit, apply))))");
  const named = (wanted: string): Span => spans.find(({ name }) => name === wanted)!;
  expect(named("forward").attributes).toEqual({ "kvorum.peer": leader.name });
  expect(named("serve").attributes).toMatchObject({
    "db.namespace": "default",
    "kvorum.replication": "raft",
  });
  expect(named("commit").end).toBeGreaterThan(named("commit").start);
  expect(new Set(spans.map(({ traceId }) => traceId))).toEqual(new Set([TRACE]));
  expect(JSON.stringify(spans)).not.toContain("secret");
  expect(tree(entry.name, "get secret")).toBe("GET(shard(read))");
  expect(tree(leader.name, "eval return{err='secret'} 1 secret")).toContain("SCRIPT!command");
  expect(JSON.stringify(spans)).not.toContain("secret");
  expect(tree(leader.name, "incr secret")).toContain("apply!command");
  expect(JSON.stringify(spans)).not.toContain("secret");
});

test("a transaction over several shards shows its steps", () => {
  expect(traced().tree("n1", "mset a 1 b 2")).toMatch(/^MSET\(prepare\(.*, decide\(.*, finish\(.*apply/);
});

test("all protocols are traced", () => {
  const { story, tree } = traced();
  const ordered = ["primary", "chain", "active"] as const;
  for (const name of [...ordered, "paxos", "quorum", "gossip"] as const) {
    story.admin("n1", { type: "keyspace-create", spec: { name, replication: name, shards: 1 } });
    story.pass(2000);
    // In `active` another member may answer before this one applies.
    const ordering = name === "active" ? "queue, commit" : "queue, commit, apply";
    const stages = ordered.some((each) => each === name) ? ordering : "replicate";
    expect(tree("n1", `set ${name}:a 1`)).toContain(stages);
  }
});

test("a failure shows where the request was stuck", () => {
  const { story, tree, leader, entry, third } = traced();
  story.do(leader.name, "set secret 0");
  entry.crash();
  third.crash();
  expect(tree(leader.name, "set secret 1")).toBe(
    "SET!timeout(shard!timeout(queue, commit, wait for leader!timeout))",
  );
  story.pass(5000);
  expect(tree(leader.name, "set secret 2")).toBe("SET!no-leader(shard!no-leader(wait for leader!no-leader))");
});

test.each([
  [0, true, undefined, false],
  [1, true, undefined, true],
  [1, true, traceparent.replace(/1$/, "0"), false],
  [1, true, "nonsense", true],
  [0, true, "nonsense", false],
  [0.05, false, traceparent, false],
  [0.1, false, traceparent, true],
])("ratio %d, parent-based %s, caller %s: sampled %s", (ratio, parentBased, given, sampled) => {
  const { story, spans } = traced({ nodes: 1 }, { ratio, parentBased });
  expect(story.do("n1", "set a 1", { traceparent: given })).toBe("OK");
  expect(spans.length > 0).toBe(sampled);
});

test("a traceparent is read strictly, and later versions as far as they are known", () => {
  for (const text of [
    `${traceparent}-x`,
    traceparent.toUpperCase(),
    traceparent.replace("00", "ff"),
    traceparent.replace(TRACE, "0".repeat(32)),
    traceparent.replace(CALLER, "0".repeat(16)),
  ])
    expect(parseTraceparent(text)).toBe(null);
  expect(parseTraceparent(`01-${TRACE}-${CALLER}-01-${"x".repeat(1000)}`)).toBe(null);
  expect(parseTraceparent(`01-${TRACE}-${CALLER}-03-x`)).toEqual({
    traceId: TRACE,
    spanId: CALLER,
    sampled: true,
  });
});
